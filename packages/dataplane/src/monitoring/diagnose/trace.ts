import { type Advice, faultAdvice, reworded } from "@arctic/core/faults";
import { PROTOCOLS } from "@arctic/core/match";
import { formatAddress, type IpAddress, isInCidr, networkOf, parseAddress } from "../../base/addresses/cidr.ts";
import type { ProbeOutcome } from "../../pegasus/contract.ts";
import type { OpenRequest, ResetCode } from "../../pegasus/frames/frame.ts";
import {
  type Carried,
  decide,
  isMappedForDevice,
  isMasqueradedForDevices,
  routeText,
  type Verdict,
} from "../../plan/contract/decide.ts";
import type { Hop, Trace, TraceRequest } from "../../plan/contract/inspection.ts";
import { joinsNetworks } from "../../plan/contract/legs.ts";
import type { NetworkPlan, Observation, PlanService } from "../../plan/contract/plan.ts";
import { atThisSite, RouteTable, type RouteTableInput } from "../../plan/contract/route-table.ts";
import type { DesiredTunnel } from "../../plan/desired/desired.ts";
import { uplinksOf } from "../../plan/desired/host-info.ts";
import { isForeignLink } from "../../plan/desired/host-links.ts";
import { serviceLinkName } from "../../plan/desired/names.ts";
import { isPlain } from "../../plan/desired/plain-networks.ts";
import { tunnelBytes } from "../../plan/desired/tunnel.ts";
import {
  clientRouteHop,
  type DestinationContext,
  destinationHop,
  SERVER_QUESTIONS,
  serverRouteHop,
} from "./endpoint-hops.ts";
import {
  type Client,
  entryHop,
  exitHop,
  failing,
  type HostContext,
  ok,
  siteHop,
  type TracedConnection,
  unknown,
} from "./host-hops.ts";

/** The host's state and the probes that a trace uses. */
export interface TraceContext extends HostContext, DestinationContext {
  readonly plan: NetworkPlan;
  readonly routing: RouteTableInput;
  readonly observation: Observation;
  readonly tunnel?: DesiredTunnel | undefined;
  /** The reasons why this host cannot carry this kind of traffic for the service. */
  readonly faults: (service: PlanService, part: "tcp" | "tunnel" | "exit") => readonly Advice[];
  readonly probe: (peerId: string, request: OpenRequest) => Promise<ProbeOutcome>;
}

/** An arbitrary port that a client could use. */
const CLIENT_PORT = 49_152;
/** A placeholder for checking traffic that has no port. */
const ANY_PORT = 1;

/**
 * Follows a connection through this host's end of a service: checks it against the plan, and then tries it. The first
 * failing hop ends the trace.
 */
