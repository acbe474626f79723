/** Decides whether a connection is allowed, and says why. */

import type { AccessVerdict, DeviceEnds } from "@arctic/client/schema";
import { parseAddress } from "@arctic/core";
import { Access, type Followed, followConnection, hasPorts, parsePorts, type Traffic } from "@arctic/core/access";
import { Refusal } from "../base/refusal.ts";
import type { RecordView } from "../records/view.ts";
import { isAbsent, isLapsed, isLockedOut } from "./device-ends.ts";
import { familiesDiffer, isSameFamily, resolverVerdict, type SampleEnd, sampleEndsOf } from "./named-ends.ts";
import { topologyOf } from "./topology.ts";

/** The question of `access check`: two addresses or names, and a protocol with its port. */
export interface AccessQuery {
  readonly source: string;
  readonly destination: string;
  readonly port: string;
}

/** Follows the connection between each pair of the ends' addresses. Throws Refusal. */
export function followPairs(
  peer: RecordView,
  query: AccessQuery,
): { source: SampleEnd; destination: SampleEnd; verdict: Followed }[] {
  const pairs = pairsOf(peer, query);
  const topology = topologyOf(
    peer,
    pairs.flatMap(({ source, destination }) => [source, destination]),
  );
  return pairs.map(({ source, destination }) => {
    const traffic = trafficFrom({ ...query, source: source.address, destination: destination.address });
    const followed = withExpiries(followConnection(traffic, topology), peer, traffic);
    return { source, destination, verdict: withResolver(followed, peer, traffic) };
  });
}

export interface CheckedPair {
  readonly source: SampleEnd;
  readonly destination: SampleEnd;
  readonly verdict: AccessVerdict;
}

/** Returns each pair of the ends' addresses that has one family. Throws Refusal if there is none. */
function pairsOf(peer: RecordView, query: AccessQuery): Record<"source" | "destination", SampleEnd>[] {
  const sources = sampleEndsOf(peer, query.source, "from", query.port);
  const destinations = sampleEndsOf(peer, query.destination, "to", query.port);
  const pairs = sources.flatMap((source) =>
    destinations.flatMap((destination) =>
      isSameFamily(source.address, destination.address) ? { source, destination } : [],
    ),
  );
  if (pairs.length === 0) throw familiesDiffer(query.source, query.destination);
  // Between groups that share a network, the traffic inside that network does not count.
  const apart = pairs.filter(({ source, destination }) => !source.network || source.network !== destination.network);
  return apart.length > 0 ? apart : pairs;
}

/** A connection between names is allowed only if it is allowed between all their addresses. */
export function joinVerdicts(checked: readonly CheckedPair[]): AccessVerdict {
  const refused = checked.filter(({ verdict }) => !verdict.is_allowed);
  const first = (refused[0] ?? checked[0]) as CheckedPair;
  const { verdict } = first;
  if (checked.length === 1) return verdict.is_allowed ? verdict : withSamplesNamed(first);
  const pairs = checked.map(({ source, destination, verdict: { is_allowed } }) => ({
    source: source.address,
    destination: destination.address,
    is_allowed,
  }));
  const byReason = [...Map.groupBy(checked, (pair) => pair.verdict.reason)];
  if (byReason.length === 1) return { ...verdict, pairs };
  const lines = byReason.map(
    ([reason, some]) =>
      `${some.map(({ source, destination }) => `${labelOf(source)} → ${labelOf(destination)}`).join(", ")}: ${reason}`,
  );
  const is_unfiltered = checked.every((pair) => pair.verdict.is_unfiltered) || undefined;
  const summary =
    refused.length === 0
      ? `${is_unfiltered ? "not filtered by Arctic" : "allowed"} for all addresses`
      : `not allowed for ${refused.length === checked.length ? "any address" : "some addresses"}`;
  const all = (field: "rules" | "services"): string[] =>
    refused.length > 0 ? [] : [...new Set(checked.flatMap((pair) => pair.verdict[field]))];
  return {
    ...verdict,
    is_unfiltered,
    rules: all("rules"),
    services: all("services"),
    pairs,
    reason: [`${summary}:`, ...lines].join("\n  "),
  };
}

