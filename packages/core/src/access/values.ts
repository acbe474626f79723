import { boolean, integer, listOf, matching, optional, type Shaped, text } from "../encoding/shape.ts";
import { idOf, key32 } from "../identity/fields.ts";
import { cidr, interfaceAddress } from "../kinds/fields.ts";
import { descriptive, exactly } from "./fields/table.ts";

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

export const groupsShape = listOf(name, MOST.groups);

export const descriptionField = descriptive(optional(text(1, MOST.description)));

export const failoverShape = exactly({ public_key: key32, peer_ids: listOf(idOf("peer"), MOST.gateways, 1) });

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
