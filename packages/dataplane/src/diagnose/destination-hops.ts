/** The last hop of a trace, as the server's gateway tests it: whether the server answers, and whether its answers come back. */
import { formatAddress, type IpAddress } from "../addresses/cidr.ts";
import type { HostFacts } from "../contract/gateway-report.ts";
import type { Hop } from "../contract/inspection.ts";
import type { DeleteFlows } from "../linux/netlink/conntrack.ts";
import { isEchoAnswered, ownConnectOutcome, synOutcome } from "./client-probes.ts";
import { failing, type HostContext, ok, unknown } from "./host-hops.ts";

export interface DestinationContext extends Pick<HostContext, "runner"> {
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

export async function destinationHop(arrival: Arrival, context: DestinationContext): Promise<Hop> {
  const { server, protocol, port } = arrival;
  const client = context.host.isHostAddress(server) ? undefined : arrival.client;
  if (protocol === "icmp") return echoHop(client, server, context);
  if (protocol === "tcp" && port !== undefined) return tcpHop(client, server, port, context);
  return udpHop(client, server, context);
}

/** The remedy for a server whose answers to the client do not come back to its gateway. */
export function routeBackText(client: IpAddress, gateway: string): string {
  return `give the server or its default router a route back to ${formatAddress(client)} via ${gateway}, open its firewall, or use arctic networks update NAME --masquerade`;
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
  const remedy = routeBackText(client, "this gateway");
  return failing("destination", `no answer from ${to} to ${from} comes back to the exit: ${remedy}`);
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
      `${to} accepts its gateway. It resets the client's SYN, or this host does not track that SYN`,
    );
  if (outcome === "refused") return refused;
  if (client !== undefined && own !== "silent") {
    const finding = `${to} answers its gateway, but no answer to ${formatAddress(client)} comes back`;
    return failing("destination", `${finding}: ${routeBackText(client, "this gateway")}`);
  }
  if (own === "accepted") return ok("destination", `${to} accepts connections from its gateway`);
  return own === "refused"
    ? refused
    : failing("destination", `${to} did not answer: is the host up, and the port open?`);
}

/** Tests a UDP destination with pings. A firewall may treat ICMP and UDP differently, so the result is inconclusive. */
async function udpHop(client: IpAddress | undefined, server: IpAddress, context: DestinationContext): Promise<Hop> {
  const untested = "not tested: a UDP server answers only the requests of its own protocol";
  const isUnanswered = client !== undefined && (await isClientEchoAnswered(client, server, context)) === false;
  if (!isUnanswered || (await ownEchoHop(formatAddress(server), context)).status !== "ok")
    return unknown("destination", untested);
  const finding = `${formatAddress(server)} answers its gateway's ping, but no answer to the client's ping comes back`;
  return unknown("destination", `${untested}. However, ${finding}: ${routeBackText(client, "this gateway")}`);
}

async function isClientEchoAnswered(
  client: IpAddress,
  server: IpAddress,
  { hasVeth, deleteFlows }: DestinationContext,
): Promise<boolean | undefined> {
  // Skip the probe without a veth: the host table that drops the reply exists only together with the veth.
  return hasVeth ? isEchoAnswered(client, server, deleteFlows).catch(() => undefined) : undefined;
}

const ECHO_INTERVAL_S = 0.2;

async function ownEchoHop(to: string, { runner }: DestinationContext): Promise<Hop> {
  const { code } = await runner.run(["ping", "-n", "-c", "2", "-i", String(ECHO_INTERVAL_S), "-W", "1", to]);
  if (code === 0) return ok("destination", `${to} answers the exit's echo requests`);
  if (code === 127) return unknown("destination", "not tested: ping is not installed on the exit");
  return failing("destination", `${to} does not answer the exit's echo requests: is the host up?`);
}

const cannotSend = (client: IpAddress): Hop =>
  unknown("destination", `not tested: the exit cannot send with the source address ${formatAddress(client)}`);
