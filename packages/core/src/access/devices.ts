/**
 * Devices, which join a gateway with stock WireGuard. Rules treat a device as a network of one address, plus an
 * optional LAN behind it.
 */
import { msFromRfc3339 } from "../base/time.ts";
import { x25519PublicKey } from "../crypto/x25519.ts";
import { base64urlFromBytes } from "../encoding/base64url.ts";
import { type Cidr, formatAddress, isInCidr, parseAddress, parseCidr } from "../encoding/cidr.ts";
import { hasShape, integer, listOf, matching, object, optional, type Shaped, text } from "../encoding/shape.ts";
import { idOf, instant, key32 } from "../identity/fields.ts";
import type { PeerId } from "../identity/id.ts";
import { policySubjectOf } from "../kinds/policy.ts";
import type { LiveRecord } from "../registry/record.ts";
import {
  descriptive,
  exactly,
  type FieldTable,
  restricting,
  SEPARATE,
  signedPartsOf,
  valueShapeOf,
} from "./fields/table.ts";
import { contains, overlaps } from "./match.ts";
import type { Network } from "./networks.ts";
import { type Rule, selectorsOf } from "./rules.ts";
import type { EnrolledDevice, Person } from "./sign-in/enrolments.ts";
import { descriptionField, groupsShape, MOST } from "./values.ts";

/** The settings of WireGuard files: either the cluster's defaults, or one device's overrides. */
export interface DeviceSettings {
  /** If the list is empty, the routes are derived from the networks and rules. */
  readonly routes?: readonly string[] | undefined;
  readonly dns?: readonly string[] | undefined;
  readonly search_domains?: readonly string[] | undefined;
  /** The gateway's `host:port`, if it differs from the address that the gateway announces. */
  readonly endpoint?: string | undefined;
  readonly mtu?: number | undefined;
}

/** A laptop, a phone or a router that an operator has signed. */
export interface Device extends DeviceSettings {
  readonly name: string;
  /** The device's gateway. */
  readonly peer_id: PeerId;
  /** X25519, base64url. */
  readonly public_key: string;
  /** IPv4. */
  readonly address: string;
  /** The IPv4 LAN behind the device. */
  readonly network?: string | undefined;
  /** Further IPv4 networks and addresses behind the device. */
  readonly more_networks?: readonly string[] | undefined;
  /** The IPv6 addresses and networks in an imported client's file. Its gateway refuses their packets, instead of ignoring them. */
  readonly refused_ipv6?: readonly string[] | undefined;
  /** The seconds between the gateway's keepalives, which hold the NAT open for an imported client that sends none. */
  readonly keepalive_s?: number | undefined;
  readonly groups: readonly string[];
  readonly expires_at?: string | undefined;
  /** Free text for people. It has no effect on traffic. */
  readonly description?: string | undefined;
}

/**
 * The minimum MTU of IPv6. Even with WireGuard's headers, such packets fit through mobile networks that drop fragments.
 */
export const DEFAULT_DEVICE_MTU = 1280;

/** The MTUs that a file may set: from the size that IPv4 hosts must accept, to the MTU of the gateway's interface. */
export const MTU_RANGE = { least: 576, most: 1420 } as const;

const ipv4Network = matching((one) => parseCidr(one)?.family === 4 && !one.endsWith("/0"), "not an IPv4 network");

/** True for a canonical IPv6 CIDR that is no larger than a site's usual prefix, and is not link-local or multicast. */
export function isClientIpv6(text: string): boolean {
  const cidr = parseCidr(text);
  return cidr?.family === 6 && cidr.prefix >= 48 && /^([23]...|f[cd]..):/.test(text);
}

/** The fields that an operator sets on a device. The separate fields, and an empty `dns`, are in the note `file`. */
export const DEVICE_FIELDS: FieldTable<Omit<Device, "name">> = {
  peer_id: restricting(idOf("peer"), "none"),
  public_key: restricting(key32),
  address: restricting(matching((one) => parseAddress(one)?.family === 4, "not an IPv4 address")),
  network: restricting(optional(ipv4Network), "adds"),
  more_networks: restricting(optional(listOf(ipv4Network, MOST.routes, 1)), "adds"),
  refused_ipv6: descriptive(
    optional(listOf(matching(isClientIpv6, "not the IPv6 network of a client"), MOST.routes, 1)),
  ),
  keepalive_s: descriptive(optional(integer(1, 65_535))),
  groups: restricting(groupsShape),
  expires_at: restricting(optional(instant)),
  routes: SEPARATE,
  dns: restricting(optional(listOf(text(1, 45), MOST.resolvers, 1)), "none"),
  search_domains: SEPARATE,
  endpoint: restricting(optional(text(1, 260)), "none"),
  mtu: SEPARATE,
  description: descriptionField,
};

