/** Devices, the settings of their WireGuard files, and whether a device's file is still current. */

import { MOST, MTU_RANGE, readDomain } from "@arctic/core/access";
import { DEFAULTS_FIELDS, fieldsOf, isClientIpv6, POLICY_FIELDS } from "@arctic/core/internal";
import { foldedWord, hostPortReader, momentReader, type Reading, readHost } from "@arctic/core/readers";
import * as z from "zod";
import { faultSchema } from "./common/fault.ts";
import { cidr, clientId, instant, integer, nextCursor, pageQuery, peerId, queryFlag, readBy } from "./common/fields.ts";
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
import { revokedKeySchema } from "./revocation.ts";
import { deviceOwnerSchema } from "./sign-in.ts";

const resolver = readBy(readHost, z.union([z.ipv4(), z.ipv6()], "is not an IP address"));
const endpoint = readBy(hostPortReader(), z.string().max(260));
const searchDomains = z.array(readBy(readDomain, z.string())).max(MOST.searchDomains);
const mtu = integer(MTU_RANGE.least, MTU_RANGE.most);

/** The cluster's device defaults, or one device's overrides of them. */
export const deviceSettingsSchema = z.strictObject({
  /** IPv4 networks for `AllowedIPs`. `0.0.0.0/0` is a full tunnel. Empty: Arctic derives them from the networks and rules. */
  routes: z
    .array(cidr.refine((text) => !text.includes(":"), "is not an IPv4 network"))
    .max(MOST.routes)
    .optional(),
  /** The DNS resolvers. If empty, the device keeps the resolvers of its local network. */
  dns: z.array(resolver).max(MOST.resolvers).optional(),
  /** Search domains take effect only together with a resolver. */
  search_domains: searchDomains.optional(),
  /** The `host:port` at which a device reaches its gateway. Default: the gateway's announced name or address. */
  endpoint: endpoint.optional(),
  /** Default: 1280. */
  mtu: mtu.optional(),
} satisfies SchemasFor<typeof DEFAULTS_FIELDS>);
export type DeviceSettings = z.infer<typeof deviceSettingsSchema>;

/** The same fields in a reply. */
const deviceSettingsReply = {
  routes: z.array(z.string()).optional(),
  dns: z.array(z.string()).optional(),
  search_domains: z.array(z.string()).optional(),
  endpoint: z.string().optional(),
  mtu: z.int().optional(),
} satisfies SchemasFor<typeof DEFAULTS_FIELDS>;

const deviceDefaultsSchema = z.object({ ...deviceSettingsReply, etag: z.string() });
export type DeviceDefaults = z.infer<typeof deviceDefaultsSchema>;

/** Returns the value that an operator signs for the defaults. An empty list is the same as no default. */
export function valueOfDefaults(settings: DeviceSettings): DeviceSettings {
  const entries = Object.keys(DEFAULTS_FIELDS).map((field) => {
    const value = settings[field as keyof DeviceSettings];
    return [field, Array.isArray(value) && value.length === 0 ? undefined : value];
  });
  return Object.fromEntries(entries);
}

/** The parts of a new WireGuard file that the agent derives. */
const deviceTunnelSchema = z.object({
  gateway_key: z.string(),
  endpoint: z.string(),
  /** For `AllowedIPs`. */
  routes: z.array(z.string()),
  /** The destinations that the rules allow the device to reach. Without `ports`, every protocol is allowed. */
  reaches: z.array(
    z.object({
      /** A network or a device. With `service`: addresses. */
      to: z.string(),
      /** Present unless all hosts of the network are meant, such as `except 10.1.0.7/32`. */
      part: z.string().optional(),
      ports: z.array(z.string()).optional(),
      /** Present if a service opens the addresses. */
      service: z.string().optional(),
    }),
  ),
  dns: z.array(z.string()),
  search_domains: z.array(z.string()),
  mtu: z.int(),
  /** Present in a full tunnel. */
  ipv6_address: z.string().optional(),
});
export type DeviceTunnel = z.infer<typeof deviceTunnelSchema>;

/** WireGuard's files write a device's address with `/32`. */
const readDeviceAddress: typeof readHost = (given) =>
  readHost(typeof given === "string" ? given.replace(/\/32\s*$/, "") : given);

const key = z.string().regex(/^[\w-]{43}$/, "is not a key in base64url");

/** The content of an issued WireGuard file, without its private key. */
const issuedFileSchema = z.strictObject({
  public_key: key,
  address: z.ipv4(),
  gateway_key: key,
  endpoint: z.string().min(1).max(260),
  routes: z.array(cidr).max(MOST.issuedRoutes),
  dns: z.array(resolver).max(MOST.resolvers),
  search_domains: searchDomains,
  mtu,
});
export type IssuedFile = z.infer<typeof issuedFileSchema>;

/** The reasons why an issued file no longer behaves like a new file. */
export const OUTDATED_CODES = [
  "gateway_key_changed",
  "endpoint_changed",
  "address_changed",
  "routes_missing",
  "routes_surplus",
  "routes_too_narrow",
  "dns_changed",
  "mtu_lowered",
] as const;

