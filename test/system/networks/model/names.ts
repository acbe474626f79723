/** The named servers of a state. Each has the eight addresses of a part of a LAN. */
import { addressIn, partOf, type Site } from "./layout.ts";
import { type Network, type Rule, type State, visiblePrefix } from "./state.ts";

export interface Server {
  readonly name: string;
  readonly network: Network;
  readonly addresses: readonly string[];
}

const partAddresses = (prefix: string): string[] => Array.from({ length: 8 }, (_, at) => addressIn(prefix, 8 + at));

export function serversOf({ hasNames, networks }: State): Server[] {
  return (hasNames ? networks : []).map((network) => ({
    name: `part-${network.name}`,
    network,
    addresses: partAddresses(visiblePrefix(network)),
  }));
}

/** The addresses with which the resolver of a site must answer. */
export function answerAt(site: Site, { network, addresses }: Server): readonly string[] {
  return network.site === site ? partAddresses(network.real) : addresses;
}

/** Returns the rule as the operator writes it. */
export function withServerNames(state: State, rule: Rule): Rule {
  const nameOf = (selector: string): string =>
    serversOf(state).find(({ network }) => partOf(visiblePrefix(network)) === selector)?.name ?? selector;
  return {
    ...rule,
    from: rule.from.map(nameOf),
    to: rule.to.map(nameOf),
    ...(rule.except && { except: rule.except.map(nameOf) }),
  };
}
