/**
 * Sends a ping or a SYN to a server with a client's source address. Connection tracking shows whether the reply came
 * back to this host. A probe from the host's own address would not show whether the server has a route to the client.
 */

import { randomInt } from "node:crypto";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { PROTOCOLS } from "@arctic/core/match";
import { formatAddress, type IpAddress } from "../../base/addresses/cidr.ts";
import { bytesOf, echoRequest, synSegment } from "../../base/addresses/packets.ts";
import { libc, SOCK_CLOEXEC, SOCK_RAW } from "../../base/linux/libc.ts";
import type { DeleteFlows, TrackedFlow, Tuple } from "../../base/linux/netlink/conntrack.ts";
import { CLIENT_PROBES_TIMING } from "../../base/timing/diagnose.ts";
import { TRACE_PAYLOAD } from "../../plan/desired/names.ts";

/** How a server responded to a SYN. */
export type ConnectOutcome = "accepted" | "refused" | "silent";

const ADDRESS_FAMILY = { 4: 2, 6: 10 } as const;
const IPPROTO_RAW = 255;
/** Above Linux's ephemeral ports, so that the client seldom opens a real connection from the same port meanwhile. */
const SOURCE_PORTS = { first: 61_001, last: 65_535 } as const;

/**
 * Whether the server answers a ping from the client's address. The host's table drops the reply. Returns `undefined` if
 * this host cannot send such a packet.
 */
export async function isEchoAnswered(
  client: IpAddress,
  server: IpAddress,
  deleteFlows: DeleteFlows,
): Promise<boolean | undefined> {
  const id = randomInt(1, 65_536);
  const isAnswer = ({ original, hasSeenReply }: TrackedFlow) =>
    hasSeenReply && original.echoId === id && isBetween(original, client, server);
  const echo = echoRequest({ source: client, destination: server }, id, 1, Buffer.from(TRACE_PAYLOAD, "hex"));
  return sendUntil(echo, server, async () => (await deleteFlows(isAnswer)) > 0);
}

/**
 * Sends a SYN from the client's address. The server's SYN-ACK is forwarded to the client, which resets it, so use this
 * probe only for a client at this host's own site. Returns `undefined` if this host cannot send such a packet.
 */
export async function synOutcome(
  client: IpAddress,
  server: IpAddress,
  port: number,
  deleteFlows: DeleteFlows,
): Promise<ConnectOutcome | undefined> {
  const isToServer = (tuple: Tuple): boolean =>
    tuple.protocol === PROTOCOLS.tcp && tuple.port === port && isBetween(tuple, client, server);
  const sourcePort = await untrackedSourcePort(isToServer, deleteFlows);
  if (sourcePort === undefined) return undefined;
  let outcome: ConnectOutcome = "silent";
  const syn = synSegment({ source: client, destination: server }, sourcePort, port, randomInt(2 ** 32));
  const hasEnded = await sendUntil(syn, server, async () => {
    // Conntrack deletes an entry at once if its first reply is a reset.
    outcome = "refused";
    await deleteFlows(({ original, hasSeenReply }) => {
      const isProbe = isToServer(original) && original.sourcePort === sourcePort;
      if (isProbe) outcome = hasSeenReply ? "accepted" : "silent";
      return false;
    });
    return outcome !== ("silent" as ConnectOutcome);
  });
  return hasEnded === undefined ? undefined : outcome;
}

const isBetween = ({ source, destination }: Tuple, client: IpAddress, server: IpAddress): boolean =>
  source.value === client.value && destination.value === server.value;

/** Draws a port that no tracked connection to the server uses: its earlier reply would count as the probe's. */
async function untrackedSourcePort(
  isToServer: (tuple: Tuple) => boolean,
  deleteFlows: DeleteFlows,
): Promise<number | undefined> {
  const { first, last } = SOURCE_PORTS;
  const free = new Set(Array.from({ length: last - first + 1 }, (_, index) => first + index));
  await deleteFlows(({ original }) => {
    if (isToServer(original) && original.sourcePort !== undefined) free.delete(original.sourcePort);
    return false;
  });
  return free.size === 0 ? undefined : [...free][randomInt(free.size)];
}

/** Connects from this host's own address, and closes the connection at once. */
export function ownConnectOutcome(server: IpAddress, port: number): Promise<ConnectOutcome> {
  const socket = connect({ host: formatAddress(server), port, timeout: CLIENT_PROBES_TIMING.connectLimitMs });
  return new Promise<ConnectOutcome>((resolve) => {
    socket.on("connect", () => resolve("accepted"));
    socket.on("timeout", () => resolve("silent"));
    socket.on("error", ({ code }: NodeJS.ErrnoException) => resolve(code === "ECONNREFUSED" ? "refused" : "silent"));
  }).finally(() => socket.destroy());
}

/**
 * Resends a packet until `isDone` returns true. Returns false if it never does, and `undefined` if the packet cannot be
 * sent.
 */
async function sendUntil(
  packet: Buffer,
  server: IpAddress,
  isDone: () => Promise<boolean>,
): Promise<boolean | undefined> {
  const to = socketAddress(server);
  const fd = libc().socket(ADDRESS_FAMILY[server.family], SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
  if (fd < 0) return undefined;
  try {
    for (const waitMs of CLIENT_PROBES_TIMING.waitsMs) {
      if (Number(libc().sendto(fd, packet, packet.length, 0, to, to.length)) < 0) return undefined;
      await sleep(waitMs);
      if (await isDone()) return true;
    }
    return false;
  } finally {
    libc().close(fd);
  }
}

function socketAddress(address: IpAddress): Buffer {
  const bytes = Buffer.alloc(28);
  bytes.writeUInt16LE(ADDRESS_FAMILY[address.family]);
  bytesOf(address).copy(bytes, address.family === 4 ? 4 : 8);
  return bytes;
}
