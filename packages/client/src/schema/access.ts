import { MOST, readName, readPorts, readSelector } from "@arctic/core/access";
import { hostPortReader, interfaceAddressReader, readHost } from "@arctic/core/readers";
import * as z from "zod";
import { cidr, clientId, instant, nextCursor, pageQuery, peerId, readBy, serviceId, yesOrNo } from "./common/fields.ts";
import { base, type Operation } from "./common/operation.ts";
import { faults } from "./health.ts";
import { revokedKeySchema } from "./revocation.ts";

/** The name of a network, a group or a rule. */
const policyName = readBy(readName, z.string());

const changed = {
  changed_at: instant,
  changed_by: clientId,
  /** For `If-Match`, with its quotes. */
  etag: z.string(),
  /** Why it is not in force, or not wholly. */
  problem: z.string().optional(),
  /** The same by codes. */
  faults,
};

export const networkInputSchema = z.strictObject({
  /** Renames an existing network. */
  name: policyName.optional(),
  /** Its addresses at its own site. `0.0.0.0/0` and `::/0` are the internet. */
  cidr,
  /** Its addresses for all other sites, if they differ. */
  as: cidr.optional(),
  /** Its gateways, the preferred one first. */
  peer_ids: z.array(peerId).min(1).max(MOST.gateways),
  groups: z.array(policyName).max(MOST.groups).optional(),
  /** Whether its servers see the gateway's address instead of the client's. */
  masquerade: yesOrNo.optional(),
});
export type NetworkInput = z.infer<typeof networkInputSchema>;

/** What an operator signs for a network. */
export function valueOfNetwork({ cidr, as, peer_ids, groups = [], masquerade = false }: NetworkInput) {
  const mapped = as === undefined || as === cidr ? {} : { as };
  return { cidr, ...mapped, peer_ids: unique(peer_ids), groups: unique(groups), masquerade };
}

const networkSchema = z.object({
  name: z.string(),
  /** Present if it was renamed. The history knows it by this name. */
  first_name: z.string().optional(),
  cidr: z.string(),
  as: z.string().optional(),
  peer_ids: z.array(peerId),
  groups: z.array(z.string()),
  masquerade: z.boolean(),
  ...changed,
  /** Whether the answering peer reaches a gateway of it. `unknown` if no rule leads there from that peer's networks. */
  state: z.enum(["active", "degraded", "inactive", "local", "unknown"]),
  reason: z.string().optional(),
  /** The same on every peer: whether other sites reach it, as its gateways report. Absent if no rule leads there. */
  overall_state: z.enum(["active", "degraded", "inactive"]).optional(),
  /** Present if gateways report that they refuse it. `problem` then has their reasons. */
  refused_by: z.array(peerId).optional(),
});
export type Network = z.infer<typeof networkSchema>;

const selectors = z.array(readBy(readSelector, z.string())).min(1).max(MOST.selectors);

export const ruleInputSchema = z.strictObject({
  /** Networks, groups, CIDRs inside networks, or `all`. */
  from: selectors,
  to: selectors,
  /** Such as `tcp/443`, `udp/5000-5100` or `icmp`. Absent: every protocol. */
  ports: z.array(readBy(readPorts, z.string())).min(1).max(MOST.ports).optional(),
  /** False: its TCP takes the tunnel unchanged. Default: true. */
  proxy: yesOrNo.optional(),
});
export type RuleInput = z.infer<typeof ruleInputSchema>;

/** What an operator signs for a rule. */
export function valueOfRule({ from, to, ports }: RuleInput) {
  return { from: unique(from), to: unique(to), ports: ports && unique(ports) };
}

function unique<T>(items: readonly T[]): T[] {
  return [...new Set(items)];
}

const ruleSchema = z.object({
  name: z.string(),
  from: z.array(z.string()),
  to: z.array(z.string()),
  ports: z.array(z.string()).optional(),
  /** Present, and false, if its TCP takes the tunnel unchanged. */
  proxy: z.boolean().optional(),
  ...changed,
});
export type Rule = z.infer<typeof ruleSchema>;

const accessSchema = z.object({
  /** Whether services need an operator's approval. False in an upgraded cluster, until an operator turns it on. */
  requires_approval: z.boolean(),
  /** Members that know neither networks nor approvals. */
  outdated_peers: z.array(z.object({ peer_id: peerId, name: z.string() })),
  /** Members that follow the latest record, even if it has a revoked key or undoes a deletion. Absent before 0.5. */
  peers_without_revocations: z.array(z.object({ peer_id: peerId, name: z.string() })).optional(),
  /** The first open conflicts between edits, if the caller has the scope `access.read`. */
  faults,
});
export type AccessStatus = z.infer<typeof accessSchema>;

const ipAddress = readBy(readHost, z.union([z.ipv4(), z.ipv6()], "is not an IP address"));

const verdictSchema = z.object({
  is_allowed: z.boolean(),
  /** The networks of the two ends. Absent if an address is in none. */
  from: z.string().optional(),
  to: z.string().optional(),
  rules: z.array(z.string()),
  /** The services that carry it, whatever the rules say. */
  services: z.array(z.string()),
  /** The verdict in a sentence. */
  reason: z.string(),
});
export type AccessVerdict = z.infer<typeof verdictSchema>;

/** WireGuard's own programs write base64. */
const wireguardKey = z
  .string()
  .regex(/^[\w+/-]{42}[AEIMQUYcgkosw048]=?$/, "is not a WireGuard public key: use the output of wg pubkey")
  .overwrite((text) => text.replace("=", "").replaceAll("+", "-").replaceAll("/", "_"));

const ipv4Network = cidr.refine((text) => !text.includes(":") && !text.endsWith("/0"), "is not an IPv4 network");