/** The problems that even a new file would have. */
export const FILE_WARNING_CODES = [
  "endpoint_private",
  "endpoint_shared",
  "endpoint_of_one_gateway",
  "endpoint_in_network",
  "resolver_missing",
  "resolver_unreachable",
  "routes_not_allowed",
] as const;

/** A reason or a warning. `message` is its human-readable form, and is identical for all devices with that finding. */
const fileFindingSchema = faultSchema.extend({ message: z.string() });
export type FileFinding = z.infer<typeof fileFindingSchema>;

const fileStatusSchema = z.object({
  /** `unrecorded`: no file is on record for the device's current key. */
  state: z.enum(["current", "outdated", "unrecorded"]),
  issued_at: instant.optional(),
  /** Why the file is outdated. The codes are in {@link OUTDATED_CODES}. */
  reasons: z.array(fileFindingSchema),
  /** The codes are in {@link FILE_WARNING_CODES}. */
  warnings: z.array(fileFindingSchema),
  /** Changes whenever the device needs different content in its file. An unrecorded file may then be outdated. */
  revision: z.string(),
});
export type FileStatus = z.infer<typeof fileStatusSchema>;

/** A public key, normalized to base64url. WireGuard's own tools print standard base64. */
const wireguardKey = z
  .string()
  .regex(/^[\w+/-]{42}[AEIMQUYcgkosw048]=?$/, "is not a WireGuard public key: use the output of wg pubkey")
  .overwrite((text) => text.replace("=", "").replaceAll("+", "-").replaceAll("/", "_"));

const ipv4Network = cidr.refine((text) => !text.includes(":") && !text.endsWith("/0"), "is not an IPv4 network");

/**
 * Parses an expiry time. Refuses durations such as `30d`, because the signer, the agent and every apply of a compose
 * file must arrive at the same time.
 */
function readExpiry(given: unknown): Reading<string | undefined> {
  return foldedWord(given) === "never" ? { ok: true, value: undefined } : momentReader("expiry", {})(given);
}

export const deviceInputSchema = z.strictObject({
  /** The device's gateway. */
  peer_id: peerId,
  public_key: wireguardKey,
  /** Default: the device's current address, or else a free address from the device range. */
  address: readBy(readDeviceAddress, z.ipv4("is not an IPv4 address")).optional(),
  /** The LAN behind the device. */
  network: ipv4Network.optional(),
  /** Further networks behind the device. */
  more_networks: z.array(ipv4Network).min(1).max(MOST.routes).optional(),
  /** The IPv6 sources in an imported client's file, each /48 or smaller. Its gateway refuses their packets at once. */
  refused_ipv6: z
    .array(z.string().refine(isClientIpv6, "is not an IPv6 CIDR of /48 or smaller"))
    .min(1)
    .max(MOST.routes)
    .optional(),
  /** The seconds between the gateway's keepalives to an imported client. Default: none. */
  keepalive_s: integer(1, 65_535).optional(),
  groups: z.array(policyName).max(MOST.groups).optional(),
  /** A time with its offset, a date (meaning the end of that day in UTC), or `never`. Required if the device has an expiry. */
  expires_at: readBy(readExpiry, z.iso.datetime().optional()).optional(),
  description: policyDescription,
  // Each of these overrides the cluster's default.
  ...deviceSettingsSchema.shape,
} satisfies SchemasFor<typeof POLICY_FIELDS.device>);
export type DeviceInput = z.infer<typeof deviceInputSchema>;

/** Returns the device that a request describes, without its name. */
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
  more_networks: z.array(z.string()).optional(),
  refused_ipv6: z.array(z.string()).optional(),
  keepalive_s: z.int().optional(),
  groups: z.array(z.string()),
  expires_at: instant.optional(),
  is_expired: z.boolean(),
  /** Present while the device is suspended. Its `expires_at` is then in 1970, and this field has its real expiry. */
  suspension: z.object({ expires_at: instant.optional(), changed_at: instant, changed_by: clientId }).optional(),
  description: z.string().optional(),
  ...deviceSettingsReply,
  ...changed,
  /** Absent for an expired device, and if the device's gateway serves no devices. */
  file_status: fileStatusSchema.optional(),
  /** The credentials that added the device and that set its current key. Absent for an enrolled device. */
  added_by: clientId.optional(),
  key_set_by: clientId.optional(),
  /** Present if further credentials have set the current key, such as before or in a reinstatement. */
  key_also_set_by: z.array(clientId).optional(),
  /** Present if a gateway has enrolled the device for a person. `expires_at` is then the end of the person's lease. */
  person: deviceOwnerSchema.optional(),
  /** Present while another gateway of the failover group holds the device's session. */
  session_peer_id: peerId.optional(),
  /**
   * Present only in a reply from the gateway that holds the device's session. Covers the time since that data plane
   * started. `bytes_in` counts the bytes from the device.
   */
  status: z
    .object({
      handshake_at: instant.optional(),
      endpoint: z.string().optional(),
      bytes_in: z.int(),
      bytes_out: z.int(),
    })
    .optional(),
} satisfies SchemasFor<typeof POLICY_FIELDS.device> & z.ZodRawShape);
export type Device = z.infer<typeof deviceSchema>;

