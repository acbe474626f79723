import { parseCidr } from "../encoding/cidr.ts";
import { and, boolean, integer, listOf, optional } from "../encoding/shape.ts";
import { idOf } from "../identity/fields.ts";
import type { PeerId } from "../identity/id.ts";
import { cidr } from "../kinds/fields.ts";
import { descriptive, type FieldTable, restricting, valueShapeOf } from "./fields/table.ts";
import { descriptionField, groupsShape, MOST } from "./values.ts";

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

/** True if two networks can be mapped one to one. */
export function isMappable(real: string, seen: string): boolean {
  const one = parseCidr(real);
  const other = parseCidr(seen);
  return one?.family === other?.family && one?.prefix === other?.prefix && one?.prefix !== 0;
}
