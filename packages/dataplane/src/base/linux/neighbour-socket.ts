/** Exchanges IPv4 packets with one neighbour, past this host's routes and firewall (packet(7)). */

import { close } from "node:fs";
import koffi from "koffi";
import { lastError, libc, SOCK_CLOEXEC, SOCK_DGRAM, SOCK_NONBLOCK, SOL_SOCKET } from "./libc.ts";

const AF_PACKET = 17;
const ETH_P_IP = 0x0800;
const SO_ATTACH_FILTER = 26;
const KEPT_BYTES = 128;

/** A classic BPF program that keeps the start of each ICMP packet: ldb [9]; jeq #1; ret #128; ret #0. */
const ONLY_ICMP = new Uint16Array([0x30, 0, 9, 0, 0x15, 0x0100, 1, 0, 0x06, 0, KEPT_BYTES, 0, 0x06, 0, 0, 0]);

export interface NeighbourSocket extends Disposable {
  send(packet: Uint8Array): void;
  /** Returns the ICMP packets that have arrived on the interface since the last call, from any neighbour. */
  received(): Buffer[];
}

/** Throws if the kernel refuses the socket. */
export function openNeighbourSocket(link: string, mac: string): NeighbourSocket {
  // struct sockaddr_ll
  const address = Buffer.alloc(20);
  address.writeUInt16LE(AF_PACKET);
  address.writeUInt16BE(ETH_P_IP, 2);
  address.writeUInt32LE(libc().if_nametoindex(link), 4);
  address.writeUInt8(address.write(mac.replaceAll(":", ""), 12, "hex"), 11);
  // A socket without a protocol receives nothing until it is bound, and so nothing before it has its filter.
  const fd = libc().socket(AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) throw lastError("socket", link);
  // Closing waits for the kernel's readers, which takes milliseconds, so leave it to another thread.
  const dispose = (): void => close(fd, () => {});
  const program = new Uint8Array(new BigUint64Array([4n, koffi.address(ONLY_ICMP)]).buffer);
  const isReady =
    libc().setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, program, program.length) === 0 &&
    libc().bind(fd, address, address.length) === 0;
  if (!isReady) {
    const error = lastError("bind", link);
    dispose();
    throw error;
  }
  return {
    send(packet) {
      if (Number(libc().sendto(fd, packet, packet.length, 0, address, address.length)) < 0)
        throw lastError("sendto", link);
    },
    received() {
      const packets: Buffer[] = [];
      for (;;) {
        const packet = Buffer.alloc(KEPT_BYTES);
        if (Number(libc().recv(fd, packet, packet.length, 0)) < 0) return packets;
        packets.push(packet);
      }
    },
    [Symbol.dispose]: dispose,
  };
}