/**
 * The body of a `putDevice` that leaves the device as it is.
 * @example
 * ```ts
 * const value = { ...inputOfDevice(device), groups: ["staff"] };
 * await client.applyChanges([{ type: "device", name: device.name, value }]);
 * ```
 */
export function inputOfDevice(device: Device): DeviceInput {
  return fieldsOf(POLICY_FIELDS.device, device);
}

/** `tunnel` holds the rest of the device's WireGuard file. It is absent if the gateway serves no devices. */
const deviceWithTunnelSchema = deviceSchema.extend({ tunnel: deviceTunnelSchema.optional() });
export type DeviceWithTunnel = z.infer<typeof deviceWithTunnelSchema>;

export const deviceListQuery = z.strictObject({
  ...pageQuery,
  /** Whether to include the devices that people have enrolled. Default: false. */
  enrolled: queryFlag.optional(),
});

/** A part of `accessOperations`. */
export const deviceOperations = {
  listDevices: {
    ...read,
    path: "/v1/devices",
    license: "exempt",
    summary: "All devices of the cluster, and the range for new ones",
    query: deviceListQuery,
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
    summary: "Adds a device, or replaces the device with that name",
    /** Whether to accept a revoked key, and the rules that name a deleted device with this name. Default: false. */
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
  recordDeviceFile: {
    ...write,
    method: "PUT",
    path: "/v1/devices/{name}/file",
    params: named.params,
    summary: "Records the file that was handed to a device, so that Arctic can tell when it is outdated",
    body: issuedFileSchema,
    reply: deviceSchema,
  },
  getDeviceDefaults: {
    ...read,
    path: "/v1/access/device-defaults",
    license: "exempt",
    summary: "The routes, resolvers, search domains, endpoint and MTU of devices that have none of their own",
    reply: deviceDefaultsSchema,
  },
  putDeviceDefaults: {
    ...write,
    method: "PUT",
    path: "/v1/access/device-defaults",
    condition: "IfMatch",
    summary: "Replaces the device defaults",
    body: deviceSettingsSchema,
    reply: deviceDefaultsSchema,
  },
  putDeviceRange: {
    ...write,
    ...withoutReply,
    method: "PUT",
    path: "/v1/access/device-range",
    summary: "Sets the range that new devices get their addresses from",
    body: z.strictObject({ cidr: ipv4Network }),
  },
} as const satisfies Record<string, Operation>;

/** Gateways that serve each other's devices with one key. */
const failoverInputSchema = z.strictObject({
  /** Each of these gateways receives the private key, and may retain it afterwards. */
  peer_ids: z.array(peerId).min(1).max(MOST.gateways),
  /** base64url. Default: the failover group's current key, or else the first gateway's own key. */
  public_key: z
    .string()
    .regex(/^[\w-]{42}[AEIMQUYcgkosw048]$/, "is not a public key in base64url")
    .optional(),
});
export type FailoverInput = z.infer<typeof failoverInputSchema>;

/** Returns the value that an operator signs for a failover group. */
export function valueOfFailover({ peer_ids, public_key }: FailoverInput, defaultKey: string | undefined) {
  return { public_key: public_key ?? defaultKey ?? "", peer_ids: [...new Set(peer_ids)] };
}

const failoverSchema = z.object({
  name: z.string(),
  public_key: z.string(),
  peer_ids: z.array(peerId),
  /** The listed gateway that the key originally belongs to. Absent if that gateway was removed or replaced. */
  key_owner_id: peerId.optional(),
  /** The listed gateways that do not serve devices with the key, and why. */
  without_key: z.array(z.object({ peer_id: peerId, reason: z.string() })),
  changed_at: changed.changed_at,
  changed_by: changed.changed_by,
  etag: changed.etag,
});
export type Failover = z.infer<typeof failoverSchema>;

const failoverWrite = { ...write, ...named, path: "/v1/failovers/{name}" } as const;

export const failoverOperations = {
  listFailovers: {
    ...read,
    path: "/v1/failovers",
    license: "exempt",
    summary: "The groups of gateways between which devices fail over",
    reply: z.object({ failovers: z.array(failoverSchema) }),
  },
  putFailover: {
    ...failoverWrite,
    method: "PUT",
    summary: "Lets gateways serve each other's devices, and gives them all the same private key",
    /** Whether to proceed even if a gateway's existing devices would need new files. Default: false. */
    query: z.strictObject({ force: z.enum(["true", "false"]).optional() }),
    body: failoverInputSchema,
    reply: failoverSchema,
  },
  deleteFailover: {
    ...failoverWrite,
    method: "DELETE",
    license: "exempt",
    summary: "Returns each gateway of a failover to its own key and its own devices",
    ...withoutReply,
  },
} as const satisfies Record<string, Operation>;