export const deviceShape = valueShapeOf<Omit<Device, "name">>(DEVICE_FIELDS);

export const deviceRangeShape = exactly({ cidr: ipv4Network });

const route = matching((one) => parseCidr(one) !== undefined, "not a canonical CIDR");
const resolvers = listOf(text(1, 45), MOST.resolvers);
const searchDomains = listOf(text(1, 254), MOST.searchDomains);
const mtu = integer(MTU_RANGE.least, MTU_RANGE.most);

/** The fields of the device defaults, with their shapes. A peer ignores the defaults that it does not know. */
export const DEFAULTS_FIELDS = {
  routes: optional(listOf(route, MOST.routes)),
  dns: optional(resolvers),
  search_domains: optional(searchDomains),
  endpoint: optional(text(1, 260)),
  mtu: optional(mtu),
} satisfies Record<keyof DeviceSettings, unknown>;
const settingsShape = object(DEFAULTS_FIELDS);

/**
 * Reads signed settings. Malformed settings count as empty. Unknown fields are dropped, which is safe because settings
 * grant no access.
 */
export function deviceSettingsFrom(signed: unknown): DeviceSettings {
  if (!hasShape(settingsShape, signed)) return {};
  return Object.fromEntries(Object.entries(signed).filter(([field]) => Object.hasOwn(DEFAULTS_FIELDS, field)));
}

/**
 * Splits a device into its record's value and the notes (the other fields of the record's body). The file's settings,
 * including an empty `dns`, are in the note `file`, so that a peer that does not know them still accepts the value.
 * Keeping both in one record makes an edit atomic.
 */
export function signedPartsOfDevice(device: Omit<Device, "name">): { value: object; notes: object | undefined } {
  const hasResolver = device.dns !== undefined && device.dns.length > 0;
  const isInFile = (field: string) =>
    field === "dns" ? !hasResolver : DEVICE_FIELDS[field as keyof typeof DEVICE_FIELDS]?.kind === "separate";
  const file = Object.entries(device).filter(([field, value]) => value !== undefined && isInFile(field));
  const notes = file.length > 0 ? { file: Object.fromEntries(file) } : undefined;
  return signedPartsOf(DEVICE_FIELDS, { ...device, dns: hasResolver ? device.dns : undefined }, notes);
}

export const issuedFileShape = object({
  public_key: key32,
  address: text(1, 15),
  gateway_key: key32,
  endpoint: text(1, 260),
  routes: listOf(route, MOST.issuedRoutes),
  dns: resolvers,
  search_domains: searchDomains,
  mtu,
});

/** The content of a WireGuard file that an operator has handed over, without its private key. */
export type IssuedFile = Shaped<typeof issuedFileShape>;

/** A device that an operator has signed, or that a gateway has enrolled for a person. */
export type AnyDevice = Device & Partial<Pick<EnrolledDevice, "person">>;

/** The name of the network for the LAN behind a device. */
export const lanNameOf = (device: string): string => `${device.slice(0, 59)}.lan`;

/** Returns the networks that represent a device: its address, and the LAN behind it if it has one. */
export function networksOfDevice({
  name: device,
  peer_id,
  address,
  network,
  more_networks = [],
  groups,
  person,
}: Omit<Device, "public_key"> & {
  readonly person?: (Pick<Person, "has_lease"> & { readonly id?: string }) | undefined;
}): Network[] {
  const enrolment = person && ({ enrolment: person.has_lease ? "leased" : "lapsed" } as const);
  const shared = {
    device,
    peer_ids: [peer_id],
    groups,
    masquerade: false,
    ...enrolment,
    ...(person?.has_lease && { person_id: person.id }),
  };
  const lan = network === undefined ? [] : [{ ...shared, name: lanNameOf(device), cidr: network }];
  // These names are not valid in a rule, which selects such a network by its device or by its CIDR.
  const more = more_networks.map((cidr, at) => ({ ...shared, name: `${lanNameOf(device)}+${at + 1}`, cidr }));
  return [{ ...shared, name: device, cidr: `${address}/32` }, ...lan, ...more];
}