export async function traceHere(request: TraceRequest, context: TraceContext): Promise<Trace> {
  const { plan } = context;
  const destination = parseAddress(request.destination);
  const named = plan.services.find(({ service_id }) => service_id === request.service_id);
  if (request.service_id !== undefined && named === undefined)
    return { hops: [failing("service", `the service ${request.service_id} has no end on this host`)] };
  if (destination === undefined)
    return { hops: [failing("service", `${request.destination} is an IPv4 address in IPv6 form: write it as IPv4`)] };
  // Trace a named service even if its exit is unusable, so that the trace shows why.
  const services = context.routing.services.map((leg) =>
    leg.serviceId === request.service_id ? { ...leg, isOut: false } : leg,
  );
  const table = new RouteTable({ ...context.routing, services, hasResolver: context.plan.resolver !== undefined });
  const traffic = { destination, protocol: PROTOCOLS[request.protocol], port: request.port };
  const arrival = named?.role === "exit" ? { from: { serviceId: named.service_id } } : {};
  const verdictFor = (source: IpAddress) => decide(table, { ...traffic, source, ...arrival }, context.host);
  const candidates = clientsFor(request, destination, context, named?.role === "exit" ? undefined : table);
  const client = candidates.find((one) => verdictFor(one.source).type === "carried") ?? candidates[0];
  if (client === undefined)
    return { hops: [failing("service", "this host has no address of that family: give the client's address")] };
  const { source } = client;
  const connection = { ...request, source, destination, port: request.protocol === "icmp" ? undefined : request.port };
  const verdict = verdictFor(source);
  const from = { source: formatAddress(verdict.type === "carried" ? verdict.source : source) };
  if (named?.role === "exit")
    return { ...from, service_id: named.service_id, hops: await exitHops(named, connection, verdict, context) };
  if (verdict.type === "ignored" && verdict.code === "answered_by_resolver")
    return { ...from, hops: [ok("service", verdict.reason)] };
  if (verdict.type === "ignored" && verdict.isAllowed)
    return { ...from, hops: [ok("service", verdict.reason), ...(await hopsWithinSite(connection, table, context))] };
  const leg = verdict.type === "carried" ? verdict.legs[0] : verdict.leg;
  const service = plan.services.find(({ service_id }) => service_id === leg?.serviceId);
  if (service !== undefined && (named === undefined || named === service)) {
    const route =
      verdict.type === "carried" && verdict.route ? ` by its route ${routeText(verdict.route, verdict.legs[0])}` : "";
    const isTested = verdict.type === "carried" && joinsNetworks(verdict.legs[0]) && isOnlyGatewayOf(source, table);
    const [hops, bypass] = await Promise.all([
      verdict.type === "carried"
        ? entryHops(service, connection, client, verdict, context)
        : [failing("entry", faultAdvice(verdict))],
      isTested ? clientRouteHop(connection, verdict.isProxied, context) : undefined,
    ]);
    return {
      ...from,
      service_id: service.service_id,
      hops: [ok("service", `${service.name} takes it${route}`), ...withClientRoute(hops, bypass)],
    };
  }
  if (named?.interface !== undefined) {
    const taken = `${named.name} takes it from clients that use the service's own address as their gateway`;
    const onInterface = { ...client, link: serviceLinkName(named.service_id) };
    const way = { source, route: undefined, isProxied: request.protocol === "tcp" };
    const hops = await entryHops(named, connection, onInterface, way, context);
    return { ...from, service_id: named.service_id, hops: [ok("service", taken), ...hops] };
  }
  const reason = verdict.type === "carried" ? `${leg?.name} takes it instead` : faultAdvice(verdict);
  return { ...from, hops: [failing("service", reason)] };
}

/** Whether the address is in a LAN that has no other gateway, to which its machines might send instead. */
function isOnlyGatewayOf(address: IpAddress, table: RouteTable): boolean {
  const lans = table.networks.filter(({ real }) => real.prefix > 0 && isInCidr(real, address));
  return lans.length > 0 && lans.every(({ twins }) => twins === undefined) && !table.isDevice(address);
}

/** Puts the fault of the client's route in place of an entry hop that has found nothing. */
function withClientRoute(hops: readonly Hop[], bypass: Hop | undefined): readonly Hop[] {
  const [entry, ...rest] = hops;
  if (bypass === undefined || entry === undefined || entry.status === "failing") return hops;
  if (bypass.status === "failing") return [bypass];
  return [entry.status === "ok" ? bypass : reworded(bypass, (found) => `${entry.text}; also, ${found}`), ...rest];
}

/** Returns the given client, or else this host's own addresses, with LAN addresses first. */
function clientsFor(
  request: TraceRequest,
  destination: IpAddress,
  context: TraceContext,
  entry: RouteTable | undefined,
): (Client & { source: IpAddress })[] {
  const given = request.source === undefined ? undefined : parseAddress(request.source);
  if (given !== undefined) return [{ source: entry === undefined ? given : atThisSite(entry, given) }];
  const uplinks = uplinksOf(context);
  return context.links
    .filter((link) => link.isUp && isForeignLink(link))
    .sort((a, b) => Number(uplinks.has(a.name)) - Number(uplinks.has(b.name)))
    .flatMap(({ name: link, addresses }) =>
      addresses.flatMap(({ cidr }) => {
        const source = cidr.startsWith("fe80") ? undefined : parseAddress(cidr.split("/")[0] ?? "");
        return source?.family === destination.family ? [{ source, link, network: networkOf(cidr) }] : [];
      }),
    );
}

