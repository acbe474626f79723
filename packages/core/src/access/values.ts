/** The values of policy records. A value with an unknown field has no effect, because the field might restrict it. */
import { msFromRfc3339 } from "../base/time.ts";
import { parseCidr } from "../encoding/cidr.ts";
import { and, boolean, integer, listOf, matching, optional, type Shaped, text } from "../encoding/shape.ts";
import { idOf, instant, key32 } from "../identity/fields.ts";
import type { PeerId } from "../identity/id.ts";
import { cidr, interfaceAddress } from "../kinds/fields.ts";
import { descriptive, exactly, type FieldTable, restricting, SEPARATE, valueShapeOf } from "./fields/table.ts";
import { parsePorts } from "./match.ts";

/** A LAN with a name. The network `0.0.0.0/0` or `::/0` is the internet. */
export interface Network {
  readonly name: string;
  /** The original name of a renamed network. Records and derived ids use this name. */
  readonly first_name?: string | undefined;
  /** The name of the device, if the network represents a device or the LAN behind it. */
  readonly device?: string | undefined;
  /**
   * Present if a gateway has enrolled the device. Addresses in rules never select such a device, because the gateway chooses
   * its address. Its name selects it only while it has a lease.
   */
  readonly enrolment?: "leased" | "lapsed" | undefined;
  /** The id of an enrolled device's person, while that person has a lease. */
  readonly person_id?: string | undefined;
  /** The network's addresses at its own site. */
  readonly cidr: string;
  /** The addresses that other sites use for the network, if they differ from `cidr`. Both ranges have the same size. */
  readonly as?: string | undefined;
  /** The network's gateways, in order of preference. */
  readonly peer_ids: readonly PeerId[];
  readonly groups: readonly string[];
  /** Whether the network's servers see the gateway's address instead of the client's. */
  readonly masquerade: boolean;
  /** True if the network is no LAN, but a single IPv4 address that its gateway assigns to itself. */
  readonly own_address?: boolean | undefined;
  /** The prefix length of that address on the interface for devices, as on an imported server. Default: 32. */
  readonly own_prefix_length?: number | undefined;
  /** Free text for people. It has no effect on traffic. */
  readonly description?: string | undefined;
}

/** True if the network is its gateway's own address. The field has no effect on a network of another shape. */
export function isOwnAddress({ own_address, cidr, as, peer_ids }: Network): boolean {
  return own_address === true && /^[\d.]+\/32$/.test(cidr) && as === undefined && peer_ids.length === 1;
}

/** Allows clients to connect to servers. Each side lists networks, groups, named servers, CIDRs inside networks, or `all`. */
export interface Rule {
  readonly name: string;
  readonly from: readonly string[];
  readonly to: readonly string[];
  /** If absent, every protocol is allowed. */
  readonly ports?: readonly string[] | undefined;
  /**
   * False if the rule's TCP bypasses the proxy and travels through the tunnel, even if other rules also allow that
   * traffic.
   */
  readonly proxy?: boolean | undefined;
  /** True if a single address or a named server in `to` reaches the gateway that has this address. */
  readonly opens_gateways?: boolean | undefined;
  /** From this instant on, the rule allows nothing. */
  readonly expires_at?: string | undefined;
  /** Free text for people. It has no effect on traffic. */
  readonly description?: string | undefined;
}

/** Returns the instant at which the rule expires, or `Infinity` if it does not. */
export function endOfRule({ expires_at = "" }: Pick<Rule, "expires_at">): number {
  return msFromRfc3339(expires_at) ?? Number.POSITIVE_INFINITY;
}

/** The selector for every network except the internet and devices. */
export const ALL = "all";

/** The maximum lengths of the lists and texts in networks, rules and devices. */
export const MOST = {
  gateways: 8,
  groups: 32,
  selectors: 48,
  ports: 64,
  names: 64,
  resolvers: 4,
  searchDomains: 6,
  routes: 64,
  issuedRoutes: 256,
  description: 200,
} as const;

/** True for the name of a network, a group or a rule. A name cannot be mistaken for an address. */
export function isName(text: string): boolean {
  return /^[a-z0-9][a-z0-9._-]{0,62}$/.test(text) && /[a-z]/.test(text);
}

const name = matching((text) => isName(text) && text !== ALL, "not a name");
const selectors = listOf(
  matching((text) => isName(text) || parseCidr(text) !== undefined, "neither a name nor a canonical CIDR"),
  MOST.selectors,
  1,
);
const ports = matching((text) => parsePorts(text) !== undefined, "not a protocol with its ports");

export const groupsShape = listOf(name, MOST.groups);

export const descriptionField = descriptive(optional(text(1, MOST.description)));

type NetworkFields = Omit<Network, "name" | "first_name" | "device" | "enrolment" | "person_id">;

/** The fields that an operator sets on a network. */
export const NETWORK_FIELDS: FieldTable<NetworkFields> = {
  cidr: restricting(cidr),
  as: restricting(optional(cidr), "adds"),
  peer_ids: restricting(listOf(idOf("peer"), MOST.gateways, 1), "none"),
  groups: restricting(groupsShape),
  masquerade: restricting(boolean, "none"),
  // Other peers need neither field: they see a network of one address.
  own_address: descriptive(optional(boolean)),
  own_prefix_length: descriptive(optional(integer(8, 32))),
  description: descriptionField,
};

export const networkShape = and(
  valueShapeOf<NetworkFields>(NETWORK_FIELDS),
  (network) => network.as === undefined || isMappable(network.cidr, network.as),
  "as must have the same address family and prefix length as cidr",
);

export const failoverShape = exactly({ public_key: key32, peer_ids: listOf(idOf("peer"), MOST.gateways, 1) });

/** The fields that an operator sets on a rule. `proxy` has a record of its own. */
export const RULE_FIELDS: FieldTable<Omit<Rule, "name">> = {
  from: restricting(selectors),
  to: restricting(selectors),
  ports: restricting(optional(listOf(ports, MOST.ports, 1))),
  proxy: SEPARATE,
  // A gateway that ignores the field stays closed.
  opens_gateways: descriptive(optional(boolean)),
  expires_at: restricting(optional(instant)),
  description: descriptionField,
};

export const ruleShape = valueShapeOf<Omit<Rule, "name">>(RULE_FIELDS);

export const approvalShape = exactly({
  source_peer_id: idOf("peer"),
  target_peer_id: idOf("peer"),
  requires_interface: boolean,
  fully_transparent: boolean,
  follows_rules: optional(boolean),
  desired_ipv4_cidr: optional(interfaceAddress(4)),
  desired_ipv6_cidr: optional(interfaceAddress(6)),
  routes: listOf(exactly({ route_id: integer(1), source_cidr: optional(cidr), dest_cidr: optional(cidr) }), 256),
});

/** An upper bound on the traffic that a service may carry. */
export type Approval = Shaped<typeof approvalShape>;

/** True if two networks can be mapped one to one. */
export function isMappable(real: string, seen: string): boolean {
  const one = parseCidr(real);
  const other = parseCidr(seen);
  return one?.family === other?.family && one?.prefix === other?.prefix && one?.prefix !== 0;
}
