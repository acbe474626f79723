/** The first step of a trace to a name: asks this gateway's resolver, as a client would, and explains its answer. */

import type { Hop, Trace } from "@arctic/client/schema";
import { fittingAddresses, forwardersOf, located, mappingOffsetOf } from "@arctic/controlplane";
import {
  addressSeenFrom,
  type ConnectionEnd,
  endAt,
  endsOf,
  hasNames,
  type NamedEnds,
  namedEndsOf,
} from "@arctic/controlplane/agent";
import { atItsSite } from "@arctic/core/access";
import { formatAddress, isInCidr, parseAddress } from "@arctic/core/cidr";
import { answersItself } from "@arctic/core/internal";
import type { Lookup as Answer } from "@arctic/dataplane";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { Call } from "../resources/context.ts";
import { planFaultOf } from "../resources/peer-state.ts";
import { askDataplane } from "../resources/report.ts";

export type Lookup = NonNullable<Trace["lookup"]>;

interface Destinations {
  readonly lookup?: Lookup;
  /** The addresses that fit the client, as the client dials them. The trace follows the first address. */
  readonly ends: readonly ConnectionEnd[];
}

/**
 * Finds the destination of a trace. An address or a device's own name needs no lookup. Throws Refusal for an unknown name
 * without a domain.
 */
export async function destinationsOf(
  call: Call<"trace">,
  text: string,
  clients: readonly ConnectionEnd[],
): Promise<Destinations> {
  const peer = call.peer();
  if (parseAddress(text) !== undefined) return { ends: [endAt(peer, text)] };
  const named = namedEndsOf(peer, text);
  const name = named?.name ?? text.replace(/\.$/, "");
  const isPlainDevice = named?.type === "device" && named.ends[0]?.device?.name === text;
  if (isPlainDevice || !name.includes(".") || !isQueryable(name)) return { ends: endsOf(peer, text) };
  const found = await lookUp(call, name, named !== undefined);
  const recorded = named === undefined ? [] : recordedAddresses(peer, named);
  const all = found.addresses.length > 0 ? found.addresses : recorded;
  const fitting = fittingAddresses(
    all,
    clients.map(({ address }) => address),
  );
  const ends = fitting.map((address) => ({ ...endAt(peer, asRulesSeeIt(peer, address)), address }));
  const failing = (more: string): Destinations => ({
    lookup: { ...found, status: "failing", text: found.text + more },
    ends,
  });
  const [first] = fitting;
  if (first === undefined && all.length > 0) return failing("; but the name has no address in the client's family");
  if (first === undefined || named === undefined) return { lookup: found, ends };
  if (found.addresses.length === 0)
    return {
      lookup: { ...found, text: `${found.text}. The trace goes on with ${first}, from the cluster's records` },
      ends,
    };
  const isCurrent = recorded.length === all.length && recorded.every((address) => all.includes(address));
  if (isCurrent) return { lookup: found, ends };
  return failing(`, but the cluster's records have ${recorded.join(", ")}: try again, or see arctic status`);
}

function isQueryable(name: string): boolean {
  return name.split(".").every((label) => label.length >= 1 && label.length <= 63);
}

/** Returns the addresses that this gateway's resolver should answer. */
function recordedAddresses({ policy, identity }: LocalPeer, { ends }: NamedEnds): string[] {
  return ends.map(({ address }) => {
    // An expired device is in no network.
    const [inLan] = located(policy.access, [address]);
    return inLan === undefined ? address : addressSeenFrom(identity.peerId, inLan);
  });
}

/** Tests whether this gateway's resolver answers at all. */
export async function resolverHop(call: Call<"trace">): Promise<Hop> {
  const peer = call.peer();
  const name = peer.policy.clusterDomain;
  const answer = await askResolver(call, name);
  return isDefinite(answer?.status)
    ? { name: "destination", status: "ok", text: `${resolverTitle(peer)} answers` }
    : { name: "destination", status: "failing", text: failureText(peer, name, answer?.status) };
}

