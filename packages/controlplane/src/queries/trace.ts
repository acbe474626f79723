import type { Hop, NamedEnd, Network, Peer, Trace, TraceRequest } from "@arctic/client/schema";
import type { PeerId, ServiceId } from "@arctic/core";
import type { Network as NetworkValue } from "@arctic/core/access";
import { isInCidr, networkOf, parseAnyAddress } from "@arctic/core/cidr";
import { reworded } from "@arctic/core/faults";

/** The API calls that a trace needs. */
interface Tracer {
  /** Sends `POST /v1/trace` to the given peer. */
  trace(peer: PeerId, request: TraceRequest): Promise<Trace>;
  /** Returns the target peer of a service. */
  exitOf(service: ServiceId): Promise<Pick<Peer, "id" | "name">>;
}

/** Traces a connection at its entry, and then at its exit. If the exit does not answer, its hop counts as not tested. */
export async function traceBothEnds(tracer: Tracer, entry: PeerId, request: TraceRequest): Promise<Trace> {
  const near = await tracer.trace(entry, request);
  const { service_id, source = request.source, destination = request.destination } = near;
  if (service_id === undefined) return { ...near, hops: joinHops(near.hops, []) };
  // A route between networks has no service record, so the lookup fails if the entry has not named its exit.
  const exit = near.exit ?? (await tracer.exitOf(service_id).catch(() => undefined));
  const far =
    exit === undefined
      ? [exitHop("unknown", "not tested: the entry did not report its exit. Try again, or see arctic status")]
      : await hopsAtExit(tracer, exit, { ...request, source, destination, service_id });
  return { ...near, hops: joinHops(near.hops, far) };
}

/** The only hop of a trace whose destination has no address. */
export const UNTRACED_HOP: Hop = {
  name: "service",
  status: "unknown",
  text: "not tested: there is no address to trace",
};

/** Returns the addresses of one family that the other end also has, and prefers IPv4. If `others` is empty, any family fits. */
export function fittingAddresses(addresses: readonly string[], others: readonly string[]): string[] {
  const ofFamily = (list: readonly string[], family: number) =>
    list.filter((one) => parseAnyAddress(one)?.family === family);
  const family = [4, 6].find(
    (one) => ofFamily(addresses, one).length > 0 && (others.length === 0 || ofFamily(others, one).length > 0),
  );
  return family === undefined ? [] : ofFamily(addresses, family);
}

/**
 * Returns the addresses of a named client that fit the destination. The trace follows the first address. The list is
 * empty if the cluster does not have the name.
 */
export async function clientAddresses(
  addressesOf: (name: string) => Promise<NamedEnd | undefined>,
  name: string,
  destination: string,
): Promise<string[]> {
  const own = (await addressesOf(name))?.addresses ?? [];
  if (own.length < 2) return own;
  const others = parseAnyAddress(destination) ? [destination] : (await addressesOf(destination))?.addresses;
  const fitting = fittingAddresses(own, others ?? []);
  return fitting.length > 0 ? fitting : own;
}

/** Returns the rows that a trace is displayed as: the lookup, if there was one, and then the hops. */
export function stepsOf({ lookup, hops }: Pick<Trace, "lookup" | "hops">): (Omit<Hop, "name"> & { title: string })[] {
  const steps = hops.map(({ name, ...hop }) => ({ title: hopTitle({ name }), ...hop }));
  return lookup === undefined ? steps : [{ title: "lookup", status: lookup.status, text: lookup.text }, ...steps];
}

/**
 * Returns a hop's display name. The hop `service` is shown as `route`, because a rule may also have created the route.
 */
export const hopTitle = ({ name }: Pick<Hop, "name">): string => (name === "service" ? "route" : name);

const exitHop = (status: Hop["status"], text: string): Hop => ({ name: "exit", status, text });

async function hopsAtExit(tracer: Tracer, exit: Pick<Peer, "id" | "name">, request: TraceRequest): Promise<Hop[]> {
  try {
    const { hops, service_id } = await tracer.trace(exit.id, request);
    if (service_id !== undefined || hops.some(({ name }) => name === "exit")) return hops;
    return [exitHop("failing", `${exit.name} has not applied this configuration yet: try again, or see arctic status`)];
  } catch (error) {
    return [exitHop("unknown", `${exit.name} did not answer: ${(error as Error).message}`)];
  }
}

