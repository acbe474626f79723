import * as z from "zod";
import { integer } from "../common/fields.ts";
import type { Operation } from "../common/operation.ts";
import { read } from "../common/policy.ts";

const search = z.string().max(256).optional();

const matrixQuery = z.strictObject({
  /**
   * An address, a CIDR, or the name of a server or a device keeps only what those clients (`from`) or servers (`to`) are
   * allowed. Any other text keeps the rows or columns that contain it in a name, a group, an address or a named server.
   */
  from: search,
  to: search,
  /** The maximum number of rows, and of columns. Default: 120. */
  limit: integer(1, 120).optional(),
});
export type MatrixQuery = z.infer<typeof matrixQuery>;

const partySchema = z.object({
  kind: z.enum(["network", "group", "device"]),
  name: z.string(),
  device_count: z.int().min(0),
});

const cellSchema = z.object({
  /** The names of the cell's row and column. */
  from: z.string(),
  to: z.string(),
  /**
   * `whole`: every host reaches every port. `part`: only some ports or hosts. `refused`: the access is allowed, but the
   * gateways refuse it.
   */
  state: z.enum(["whole", "part", "refused"]),
  /** Present if both networks are behind one gateway, where Arctic filters nothing. `state` is then `whole`. */
  is_unfiltered: z.literal(true).optional(),
  /** The allowed ports, for display. */
  text: z.string(),
  /** The names of the rules and services that allow the access. */
  rules: z.array(z.string()),
  services: z.array(z.string()),
  /** A sample connection and the reason for its refusal. Present if `state` is `refused`. */
  refusal: z.string().optional(),
});

const matrixSchema = z.object({
  /** Clients in a row may open connections to servers in a column. */
  rows: z.array(partySchema),
  columns: z.array(partySchema),
  /** A pair that Arctic filters, and that no rule or service allows, has no cell. */
  cells: z.array(cellSchema),
  /** Whether `limit` has cut off rows or columns. */
  is_truncated: z.boolean(),
  /** False if there are too many cells to compute what the gateways refuse. */
  is_checked: z.boolean(),
});
export type AccessMatrix = z.infer<typeof matrixSchema>;

export const matrixOperations = {
  getAccessMatrix: {
    ...read,
    path: "/v1/access/matrix",
    summary: "Who reaches whom; includes services if the caller has services.read",
    query: matrixQuery,
    reply: matrixSchema,
  },
} as const satisfies Record<string, Operation>;
