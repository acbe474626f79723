import { PROTOCOLS } from "@arctic/core/match";
import { formatAddress, type IpAddress, networkOf, parseAddress } from "../addresses/cidr.ts";
import type { Hop, Trace, TraceRequest } from "../contract/inspection.ts";
import type { ExitPolicy, NetworkPlan, Observation, PlanService } from "../contract/plan.ts";
import { atOtherSites, atThisSite } from "../gateway/own-networks.ts";
import type { Runner } from "../linux/runner.ts";
import type { PegasusPlan, ProbeOutcome } from "../pegasus/contract.ts";
import { createFlowFilter } from "../pegasus/ends/flow-filter.ts";
import type { HostAddresses } from "../pegasus/ends/host-addresses.ts";
import type { OpenRequest, ResetCode } from "../pegasus/flows/frame.ts";
import { type HostInfo, uplinksOf } from "../planning/host-info.ts";
import { connectedNetworksOf, isForeignLink } from "../planning/host-links.ts";
import { serviceLinkName } from "../planning/names.ts";
import { type Client, type Connection, entryHop, exitHop, failing, type HostContext } from "./host-hops.ts";
import { predictService, routeText } from "./predict-service.ts";

/** The host's state and the probes that a trace uses. */
export interface TraceContext extends HostContext, Pick<HostInfo, "links" | "routes"> {
  readonly plan: NetworkPlan;
  readonly pegasusPlan: PegasusPlan;
  /** Whether the services' traffic crosses the veth. */
  readonly hasVeth: boolean;
  readonly observation: Observation;
  /** The reason why this host cannot carry the service's traffic of this kind. */
  readonly faults: (service: PlanService, part: "tcp" | "tunnel" | "exit") => readonly string[];
  readonly probe: (peerId: string, request: OpenRequest) => Promise<ProbeOutcome>;
  readonly host: HostAddresses;
}

/** Any port that a client could use. */
const CLIENT_PORT = 49_152;
/** Only to check traffic that has no port. */
const ANY_PORT = 1;

