/** Tests the two ends of a traced connection from their gateways: whether they answer, and whether their packets pass the gateway. */

import { type Advice, advice, arctic } from "@arctic/core/faults";
import {
  type Cidr,
  formatAddress,
  type IpAddress,
  isInCidr,
  parseAddress,
  parseCidr,
} from "../../base/addresses/cidr.ts";
import type { DeleteFlows } from "../../base/linux/netlink/conntrack.ts";
import { ENDPOINT_HOPS_TIMING } from "../../base/timing/diagnose.ts";
import type { HostFacts } from "../../plan/contract/host-facts.ts";
import type { Hop } from "../../plan/contract/inspection.ts";
import { INNER_ADDRESS } from "../../plan/desired/veth.ts";
import { isEchoAnswered, ownConnectOutcome, synOutcome } from "./client-probes.ts";
import { failing, type HostContext, ok, type TracedConnection, unknown } from "./host-hops.ts";
import { type SiteContext, wayToGateway } from "./way-to-gateway.ts";

export interface DestinationContext extends Pick<HostContext, "runner">, SiteContext {
  /** Whether the services' traffic crosses the veth. */
  readonly hasVeth: boolean;
  readonly host: HostFacts;
  readonly deleteFlows: DeleteFlows;
}

/** A connection with the addresses that its server sees. */
export interface Arrival {
  /** Undefined if the server sees this host's address. */
  readonly client: IpAddress | undefined;
  readonly server: IpAddress;
  readonly protocol: "tcp" | "udp" | "icmp";
  readonly port: number | undefined;
}

/** What must be true of a server that does not answer. */
export const SERVER_QUESTIONS = "is the host up, and is the port open in its firewall and in any router in front of it";

export async function destinationHop(arrival: Arrival, context: DestinationContext): Promise<Hop> {
  const { server, protocol, port } = arrival;
  const client = context.host.isHostAddress(server) ? undefined : arrival.client;
  if (protocol === "icmp") return echoHop(client, server, context);
  if (protocol === "tcp" && port !== undefined) return tcpHop(client, server, port, context);
  return udpHop(client, server, context);
}

/** Adds the remedy to the finding that a server's answers to the client do not come back to its gateway. */
function withRouteBack(finding: string, server: IpAddress, client: IpAddress, context: SiteContext, more = ""): Advice {
  const { summary, remedies, isMissingAtRouter } = wayToGateway(server, client, context);
  const network = context.plan.access?.networks.find(({ cidr }) => isInCidr(parseCidr(cidr) as Cidr, server));
  const purpose = "To avoid both the route back and any change to a router's firewall";
  const masquerading = network && arctic(purpose, "networks", "update", network.as ?? network.cidr, "--masquerade");
  return advice(
    `${finding}: its firewall must accept the client, and ${summary}${more}`,
    ...(isMissingAtRouter || masquerading === undefined ? remedies : []),
    ...(masquerading ? [masquerading] : []),
  );
}

/** The further remedy for TCP between networks, whose packets reach the other end over another path. */
const NO_PROXY_TEXT = ". To keep an asymmetric route, allow both directions in a rule with --no-proxy";

/**
 * Tests with pings whether a client sends its packets for the destination to this gateway. Returns the hop `entry`, unless
 * it does or has no other router. That hop fails only if a firewall is an unlikely explanation, and the proxy needs the packets.
 */
export async function clientRouteHop(
  { source, destination }: Pick<TracedConnection, "source" | "destination">,
  isProxied: boolean,
  context: DestinationContext,
): Promise<Hop | undefined> {
  const { summary, remedies, isBesideRouter, isMissingAtRouter, isBehindRouter } = wayToGateway(
    source,
    destination,
    context,
  );
  const bypass = await bypassOf(source, destination, context);
  if (context.host.isHostAddress(source)) return undefined;
  if (bypass === "none")
    return isBehindRouter
      ? unknown(
          "entry",
          `${formatAddress(source)} answers pings through a router. That router's firewall was not tested: it must also let the client open connections to ${formatAddress(destination)}`,
        )
      : undefined;
  if (isMissingAtRouter)
    return failing("entry", advice(`the router does not pass the packets to this gateway: ${summary}`, ...remedies));
  if (bypass === "untested")
    return isBesideRouter
      ? unknown(
          "entry",
          advice(`the client's route was not tested, because it answers no ping: ${summary}`, ...remedies),
        )
      : undefined;
  const said = advice(`${bypass.text}: ${summary}${isProxied ? NO_PROXY_TEXT : ""}`, ...remedies);
  return isProxied && bypass.isSpecific ? failing("entry", said) : unknown("entry", said);
}

/**
 * Tests with pings whether a TCP server's replies to the client come back to this gateway. Returns the hop `destination`
 * if they may not. The result is inconclusive by itself, and explains the failure of the entry's probe.
 */
export async function serverRouteHop(
  client: IpAddress,
  server: IpAddress,
  isBetweenNetworks: boolean,
  context: DestinationContext,
): Promise<Hop | undefined> {
  const bypass = await bypassOf(server, client, context);
  if (bypass === "none") return undefined;
  if (bypass !== "untested")
    return unknown(
      "destination",
      withRouteBack(bypass.text, server, client, context, isBetweenNetworks ? NO_PROXY_TEXT : ""),
    );
  return wayToGateway(server, client, context).isBesideRouter && !context.host.isHostAddress(server)
    ? unknown(
        "destination",
        withRouteBack(`${formatAddress(server)} answers no ping. If it is up`, server, client, context),
      )
    : undefined;
}

