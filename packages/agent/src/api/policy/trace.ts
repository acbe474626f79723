/**
 * Answers `trace`. The data plane tests the connection. If no route matches, the agent explains why from the records.
 */

import type { DeviceEnds, DeviceState, Hop, Trace, TraceRequest } from "@arctic/client/schema";
import { located, UNTRACED_HOP } from "@arctic/controlplane";
import {
  type ConnectionEnd,
  checkTraffic,
  connectionChecker,
  endsOf,
  isAbsent,
  isDown,
  isLapsed,
  isLockedOut,
  isSameFamily,
  missingRoute,
  networkEntries,
  Refusal,
  resolverVerdict,
  topologyOf,
} from "@arctic/controlplane/agent";
import { type PeerId, parseAddress } from "@arctic/core";
import { ownSourceOf, PROTOCOLS } from "@arctic/core/access";
import { formatAddress } from "@arctic/core/cidr";
import { type Advice, adviceIn, atHost, faultAdvice, reworded, wordsOf } from "@arctic/core/faults";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { relayNeeds } from "../problems/relay-needed.ts";
import { type Call, type Handlers, reply } from "../resources/context.ts";
import { planFaultOf } from "../resources/peer-state.ts";
import { askDataplane, hasScope } from "../resources/report.ts";
import { statesAtEnds } from "./device-ends.ts";
import { asRulesSeeIt, destinationsOf, type Lookup, resolverHop } from "./lookup.ts";

const TRACING = ["access.read", "services.read", "services.write"] as const;

export const traceHandlers: Pick<Handlers, "trace"> = {
  trace: async (call) => {
    if (!TRACING.some((scope) => hasScope(call, scope)))
      throw new Refusal("FORBIDDEN", `a trace needs one of the scopes ${TRACING.join(", ")}`);
    const peer = call.peer();
    const maySeeDevices = hasScope(call, "access.read");
    const { body } = call;
    if (!maySeeDevices && [body.source, body.destination].some((text) => text !== undefined && !parseAddress(text)))
      throw new Refusal("FORBIDDEN", "a trace by name needs the scope access.read");
    const sources = body.source === undefined ? [] : endsOf(peer, body.source);
    const { lookup, ends } = await destinationsOf(call, body.destination, sources);
    const [destination] = ends;
    const source = clientAmong(peer, sources, destination);
    if (destination === undefined) return reply({ source: source?.address, lookup, hops: [UNTRACED_HOP] });
    const asked = { ...body, ...(source && { source: source.address }), destination: destination.address };
    const isExit = peer.dataplane.planned.some(
      ({ service_id, role }) => service_id === asked.service_id && role === "exit",
    );
    const request = isExit ? asked : withOwnSource(peer, asked);
    // The entry reports on the devices at both ends.
    const devices = maySeeDevices && !isExit ? await statesAtEnds(call.context, peer, source, destination) : undefined;
    const trace =
      lockedOutTrace(devices) ??
      withDevices((await traceToResolver(call, request)) ?? (await traceHere(call, request, isExit)), devices);
    const client = trace.source ?? request.source;
    const called = devices?.destination && !isAbsent(devices.destination) ? destination.device : undefined;
    const hops = called && client ? withWayBack(peer, trace.hops, called, client) : trace.hops;
    const traced = { source: request.source, ...trace, hops, destination: request.destination, devices };
    return reply({
      ...traced,
      lookup: lookup && withOtherAddresses(peer, lookup, { ...request, source: traced.source }, ends),
    });
  },
};

/** Replaces the address of one of this gateway's programs or containers, as the kernel does. */
function withOwnSource(peer: LocalPeer, request: TraceRequest): TraceRequest {
  const source = parseAddress(request.source ?? "");
  const destination = parseAddress(request.destination);
  if (source === undefined || destination === undefined) return request;
  const traffic = { source, destination, protocol: PROTOCOLS[request.protocol], port: request.port };
  return { ...request, source: formatAddress(ownSourceOf(traffic, topologyOf(peer))) };
}

/** Chooses one of a client's addresses. It prefers the destination's family, and then this gateway's own site. */
function clientAmong(
  peer: LocalPeer,
  sources: readonly ConnectionEnd[],
  destination: ConnectionEnd | undefined,
): ConnectionEnd | undefined {
  const fitting = sources.filter(({ address }) => isSameFamily(address, destination?.address ?? address));
  const isHere = ({ address }: ConnectionEnd): boolean =>
    located(peer.policy.access, [address]).some(({ lan }) => lan.peer_ids.includes(peer.identity.peerId));
  return fitting.find(isHere) ?? fitting[0] ?? sources[0];
}