const labelOf = ({ label, address }: SampleEnd): string => label ?? address;

/** Explains the sample addresses, which the reason for a refusal may quote. */
function withSamplesNamed({ source, destination, verdict }: CheckedPair): AccessVerdict {
  const notes = [source, destination].flatMap(({ address, label }) => (label ? `${address} stands for ${label}` : []));
  return { ...verdict, reason: [verdict.reason, ...notes].join("; ") };
}

/** Replaces the verdict on a connection to the fixed address of a resolver, which no rule governs. */
function withResolver(verdict: Followed, peer: RecordView, traffic: Traffic): Followed {
  const found = resolverVerdict(peer, traffic);
  if (found === undefined) return verdict;
  const reason = `${found.isAllowed ? "allowed without a rule" : "not allowed"}: ${found.text}`;
  return {
    ...verdict,
    is_allowed: found.isAllowed,
    is_unfiltered: undefined,
    to: undefined,
    rules: [],
    services: [],
    reason,
  };
}

/** Adds to the reason when the allowing rules expire, or which expired rules have allowed a refused connection. */
function withExpiries(verdict: Followed, { policy }: RecordView, traffic: Traffic): Followed {
  const expiring = policy.rules.filter(({ expires_at }) => expires_at !== undefined);
  if (expiring.length === 0) return verdict;
  const inForce = new Set(policy.access.rules.map(({ name }) => name));
  const expired = expiring.filter(({ name }) => !inForce.has(name));
  const { networks, servers, hosts } = policy.access;
  const names = verdict.is_allowed
    ? verdict.rules
    : new Access(networks, expired, servers, [], [], hosts).check(traffic).rules;
  const notes = expiring
    .filter(({ name }) => names.includes(name))
    .map(({ name, expires_at = "" }) => {
      const time = expires_at.replace(/\.\d+Z$/, "Z");
      return verdict.is_allowed
        ? `the rule ${name} expires at ${time}`
        : `the rule ${name} expired at ${time}. To renew it: arctic access update ${name} --expires 30d`;
    });
  return { ...verdict, reason: [verdict.reason, ...notes].join("; ") };
}

/**
 * Adds the devices' states to a verdict. A locked-out device overrides the rules. An absent device does not, but the
 * reason mentions it.
 */
export function withDevices(verdict: Followed, devices: DeviceEnds | undefined): AccessVerdict {
  const states = [...new Set([devices?.source ?? [], devices?.destination ?? []].flat())];
  const lockOuts = states.filter(isLockedOut).map(({ text }) => text);
  const absences = states
    .filter((state) => isAbsent(state) || isLapsed(state))
    .map(({ text }) => `${verdict.is_allowed ? "but" : "also,"} ${text}`);
  const warnings = verdict.is_allowed && devices?.file_warning ? [`but ${devices.file_warning.text}`] : [];
  if (lockOuts.length === 0)
    return { ...verdict, devices, reason: [verdict.reason, ...absences, ...warnings].join("; ") };
  const reason = `not allowed: ${lockOuts.join("; ")}`;
  return { ...verdict, devices, is_allowed: false, is_unfiltered: undefined, rules: [], services: [], reason };
}

/** Returns a function that decides many connections, and computes the plan of each gateway only once. */
export function connectionChecker(peer: RecordView): (query: AccessQuery) => Followed {
  const topology = topologyOf(peer);
  return (query) => followConnection(trafficFrom(query), topology);
}

function trafficFrom(query: AccessQuery): Traffic {
  const source = parseAddress(query.source);
  const destination = parseAddress(query.destination);
  if (source === undefined || source.family !== destination?.family)
    throw familiesDiffer(query.source, query.destination);
  const range = parsePorts(query.port);
  if (range === undefined || (hasPorts(range.protocol) && range.first !== range.last))
    throw new Refusal("INVALID_REQUEST", `${query.port} is more than one port: specify one, such as tcp/443`);
  return { source, destination, protocol: range.protocol, port: range.first };
}
