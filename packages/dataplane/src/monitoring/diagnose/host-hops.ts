import { type Advice, fault, faultAdvice, faultText, wordsOf } from "@arctic/core/faults";
import { type Cidr, formatAddress, type IpAddress, single } from "../../base/addresses/cidr.ts";
import type { Runner } from "../../base/linux/runner.ts";
import type { Hop, TraceRequest } from "../../plan/contract/inspection.ts";
import { VETH } from "../../plan/desired/veth.ts";
import { chainFacts, dropFacts, forwardOpenings } from "./firewall-advice.ts";
import { type Probe, passageOf } from "./firewall-walk.ts";
import type { ForeignChain } from "./foreign-chain.ts";

/** The part of a trace between a host's LAN and its veth: the kernel's choice of a route, and the host's firewall. */

export interface TracedConnection extends Pick<TraceRequest, "protocol"> {
  readonly source: IpAddress;
  readonly destination: IpAddress;
  readonly port: number | undefined;
}

export interface HostContext {
  readonly runner: Runner;
  readonly chains: readonly ForeignChain[];
}

/** Where the client is. */
export interface Client {
  /** The client's interface. If undefined, it is looked up in the host's routes. */
  readonly link?: string | undefined;
  /** Set if the source is this host's own address, which stands for any client in this network. */
  readonly network?: Cidr | undefined;
}

export async function entryHop(connection: TracedConnection, client: Client, context: HostContext): Promise<Hop> {
  const from = formatAddress(connection.source);
  const to = formatAddress(connection.destination);
  const back = await routeOf(context.runner, [from]);
  const link = client.link ?? back.link;
  if (link === undefined) return failing("entry", `this host has no route to the client ${from}: ${back.error}`);
  const route = await routeOf(context.runner, [to, "from", from, ...(back.isLocal ? [] : ["iif", link])]);
  // The host's own packets never take a /0 route into the veth, so their routing says nothing about a client's packets.
  const isUntried = back.isLocal && route.link !== VETH.host.name && client.network !== undefined;
  if (route.link !== VETH.host.name && !isUntried) {
    const how =
      route.link === undefined
        ? `refuses it (${route.error})`
        : `sends it via ${route.link}, not into ${VETH.host.name}`;
    return failing("entry", `this host's routing ${how}: see ip route get ${to} from ${from} iif ${link}`);
  }
  const inLink = back.isLocal && client.network === undefined ? undefined : link;
  const hop = firewallHop("entry", { inLink, outLink: VETH.host.name }, connection, context, client.network);
  if (hop.status !== "ok" || !isUntried) return hop;
  return { name: "entry", status: "unknown", text: "this host's routing was not tested: give the client's address" };
}

export async function exitHop(connection: TracedConnection, context: HostContext): Promise<Hop> {
  const to = formatAddress(connection.destination);
  const route = await routeOf(context.runner, [to]);
  if (route.link === undefined) return failing("exit", `this host has no route to ${to}: ${route.error}`);
  return firewallHop(
    "exit",
    { inLink: VETH.host.name, outLink: route.isLocal ? undefined : route.link },
    connection,
    context,
  );
}

/** Tests the path between a device and its own site, which does not cross the veth. */
export async function siteHop(connection: TracedConnection, context: HostContext): Promise<Hop> {
  const from = formatAddress(connection.source);
  const to = formatAddress(connection.destination);
  const [back, route] = await Promise.all([routeOf(context.runner, [from]), routeOf(context.runner, [to])]);
  if (back.link === undefined || route.link === undefined)
    return failing(
      "entry",
      `this host has no route to ${back.link === undefined ? from : to}: ${back.error || route.error}`,
    );
  const linkOf = ({ isLocal, link }: Route) => (isLocal ? undefined : link);
  return firewallHop("entry", { inLink: linkOf(back), outLink: linkOf(route) }, connection, context);
}

function firewallHop(
  name: "entry" | "exit",
  links: Pick<Probe, "inLink" | "outLink">,
  { source, destination, protocol, port }: TracedConnection,
  { chains }: HostContext,
  clients: Cidr = single(source),
): Hop {
  const probe: Probe = { ...links, source: clients, destination: single(destination), protocol, port, state: "new" };
  const direction = { in_link: links.inLink ?? "", out_link: links.outLink ?? "" };
  const passage = passageOf(chains, probe);
  if (passage.type === "dropped") {
    const drop = dropFacts(passage.chain, chains, forwardOpenings(probe, chains, { protocol, port }));
    return failing(name, faultAdvice(fault("firewall_drops", { cause: "traced_flow", ...direction, ...drop })));
  }
  if (passage.type === "passes") {
    const way = `from ${links.inLink ?? "this host"} to ${links.outLink ?? "this host"}`;
    return ok(name, `the host routes it ${way}, and no firewall rule drops it`);
  }
  return unknown(name, faultText(fault("firewall_not_tested", { ...direction, ...chainFacts(passage.chain) })));
}

interface Route {
  readonly link: string | undefined;
  readonly isLocal: boolean;
  readonly error: string;
}

async function routeOf(runner: Runner, packet: readonly string[]): Promise<Route> {
  const { stdout, stderr } = await runner.run(["ip", "route", "get", ...packet]);
  return { link: / dev (\S+)/.exec(stdout)?.[1], isLocal: stdout.startsWith("local "), error: stderr.trim() };
}

export const failing = (name: Hop["name"], said: string | Advice): Hop => ({
  name,
  status: "failing",
  ...wordsOf(said),
});

export const ok = (name: Hop["name"], text: string): Hop => ({ name, status: "ok", text });

export const unknown = (name: Hop["name"], said: string | Advice): Hop => ({
  name,
  status: "unknown",
  ...wordsOf(said),
});