async function hopsWithinSite(connection: TracedConnection, table: RouteTable, context: TraceContext): Promise<Hop[]> {
  const { source, protocol, port } = connection;
  const server = atThisSite(table, connection.destination);
  const real = { ...connection, destination: server };
  const hops = isMappedForDevice(table, { ...connection, protocol: PROTOCOLS[protocol] })
    ? [await entryHop(connection, {}, context), await exitHop(real, context)]
    : [await siteHop(real, context)];
  const failure = hops.findIndex(({ status }) => status === "failing");
  if (failure >= 0) return hops.slice(0, failure + 1);
  const isMasqueraded = table.isDevice(source) && isMasqueradedForDevices(table, server);
  const client = isMasqueraded ? undefined : source;
  return [...hops, await destinationHop({ client, server, protocol, port }, context)];
}

const NO_INNER_NAMESPACE =
  "this host's routing and firewall were not tested, because the data plane has no namespace of its own";

async function entryHops(
  service: PlanService,
  connection: TracedConnection,
  client: Client,
  { source, route, isProxied }: Pick<Carried, "source" | "route" | "isProxied">,
  context: TraceContext,
): Promise<Hop[]> {
  if (service.refuse !== undefined) return [failing("entry", service.refuse)];
  const [fault] = context.faults(service, isProxied ? "tcp" : "tunnel");
  if (fault !== undefined) return [failing("entry", fault)];
  const captured = context.hasVeth ? await entryHop(connection, client, context) : unknown("entry", NO_INNER_NAMESPACE);
  if (captured.status === "failing") return [captured];
  const tunnel = isProxied ? undefined : tunnelHop(service, connection, context);
  if (tunnel !== undefined && (connection.protocol !== "tcp" || tunnel.status !== "ok")) return [captured, tunnel];
  const { destination, port = ANY_PORT } = connection;
  const outcome = await context.probe(service.peer_id, {
    serviceId: service.service_id,
    source: { address: source, port: CLIENT_PORT },
    destination: { address: destination, port },
    transparent: service.fully_transparent,
    byInterface: route === undefined,
  });
  const hops = hopsOfProbe(
    outcome,
    connection,
    peerName(service, context.plan),
    service.fully_transparent ? source : undefined,
  );
  return [captured, ...hops.map((hop) => (hop.name === "link" && hop.status === "ok" ? (tunnel ?? hop) : hop))];
}

/**
 * The result of a probe flow for each hop after the entry. Pure.
 * @param client undefined if the server sees the exit's address
 */
export function hopsOfProbe(
  outcome: ProbeOutcome,
  { destination, port }: TracedConnection,
  exit: string,
  client?: IpAddress,
): Hop[] {
  const to = `${formatAddress(destination)} port ${port}`;
  const ifSilent = `${SERVER_QUESTIONS}? Its answers must lead back to ${exit}.${client ? ` If they go through another router (an asymmetric route), give that router a route to ${formatAddress(client)} via ${exit}, or masquerade the server's network` : ""}`;
  if (outcome.type === "no_link")
    return [
      failing("link", `no link to ${exit}: ${outcome.reason}. TCP must pass to its Pegasus port (61000 by default)`),
    ];
  const link = ok("link", `${exit} answers over the link`);
  if (outcome.type === "connected")
    return [link, ok("exit", `${exit} allows it`), ok("destination", `${to} accepted it after ${outcome.afterMs} ms`)];
  if (outcome.type === "silent")
    return [
      link,
      unknown("exit", `${exit} has not refused it`),
      failing("destination", `${to} did not answer within ${Math.round(outcome.afterMs / 1000)} s: ${ifSilent}`),
    ];
  const { code } = outcome;
  if (code === "link_lost" || code === "stopping" || code === "overloaded")
    return [failing("link", `${exit} dropped it (${code.replace("_", " ")}): try again`)];
  if (code === "not_admitted" || code === "cancelled")
    return [link, failing("exit", `${exit} does not allow it. It gets new rules only while its agent runs`)];
  const failure = code === "connect_timeout" ? `did not answer the exit: ${ifSilent}` : CONNECT_FAILURES[code];
  return [link, ok("exit", `${exit} allows it`), failing("destination", `${to} ${failure}`)];
}

