import { readPorts } from "@arctic/core/access";
import { interfaceAddressReader } from "@arctic/core/readers";
import * as z from "zod";
import { cidr, instant, peerId, readBy, serviceId, yesOrNo } from "./common/fields.ts";
import type { Operation } from "./common/operation.ts";
import { read, withoutReply, write } from "./common/policy.ts";
import { deviceOperations } from "./device.ts";
import { faults } from "./health.ts";
import { networkOperations } from "./network.ts";
import { addressOrDevice, deviceEndsSchema } from "./report.ts";
import { ruleOperations } from "./rule.ts";

const accessSchema = z.object({
  /** Whether services need an operator's approval. False in an upgraded cluster, until an operator turns it on. */
  requires_approval: z.boolean(),
  /** The members that are too old to carry traffic. */
  outdated_peers: z.array(z.object({ peer_id: peerId, name: z.string() })),
  /** The groups of people who sign in, if there are any and the caller has the scope `access.read`. Rules may name them. */
  delegated_groups: z.array(z.string()).optional(),
  /** The groups that rules name and that have no member, if the caller has the scope `access.read`. */
  empty_groups: z.array(z.string()).optional(),
  /** The date of the latest change to the policy. */
  revision: instant,
  /** The first open conflicts between edits, if the caller has the scope `access.read`. */
  faults: faults.optional(),
});
export type AccessStatus = z.infer<typeof accessSchema>;

const verdictSchema = z.object({
  is_allowed: z.boolean(),
  /** Present if the connection counts as allowed only because Arctic does not filter it, as within one site. */
  is_unfiltered: z.literal(true).optional(),
  /** The networks of the two ends. Absent if the address is not in any network. */
  from: z.string().optional(),
  to: z.string().optional(),
  rules: z.array(z.string()),
  /** The services that carry the connection, regardless of the rules. */
  services: z.array(z.string()),
  /** Present if an end is a device. */
  devices: deviceEndsSchema.optional(),
  /**
   * Present if a name stands for several addresses. `is_allowed` is then true only if every pair is allowed, and the other
   * fields describe the first pair that is not.
   */
  pairs: z.array(z.object({ source: z.string(), destination: z.string(), is_allowed: z.boolean() })).optional(),
  /** The verdict in a sentence. */
  reason: z.string(),
});
export type AccessVerdict = z.infer<typeof verdictSchema>;

const routes = z
  .array(z.strictObject({ route_id: z.int().min(1), source_cidr: cidr.optional(), dest_cidr: cidr.optional() }))
  .max(256);

/**
 * The settings of a service to approve. Absent fields keep their previously approved values. The first approval names
 * the source and the target.
 */
const grantSchema = z.strictObject({
  source_peer_id: peerId.optional(),
  target_peer_id: peerId.optional(),
  requires_interface: yesOrNo.optional(),
  fully_transparent: yesOrNo.optional(),
  follows_rules: yesOrNo.optional(),
  desired_ipv4_cidr: readBy(interfaceAddressReader(4), z.string()).nullable().optional(),
  desired_ipv6_cidr: readBy(interfaceAddressReader(6), z.string()).nullable().optional(),
  /** Replaces all approved routes. */
  routes: routes.optional(),
  /** Replaces the approved routes with these ids. A route without a network is removed. */
  changed_routes: routes.optional(),
});
export type Grant = z.infer<typeof grantSchema>;

const approval = {
  ...write,
  ...withoutReply,
  path: "/v1/services/{service_id}/approval",
  access: "services.write",
  params: z.strictObject({ service_id: serviceId }),
} as const;

/** Operations on networks, devices, rules and approvals. An operator signs each write. */
export const accessOperations = {
  ...networkOperations,
  ...deviceOperations,
  getAccess: {
    ...read,
    path: "/v1/access",
    access: "any_token",
    license: "exempt",
    summary: "Whether services need an approval, and which peers need an upgrade",
    reply: accessSchema,
  },
  ...ruleOperations,
  checkAccess: {
    ...read,
    path: "/v1/access/check",
    summary: "Whether a connection is allowed, and by which rules",
    query: z.strictObject({
      source: addressOrDevice,
      destination: addressOrDevice,
      port: readBy(readPorts, z.string()),
    }),
    reply: verdictSchema,
  },
  requireApproval: {
    ...write,
    ...withoutReply,
    method: "POST",
    path: "/v1/access/require-approval",
    summary: "From now on, exits carry only the services that an operator has approved",
  },
  approveService: {
    ...approval,
    method: "PUT",
    summary: "Approves a service's target, routes and flags",
    body: grantSchema,
  },
  endService: {
    ...approval,
    method: "DELETE",
    condition: "IfMatch",
    license: "exempt",
    summary: "Ends a service permanently, even while its source peer is offline",
  },
} as const satisfies Record<string, Operation>;
