import { MOST, readPortList, readPorts, readSelector } from "@arctic/core/access";
import { fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import { foldedWord, interfaceAddressReader, momentReader, type Reading } from "@arctic/core/readers";
import * as z from "zod";
import { cidr, instant, integer, nextCursor, pageQuery, peerId, readBy, serviceId, yesOrNo } from "./common/fields.ts";
import type { Operation } from "./common/operation.ts";
import {
  changed,
  named,
  policyDescription,
  policyName,
  read,
  type SchemasFor,
  unique,
  withoutReply,
  write,
} from "./common/policy.ts";
import { deviceOperations } from "./device.ts";
import { faults } from "./health.ts";
import { addressOrDevice, deviceEndsSchema } from "./report.ts";

export const networkInputSchema = z.strictObject({
  /** Renames an existing network. */
  name: policyName.optional(),
  /** The network's addresses at its own site. `0.0.0.0/0` and `::/0` mean the internet. */
  cidr,
  /** The addresses that all other sites use for the network, if they differ from `cidr`. */
  as: cidr.optional(),
  /** The network's gateways, in order of preference. */
  peer_ids: z.array(peerId).min(1).max(MOST.gateways),
  groups: z.array(policyName).max(MOST.groups).optional(),
  /** Whether the network's servers see the gateway's address instead of the client's. */
  masquerade: yesOrNo.optional(),
  /** Whether `cidr` is a single IPv4 address that the one gateway assigns to itself. */
  own_address: yesOrNo.optional(),
  /** The prefix length of that address on the gateway's interface for devices. Default: 32. */
  own_prefix_length: integer(8, 32).optional(),
  description: policyDescription,
} satisfies SchemasFor<typeof POLICY_FIELDS.network & { name: string }>);
export type NetworkInput = z.infer<typeof networkInputSchema>;

/** Returns the network that a request describes, without its name. */
export function valueOfNetwork(input: NetworkInput) {
  const {
    as,
    peer_ids,
    groups = [],
    masquerade = false,
    own_address,
    ...rest
  } = fieldsOf(POLICY_FIELDS.network, input);
  const mapped = as === undefined || as === rest.cidr ? {} : { as };
  return {
    ...rest,
    ...mapped,
    ...(own_address && { own_address }),
    peer_ids: unique(peer_ids),
    groups: unique(groups),
    masquerade,
  };
}

const networkSchema = z.object({
  name: z.string(),
  /** The original name, present if the network was renamed. The history uses this name. */
  first_name: z.string().optional(),
  cidr: z.string(),
  as: z.string().optional(),
  peer_ids: z.array(peerId),
  groups: z.array(z.string()),
  masquerade: z.boolean(),
  own_address: z.boolean().optional(),
  own_prefix_length: z.int().optional(),
  description: z.string().optional(),
  ...changed,
  /**
   * Whether the answering peer reaches one of the network's gateways. `unknown` if no rule leads from that peer's
   * networks to this network.
   */
  state: z.enum(["active", "degraded", "inactive", "local", "unknown"]),
  reason: z.string().optional(),
  /**
   * Whether other sites reach the network, as its gateways report. The same on every peer. Absent if no rule leads to
   * the network.
   */
  overall_state: z.enum(["active", "degraded", "inactive"]).optional(),
  /** The gateways that report refusing the network, if any. `problem` then contains their reasons. */
  refused_by: z.array(peerId).optional(),
  /** Present if the gateway is not the LAN's router: its address in the LAN, via which that router must route other sites. */
  route_via: z.string().optional(),
} satisfies SchemasFor<typeof POLICY_FIELDS.network> & z.ZodRawShape);
export type Network = z.infer<typeof networkSchema>;

/**
 * The body of a `putNetwork` that leaves the network as it is.
 * @example
 * ```ts
 * const value = { ...inputOfNetwork(network), masquerade: true };
 * await client.applyChanges([{ type: "network", name: network.name, value }]);
 * ```
 */
export function inputOfNetwork(network: Network): NetworkInput & Pick<Network, "groups" | "masquerade"> {
  return fieldsOf(POLICY_FIELDS.network, network);
}

const selectors = z.array(readBy(readSelector, z.string())).min(1).max(MOST.selectors);

function readRuleExpiry(given: unknown): Reading<string> {
  return foldedWord(given) === "never" ? { ok: true, value: "never" } : momentReader("expiry", {})(given);
}

export const ruleInputSchema = z.strictObject({
  /** Networks, groups, named servers, CIDRs inside networks, or `all`. */
  from: selectors,
  to: selectors,
  /** Such as `tcp/80,443`, `udp/5000-5100`, `https` or `ping`. Absent or `all`: every protocol. */
  ports: readBy(readPortList, z.array(z.string()).min(1).max(MOST.ports).optional()).optional(),
  /** If false, the rule's TCP traffic bypasses the proxy and crosses the tunnel unchanged. Default: true. */
  proxy: yesOrNo.optional(),
  /**
   * Whether a single address or a named server in `to` reaches the gateway that has this address. Default: true if the
   * request adds such an address, and otherwise unchanged. `NAME.gateway` in `to` does not need the field.
   */
  opens_gateways: yesOrNo.optional(),
  /**
   * A time with its offset, a date (meaning the end of that day in UTC), or `never`. A request that replaces a rule with
   * an expiry must have this field.
   */
  expires_at: readBy(readRuleExpiry, z.union([z.iso.datetime(), z.literal("never")])).optional(),
  description: policyDescription,
} satisfies SchemasFor<typeof POLICY_FIELDS.rule>);
export type RuleInput = z.infer<typeof ruleInputSchema>;

/** Returns the rule that a request describes, without its name and without `proxy`, which has a record of its own. */
export function valueOfRule(input: RuleInput) {
  const {
    from,
    to,
    ports,
    proxy: _,
    opens_gateways,
    expires_at = "never",
    ...rest
  } = fieldsOf(POLICY_FIELDS.rule, input);
  const expiry = expires_at === "never" ? {} : { expires_at: new Date(expires_at).toISOString() };
  return {
    ...rest,
    from: unique(from),
    to: unique(to),
    ports: ports && unique(ports),
    ...expiry,
    ...(opens_gateways && { opens_gateways }),
  };
}

const ruleSchema = z.object({
  name: z.string(),
  from: z.array(z.string()),
  to: z.array(z.string()),
  ports: z.array(z.string()).optional(),
  /** Present, and false, if the rule's TCP traffic bypasses the proxy and crosses the tunnel unchanged. */
  proxy: z.boolean().optional(),
  /** Present, and true, if the single addresses in `to` reach the gateways that have them. */
  opens_gateways: z.boolean().optional(),
  expires_at: instant.optional(),
  /** Present if the rule has an expiry. An expired rule allows nothing. */
  is_expired: z.boolean().optional(),
  description: z.string().optional(),
  ...changed,
} satisfies SchemasFor<typeof POLICY_FIELDS.rule> & z.ZodRawShape);
export type Rule = z.infer<typeof ruleSchema>;

/**
 * The body of a `putRule` that leaves the rule as it is.
 * @example
 * ```ts
 * const value = { ...inputOfRule(rule), ports: ["tcp/443"] };
 * await client.applyChanges([{ type: "rule", name: rule.name, value }]);
 * ```
 */
export function inputOfRule(rule: Rule): RuleInput {
  return fieldsOf(POLICY_FIELDS.rule, rule);
}

const accessSchema = z.object({
  /** Whether services need an operator's approval. False in an upgraded cluster, until an operator turns it on. */
  requires_approval: z.boolean(),
  /** The members that are too old to carry traffic. */
  outdated_peers: z.array(z.object({ peer_id: peerId, name: z.string() })),
  /** Always empty. The CLI of 0.8 takes an agent without these two fields for an older release. */
  peers_without_revocations: z.array(z.object({ peer_id: peerId, name: z.string() })),
  peers_without_change_sets: z.array(z.object({ peer_id: peerId, name: z.string() })),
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
  listNetworks: {
    ...read,
    path: "/v1/networks",
    license: "exempt",
    summary: "All networks of the cluster",
    query: z.strictObject(pageQuery),
    reply: z.object({ networks: z.array(networkSchema), next_cursor: nextCursor }),
  },
  putNetwork: {
    ...write,
    ...named,
    method: "PUT",
    path: "/v1/networks/{name}",
    summary: "Creates a network, or replaces the network with that name",
    body: networkInputSchema,
    reply: networkSchema,
  },
  deleteNetwork: {
    ...write,
    ...named,
    ...withoutReply,
    method: "DELETE",
    path: "/v1/networks/{name}",
    license: "exempt",
    summary: "Deletes a network that no rule refers to",
  },
  ...deviceOperations,
  getAccess: {
    ...read,
    path: "/v1/access",
    access: "any_token",
    license: "exempt",
    summary: "Whether services need an approval, and which peers need an upgrade",
    reply: accessSchema,
  },
  listRules: {
    ...read,
    path: "/v1/access/rules",
    license: "exempt",
    summary: "All access rules of the cluster",
    query: z.strictObject(pageQuery),
    reply: z.object({ rules: z.array(ruleSchema), next_cursor: nextCursor }),
  },
  putRule: {
    ...write,
    ...named,
    method: "PUT",
    path: "/v1/access/rules/{name}",
    summary: "Allows connections between networks, or replaces the rule with that name",
    body: ruleInputSchema,
    reply: ruleSchema,
  },
  deleteRule: {
    ...write,
    ...named,
    ...withoutReply,
    method: "DELETE",
    path: "/v1/access/rules/{name}",
    license: "exempt",
    summary: "Deletes a rule, and ends the connections that only it allowed",
  },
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
