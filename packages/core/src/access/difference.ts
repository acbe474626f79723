/** Computes which connections begin or cease to work if networks and rules change. */

import { groupBy } from "../base/collections.ts";
import { formatCidr } from "../encoding/cidr.ts";
import { type Access, isCarried } from "./access.ts";
import { capturesOf, type End, type Grant, grantsOf, type HostPorts, landmarksOf } from "./grants.ts";
import {
  commonPorts,
  contains,
  formatPorts,
  joinPorts,
  type Match,
  overlaps,
  type PortRange,
  without,
} from "./match.ts";
import { isOwnAddress } from "./networks.ts";
import type { Site } from "./sites.ts";

/** The access that a change opens and closes, one line for each pair of networks. */
export interface AccessDifference {
  /**
   * Such as `lyon (10.2.0.0/24) → hq (10.1.0.0/24): tcp/443`. If a part of that traffic does not change, the line goes on
   * with `; open already: 10.2.0.8/29 → 10.1.0.0/24: tcp/443`, or in `closes` with `, but not`. An end may be
   * `hq (10.1.0.0/24 except 10.1.0.7/32)`.
   */
  readonly opens: readonly string[];
  readonly closes: readonly string[];
}

/**
 * Compares two states of networks and rules. Pure.
 * @param limit the most lines in each list
 * @param hostPorts by default, a gateway answers nothing unless a rule opens it
 */
export function accessDifference(
  before: Access,
  after: Access,
  limit = Number.POSITIVE_INFINITY,
  hostPorts: HostPorts = (_, isOpened) => (isOpened ? undefined : []),
): AccessDifference {
  const landmarks = landmarksOf(before, after);
  const was = grantsOf(before, landmarks, hostPorts);
  const is = grantsOf(after, landmarks, hostPorts);
  const wasCaptured = capturesOf(before);
  const isCaptured = capturesOf(after);
  return {
    opens: [
      ...newlyUnfiltered(before, after),
      ...beyond(wasCaptured, isCaptured, limit),
      ...beyond(is, was, limit, OPEN_ALREADY),
    ].slice(0, limit),
    closes: [
      ...newlyUnfiltered(after, before),
      ...beyond(isCaptured, wasCaptured, limit),
      ...beyond(was, is, limit),
    ].slice(0, limit),
  };
}

/** Returns lines for the LANs that have a gateway in common only in the second state. No rule applies between them. */
function newlyUnfiltered(one: Access, other: Access): string[] {
  const lansIn = ({ networks }: Access) =>
    networks.filter((site) => !site.isInternet && site.device === undefined && !isOwnAddress(site));
  const earlier = new Map(lansIn(one).map((lan) => [lan.name, lan]));
  const lans = lansIn(other).flatMap((is) => {
    const was = earlier.get(is.name);
    return was === undefined ? [] : { was, is };
  });
  const share = (a: Site, b: Site) =>
    a.addresses.family === b.addresses.family && a.peer_ids.some((peer) => b.peer_ids.includes(peer));
  const textOf = ({ name, addresses }: Site) => `${name} (${formatCidr(addresses)})`;
  const lineOf = (from: Site, to: Site) => `${textOf(from)} → ${textOf(to)}: all ports, unfiltered within one gateway`;
  const lines = lans
    .filter(({ was, is }) => was.peer_ids.join() !== is.peer_ids.join())
    .flatMap((moved) =>
      lans
        .filter(({ was, is }) => is !== moved.is && share(is, moved.is) && !share(was, moved.was))
        .flatMap(({ is }) => [lineOf(is, moved.is), lineOf(moved.is, is)]),
    );
  return [...new Set(lines)];
}

type Side = "from" | "to";

/** A grant that has addresses in common with an end. */
interface Contact {
  /** Those of the grant's ends that have these addresses. */
  readonly ends: readonly End[];
  /** Whether they have all addresses of the end. */
  readonly isWhole: boolean;
}

/** How both states treat an end on one side of a connection. */
interface Standing {
  readonly end: End;
  /** The grants of its own state that have exactly this end. */
  readonly own: ReadonlySet<Grant>;
  readonly others: ReadonlyMap<Grant, Contact>;
  /** Ends with the same signature gain or lose the same ports. */
  readonly signature: string;
}

const MAX_EXCEPTIONS = 4;
/** A list is cut unjoined if it has this many times more lines than its limit. An exception splits an end into many. */
const MOST_JOINED = 10;

