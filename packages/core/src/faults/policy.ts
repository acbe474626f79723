/** Faults of networks, devices and rules. In the sentences, "it" refers to the network, the device or the rule. */

import { DATAPLANE_DOWN } from "./agent.ts";
import { framed } from "./frame.ts";
import { NETWORK_FAULTS } from "./networks.ts";
import { advice, arctic } from "./remedy.ts";
import type { Facts, FaultTable } from "./table.ts";

/** The gateway's name, or its id if the name is unknown. */
type Gateway = Facts<"gateway">;

const overlapping =
  (remedy: (other: string, isNested: boolean) => string) =>
  ({ cidr, other, other_cidr }: Facts<"cidr" | "other" | "other_cidr">) =>
    `(${cidr}) overlaps the network ${other} (${other_cidr}): ${remedy(other, cidr !== other_cidr)}`;

/** These sentences complete "the network NAME …". `other` is the name of an older network. */
const NOT_IN_FORCE = {
  invalid_cidr: () => "has no valid CIDR",
  name_reserved: () => "uses the name all, which stands for every network",
  internet_in_group: () => "is the internet, which cannot be in a group: refer to it by name in rules",
  group_is_own_name: () => "is in a group with the same name: rename one of them",
  name_of_network: () => "has the name of a network: choose another name",
  name_of_device: () => "has the name of a device: choose another name",
  name_of_group: ({ other }: Facts<"other">) => `has the name of a group of ${other}: choose another name`,
  group_is_network: ({ group }: Facts<"group">) => `is in the group ${group}, but that is the name of a network`,
  group_is_first_name: ({ group, other }: Facts<"group" | "other">) =>
    `is in the group ${group}, but that was the original name of the network ${other}, and stays reserved: choose another group, or first delete ${other}`,
  network_overlaps: overlapping((_other, isNested) =>
    isNested
      ? "a network cannot lie inside another, so narrow the wider one. A rule can name a subnet by its CIDR"
      : "give it other addresses with --as, or with the field as",
  ),
  device_overlaps: overlapping(() => "give it other addresses"),
  internet_overlaps: overlapping((other) => `add its peer to ${other} as a second gateway`),
};

const CONFLICT = framed(NOT_IN_FORCE, (_, predicate) => `it ${predicate}`);

const NAME_ANOTHER = "choose another one with arctic networks update --peer";

/** Why a gateway cannot carry any network. */
const GATEWAY_UNUSABLE = {
  gateway_ended: ({ gateway }: Gateway) => `the gateway ${gateway} is no longer a member: ${NAME_ANOTHER}`,
  gateway_awaited: ({ gateway }: Gateway) => `the gateway ${gateway} has not joined yet`,
  gateway_without_agent: ({ gateway }: Gateway) => `the gateway ${gateway} runs no agent: ${NAME_ANOTHER}`,
  gateway_outdated: ({ gateway }: Gateway) =>
    `the gateway ${gateway} is too old to carry traffic: upgrade it to 0.9 first`,
  /** An application has built its own `Gateway`, and has described the problem in its own words. */
  gateway_unusable: ({ problem }: Facts<"problem">) => problem,
};

/** The faults in a gateway's report. Each key is a fault's code, followed by its cause if the code has several. */
const REPORTED_BY_GATEWAY = {
  no_route_lost: NETWORK_FAULTS.no_route.lost,
  no_route_absent: NETWORK_FAULTS.no_route.absent,
  no_route_unanswered: NETWORK_FAULTS.no_route.unanswered,
  no_namespace: NETWORK_FAULTS.no_namespace,
  link_down_no_carrier: NETWORK_FAULTS.link_down.no_carrier,
  link_down_disabled: NETWORK_FAULTS.link_down.disabled,
  twin_reaches_more: NETWORK_FAULTS.twin_reaches_more,
};

const refuses = ({ gateway, cidr }: Gateway & Facts<"cidr">, why: string): string =>
  `the gateway ${gateway} refuses ${cidr}: ${why}`;

const gatewayIn = ({ gateway }: Gateway): string => gateway;

/** Why a gateway does not carry one network. */
const GATEWAY_REFUSES = {
  ...framed(REPORTED_BY_GATEWAY, refuses, gatewayIn),
  /** The gateway's report has no facts that this release can read, so `reason` is the gateway's own sentence. */
  gateway_refuses: (facts: Gateway & Facts<"cidr" | "reason">) => refuses(facts, facts.reason),
  plan_refused: ({ gateway, error }: Gateway & Facts<"error">) => `${gateway} cannot apply its configuration: ${error}`,
  ...framed(DATAPLANE_DOWN, ({ gateway }: Gateway, why) => `${gateway} cannot reach its data plane: ${why}`, gatewayIn),
};

const NOT_CARRIED = { ...GATEWAY_UNUSABLE, ...GATEWAY_REFUSES };