/** Says which of several addresses the trace follows, and for which of the others the rules decide differently. */
function withOtherAddresses(
  peer: LocalPeer,
  lookup: Lookup,
  request: TraceRequest,
  ends: readonly ConnectionEnd[],
): Lookup {
  const source = parseAddress(request.source ?? "");
  if (ends.length < 2) return lookup;
  const check = connectionChecker(peer);
  const port = request.protocol === "icmp" ? "icmp" : `${request.protocol}/${request.port ?? 1}`;
  const isAllowed = (address: string): boolean =>
    source !== undefined &&
    isSameFamily(formatAddress(source), address) &&
    check({ source: asRulesSeeIt(peer, formatAddress(source)), destination: asRulesSeeIt(peer, address), port })
      .is_allowed;
  const isFirstAllowed = isAllowed(request.destination);
  const differing = ends.map(({ address }) => address).filter((address) => isAllowed(address) !== isFirstAllowed);
  const note =
    differing.length === 0
      ? ""
      : `, but the rules ${isFirstAllowed ? "do not allow" : "allow only"} ${differing.join(", ")}`;
  return { ...lookup, text: `${lookup.text}; the trace follows ${request.destination}${note}` };
}

/** Tests a connection to the fixed address of this gateway's resolver. Returns undefined for other connections. */
async function traceToResolver(call: Call<"trace">, request: TraceRequest): Promise<Trace | undefined> {
  const source = parseAddress(request.source ?? "");
  const destination = parseAddress(request.destination);
  if (source === undefined || destination === undefined) return undefined;
  const traffic = { source, destination, protocol: PROTOCOLS[request.protocol], port: request.port };
  const verdict = resolverVerdict(call.peer(), traffic);
  if (verdict === undefined) return undefined;
  if (!verdict.isAllowed) return { hops: [failing("service", verdict.text)] };
  return {
    hops: [
      { name: "service", status: "ok", text: verdict.text },
      { name: "entry", status: "ok", text: "it needs no rule" },
      await resolverHop(call),
    ],
  };
}

async function traceHere(call: Call<"trace">, request: TraceRequest, isExit: boolean): Promise<Trace> {
  const peer = call.peer();
  await peer.dataplane.settled();
  const stopped = planFaultOf(peer, peer.identity.peerId);
  if (stopped !== undefined) return { hops: [failing(isExit ? "exit" : "entry", faultAdvice(stopped))] };
  const here = peer.nameOf(peer.identity.peerId);
  const trace = await askDataplane(call, (dataplane) => dataplane.trace(request));
  const taking = networkEntries(peer.dataplane.planned).find(({ service_id }) => service_id === trace.service_id);
  const exit = taking && { id: taking.peer_id, name: peer.nameOf(taking.peer_id as PeerId) };
  // A suggested rule names a device, because its address can pass to another one.
  const devices = hasScope(call, "access.read") ? peer.policy.devices : [];
  const named = (word: string): string => devices.find(({ address }) => address === word)?.name ?? word;
  const hops = trace.hops.map((hop) => {
    const { summary, remedies } = atHost(adviceIn(hop), here);
    const withNames = remedies.map((one) => (one.host === undefined ? { ...one, argv: one.argv.map(named) } : one));
    return { ...hop, ...wordsOf({ summary, remedies: withNames }) };
  });
  return withAdvice(peer, request, withExitFault(peer, withRelayAdvice(peer, { ...trace, hops, exit } as Trace)));
}

/**
 * Returns the trace for a locked-out device. The data plane does not know such a device, and would give misleading
 * advice.
 */
function lockedOutTrace({ source, destination }: DeviceEnds = {}): Trace | undefined {
  if (source !== undefined && isLockedOut(source)) return { hops: [failing("entry", source.text)] };
  if (destination !== undefined && isLockedOut(destination))
    return { hops: [failing("destination", destination.text)] };
  return undefined;
}

/**
 * Adds the devices' states to a trace. The gateway sends probes on the client's behalf, so they pass even if the client
 * has no tunnel.
 */
function withDevices(trace: Trace, { source, destination, file_warning }: DeviceEnds = {}): Trace {
  let { hops } = trace;
  if (source !== undefined && isAbsent(source)) hops = failAt(hops, "entry", source.text);
  else if (source !== undefined)
    hops = hops.map((hop) => (hop.name === "entry" ? withState(hop, source, file_warning?.text) : hop));
  const hasAnswered = trace.hops.some(({ name, status }) => name === "destination" && status === "ok");
  const isDestinationNamed = destination !== undefined && isAbsent(destination) && !hasAnswered;
  if (isDestinationNamed) hops = failAt(hops, "destination", destination.text);
  const hasEntered = trace.hops.some(({ name, status }) => name === "entry" && status !== "failing");
  if (source !== undefined && !isAbsent(source) && !hasEntered) hops = withLapse(hops, source);
  if (destination !== undefined && !isDestinationNamed) hops = withLapse(hops, destination);
  return { ...trace, hops };
}

/** Says what a connected device needs in order to answer a client. */
function withWayBack(
  peer: LocalPeer,
  hops: Hop[],
  device: NonNullable<ConnectionEnd["device"]>,
  client: string,
): Hop[] {
  const seen = asRulesSeeIt(peer, client);
  const need =
    missingRoute(peer, device, seen)?.text ?? `the LAN in which ${device.name} is now must not contain ${seen}`;
  return hops.map((hop) => (hop.name === "destination" && hop.status === "failing" ? also(hop, need) : hop));
}