/** The fault that a machine is up, but that its packets to a remote address do not reach this gateway. */
interface Bypass {
  readonly text: string;
  /** True if the machine does answer another remote address through this gateway. */
  readonly isSpecific: boolean;
}

async function bypassOf(
  machine: IpAddress,
  remote: IpAddress,
  context: DestinationContext,
): Promise<Bypass | "none" | "untested"> {
  const isUntestable = !context.hasVeth || context.host.isHostAddress(machine);
  if (isUntestable || (await ownEchoHop(formatAddress(machine), context)).status !== "ok") return "untested";
  const isAnswered = await isClientEchoAnswered(remote, machine, context);
  if (isAnswered !== false) return isAnswered ? "none" : "untested";
  // Many firewalls answer pings only from their own subnet. A ping from an unrelated address tells that case apart.
  const unrelated = parseAddress(INNER_ADDRESS[machine.family]);
  const isSpecific = unrelated !== undefined && (await isClientEchoAnswered(unrelated, machine, context)) === true;
  const answers = isSpecific ? "answers other pings through its gateway" : "answers its gateway's ping";
  const fault = `${formatAddress(machine)} ${answers}, but no answer to a ping from ${formatAddress(remote)} comes back`;
  return {
    text: `${fault}. Unless a firewall drops them, its packets bypass the gateway (an asymmetric route)`,
    isSpecific,
  };
}

async function echoHop(client: IpAddress | undefined, server: IpAddress, context: DestinationContext): Promise<Hop> {
  const own = await ownEchoHop(formatAddress(server), context);
  if (client === undefined) return own;
  const from = formatAddress(client);
  const to = formatAddress(server);
  const isAnswered = await isClientEchoAnswered(client, server, context);
  if (isAnswered === true) return ok("destination", `${to} answers echo requests from ${from}`);
  if (own.status === "failing") return own;
  if (isAnswered === undefined) return cannotSend(client);
  const fault = `no answer from ${to} to ${from} comes back to the exit, so a firewall drops it or the route is asymmetric`;
  return failing("destination", withRouteBack(fault, server, client, context));
}

async function tcpHop(
  client: IpAddress | undefined,
  server: IpAddress,
  port: number,
  context: DestinationContext,
): Promise<Hop> {
  const to = `${formatAddress(server)} port ${port}`;
  const refused = failing("destination", `${to} refused the connection: does a server listen there?`);
  const outcome = client && (await synOutcome(client, server, port, context.deleteFlows).catch(() => undefined));
  if (client !== undefined && outcome === undefined) return cannotSend(client);
  if (outcome === "accepted") return ok("destination", `${to} accepts connections from the client`);
  const own = await ownConnectOutcome(server, port);
  if (outcome === "refused" && own === "accepted")
    return unknown(
      "destination",
      `${to} accepts connections from its gateway. It resets the client's SYN, or this host does not track that SYN`,
    );
  if (outcome === "refused") return refused;
  if (client !== undefined && own !== "silent") {
    const fault = `${to} answers its gateway, but no answer to ${formatAddress(client)} comes back`;
    return failing("destination", withRouteBack(fault, server, client, context));
  }
  if (own === "accepted") return ok("destination", `${to} accepts connections from its gateway`);
  return own === "refused" ? refused : failing("destination", `${to} did not answer: ${SERVER_QUESTIONS}?`);
}

/** Tests a UDP destination with pings. A firewall may treat ICMP and UDP differently, so the result is inconclusive. */
async function udpHop(client: IpAddress | undefined, server: IpAddress, context: DestinationContext): Promise<Hop> {
  const untested = `not tested: a UDP server answers only the requests of its own protocol. ${formatAddress(server)} must be up, listen on that port, and accept the client in its firewall`;
  const bypass = client && (await bypassOf(server, client, context));
  if (client === undefined || typeof bypass !== "object") return unknown("destination", untested);
  return unknown("destination", withRouteBack(`${untested}. However, ${bypass.text}`, server, client, context));
}

async function isClientEchoAnswered(
  client: IpAddress,
  server: IpAddress,
  { hasVeth, deleteFlows }: DestinationContext,
): Promise<boolean | undefined> {
  // Skip the probe without a veth: the host table that drops the reply exists only together with the veth.
  return hasVeth ? isEchoAnswered(client, server, deleteFlows).catch(() => undefined) : undefined;
}

async function ownEchoHop(to: string, { runner }: DestinationContext): Promise<Hop> {
  const { code } = await runner.run([
    "ping",
    "-n",
    "-c",
    "2",
    "-i",
    String(ENDPOINT_HOPS_TIMING.echoIntervalS),
    "-W",
    "1",
    to,
  ]);
  if (code === 0) return ok("destination", `${to} answers the exit's echo requests`);
  if (code === 127) return unknown("destination", "not tested: ping is not installed on the exit");
  return failing("destination", `${to} does not answer the exit's echo requests: is the host up?`);
}

const cannotSend = (client: IpAddress): Hop =>
  unknown("destination", `not tested: the exit cannot send with the source address ${formatAddress(client)}`);