/** The words before the ports, and before the pairs of addresses, that a line leaves out. */
type Wording = Readonly<Record<"ports" | "pairs", string>>;
const LEFT_OUT: Wording = { ports: " except ", pairs: ", but not " };
/** After "opens", the usual words would read as if that traffic were blocked. */
const OPEN_ALREADY: Wording = { ports: "; open already: ", pairs: "; open already: " };

/** Returns display lines for the traffic that `grants` allow and `others` do not. */
function beyond(grants: readonly Grant[], others: readonly Grant[], limit: number, wording = LEFT_OUT): string[] {
  const clientOf = standingLookup("from", grants, others);
  const serverOf = standingLookup("to", grants, others);
  const otherById = new Map(others.map((grant) => [grant.id, grant]));
  const lineByEnds = new Map<string, Line>();
  for (const grant of grants.filter(({ isImplied }) => !isImplied))
    for (const [client, server] of changedPairs(grant, otherById.get(grant.id), clientOf, serverOf)) {
      if (lineByEnds.size >= limit * MOST_JOINED) return [...lineByEnds.values()].slice(0, limit).map(lineText);
      const line = { from: shown(client.end), to: shown(server.end) };
      const ends = `${line.from.text} → ${line.to.text}`;
      const ports = lineByEnds.has(ends) ? "" : changeText(client, server, wording);
      if (ports !== "") lineByEnds.set(ends, { ...line, ports });
    }
  return joined("from", joined("to", [...lineByEnds.values()])).map(lineText);
}

interface Line extends Readonly<Record<Side, { readonly end: End; readonly text: string }>> {
  readonly ports: string;
}

const shown = (end: End): Line[Side] => ({ end, text: endText(end) });
const lineText = ({ from, to, ports }: Line): string => `${from.text} → ${to.text}: ${ports}`;

/** Joins the lines that differ only in the part of one network, if it is shorter to say what they leave out. */
function joined(side: Side, lines: readonly Line[]): Line[] {
  const keyOf = (line: Line) => `${line[side].end.place} ${line[side === "to" ? "from" : "to"].text} ${line.ports}`;
  const groups = groupBy(lines, keyOf);
  const lineByKey = new Map<string, Line>();
  for (const [key, group] of groups) {
    const [first] = group;
    if (first === undefined || group.length < 3) continue;
    const { end } = first[side];
    const whole = end.network.addresses;
    const holes = without(
      whole,
      group.map((line) => line[side].end.cidr),
    );
    if (holes.length === 0 || holes.length >= group.length) continue;
    const text = `${end.name} (${formatCidr(whole)} except ${holes.map(formatCidr).join()})`;
    lineByKey.set(key, { ...first, [side]: { end, text } });
  }
  return [...new Set(lines.map((line) => lineByKey.get(keyOf(line)) ?? line))];
}

/**
 * Yields the pairs of a grant's ends whose ports may have changed. A rule among thousands of devices has millions of
 * pairs, so one pair is tried for all that have the same signatures.
 */
function* changedPairs(
  grant: Grant,
  other: Grant | undefined,
  clientOf: (end: End) => Standing,
  serverOf: (end: End) => Standing,
): Generator<[Standing, Standing]> {
  const same = JSON.stringify(other?.ports) === JSON.stringify(grant.ports) ? other : undefined;
  const isKept = (side: Side, { place, key }: End) => same?.[side].get(place)?.some((end) => end.key === key) === true;
  const servers = [...grant.to.values()].flat();
  const newServers = servers.filter((server) => !isKept("to", server));
  const changedByKind = new Map<string, Standing[]>();
  for (const end of [...grant.from.values()].flat()) {
    const candidates = isKept("from", end) ? newServers : servers;
    if (candidates.length === 0) continue;
    const client = clientOf(end);
    const kind = `${candidates === servers} ${client.signature}`;
    const changed = changedByKind.get(kind) ?? changedFor(client, candidates.map(serverOf));
    changedByKind.set(kind, changed);
    for (const server of changed) yield [client, server];
  }
}

/** Returns the servers for which the ports of this client, or of another client with its signature, have changed. */
function changedFor(client: Standing, servers: readonly Standing[]): Standing[] {
  const hasChangedBySignature = new Map<string, boolean>();
  return servers.filter((server) => {
    const { device } = server.end.network;
    // A device has no connection with itself, so this pair says nothing about the others.
    if (device !== undefined && device === client.end.network.device) return true;
    const hasChanged = hasChangedBySignature.get(server.signature) ?? changeText(client, server) !== "";
    hasChangedBySignature.set(server.signature, hasChanged);
    return hasChanged;
  });
}

