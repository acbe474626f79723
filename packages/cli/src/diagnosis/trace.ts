import { BlockList, isIP } from "node:net";
import type { Hop, Peer, TraceRequest } from "@arctic/agent/client";
import { usageFailure } from "../host/failure.ts";

/** The connection to trace, from the words of the command line. */
export interface Target {
  readonly source:
    | { readonly type: "any" }
    | { readonly type: "address"; readonly address: string }
    /** Any client of this peer. */
    | { readonly type: "peer"; readonly name: string };
  readonly request: Pick<TraceRequest, "destination" | "port" | "protocol">;
}

/** Throws a usage failure if the destination is not an address. */
export function targetFrom(
  { address, destination }: { readonly address: string; readonly destination?: string | undefined },
  protocol: TraceRequest["protocol"] | undefined,
): Target {
  const { host, port } = partsOf(destination ?? address);
  const chosen = protocol ?? (port === undefined ? "icmp" : "tcp");
  if (chosen === "tcp" && port === undefined)
    throw usageFailure("TCP needs a port.", `Write the destination with its port, such as ${host}:443.`);
  const source = destination === undefined ? undefined : address;
  return {
    source:
      source === undefined
        ? { type: "any" }
        : isIP(source) === 0
          ? { type: "peer", name: source }
          : { type: "address", address: source },
    request: { destination: host, protocol: chosen, ...(port === undefined ? {} : { port }) },
  };
}

/** The peer that a client's address belongs to: the one with the narrowest network around it. */
export function entryFor(
  source: string,
  networks: readonly { readonly peer: Peer; readonly cidrs: readonly string[] }[],
): Peer | undefined {
  const containing = networks.flatMap(({ peer, cidrs }) =>
    cidrs.filter((cidr) => isInSubnet(cidr, source)).map((cidr) => ({ peer, length: Number(cidr.split("/")[1]) })),
  );
  return containing.sort((a, b) => b.length - a.length)[0]?.peer;
}

/** Whether the address is in the network of an interface with that address and prefix length. */
function isInSubnet(cidr: string, address: string): boolean {
  const [own = "", length = ""] = cidr.split("/");
  if (isIP(own) !== isIP(address)) return false;
  const family = isIP(own) === 4 ? "ipv4" : "ipv6";
  const network = new BlockList();
  network.addSubnet(own, Number(length), family);
  return network.check(address, family);
}

function partsOf(text: string): { readonly host: string; readonly port: number | undefined } {
  if (isIP(text) !== 0) return { host: text, port: undefined };
  const [, bracketed, plain, digits] = /^(?:\[([^\]]+)\]|([\d.]+))(?::(\d{1,5}))?$/.exec(text) ?? [];
  const host = bracketed ?? plain ?? "";
  const port = digits === undefined ? undefined : Number(digits);
  if (isIP(host) !== 0 && (port === undefined || (port >= 1 && port <= 65535))) return { host, port };
  throw usageFailure(
    `"${text}" is not an address.`,
    "Write ADDRESS or ADDRESS:PORT, such as 10.71.3.5:443 or [fd71:3::5]:443. Clients resolve names themselves.",
  );
}

const ORDER: readonly Hop["name"][] = ["service", "entry", "link", "tunnel", "exit", "destination"];

/**
 * Merges the traces of a service's two ends, up to the first hop that fails. The exit's trace is preferred for the hop
 * `exit`, unless the connection has passed it. The entry's trace is preferred for the others, because the entry has tested the whole path.
 */
export function joinHops(entry: readonly Hop[], exit: readonly Hop[]): Hop[] {
  const hops = ORDER.flatMap((name) => {
    const [near, far] = [entry, exit].map((side) => side.find((hop) => hop.name === name));
    const isThrough = entry.some((hop) => hop.name === "destination" && hop.status === "ok");
    const first = name === "exit" && !isThrough ? (far ?? near) : (near ?? far);
    return first === undefined ? [] : [first];
  });
  const end = hops.findIndex(({ status }) => status === "failing");
  return end < 0 ? hops : hops.slice(0, end + 1);
}
