/**
 * Renames networks. Records and derived ids keep a network's first name, and one more record says what it is called now. So a
 * rename changes no traffic, in whatever order the records arrive.
 */
import { listOf, matching, object } from "../encoding/shape.ts";
import { isName, MOST, type Network, type Rule } from "./values.ts";

/** The value of the subject `name:FIRST-NAME`: every name that the network was given, the present one last. */
export const namesShape = object({ names: listOf(matching(isName, "not a name"), MOST.names, 1) });

/** The present name of each renamed network, by its first name. A name that another network or a group has does not count. */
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
  // A network that falls back to its first name may collide with the next one.
  for (let size = -1; size !== present.size; ) {
    size = present.size;
    const names = networks.map(({ name }) => present.get(name) ?? name);
    for (const [first, name] of present) if (names.indexOf(name) !== names.lastIndexOf(name)) present.delete(first);
  }
  return present;
}

/** The rule with other names in the place of those that the map has. */
export function withNames<T extends Pick<Rule, "from" | "to">>(rule: T, names: ReadonlyMap<string, string>): T {
  const side = (selectors: readonly string[]) => selectors.map((one) => names.get(one) ?? one);
  return names.size === 0 ? rule : { ...rule, from: side(rule.from), to: side(rule.to) };
}

/** The first name of each renamed network, by its present name. */
export function firstNames(networks: readonly Network[]): Map<string, string> {
  return new Map(networks.flatMap(({ name, first_name }) => (first_name === undefined ? [] : [[name, first_name]])));
}

/** The first names that a new network may get, in the order to try: its own name, unless a renamed network has kept that. */
export function firstNamesFor(name: string): string[] {
  return [name, ...Array.from({ length: 98 }, (_, at) => `${name.slice(0, 60)}.${at + 2}`)];
}
