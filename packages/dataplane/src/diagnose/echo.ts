import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { ICMPV6, PROTOCOLS } from "@arctic/core/match";
import { checksumOf } from "../addresses/checksum.ts";
import type { IpAddress } from "../addresses/cidr.ts";
import { libc, SOCK_CLOEXEC, SOCK_RAW } from "../linux/libc.ts";
import type { DeleteFlows } from "../linux/netlink/conntrack.ts";
import { TRACE_PAYLOAD } from "../planning/names.ts";

/**
 * Pings a server in a client's name. Connection tracking tells whether the answer came back to this host, whose table then drops
 * it. A ping from the host's own address would not show whether the server has a route to the client.
 */

const ADDRESS_FAMILY = { 4: 2, 6: 10 } as const;
const IPPROTO_RAW = 255;
/** The time to wait after each request. */
const WAITS_MS = [50, 450, 1_500];

/** `undefined` if this host cannot send such a packet. */
export async function isEchoAnswered(
  client: IpAddress,
  server: IpAddress,
  deleteFlows: DeleteFlows,
): Promise<boolean | undefined> {
  const id = randomInt(1, 65_536);
  const [packet, to] = [echoRequest(client, server, id), socketAddress(server)];
  const fd = libc().socket(ADDRESS_FAMILY[server.family], SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
  if (fd < 0) return undefined;
  try {
    for (const waitMs of WAITS_MS) {
      if (Number(libc().sendto(fd, packet, packet.length, 0, to, to.length)) < 0) return undefined;
      await sleep(waitMs);
      const answered = await deleteFlows(
        ({ original, hasSeenReply }) =>
          hasSeenReply && original.echoId === id && original.source.value === client.value,
      );
      if (answered > 0) return true;
    }
    return false;
  } finally {
    libc().close(fd);
  }
}

/** RFC 792 and RFC 4443, with the IP header. The kernel fills in IPv4's length and checksum. */
function echoRequest(client: IpAddress, server: IpAddress, id: number): Buffer {
  const addresses = Buffer.concat([bytesOf(client), bytesOf(server)]);
  const isIpv4 = server.family === 4;
  const echo = Buffer.from([isIpv4 ? 8 : 128, 0, 0, 0, id >> 8, id & 255, 0, 1, ...Buffer.from(TRACE_PAYLOAD, "hex")]);
  const pseudoHeader = isIpv4 ? [] : [addresses, Buffer.from([0, echo.length, 0, ICMPV6])];
  echo.writeUInt16BE(checksumOf([...pseudoHeader, echo]), 2);
  const head = isIpv4
    ? [0x45, 0, 0, 0, 0, 0, 0, 0, 64, PROTOCOLS.icmp, 0, 0]
    : [0x60, 0, 0, 0, 0, echo.length, ICMPV6, 64];
  return Buffer.concat([Buffer.from(head), addresses, echo]);
}

function socketAddress(address: IpAddress): Buffer {
  const bytes = Buffer.alloc(28);
  bytes.writeUInt16LE(ADDRESS_FAMILY[address.family]);
  bytesOf(address).copy(bytes, address.family === 4 ? 4 : 8);
  return bytes;
}

const bytesOf = ({ family, value }: IpAddress): Buffer =>
  Buffer.from(value.toString(16).padStart(family === 4 ? 8 : 32, "0"), "hex");