const CONNECT_FAILURES: Readonly<Record<Exclude<Extract<ResetCode, `connect_${string}`>, "connect_timeout">, string>> =
  {
    connect_refused: "refused the connection: does a server listen there, and does its firewall accept the port?",
    connect_unreachable: `is reported as unreachable to the exit: ${SERVER_QUESTIONS}? The exit must have a route to it`,
    connect_failed: "could not be reached: see the log of arctic-dataplane at the exit",
  };

const isBetweenNetworks = ({ service_id }: PlanService, { routing }: TraceContext): boolean =>
  routing.services.some((leg) => leg.serviceId === service_id && joinsNetworks(leg));

function tunnelHop(service: PlanService, connection: TracedConnection, context: TraceContext): Hop {
  const { plan, observation, tunnel } = context;
  const peer = peerName(service, plan);
  const { probed_at: at, reason } =
    observation.services.find(({ service_id }) => service_id === service.service_id) ?? {};
  const vxlanMtu = observation.peers.find(({ peer_id }) => peer_id === service.peer_id)?.tunnel?.mtu ?? 0;
  const plain = tunnel?.peers.find(({ peerId }) => peerId === service.peer_id)?.plain;
  const mtu =
    isBetweenNetworks(service, context) && plain !== undefined && isPlain(plain, connection)
      ? tunnelBytes(vxlanMtu)
      : vxlanMtu;
  if (at === undefined) return failing("tunnel", reason ?? `no probe has come back from ${peer} yet`);
  const seconds = Math.round((Date.parse(observation.observed_at) - Date.parse(at)) / 1000);
  return ok(
    "tunnel",
    `a probe came back from ${peer} ${seconds} s ago; packets of up to ${mtu} bytes pass unfragmented`,
  );
}

async function exitHops(
  service: PlanService,
  connection: TracedConnection,
  verdict: Verdict,
  context: TraceContext,
): Promise<Hop[]> {
  const { protocol } = connection;
  const [fault] = context.faults(service, protocol === "tcp" ? "exit" : "tunnel");
  if (fault !== undefined) return [failing("exit", fault)];
  if (verdict.type !== "carried") {
    const said = faultAdvice(verdict);
    const general = `${verdict.reason}. Change the service, the access rules or this host's exit policy`;
    return [failing("exit", said.remedies.length > 0 || isBetweenNetworks(service, context) ? said : general)];
  }
  const server = verdict.destination;
  if (joinsNetworks(verdict.legs[0]) && context.host.portForwards.includes(formatAddress(server)))
    return [unknown("exit", `not tested: this host's NAT decides which ports of ${formatAddress(server)} it forwards`)];
  const exit = context.hasVeth
    ? await exitHop({ ...connection, destination: server }, context)
    : unknown("exit", NO_INNER_NAMESPACE);
  if (exit.status === "failing") return [exit];
  const [leg] = verdict.legs;
  const client = leg.fullyTransparent ? connection.source : undefined;
  if (protocol !== "tcp")
    return [exit, await destinationHop({ client, server, protocol, port: connection.port }, context)];
  // The entry's probe tests the server's port.
  const bypass = client && (await serverRouteHop(client, server, joinsNetworks(leg), context));
  return bypass === undefined ? [exit] : [exit, bypass];
}

function peerName({ peer_id }: PlanService, plan: NetworkPlan): string {
  return plan.peers.find((peer) => peer.peer_id === peer_id)?.name ?? peer_id;
}
