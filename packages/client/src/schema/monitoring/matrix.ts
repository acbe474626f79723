import * as z from "zod";
import { integer } from "../common/fields.ts";
import type { Operation } from "../common/operation.ts";
import { read } from "../common/policy.ts";

const search = z.string().max(256).optional();

const matrixQuery = z.strictObject({
  /** Keeps the rows, or the columns, that have this text in a name, a group or an address. */
  from: search,
  to: search,
  /** The most rows, and the most columns. Default: 120. */
  limit: integer(1, 120).optional(),
});
export type MatrixQuery = z.infer<typeof matrixQuery>;

const partySchema = z.object({
  kind: z.enum(["network", "group", "device"]),
  name: z.string(),
  device_count: z.int().min(0),
});

const cellSchema = z.object({
  /** The names of its row and its column. */
  from: z.string(),
  to: z.string(),
  /** `whole`: every host reaches every port. `part`: some ports or hosts. `refused`: the gateways refuse what is allowed. */
  state: z.enum(["whole", "part", "refused"]),
  /** For a person: the allowed ports. */
  text: z.string(),
  /** The names of the rules and services that allow it. */
  rules: z.array(z.string()),
  services: z.array(z.string()),
  /** Present if it is refused: a sample connection, and the reason. */
  refusal: z.string().optional(),
});

const matrixSchema = z.object({
  /** Clients in a row may open connections to servers in a column. */
  rows: z.array(partySchema),
  columns: z.array(partySchema),
  /** A pair that no rule or service allows has no cell. */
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
