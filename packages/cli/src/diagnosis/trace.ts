import { isIP } from "node:net";
import type { Client, Device, Network, Peer, Trace, TraceRequest } from "@arctic/client";
import { hostIn } from "@arctic/controlplane";
import { formatPorts, hasPorts, PROTOCOLS, parsePorts, readAddressOrName, readPorts } from "@arctic/core/access";
import { parseCidr } from "@arctic/core/cidr";
import { wordsOf } from "@arctic/core/faults";
import { usageFailure, valueFrom } from "../host/failure.ts";
import { isEnded, withName } from "../session/pick.ts";

/** The connection to trace, as given on the command line. */
export interface Target {
  readonly source:
    | { readonly type: "any" }
    | { readonly type: "address"; readonly address: string }
    /** Any client of the peer with this name, or else the device or the server with this name. */
    | { readonly type: "name"; readonly name: string };
  /** The destination is an address or a name. */
  readonly request: Pick<TraceRequest, "destination" | "port" | "protocol">;
}

/** Parses the trace's arguments. Throws a usage failure if the destination is neither an address nor a name. */
export function targetFrom(
  {
    address,
    destination,
    port: words,
  }: Partial<Record<"destination" | "port", string | undefined>> & { readonly address: string },
  protocol: TraceRequest["protocol"] | undefined,
): Target {
  const { host, port: written } = partsOf(destination ?? address);
  if (words !== undefined && (written ?? protocol) !== undefined)
    throw usageFailure(
      `${words} already specifies the protocol and the port.`,
      "Leave out --protocol, and the port after the address.",
    );
  const { port = written, protocol: chosen = protocol ?? (written === undefined ? "icmp" : "tcp") } = flowFrom(words);
  if (chosen === "tcp" && port === undefined)
    throw usageFailure("TCP needs a port.", `Write the destination with its port, such as ${host}:443.`);
  const source = destination === undefined ? undefined : address;
  return {
    source:
      source === undefined
        ? { type: "any" }
        : isIP(source) === 0
          ? { type: "name", name: source }
          : { type: "address", address: source },
    request: { destination: host, protocol: chosen, ...(port === undefined ? {} : { port }) },
  };
}

/** Reads a protocol with its port, as `arctic access check` does. */
function flowFrom(words: string | undefined): Partial<Pick<TraceRequest, "port" | "protocol">> {
  const range = words === undefined ? undefined : parsePorts(valueFrom("the port", words, readPorts));
  if (range === undefined) return {};
  const protocol = (["tcp", "udp", "icmp"] as const).find((name) => PROTOCOLS[name] === range.protocol);
  if (protocol === undefined)
    throw usageFailure(
      `a trace cannot send ${formatPorts(range)}.`,
      "arctic access check says whether the rules allow it.",
    );
  if (!hasPorts(range.protocol)) return { protocol };
  if (range.first === range.last) return { protocol, port: range.first };
  throw usageFailure(`${formatPorts(range)} is more than one port.`, "Specify one, such as tcp/443.");
}

function partsOf(text: string): { readonly host: string; readonly port: number | undefined } {
  if (isIP(text) !== 0) return { host: text, port: undefined };
  const [, bracketed, plain, digits] = /^(?:\[([^\]]+)\]|([\w.-]+))(?::(\d{1,5}))?$/.exec(text) ?? [];
  const host = bracketed ?? plain?.toLowerCase() ?? "";
  const port = digits === undefined ? undefined : Number(digits);
  const isName = /[a-z]/.test(host) && readAddressOrName(host).ok;
  if ((isIP(host) !== 0 || isName) && (port === undefined || (port >= 1 && port <= 65535))) return { host, port };
  throw notADestination(text);
}

/** Resolves device names to addresses, because not every gateway accepts names. Other names stay as they are. */
export function withAddresses(
  { source, request }: Target,
  devices: readonly Pick<Device, "name" | "address">[],
  peers: readonly Peer[],
): Target {
  const addressOf = (name: string) => withName(devices, name)[0]?.address;
  const destination = addressOf(request.destination) ?? request.destination;
  const live = peers.filter((peer) => !isEnded(peer));
  const isDevice = source.type === "name" && withName(live, source.name).length === 0;
  const address = isDevice ? addressOf(source.name) : undefined;
  return {
    source: address === undefined ? source : { type: "address", address },
    request: { ...request, destination },
  };
}

/** A target in which sample hosts have replaced the names of networks. */
export interface SampledTarget extends Target {
  /** Says which network each sample stands for. */
  readonly notes: readonly string[];
  /** The networks at the ends that are samples. */
  readonly sourceNetwork?: string | undefined;
  readonly destinationNetwork?: string | undefined;
}

/** Replaces the name of a network by one of its addresses. As a source, a peer's name keeps its meaning. */
export function withSampleHosts(
  { source, request }: Target,
  networks: readonly Pick<Network, "name" | "cidr" | "as">[],
  peers: readonly Peer[],
): SampledTarget {
  const sampleOf = (text: string) => {
    const network = networks.find(({ name }) => name === text.toLowerCase());
    const cidr = parseCidr(network?.as ?? network?.cidr ?? "");
    if (network === undefined || cidr === undefined) return undefined;
    if (cidr.prefix > 0) return { name: network.name, address: hostIn(cidr) };
    throw usageFailure(`the network ${network.name} is the internet.`, "Give the address of one host.");
  };
  const live = peers.filter((peer) => !isEnded(peer));
  const client = source.type === "name" && withName(live, source.name).length === 0 ? sampleOf(source.name) : undefined;
  const server = sampleOf(request.destination);
  return {
    source: client === undefined ? source : { type: "address", address: client.address },
    request: { ...request, destination: server?.address ?? request.destination },
    notes: [client ?? [], server ?? []].flat().map(({ name, address }) => `${address} stands for the network ${name}.`),
    sourceNetwork: client?.name,
    destinationNetwork: server?.name,
  };
}

/**
 * If the rules refuse a connection between samples, returns the hops with the verdict for the whole networks. The gateway
 * would suggest a rule for the sample addresses.
 */
export async function withNetworksVerdict(
  client: Client,
  trace: Trace,
  sampled: SampledTarget,
): Promise<Trace["hops"]> {
  const { destination, protocol, port } = sampled.request;
  const source = sampled.sourceNetwork ?? trace.source;
  const [first] = trace.hops;
  const isRefused = first?.name === "service" && first.status === "failing";
  if (sampled.notes.length === 0 || source === undefined || !isRefused) return trace.hops;
  const ends = { source, destination: sampled.destinationNetwork ?? destination };
  const verdict = await client
    .checkAccess({ ...ends, port: protocol === "icmp" ? protocol : `${protocol}/${port ?? 1}` })
    .catch(() => undefined);
  return verdict?.is_allowed === false ? [{ ...first, ...wordsOf(verdict.reason) }] : trace.hops;
}

/** A sample address may belong to no host, so its silence is not a failure. */
export function withUntestedServer(hops: Trace["hops"], network: string | undefined): Trace["hops"] {
  const text = `not tested: ${network} is a network. To test a server in it, give the server's address or name`;
  return hops.map((hop) =>
    network !== undefined && hop.name === "destination" && hop.status === "failing"
      ? { name: hop.name, status: "unknown", text }
      : hop,
  );
}

const notADestination = (text: string) =>
  usageFailure(
    `"${text}" is not an address or a name.`,
    "Write ADDRESS or ADDRESS:PORT, such as 10.71.3.5:443 or [fd71:3::5]:443, or a name, such as wiki:443.",
  );

export { joinHops } from "@arctic/controlplane";