/** Returns the CIDRs of all networks behind a device. */
export function lansBehind({ network, more_networks = [] }: Pick<Device, "network" | "more_networks">): string[] {
  return [network ?? [], more_networks].flat();
}

/** The devices in these policy records, whether they are in force or not. Peers keep a replaced record for 30 days. */
export function deviceVersionsIn(records: readonly LiveRecord[]): Device[] {
  return records.flatMap(({ id, body }) => {
    const [type, name = ""] = policySubjectOf(id).split(":");
    const value: unknown = body.value;
    return type === "device" && hasShape(deviceShape, value) ? { ...value, name } : [];
  });
}

/** Returns the rule's CIDR selectors that name the device's address or a part of the LAN behind the device. */
export function selectorsInside(device: Omit<Device, "public_key">, rule: Rule): string[] {
  const own = networksOfDevice(device).flatMap(({ cidr }) => parseCidr(cidr) ?? []);
  return selectorsOf(rule).filter((selector) => {
    const part = parseCidr(selector);
    return part !== undefined && own.some((cidr) => contains(cidr, part));
  });
}

/** Returns the instant at which the device expires, or `Infinity` if it does not. */
export const endOfDevice = ({ expires_at = "" }: Pick<Device, "expires_at">): number =>
  msFromRfc3339(expires_at) ?? Number.POSITIVE_INFINITY;

/**
 * The expiry of a suspended device. It lies so far back that every gateway locks the device out, whatever its version or its
 * clock.
 */
export const SUSPENDED_EXPIRY = "1970-01-01T00:00:01.000Z";

/** True if an operator has suspended the device. Such a device also counts as expired. */
export const isSuspended = ({ expires_at }: Pick<Device, "expires_at">): boolean => expires_at === SUSPENDED_EXPIRY;

/** Derives the WireGuard public key, in base64url, from a 32-byte secret. */
export const wireguardPublicKey = (secret: Uint8Array): string => base64urlFromBytes(x25519PublicKey(secret));

/** Ranges that few sites use. 100.64.0.0/10 is not listed, because Tailscale claims all of it on its hosts. */
const USUAL_RANGES = ["10.213.0.0/16", "10.187.0.0/16", "172.29.0.0/16", "198.18.0.0/16"];

/**
 * Returns the default address range for devices: the usual range that already contains a device, or else the first that
 * overlaps no LAN.
 */
export function usualRange(devices: readonly Pick<Device, "address">[], lans: readonly Cidr[]): string | undefined {
  const hasDevice = (range: Cidr) =>
    devices.some(({ address }) => {
      const parsed = parseAddress(address);
      return parsed !== undefined && isInCidr(range, parsed);
    });
  const isFree = (range: Cidr) => !lans.some((lan) => lan.prefix > 0 && overlaps(lan, range));
  const first = (isRight: (range: Cidr) => boolean) => USUAL_RANGES.find((one) => isRight(parseCidr(one) as Cidr));
  return first(hasDevice) ?? first(isFree);
}

/**
 * Returns an unused address of the range. Each member allocates from its own share first, so two peers that have not
 * seen each other's devices choose different addresses. `seed` spreads the choice, so that a deleted device's address
 * is seldom reused.
 */
export function freeAddress(
  range: Cidr,
  taken: ReadonlySet<string>,
  member: { readonly rank: number; readonly of: number },
  seed: number,
): string | undefined {
  const size = 2 ** (32 - range.prefix) - 2;
  for (const isOwnShare of [true, false])
    for (let step = 0; step < size; step += 1) {
      const at = (seed + step) % size;
      if (isOwnShare && at % member.of !== member.rank) continue;
      const address = formatAddress({ family: 4, value: range.network + BigInt(at + 1) });
      if (!taken.has(address)) return address;
    }
  return undefined;
}