/**
 * Returns the gateway that a client uses: the first gateway of its network that is up, or else one that is down.
 * Returns `undefined` if the client is in no network.
 */
export function gatewayFor(
  source: string,
  networks: readonly (NetworkValue & Pick<Network, "refused_by">)[],
  peers: readonly Peer[],
): Peer | undefined {
  const lans = networks.filter(({ cidr }) => !cidr.endsWith("/0"));
  const gateways = lans.flatMap(({ peer_ids, refused_by = [], cidr, as }) => {
    const own = peer_ids.flatMap((id) => peers.find((peer) => peer.id === id) ?? []);
    const peer = own.find(({ id, is_down }) => is_down !== true && !refused_by.includes(id)) ?? own[0];
    return peer === undefined ? [] : { peer, cidr, as };
  });
  const by = (field: "as" | "cidr") =>
    entryFor(
      source,
      gateways.map((one) => ({ peer: one.peer, cidrs: [one[field] ?? one.cidr] })),
    );
  return by("as") ?? by("cidr");
}

/** Returns the only hop of a trace whose entry is down. */
export function deadGatewayHop({ name, is_agent_down, is_unknown }: Peer): Hop {
  if (is_unknown)
    return { name: "entry", status: "unknown", text: `not tested: the answering peer cannot reach ${name}` };
  return is_agent_down
    ? { name: "entry", status: "unknown", text: `not tested: the agent of the client's gateway ${name} is down` }
    : { name: "entry", status: "failing", text: `the client's gateway ${name} is down: see arctic status` };
}

type PeerNetworks = readonly { readonly peer: Peer; readonly cidrs: readonly string[] }[];

/** Returns the first of {@link entriesFor}. */
export function entryFor(source: string, networks: PeerNetworks): Peer | undefined {
  return entriesFor(source, networks)[0];
}

/**
 * Returns the peers whose network is the longest prefix match for a client's address. If the answering peer is one of
 * them, returns only that peer.
 */
export function entriesFor(source: string, networks: PeerNetworks): Peer[] {
  const address = parseAnyAddress(source);
  const isAround = (cidr: string): boolean => {
    const network = networkOf(cidr);
    return network !== undefined && address !== undefined && isInCidr(network, address);
  };
  const containing = networks.flatMap(({ peer, cidrs }) =>
    cidrs.filter(isAround).map((cidr) => ({ peer, length: Number(cidr.split("/")[1]) })),
  );
  const longest = Math.max(...containing.map(({ length }) => length));
  const peers = [...new Set(containing.filter(({ length }) => length === longest).map(({ peer }) => peer))];
  const local = peers.find(({ is_local }) => is_local);
  return local === undefined ? peers : [local];
}

const ORDER: readonly Hop["name"][] = ["service", "entry", "link", "tunnel", "exit", "destination"];

/**
 * Merges the traces of a service's two ends, up to the first hop that fails. The exit's trace is preferred for the hop
 * `exit`, unless the connection has passed it or the exit has not tested it. The entry's trace is preferred for the
 * others, because the entry has tested the whole path. If the server was silent, the exit's hop explains why.
 */
export function joinHops(entry: readonly Hop[], exit: readonly Hop[]): Hop[] {
  // The entry leaves the hop `exit` open if its TCP probe got no answer at all.
  const isSilent = entry.some(({ name, status }) => name === "exit" && status === "unknown");
  const hops = ORDER.flatMap((name) => {
    const near = entry.find((hop) => hop.name === name);
    const far = exit.find((hop) => hop.name === name);
    if (name === "destination" && isSilent && near?.status === "failing" && far !== undefined)
      return [{ ...reworded(far, (found) => `the server did not answer. ${found}`), status: near.status }];
    const isThrough = entry.some((hop) => hop.name === "destination" && hop.status === "ok");
    const isUntested = far?.status === "unknown" && near?.status === "failing";
    const first = name === "exit" && !isThrough && !isUntested ? (far ?? near) : (near ?? far);
    return first === undefined ? [] : [first];
  });
  const end = hops.findIndex(({ status }) => status === "failing");
  return end < 0 ? hops : hops.slice(0, end + 1);
}