/** Adds an ended lease to the first failure. */
function withLapse(hops: Hop[], state: DeviceState): Hop[] {
  if (!isLapsed(state)) return hops;
  const failure = hops.find(({ status }) => status === "failing");
  return hops.map((hop) => (hop === failure ? also(hop, state.text) : hop));
}

/** A warning about the file is not a failure, because the device's owner may have edited the file. */
function withState(hop: Hop, { code, text }: DeviceState, warning: string | undefined): Hop {
  if (hop.status === "failing") return hop;
  if (warning !== undefined) return { ...hop, status: "unknown", ...wordsOf(`${text}; but ${warning}`) };
  const untested =
    "On the device itself, the tunnel must be up, and its own LAN must not contain the destination. If the gateway's address has changed since that handshake, turn the tunnel off and on";
  return {
    ...reworded(hop, (found) => `${text}; ${found}. ${untested}`),
    status: code === "unknown" ? "unknown" : hop.status,
  };
}

/** Ends the hops with this failure. If an earlier hop has failed, that hop's text also names this failure. */
function failAt(hops: readonly Hop[], name: "entry" | "destination", text: string): Hop[] {
  const before = hops.filter((hop) => (name === "entry" ? hop.name === "service" : hop.name !== name));
  // A failure at the entry is the gateway's own. A failure at the destination follows from the device's absence.
  const failure = [...before, ...hops.filter((hop) => hop.name === "entry")].find(({ status }) => status === "failing");
  if (failure === undefined) return [...before, failing(name, text)];
  return [...before.filter((hop) => hop !== failure), also(failure, text)];
}

const failing = (name: Hop["name"], said: string | Advice): Hop => ({ name, status: "failing", ...wordsOf(said) });

const also = (hop: Hop, more: string): Hop => reworded(hop, (found) => `${found}; also, ${more}`);

/** Names the remedy if the path to the exit fails because the two hosts need a relay. */
function withRelayAdvice(peer: LocalPeer, trace: Trace): Trace {
  const way = peer.dataplane.planned.find(({ service_id }) => service_id === trace.service_id);
  const isBroken = ({ name, status }: Hop) => status === "failing" && (name === "link" || name === "tunnel");
  const need = way && trace.hops.some(isBroken) ? relayNeeds(peer)(way.peer_id as PeerId) : undefined;
  if (need === undefined) return trace;
  return { ...trace, hops: trace.hops.map((hop) => (isBroken(hop) ? failing(hop.name, faultAdvice(need)) : hop)) };
}

/** If the exit does not follow its plan, reports that fault in place of all hops after the entry. */
function withExitFault(peer: LocalPeer, trace: Trace): Trace {
  const way = peer.dataplane.planned.find(
    ({ service_id, role }) => service_id === trace.service_id && role === "entry",
  );
  const view = way && peer.node.peers.get(way.peer_id as PeerId);
  const stopped = view && !isDown(view) ? planFaultOf(peer, view.peerId) : undefined;
  if (stopped === undefined) return trace;
  const here = trace.hops.filter(({ name }) => name === "service" || name === "entry");
  return here.some(({ status }) => status === "failing")
    ? trace
    : { ...trace, hops: [...here, failing("exit", faultAdvice(stopped))] };
}

/**
 * Explains a failure if the client is in no network, and says if Arctic does not filter the connection.
 * The data plane cannot tell, because it knows only its own networks.
 */
function withAdvice(peer: LocalPeer, { protocol, port, ...request }: TraceRequest, trace: Trace): Trace {
  const [first] = trace.hops;
  const source = trace.source === undefined ? undefined : parseAddress(asRulesSeeIt(peer, trace.source));
  const destination = parseAddress(request.destination);
  if (first === undefined || request.service_id !== undefined) return trace;
  if (source === undefined || destination?.family !== source.family) return trace;
  const isUntaken = first.status === "failing" && trace.service_id === undefined;
  // A route to the internet also matches a network of the client's own site, whose traffic never takes that route.
  const isWithinSite = peer.policy.access.lanAt(destination)?.peer_ids.includes(peer.identity.peerId) === true;
  if (!isUntaken && !isWithinSite) return trace;
  const { from, to, is_allowed, is_unfiltered, reason } = checkTraffic(peer, {
    source,
    destination,
    protocol: PROTOCOLS[protocol],
    port,
  });
  if (is_unfiltered) return { source: trace.source, hops: [{ name: "service", status: "unknown", text: reason }] };
  // A rule for an address outside the networks would have no effect.
  const isOutside = to === undefined ? first.remedies !== undefined : from === undefined;
  return isUntaken && isOutside && !is_allowed ? { ...trace, hops: [failing(first.name, reason)] } : trace;
}