export const deviceInputSchema = z.strictObject({
  /** Its gateway. */
  peer_id: peerId,
  public_key: wireguardKey,
  /** Default: the one that it has, or else a free one of the range. */
  address: readBy(readHost, z.ipv4("is not an IPv4 address")).optional(),
  /** The LAN behind it. */
  network: ipv4Network.optional(),
  groups: networkInputSchema.shape.groups,
  expires_at: z.iso.datetime().optional(),
  /** Its resolvers. */
  dns: z.array(ipAddress).min(1).max(MOST.resolvers).optional(),
  /** The `host:port` at which it reaches its gateway. Default: the announced name or address. */
  endpoint: readBy(hostPortReader(), z.string().max(260)).optional(),
});
export type DeviceInput = z.infer<typeof deviceInputSchema>;

/** What an operator signs for a device. */
export function valueOfDevice({ groups = [], expires_at, ...rest }: DeviceInput, address: string) {
  return { ...rest, address, groups: unique(groups), expires_at: expires_at && new Date(expires_at).toISOString() };
}

const deviceSchema = z.object({
  name: z.string(),
  peer_id: peerId,
  /** base64url. */
  public_key: z.string(),
  address: z.string(),
  network: z.string().optional(),
  groups: z.array(z.string()),
  expires_at: instant.optional(),
  is_expired: z.boolean(),
  dns: z.array(z.string()).optional(),
  endpoint: z.string().optional(),
  ...changed,
  /** The clients that added the device, and that gave it its present key. Absent before 0.5. */
  added_by: clientId.optional(),
  key_set_by: clientId.optional(),
  /** Only in the list of its own gateway, since the start of that data plane. `bytes_in` came from the device. */
  status: z
    .object({
      handshake_at: instant.optional(),
      endpoint: z.string().optional(),
      bytes_in: z.int(),
      bytes_out: z.int(),
    })
    .optional(),
});
export type Device = z.infer<typeof deviceSchema>;

const deviceTunnelSchema = z.object({
  gateway_key: z.string(),
  endpoint: z.string(),
  /** For `AllowedIPs`. */
  routes: z.array(z.string()),
  /** What the rules let it reach. Without `ports`, every protocol. */
  reaches: z.array(z.object({ to: z.string(), ports: z.array(z.string()).optional() })),
});
export type DeviceTunnel = z.infer<typeof deviceTunnelSchema>;

/** `tunnel` has the rest of its file. It is absent if its gateway serves no devices. */
const deviceWithTunnelSchema = deviceSchema.extend({ tunnel: deviceTunnelSchema.optional() });
export type DeviceWithTunnel = z.infer<typeof deviceWithTunnelSchema>;

const routes = z
  .array(z.strictObject({ route_id: z.int().min(1), source_cidr: cidr.optional(), dest_cidr: cidr.optional() }))
  .max(256);

/** What to approve of a service. Absent fields stay as they were approved before. The first approval names source and target. */
const grantSchema = z.strictObject({
  source_peer_id: peerId.optional(),
  target_peer_id: peerId.optional(),
  requires_interface: yesOrNo.optional(),
  fully_transparent: yesOrNo.optional(),
  desired_ipv4_cidr: readBy(interfaceAddressReader(4), z.string()).nullable().optional(),
  desired_ipv6_cidr: readBy(interfaceAddressReader(6), z.string()).nullable().optional(),
  /** Replaces all approved routes. */
  routes: routes.optional(),
  /** Replaces the approved routes with these ids. A route without a network is removed. */
  changed_routes: routes.optional(),
});
export type Grant = z.infer<typeof grantSchema>;

const read = { ...base, method: "GET", access: "access.read" } as const;
const write = { ...base, access: "access.write", effect: "write" } as const;
const withoutReply = { reply: undefined, status: 204 } as const;
const named = { params: z.strictObject({ name: policyName }), condition: "IfMatch" } as const;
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
    summary: "Names a network, or replaces the one of that name",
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
    summary: "Deletes a network that no rule names",
  },
  listDevices: {
    ...read,
    path: "/v1/devices",
    license: "exempt",
    summary: "All devices of the cluster, and the range for new ones",
    query: z.strictObject(pageQuery),
    reply: z.object({
      devices: z.array(deviceSchema),
      range: z.string().optional(),
      is_range_set: z.boolean(),
      next_cursor: nextCursor,
    }),
  },
  getDevice: {
    ...read,
    path: "/v1/devices/{name}",
    params: named.params,
    summary: "One device, with what its file needs",
    reply: deviceWithTunnelSchema,
  },
  putDevice: {
    ...write,
    ...named,
    method: "PUT",
    path: "/v1/devices/{name}",
    summary: "Adds a device, or replaces the one of that name",
    /** Whether to accept a revoked key. Default: only if the request adds the device. */
    query: z.strictObject({ reinstate: z.enum(["true", "false"]).optional() }),
    body: deviceInputSchema,
    reply: deviceWithTunnelSchema.extend({ reinstated: revokedKeySchema.optional() }),
  },
  deleteDevice: {
    ...write,
    ...named,
    ...withoutReply,
    method: "DELETE",
    path: "/v1/devices/{name}",
    license: "exempt",
    summary: "Deletes a device, and stops its connections",
  },
  putDeviceRange: {
    ...write,
    ...withoutReply,
    method: "PUT",
    path: "/v1/access/device-range",
    summary: "Sets the range that new devices get their addresses from",
    body: z.strictObject({ cidr: ipv4Network }),
  },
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
    summary: "Allows connections between networks, or replaces the rule of that name",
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
    query: z.strictObject({ source: ipAddress, destination: ipAddress, port: readBy(readPorts, z.string()) }),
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
    summary: "Ends a service for good, also while its source peer is away",
  },
} as const satisfies Record<string, Operation>;
