import type { Network, Rule } from "@arctic/agent/client";
import { Access, type Selection } from "@arctic/core/access";

/** What the rules allow from one network to another. */
export interface Reach {
  /** Whether every host may reach every port of every host. */
  readonly isWhole: boolean;
  readonly text: string;
  readonly rules: readonly string[];
}

/** Returns a lookup by the names of two networks. Pure. */
export function reachBetween(
  networks: readonly Network[],
  rules: readonly Rule[],
): (from: string, to: string) => Reach | undefined {
  // Of two networks that overlap, the older one is in force.
  const access = new Access(
    networks.toSorted((a, b) => a.changed_at.localeCompare(b.changed_at)),
    rules,
  );
  const coverByRule = new Map(
    access.rules.map(({ name, from, to, ports }) => [name, { from: covered(from), to: covered(to), ports }]),
  );
  const connectionByPair = new Map(access.connections().map((one) => [`${one.from} ${one.to}`, one]));
  return (from, to) => {
    const connection = connectionByPair.get(`${from} ${to}`);
    if (connection === undefined) return undefined;
    const forAllHosts = connection.rules
      .flatMap((name) => coverByRule.get(name) ?? [])
      .filter((cover) => cover.from.has(from) && cover.to.has(to));
    const isWhole = forAllHosts.some(({ ports }) => ports === undefined);
    const note = isWhole || forAllHosts.length === connection.rules.length ? "" : " (depends on the host)";
    return { isWhole, text: `${connection.ports?.join(", ") ?? "all ports"}${note}`, rules: connection.rules };
  };
}

/** The networks that a rule's side names as a whole, and not by a CIDR inside them. */
function covered(side: readonly Selection[]): Set<string> {
  return new Set(
    side.flatMap(({ selector, networks }) =>
      networks.filter(({ cidr, as = cidr }) => !selector.includes("/") || selector === as).map(({ name }) => name),
    ),
  );
}
