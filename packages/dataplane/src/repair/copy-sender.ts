import { libc, SOCK_CLOEXEC, SOCK_NONBLOCK, SOCK_RAW, SOL_SOCKET } from "../linux/libc.ts";
import { socketAddress } from "../pegasus/link/socket.ts";
import { COPY_PRIORITY, type SentPacket } from "./copies.ts";

const DOMAIN = { 4: 2, 6: 10 } as const;
const IPPROTO_RAW = 255;
const SO_PRIORITY = 12;
const SO_SNDBUFFORCE = 32;
const BUFFER_BYTES = 2 * 1024 * 1024;

/** Sends whole packets by raw sockets. Each source address has its own, so that a copy takes the uplink of its original. */
export class CopySender {
  readonly #fdBySource = new Map<bigint, number>();

  /** Returns whether the kernel took it. */
  send({ source, destination }: SentPacket, copy: Buffer): boolean {
    const fd = this.#fdBySource.get(source.value) ?? this.#open(source);
    const to = socketAddress({ address: destination, port: 0 });
    return libc().sendto(fd, copy, copy.length, 0, to, to.length) > 0;
  }

  close(): void {
    for (const fd of this.#fdBySource.values()) libc().close(fd);
    this.#fdBySource.clear();
  }

  #open(address: SentPacket["source"]): number {
    const fd = libc().socket(DOMAIN[address.family], SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_RAW);
    const set = (name: number, value: number) =>
      libc().setsockopt(fd, SOL_SOCKET, name, new Uint8Array(Int32Array.of(value).buffer), 4);
    set(SO_SNDBUFFORCE, BUFFER_BYTES);
    const own = socketAddress({ address, port: 0 });
    // Without its priority, a copy would be copied again.
    if (set(SO_PRIORITY, COPY_PRIORITY) !== 0 || libc().bind(fd, own, own.length) !== 0) {
      libc().close(fd);
      return -1;
    }
    this.#fdBySource.set(address.value, fd);
    return fd;
  }
}