/** @param isRecorded whether the cluster's records have the name */
async function lookUp(call: Call<"trace">, name: string, isRecorded: boolean): Promise<Lookup> {
  const peer = call.peer();
  if (!hasNames(peer.policy)) {
    const reason = "the cluster has no named server and no forwarded domain";
    return isRecorded
      ? { name, status: "unknown", text: `not tested: ${reason}`, addresses: [] }
      : {
          name,
          status: "failing",
          text: `${reason}: give an address, or name the server with arctic names add NAME ADDRESS`,
          addresses: [],
        };
  }
  // The hops name this fault, and its remedy.
  if (isRecorded && planFaultOf(peer, peer.identity.peerId) !== undefined)
    return { name, status: "unknown", text: `not tested: ${resolverTitle(peer)} needs the data plane`, addresses: [] };
  const { status, addresses } = await askResolver(call, name);
  if (addresses.length === 0) {
    // Do not blame other servers if the resolver does not even answer for the cluster's domain.
    const own = status === "no_answer" ? await resolverHop(call) : undefined;
    return {
      name,
      status: "failing",
      text: own?.status === "failing" ? own.text : failureText(peer, name, status),
      addresses,
    };
  }
  const shown = addresses.map((address) => {
    const mapped = asRulesSeeIt(peer, address);
    return mapped === address ? address : `${address} (${mapped} at other sites)`;
  });
  return { name, status: "ok", text: `${resolverTitle(peer)} answers ${name} with ${shown.join(", ")}`, addresses };
}

/** Asks for both families. */
function askResolver(call: Call<"trace">, name: string): Promise<Pick<Answer, "status" | "addresses">> {
  return askDataplane(call, async (dataplane) => {
    const [ipv4, ipv6] = await Promise.all([
      dataplane.lookup({ name, type: "A" }),
      dataplane.lookup({ name, type: "AAAA" }),
    ]);
    return { status: ipv4.status, addresses: [...ipv4.addresses.toSorted(), ...ipv6.addresses.toSorted()] };
  });
}

/** Explains an answer without addresses. */
function failureText(peer: LocalPeer, name: string, status: Answer["status"]): string {
  const gateway = peer.nameOf(peer.identity.peerId);
  if (status === "no_resolver")
    return `${gateway} runs no resolver: trace from a client in a network, or see arctic status for the cause`;
  const { access, domains, clusterDomain } = peer.policy;
  const isWithin = (domain: string): boolean => `.${name}`.endsWith(`.${domain}`);
  const isNegative = isDefinite(status);
  const absence = status === "NXDOMAIN" ? `there is no name ${name}` : `${name} has no address`;
  if (isWithin(clusterDomain) || domains.some((one) => answersItself(one) && isWithin(one.name)))
    return isNegative
      ? `${absence} at ${gateway}: see arctic names list`
      : `${resolverTitle(peer)} does not answer: see arctic status`;
  const [domain] = domains.filter((one) => isWithin(one.name)).sort((a, b) => b.name.length - a.name.length);
  if (domain === undefined)
    return isNegative
      ? `${absence}, according to the upstream resolvers of ${gateway}. If your own DNS server has it, forward its domain with arctic names forward`
      : `${resolverTitle(peer)} gets no answer for ${name} from its upstream resolvers: check /etc/resolv.conf there`;
  const addresses = forwardersOf(access, domain).map(({ address }) => formatAddress(address));
  if (addresses.length === 0) return `the domain ${domain.name} has no usable server: see arctic names list`;
  const servers = `the servers of ${domain.name} (${addresses.join(", ")})`;
  if (isNegative) return `${absence}, according to ${servers}`;
  const what = status === "no_answer" ? `do not answer ${gateway}` : `give ${gateway} no usable answer (${status})`;
  return `${servers} ${what}: check that they run and accept queries from the gateways, and see arctic status`;
}

/** Whether a server has answered the question, even if with no address. */
function isDefinite(status: Answer["status"]): boolean {
  return status === "NOERROR" || status === "NXDOMAIN";
}

function resolverTitle(peer: LocalPeer): string {
  return `the resolver of ${peer.nameOf(peer.identity.peerId)}`;
}

/** Translates a real address in one of this gateway's mapped networks to its mapped address. */
export function asRulesSeeIt({ policy, identity }: LocalPeer, text: string): string {
  const address = parseAddress(text);
  if (address === undefined) return text;
  const lan = policy.access.networks.find(
    (one) =>
      one.as !== undefined &&
      one.peer_ids.includes(identity.peerId) &&
      isInCidr(atItsSite(one.addresses, one), address),
  );
  return lan === undefined ? text : formatAddress({ ...address, value: address.value + mappingOffsetOf(lan) });
}