/**
 * Follows a connection over this host's end of a service: what the plan says, and what happens when it is tried. The first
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
  const connected = connectedNetworksOf(context.links).map(({ network }) => network);
  // A named service is traced although its exit is out of use, so that the trace shows why.
  const exits = context.pegasusPlan.services.map((one) =>
    one.serviceId === request.service_id ? { ...one, isOut: false } : one,
  );
  const ports = { protocol: PROTOCOLS[request.protocol], port: request.port };
  const predict = (source: IpAddress) =>
    predictService(plan, { source: atOtherSites(plan, source), destination, ...ports }, connected, exits);
  const candidates = clientsFor(request, destination, context);
  const client = candidates.find((one) => predict(one.source).type === "taken") ?? candidates[0];
  if (client === undefined)
    return { hops: [failing("service", "this host has no address of that family: give the client's address")] };
  const { source } = client;
  const connection = { ...request, source, destination, port: request.protocol === "icmp" ? undefined : request.port };
  const from = { source: formatAddress(named?.role === "exit" ? source : atOtherSites(plan, source)) };
  if (named?.role === "exit")
    return { ...from, service_id: named.service_id, hops: await exitHops(named, connection, context) };
  const prediction = predict(source);
  if (prediction.type === "taken" && (named === undefined || named === prediction.service)) {
    const { service, route } = prediction;
    const taken = ok("service", `${service.name} takes it by its route ${routeText(route)}`);
    return {
      ...from,
      service_id: service.service_id,
      hops: [taken, ...(await entryHops(service, connection, client, context))],
    };
  }
  if (named?.interface !== undefined) {
    const taken = ok(
      "service",
      `${named.name} takes it from clients that use the service's own address as their gateway`,
    );
    return {
      ...from,
      service_id: named.service_id,
      hops: [
        taken,
        ...(await entryHops(named, connection, { ...client, link: serviceLinkName(named.service_id) }, context, true)),
      ],
    };
  }
  const reason = prediction.type === "ignored" ? prediction.reason : `${prediction.service.name} takes it instead`;
  return { ...from, hops: [failing("service", reason)] };
}

/** The given client, or this host's own addresses, those in its LANs first. */
function clientsFor(
  request: TraceRequest,
  destination: IpAddress,
  context: TraceContext,
): (Client & { source: IpAddress })[] {
  const given = request.source === undefined ? undefined : parseAddress(request.source);
  if (given !== undefined) return [{ source: given }];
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

const IN_PLACE = "this host's routing and firewall were not tested, because the data plane has no namespace of its own";

async function entryHops(
  service: PlanService,
  connection: Connection,
  client: Client,
  context: TraceContext,
  byInterface = false,
): Promise<Hop[]> {
  const isTcp = connection.protocol === "tcp";
  if (service.refuse !== undefined) return [failing("entry", service.refuse)];
  const [fault] = context.faults(service, isTcp ? "tcp" : "tunnel");
  if (fault !== undefined) return [failing("entry", fault)];
  const captured = context.hasVeth ? await entryHop(connection, client, context) : unknown("entry", IN_PLACE);
  if (captured.status === "failing") return [captured];
  if (!isTcp) return [captured, tunnelHop(service, context)];
  const { source, destination, port = ANY_PORT } = connection;
  const outcome = await context.probe(service.peer_id, {
    serviceId: service.service_id,
    source: { address: atOtherSites(context.plan, source), port: CLIENT_PORT },
    destination: { address: destination, port },
    transparent: service.fully_transparent,
    byInterface,
  });
  return [captured, ...hopsOfProbe(outcome, connection, peerName(service, context.plan))];
}

/** The result of a probe flow for each hop after the entry. Pure. */
export function hopsOfProbe(outcome: ProbeOutcome, { destination, port }: Connection, exit: string): Hop[] {
  const to = `${formatAddress(destination)} port ${port}`;
  if (outcome.type === "no_link")
    return [
      failing("link", `no link to ${exit}: ${outcome.reason}. TCP must pass to its Pegasus port (61000 by default)`),
    ];
  const link = ok("link", `${exit} answers over the link`);
  if (outcome.type === "connected")
    return [
      link,
      ok("exit", `${exit} lets it out`),
      ok("destination", `${to} accepted it after ${outcome.afterMs} ms`),
    ];
  if (outcome.type === "silent")
    return [
      link,
      unknown("exit", `${exit} has not refused it`),
      failing(
        "destination",
        `${to} did not answer within ${Math.round(outcome.afterMs / 1000)} s: is the host up, and do its answers lead back to ${exit}?`,
      ),
    ];
  const { code } = outcome;
  if (code === "link_lost" || code === "stopping" || code === "overloaded")
    return [failing("link", `${exit} dropped it (${code.replace("_", " ")}): try again`)];
  if (code === "not_admitted" || code === "cancelled") return [link, failing("exit", `${exit} does not let it out`)];
  return [link, ok("exit", `${exit} lets it out`), failing("destination", `${to} ${CONNECT_FAILURES[code]}`)];
}

const CONNECT_FAILURES: Readonly<Record<Extract<ResetCode, `connect_${string}`>, string>> = {
  connect_refused: "refused the connection: does a server listen there?",
  connect_unreachable:
    "cannot be reached from the exit: it has no route there, or the host is down. Check: ip route get ADDRESS",
  connect_timeout: "did not answer the exit: is the host up, and do its answers lead back there?",
  connect_failed: "could not be connected to: the log of arctic-dataplane at the exit says why",
};

function tunnelHop(service: PlanService, { plan, observation }: TraceContext): Hop {
  const peer = peerName(service, plan);
  const { probed_at: at, reason } =
    observation.services.find(({ service_id }) => service_id === service.service_id) ?? {};
  const mtu = observation.peers.find(({ peer_id }) => peer_id === service.peer_id)?.tunnel?.mtu;
  if (at === undefined) return failing("tunnel", reason ?? `no probe has come back from ${peer} yet`);
  const seconds = Math.round((Date.parse(observation.observed_at) - Date.parse(at)) / 1000);
  return ok("tunnel", `a probe came back from ${peer} ${seconds} s ago; packets of up to ${mtu} bytes pass whole`);
}

async function exitHops(service: PlanService, connection: Connection, context: TraceContext): Promise<Hop[]> {
  const { source, destination, port = ANY_PORT, protocol } = connection;
  const [fault] = context.faults(service, protocol === "tcp" ? "exit" : "tunnel");
  if (fault !== undefined) return [failing("exit", fault)];
  const { pegasusPlan, host } = context;
  const policy = pegasusPlan.exitPolicy;
  const plan = policy === undefined ? pegasusPlan : { ...pegasusPlan, exitPolicy: policyFor(protocol, policy) };
  const linkFingerprint = plan.peers.find(({ peerId }) => peerId === service.peer_id)?.tlsFingerprint ?? "";
  const filter = createFlowFilter(plan, host);
  const check = (byInterface: boolean) =>
    filter(
      {
        serviceId: service.service_id,
        source: { address: source, port: CLIENT_PORT },
        destination: { address: destination, port },
        transparent: service.fully_transparent,
        byInterface,
      },
      linkFingerprint,
      PROTOCOLS[protocol],
    );
  const byRoute = check(false);
  const verdict = byRoute.type === "denied" && service.interface !== undefined ? check(true) : byRoute;
  if (verdict.type === "denied")
    return [failing("exit", `${verdict.reason}: change the service, the access rules or this host's exit policy`)];
  const server = atThisSite(context.plan, destination);
  const exit = context.hasVeth
    ? await exitHop({ ...connection, destination: server }, context)
    : unknown("exit", IN_PLACE);
  if (exit.status === "failing" || protocol === "tcp") return [exit];
  if (protocol === "icmp") return [exit, await echoHop(formatAddress(server), context.runner)];
  return [exit, unknown("destination", "not tested: a UDP server answers only the requests of its own protocol")];
}

/** Pegasus' policy names TCP ports. For another protocol, its own allowances count. */
function policyFor(protocol: Connection["protocol"], policy: ExitPolicy): ExitPolicy {
  if (protocol === "tcp") return policy;
  const allowHost = policy.allowHost.flatMap(({ protocol: allowed, ...rest }) =>
    allowed === undefined || allowed.includes(protocol) ? [rest] : [],
  );
  return { ...policy, allowHost };
}

async function echoHop(to: string, runner: Runner): Promise<Hop> {
  const { code, stdout } = await runner.run(["ping", "-n", "-c", "2", "-i", "0.2", "-W", "1", to]);
  if (code === 0) return ok("destination", `${to} answers the exit's echo requests`);
  if (code === 127) return unknown("destination", "not tested: the exit has no program ping");
  const lost = /(\d+)% packet loss/.exec(stdout)?.[1] ?? "100";
  return failing("destination", `${to} does not answer the exit's echo requests (${lost} % lost): is the host up?`);
}

function peerName({ peer_id }: PlanService, plan: NetworkPlan): string {
  return plan.peers.find((peer) => peer.peer_id === peer_id)?.name ?? peer_id;
}

function ok(name: Hop["name"], text: string): Hop {
  return { name, status: "ok", text };
}

function unknown(name: Hop["name"], text: string): Hop {
  return { name, status: "unknown", text };
}
