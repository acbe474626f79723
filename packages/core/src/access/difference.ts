/** Computes which access a change to networks and rules opens and closes. */

import { groupBy } from "../base/collections.ts";
import { type Cidr, formatCidr } from "../encoding/cidr.ts";
import type { ResolvedRule } from "./access.ts";
import { type Access, isCarried } from "./access.ts";
import { contains, formatPorts, joinPorts, type Match, type PortRange } from "./match.ts";
import { gatewaySelector } from "./names.ts";
import type { Selection, Site } from "./sites.ts";
import { partsOf } from "./sites.ts";

/** The access that a change opens and closes, one line for each pair of networks. */
export interface AccessDifference {
  /** Such as `lyon (10.2.0.0/24) → hq (10.1.0.0/24): tcp/443`. */
  readonly opens: readonly string[];
  readonly closes: readonly string[];
}

/**
 * Compares two states of networks and rules. Pure.
 * @param limit the most lines in each list
 */
export function accessDifference(before: Access, after: Access, limit = Number.POSITIVE_INFINITY): AccessDifference {
  const was = grantsOf(before);
  const is = grantsOf(after);
  return { opens: beyond(is, was, limit), closes: beyond(was, is, limit) };
}

/** A network, or a part of it, on one side of a rule. */
interface End {
  readonly network: Site;
  readonly cidr: Cidr;
  /** Equal for two ends that are the same in everything that decides about their traffic. */
  readonly key: string;
}

/** The traffic that one rule allows. Each side has its ends by the name of their network. */
interface Grant {
  readonly rule: string;
  readonly from: ReadonlyMap<string, readonly End[]>;
  readonly to: ReadonlyMap<string, readonly End[]>;
  readonly ports: Match["ports"];
}

function grantsOf({ rules }: Access): Grant[] {
  const endsBySelection = new Map<Selection, End[]>();
  const endsOf = (selection: Selection): End[] => {
    const ends =
      endsBySelection.get(selection) ??
      partsOf(selection).map(({ network, cidr }) => ({
        network,
        cidr,
        key: `${formatCidr(cidr)} ${network.device ?? network.peer_ids}`,
      }));
    endsBySelection.set(selection, ends);
    return ends;
  };
  const sideOf = (ends: readonly End[]) => groupBy(ends, ({ network }) => network.name);
  // A gateway counts as a network of its own, because a rule for its LAN does not reach it.
  const serversOf = ({ to, opens = [] }: ResolvedRule): End[] =>
    to.flatMap(endsOf).map((end) => {
      const host = opens.find(({ cidr }) => contains(cidr, end.cidr))?.host;
      return host ? { ...end, network: { ...end.network, name: gatewaySelector(host.name) } } : end;
    });
  return rules.map((rule) => ({
    rule: rule.name,
    from: sideOf(rule.from.flatMap(endsOf)),
    to: sideOf(serversOf(rule)),
    ports: rule.ports,
  }));
}

/** Returns display lines for the traffic that `grants` allow and `others` do not. */
function beyond(grants: readonly Grant[], others: readonly Grant[], limit: number): string[] {
  const exactPorts = portsLookup(grants, (own, asked) => own.key === asked.key);
  const otherPorts = portsLookup(others, (own, asked) => contains(own.cidr, asked.cidr));
  const otherByRule = new Map(others.map((grant) => [grant.rule, grant]));
  const lineByEnds = new Map<string, string>();
  for (const grant of grants)
    for (const [client, server] of changedPairs(grant, otherByRule.get(grant.rule))) {
      if (lineByEnds.size >= limit) break;
      const ends = `${endText(client)} → ${endText(server)}`;
      const text = lineByEnds.has(ends) ? "" : portsBeyond(exactPorts(client, server), otherPorts(client, server));
      if (text !== "") lineByEnds.set(ends, `${ends}: ${text}`);
    }
  return [...lineByEnds.values()];
}

/** Yields a rule's pairs of ends, except for the pairs that the rule's other version has with the same ports. */
function* changedPairs(grant: Grant, other: Grant | undefined): Generator<[End, End]> {
  const same = JSON.stringify(other?.ports) === JSON.stringify(grant.ports) ? other : undefined;
  const isKept = (side: "from" | "to", { network, key }: End) =>
    same?.[side].get(network.name)?.some((end) => end.key === key);
  const servers = [...grant.to.values()].flat();
  const newServers = servers.filter((server) => !isKept("to", server));
  for (const client of [...grant.from.values()].flat())
    for (const server of isKept("from", client) ? newServers : servers) yield [client, server];
}

/** Returns a lookup of the ports that the grants allow between two ends. */
function portsLookup(grants: readonly Grant[], matches: (own: End, asked: End) => boolean) {
  const grantsByClient = new Map<string, Grant[]>();
  return (client: End, server: End): Match["ports"] => {
    const { name } = client.network;
    const ofClient = grantsByClient.get(name) ?? grants.filter(({ from }) => from.has(name));
    grantsByClient.set(name, ofClient);
    const allowing = ofClient.filter(({ from, to }) => {
      const target = to.get(server.network.name)?.find((end) => matches(end, server));
      return target && from.get(name)?.some((end) => matches(end, client) && isCarried(end.network, target.network));
    });
    return joinPorts(allowing.map(({ ports }) => ports));
  };
}

const endText = ({ network: { name, device }, cidr }: End): string =>
  name === device ? name : `${name} (${formatCidr(cidr)})`;

function portsBeyond(ports: Match["ports"], others: Match["ports"]): string {
  if (others === undefined) return "";
  if (ports === undefined)
    return others.length === 0 ? "all ports" : `all ports except ${others.map(formatPorts).join(",")}`;
  const left = others.reduce((ranges, other) => ranges.flatMap((range) => rangeWithout(range, other)), ports);
  return left.map(formatPorts).join(",");
}

function rangeWithout(range: PortRange, { protocol, first, last }: PortRange): PortRange[] {
  if (range.protocol !== protocol || last < range.first || first > range.last) return [range];
  const sides = [
    { protocol, first: Math.max(1, range.first), last: first - 1 },
    { protocol, first: last + 1, last: range.last },
  ];
  return sides.filter((side) => side.first <= side.last);
}
