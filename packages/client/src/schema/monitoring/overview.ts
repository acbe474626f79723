import * as z from "zod";
import { faultSchema } from "../common/fault.ts";
import { peerId, serviceId } from "../common/fields.ts";
import { base, type Operation } from "../common/operation.ts";
import { adviceFields } from "../common/remedy.ts";
import { serviceStateSchema } from "../common/service-state.ts";

const problemSchema = faultSchema.extend({
  severity: z.enum(["failing", "warning", "note"]),
  subject: z.object({
    type: z.enum(["cluster", "peer", "network", "device", "rule", "service"]),
    id: z.string(),
    name: z.string(),
  }),
  /** For display. Programs should read the code and the facts. */
  text: z.string(),
  ...adviceFields,
});

const siteSchema = z.object({
  id: peerId,
  name: z.string(),
  /** `down`: no member reaches the site. */
  state: z.enum(["up", "down"]),
  /**
   * Present if the answering peer cannot tell whether the site is up, because it is cut off or has only just
   * reconnected. `state` is then `down`, and means only that the site cannot be reached from here.
   */
  is_unknown: z.boolean().optional(),
  /** For display: how traffic passes between the answering peer and the site. */
  line: z.string(),
  rtt_ms: z.number().optional(),
  /** From 0 to 1. */
  loss: z.number().optional(),
  /** The bits per second that packet duplication costs. Absent while nothing is duplicated. */
  repair_bps: z.number().optional(),
});

/** Problems, sites, networks and services are sorted with the worst first. */
const overviewSchema = z.object({
  /** The name of the answering peer. */
  seen_from: z.string(),
  problems: z.array(problemSchema),
  /** The lists that the caller may not read. They are empty, and their problems are missing. */
  not_checked: z.array(z.string()),
  sites: z.array(siteSchema),
  networks: z.array(
    z.object({
      name: z.string(),
      /** The network's addresses as other sites see them. */
      cidr: z.string(),
      gateways: z.array(z.string()),
      /** `local` and `unknown` mean that no rule leads to the network, or that its gateways' states are unknown. */
      state: z.enum(["active", "degraded", "inactive", "local", "unknown"]),
    }),
  ),
  devices: z.array(
    z.object({
      name: z.string(),
      address: z.string(),
      is_expired: z.boolean(),
      /** Present if an operator has suspended the device. `is_expired` is then true. */
      is_suspended: z.boolean().optional(),
      gateway: z.string(),
      /** The name of the person who has enrolled the device. */
      person: z.string().optional(),
    }),
  ),
  services: z.array(
    z.object({ id: serviceId, name: z.string(), from: z.string(), to: z.string(), state: serviceStateSchema }),
  ),
});
export type Overview = z.infer<typeof overviewSchema>;

export const overviewOperations = {
  getOverview: {
    ...base,
    method: "GET",
    path: "/v1/overview",
    access: "peers.read",
    license: "exempt",
    summary: "The problems of the cluster, and the state of each site, network and service",
    reply: overviewSchema,
  },
} as const satisfies Record<string, Operation>;