function standingLookup(side: Side, grants: readonly Grant[], others: readonly Grant[]): (end: End) => Standing {
  const ownByPlace = grantsByPlace(side, grants);
  const othersByPlace = grantsByPlace(side, others);
  const numberByGrant = new Map([...grants, ...others].map((grant, at) => [grant, at]));
  const kindOf = ({ network, cidr }: End) => `${cidr.family} ${network.device !== undefined} ${network.peer_ids}`;
  const standingByKey = new Map<string, Standing>();
  const standingOf = (end: End): Standing => {
    const endsIn = (grant: Grant) => grant[side].get(end.place) ?? [];
    const own = (ownByPlace.get(end.place) ?? []).filter((grant) => endsIn(grant).some(({ key }) => key === end.key));
    const contacts = (othersByPlace.get(end.place) ?? []).flatMap((grant): [Grant, Contact][] => {
      const ends = endsIn(grant).filter(({ cidr }) => overlaps(cidr, end.cidr));
      const cidrs = ends.map(({ cidr }) => cidr);
      return ends.length === 0 ? [] : [[grant, { ends, isWhole: without(end.cidr, cidrs).length === 0 }]];
    });
    const marks = contacts.map(([grant, { ends, isWhole }]) => [numberByGrant.get(grant), isWhole, ends.map(kindOf)]);
    const signature = JSON.stringify([kindOf(end), own.map((grant) => numberByGrant.get(grant)), marks]);
    return { end, own: new Set(own), others: new Map(contacts), signature };
  };
  return (end) => {
    const standing = standingByKey.get(end.key) ?? standingOf(end);
    standingByKey.set(end.key, standing);
    return standing;
  };
}

function grantsByPlace(side: Side, grants: readonly Grant[]): Map<string, Grant[]> {
  const byPlace = new Map<string, Grant[]>();
  for (const grant of grants)
    for (const place of grant[side].keys()) {
      const atPlace = byPlace.get(place) ?? [];
      atPlace.push(grant);
      byPlace.set(place, atPlace);
    }
  return byPlace;
}

/** Returns the ports that only the ends' own state allows between them, or an empty text if there are none. */
function changeText(client: Standing, server: Standing, wording = LEFT_OUT): string {
  if (!isCarried(client.end.network, server.end.network)) return "";
  const ports = joinPorts([...client.own].filter((grant) => server.own.has(grant)).map((grant) => grant.ports));
  const shared = [...client.others].flatMap(([grant, from]) => {
    const to = server.others.get(grant);
    const isAllowed = to?.ends.some((target) => from.ends.some(({ network }) => isCarried(network, target.network)));
    return to !== undefined && isAllowed ? [{ from, to, ports: grant.ports, isWhole: from.isWhole && to.isWhole }] : [];
  });
  const kept = joinPorts(shared.filter(({ isWhole }) => isWhole).map((one) => one.ports));
  const text = portsBeyond(ports, kept, wording);
  if (text === "") return "";
  const exceptions = shared.flatMap(({ from, to, ports: allowed, isWhole }) => {
    const unchanged = isWhole ? "" : portsBeyond(commonPorts(ports, allowed), kept);
    return unchanged === "" ? [] : `${partText(client.end, from)} → ${partText(server.end, to)}: ${unchanged}`;
  });
  const distinct = [...new Set(exceptions)];
  const more = distinct.length > MAX_EXCEPTIONS ? [`${distinct.length - MAX_EXCEPTIONS} more parts`] : [];
  return [text, ...distinct.slice(0, MAX_EXCEPTIONS), ...more].join(wording.pairs);
}

const endText = ({ name, network, cidr }: End): string =>
  name === network.device ? name : `${name} (${formatCidr(cidr)})`;

function partText(end: End, { ends, isWhole }: Contact): string {
  const parts = isWhole ? [end.cidr] : ends.map(({ cidr }) => cidr).filter((cidr) => contains(end.cidr, cidr));
  return parts.map(formatCidr).join();
}

function portsBeyond(ports: Match["ports"], others: Match["ports"], wording = LEFT_OUT): string {
  if (others === undefined) return "";
  if (ports === undefined)
    return others.length === 0 ? "all ports" : `all ports${wording.ports}${others.map(formatPorts).join(",")}`;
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