/** For each fault of a rule's selector: a text that completes "the rule NAME …", and the remedy. */
export const SELECTOR_FAULTS = {
  no_networks: (selector) => [`refers to ${selector}, but there is no network yet`, "add one with arctic networks add"],
  outside_networks: (selector) => [
    `refers to ${selector}, which is not inside a network`,
    "specify a part of one network, or add it with arctic networks add",
  ],
  unknown_name: (selector) => [
    `refers to ${selector}, which is neither a network nor a group with a network in it, nor a device or a named server`,
    "see arctic networks list",
  ],
  unknown_gateway: (selector) => [
    `refers to ${selector}, but no gateway with an address in its networks has that name`,
    "see arctic peers list, and arctic names list for servers",
  ],
  from_gateway: (selector) => [
    `has ${selector} as its source, but a gateway chooses its own name, which therefore grants no access`,
    "give the gateway's address, or the network that arctic networks add --own-address has made for it",
  ],
  from_internet: (selector) => [
    `has ${selector} as its source, but connections from the internet are never carried`,
    "name a LAN",
  ],
  exception_lost: (selector) => [
    `allows nothing, because Arctic cannot tell which addresses its exception ${selector} means`,
    "give a server that arctic names list shows without a problem, or addresses as other sites see them",
  ],
} satisfies Record<string, (selector: string) => readonly [what: string, remedy: string]>;

const faulty =
  (cause: keyof typeof SELECTOR_FAULTS) =>
  ({ selector }: Facts<"selector">) =>
    `it ${SELECTOR_FAULTS[cause](selector).join(": ")}`;

const NEEDS_FOR_DEVICES = "a running data plane with WireGuard and CAP_SYS_ADMIN";

export const POLICY_FAULTS = {
  not_in_force: NOT_IN_FORCE,
  network_conflict: CONFLICT,
  network_without_gateway: GATEWAY_UNUSABLE,
  network_refused: GATEWAY_REFUSES,
  /** One gateway does not carry the network, but another gateway does. */
  network_degraded: NOT_CARRIED,

  device_conflict: CONFLICT,
  device_without_gateway: {
    not_a_member: ({ gateway }: Gateway) =>
      `the gateway ${gateway} is not a member: choose another one with arctic devices update --peer`,
    serves_no_devices: ({ gateway }: Gateway) =>
      `the gateway ${gateway} serves no devices: it needs ${NEEDS_FOR_DEVICES}. If it has just joined, try again`,
  },
  device_without_failover: {
    not_a_member: ({ gateway }: Gateway) =>
      advice(
        `${gateway} is no longer a member`,
        arctic("To go on without it", "devices", "failover", "--remove", gateway),
        arctic("If a new host takes its place", "peers", "replace", gateway),
      ),
    cannot_share_key: ({ gateway }: Gateway) =>
      `${gateway} cannot share a key for devices: it needs ${NEEDS_FOR_DEVICES}`,
    import_not_received: ({ gateway }: Gateway) =>
      `${gateway} has not received the imported server's port and preshared keys: it needs a link to a gateway that has them`,
    key_not_received: ({ gateway }: Gateway) =>
      `${gateway} has not received the key yet: its agent and the agent of a gateway with the key must be running`,
  },

  rule_matches_nothing: {
    no_networks: faulty("no_networks"),
    outside_networks: faulty("outside_networks"),
    unknown_name: faulty("unknown_name"),
    unknown_gateway: faulty("unknown_gateway"),
    from_gateway: faulty("from_gateway"),
    from_internet: faulty("from_internet"),
    exception_lost: faulty("exception_lost"),
    two_families: () =>
      "it has only IPv4 on one side and only IPv6 on the other: use networks of the same address family on both sides",
    one_gateway: () =>
      "it has both sides at one gateway, where Arctic does not filter the traffic: use the gateway's own firewall, or a network at another site",
  },
  rule_network_unusable: framed(
    NOT_CARRIED,
    ({ network }: Facts<"network">, why) => `it has no effect for ${network}, because ${why}`,
  ),
  rule_gateway_closed: {
    not_opened: ({ gateway, rule }: Gateway & Facts<"rule">) =>
      advice(
        `it names an address of the gateway ${gateway}, but does not open that host`,
        arctic("To open it", "access", "update", rule, "--open-gateways"),
      ),
    no_network: ({ gateway }: Gateway) =>
      advice(
        `it reaches ${gateway} only when that peer has a network`,
        arctic("If it has no LAN", "networks", "add", "--peer", gateway, "--own-address"),
      ),
    vetoed: ({ gateway }: Gateway) =>
      `it does not reach the gateway ${gateway}, whose owner has turned such rules off: set ARCTIC_HOST_RULES=on there`,
  },
  rule_target_hidden: ({ from, to, cidr }: Facts<"from" | "to" | "cidr">) =>
    `it cannot connect ${from} to ${to}, because ${cidr} is also used at the clients' own site: map ${to} too, with arctic networks update ${to} --as CIDR`,
  rule_diverted: ({ from, to, service }: Facts<"from" | "to" | "service">) =>
    advice(
      `the service ${service} leads connections from ${from} to a peer that is not a gateway of ${to}, where they end`,
      arctic("Change its routes or its target, or delete it", "services", "delete", service),
    ),
  rule_ipv6_bypass: ({ from, prefix, to }: Facts<"from" | "prefix" | "to">) =>
    `the IPv6 traffic of ${from} (${prefix}) bypasses ${to}, because it goes to the LAN's router and not to the gateway: block it at that router`,
} satisfies FaultTable;
