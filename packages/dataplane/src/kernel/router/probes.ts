/** Sends pings through a router, and reads from the ICMP packets that return where the router has sent them. */

import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type Cidr, isInCidr } from "../../base/addresses/cidr.ts";
import { echoRequest } from "../../base/addresses/packets.ts";
import { openNeighbourSocket } from "../../base/linux/neighbour-socket.ts";
import { ROUTER_WATCH_TIMING } from "../../base/timing/diagnose.ts";
import type { Router } from "./questions.ts";

export interface Answers {
  /** False if nothing has sent an ICMP error. A cloud's virtual router sends none, so its silence proves nothing. */
  readonly isRouterVisible: boolean;
  /** The distant networks that have answered, and the destinations whose probe has come back to this host. */
  readonly confirmed: ReadonlySet<Cidr>;
}

interface Probe {
  readonly about?: Cidr;
  readonly to: bigint;
  readonly hops: number;
}

const ICMP = { echoReply: 0, unreachable: 3, echoRequest: 8, timeExceeded: 11 } as const;
const HOST_UNREACHABLE = 1;
/** Enough for the routers within a site. */
const SITE_HOPS = 6;

/** Throws if this host cannot send the probes. */
export async function askRouter(
  { link, via, subnet }: Router,
  mac: string,
  { distant, destinations }: Readonly<Record<"distant" | "destinations", readonly Cidr[]>>,
  signal: AbortSignal,
): Promise<Answers> {
  const asked: Probe[] = [
    ...distant.flatMap((about) => samplesOf(about).map((to) => ({ about, to, hops: SITE_HOPS }))),
    // A probe that the router sends elsewhere expires at the next hop.
    ...destinations.map((about) => ({ about, to: about.network, hops: 2 })),
  ];
  // The first probe expires at the router, before the router limits the rate of its errors.
  const probes: Probe[] = [...asked.slice(0, 1).map(({ to }) => ({ to, hops: 1 })), ...asked];
  const id = randomInt(1, 65_536);
  const confirmed = new Set<Cidr>();
  let isRouterVisible = false;
  using socket = openNeighbourSocket(link, mac);
  for (const waitMs of ROUTER_WATCH_TIMING[distant.length > 0 ? "distantWaitsMs" : "waitsMs"]) {
    for (const [at, { about, to, hops }] of probes.entries())
      if (about === undefined ? !isRouterVisible : !confirmed.has(about))
        socket.send(echoRequest({ source: via, destination: { family: 4, value: to }, hops }, id, at, Buffer.alloc(0)));
    await sleep(waitMs, undefined, { signal });
    for (const packet of socket.received()) {
      const icmp = payloadOf(packet);
      const isError = icmp[0] === ICMP.unreachable || icmp[0] === ICMP.timeExceeded;
      const echo = isError ? payloadOf(icmp.subarray(8)) : icmp;
      if (echo.length < 8 || echo.readUInt16BE(4) !== id) continue;
      isRouterVisible ||= isError;
      const about = probes[echo.readUInt16BE(6)]?.about;
      if (about === undefined) continue;
      // Only the router of a connected network finds that one of its addresses is unused.
      const isUnused = icmp[0] === ICMP.unreachable && icmp[1] === HOST_UNREACHABLE && isFrom(subnet, packet);
      const isInside = icmp[0] === ICMP.echoReply || isUnused;
      if (distant.includes(about) ? isInside : icmp[0] === ICMP.echoRequest) confirmed.add(about);
    }
    if (confirmed.size === distant.length + destinations.length) break;
  }
  return { isRouterVisible, confirmed };
}

/** A network's router usually has its first or its last address. A third address is probably unused. */
function samplesOf({ network, prefix }: Cidr): bigint[] {
  const size = 1n << BigInt(32 - prefix);
  return size < 8n ? [network + size / 2n] : [network + 1n, network + size - 2n, network + size - 3n];
}

const payloadOf = (packet: Buffer): Buffer => packet.subarray(((packet[0] ?? 0) & 15) * 4);

const isFrom = (subnet: Cidr, packet: Buffer): boolean =>
  isInCidr(subnet, { family: 4, value: BigInt(packet.readUInt32BE(12)) });
