/**
 * The names that rules use. Records and derived ids keep a network's first name, and a separate record holds its current name.
 * A rename therefore changes no traffic, in whatever order the records arrive.
 */

import { listOf, matching, object } from "../encoding/shape.ts";
import type { PeerId } from "../identity/id.ts";
import { policySubjectOf } from "../kinds/policy.ts";
import type { LiveRecord } from "../registry/record.ts";
import type { Network } from "./networks.ts";
import { type Rule, selectorsOf } from "./rules.ts";
import { isOfPerson } from "./sign-in/records.ts";
import { ALL, isName, MOST } from "./values.ts";

/** The value of the subject `name:FIRST-NAME`: all names that the network was given, with the current name last. */
export const namesShape = object({ names: listOf(matching(isName, "not a name"), MOST.names, 1) });

/**
 * Maps the first name of each renamed network to its current name. Ignores a new name that another network or a group
 * has.
 */
export function presentNames(
  networks: readonly Network[],
  namesOf: (firstName: string) => readonly string[],
): Map<string, string> {
  const groups = new Set(networks.flatMap((network) => network.groups));
  const present = new Map<string, string>();
  for (const { name: first } of networks) {
    const name = namesOf(first).at(-1) ?? first;
    if (name !== first && !groups.has(name)) present.set(first, name);
  }
  // Repeat until nothing changes: a network that falls back to its first name may collide with another network's new
  // name.
  for (let size = -1; size !== present.size;) {
    size = present.size;
    const names = networks.map(({ name }) => present.get(name) ?? name);
    for (const [first, name] of present) if (names.indexOf(name) !== names.lastIndexOf(name)) present.delete(first);
  }
  return present;
}

/** Maps the current name of each renamed network to its first name. */
export function firstNames(networks: readonly Network[]): Map<string, string> {
  return new Map(networks.flatMap(({ name, first_name }) => (first_name === undefined ? [] : [[name, first_name]])));
}

/**
 * Returns the candidates for a new network's first name, in order. The name itself comes first; the numbered variants
 * serve if a renamed network has kept that name.
 */
export function firstNamesFor(name: string): string[] {
  return [name, ...Array.from({ length: 98 }, (_, at) => `${name.slice(0, 60)}.${at + 2}`)];
}

/**
 * Returns the groups that rules name. A group has no record, and lasts as long as it has a member or a rule. Agents
 * refuse a rule with an unknown name, so a name is a group unless a network, a device or a server has or had that name.
 */
export function groupsInRules(
  rules: readonly Rule[],
  networks: readonly Network[],
  records: readonly LiveRecord[],
): string[] {
  const names = new Set(rules.flatMap(selectorsOf));
  for (const { name } of networks) names.delete(name);
  for (const { id } of records) names.delete(/^(?:network|device|server):(.*)/.exec(policySubjectOf(id))?.[1] ?? "");
  return [...names].filter((name) => isName(name) && name !== ALL && !isOfPerson(name) && !gatewayNamedBy(name));
}

/** A rule writes `north.gateway`, because a network often has its gateway's name. */
const GATEWAY_SUFFIX = ".gateway";

/** A peer as the destination of a rule. */
export interface GatewayHost {
  readonly peer_id: PeerId;
  /** The peer's label in DNS. */
  readonly name: string;
  /** The peer's earlier labels, the oldest first, and when each ended. */
  readonly former_names?: readonly { readonly name: string; readonly until: number }[] | undefined;
  /** The addresses of the peer's interfaces, without any mapping. */
  readonly addresses: readonly string[];
}

/** Returns the selector for the gateway with this label in DNS. */
export function gatewaySelector(name: string): string {
  return `${name}${GATEWAY_SUFFIX}`;
}

/** Returns the gateway's label, or `undefined` if the selector does not have the form of a gateway's. */
export function gatewayNamedBy(selector: string): string | undefined {
  return selector.endsWith(GATEWAY_SUFFIX) ? selector.slice(0, -GATEWAY_SUFFIX.length) : undefined;
}
