import koffi from "koffi";
import { addressFromBytes, addressToBytes, type IpAddress } from "../../base/addresses/cidr.ts";
import { lastError, libc, type MessageHeader, SOCK_CLOEXEC, SOCK_DGRAM, SOCK_NONBLOCK } from "../../base/linux/libc.ts";
import * as TIMERS from "../flows/timers.ts";
import type { Endpoint } from "../frames/frame.ts";
import { socketAddress } from "../link/socket.ts";

/**
 * A UDP port on all addresses of the host. It reports at which address each datagram arrived, and sends from a chosen
 * address (IP_PKTINFO in ip(7), and RFC 3542). A reply must leave from the address at which its request arrived, or the
 * requester's NAT drops it (RFC 1122, 4.1.3.5). Node's own sockets can do neither.
 */

export interface Datagram {
  readonly bytes: Buffer;
  readonly from: Endpoint;
  /** The address of this host to which the datagram was sent. */
  readonly at: IpAddress;
}

/**
 * `infoAddress` is an offset in struct in_pktinfo or in6_pktinfo, and `nameAddress` is an offset in struct sockaddr_in
 * or sockaddr_in6.
 */
const FAMILIES = {
  4: { domain: 2, level: 0, receiveInfo: 8, info: 8, infoBytes: 12, infoAddress: 4, nameAddress: 4, addressBytes: 4 },
  6: {
    domain: 10,
    level: 41,
    receiveInfo: 49,
    info: 50,
    infoBytes: 20,
    infoAddress: 0,
    nameAddress: 8,
    addressBytes: 16,
  },
} as const;
const IPV6_V6ONLY = 26;
const ENABLED = Buffer.from([1, 0, 0, 0]);
/** struct cmsghdr on a 64-bit host. */
const CONTROL_HEADER_BYTES = 16;
const CONTROL_BYTES = 40;
const NAME_BYTES = 28;
/** A longer datagram arrives truncated. */
const MAX_DATAGRAM_BYTES = 2048;
/** Limits the reads per turn, so that a flood does not starve the event loop. */
const DATAGRAMS_PER_TURN = 32;

/**
 * Binding is retried while a former data plane still uses the port. On a kernel without IPv6, the port serves only
 * IPv4.
 */
export class WildcardUdpPort {
  readonly #receive: (datagram: Datagram) => void;
  readonly #socketByFamily = new Map<4 | 6, { readonly fd: number; readonly poll: { close(): void } }>();
  readonly #timerByFamily = new Map<4 | 6, NodeJS.Timeout>();

  constructor(port: number, receive: (datagram: Datagram) => void) {
    this.#receive = receive;
    this.#open(4, port);
    this.#open(6, port);
  }

  /**
   * @param source one of this host's addresses. If absent, routing chooses the source.
   * @returns false if the port is not ready, or if the kernel refuses the datagram.
   */
  send(bytes: Buffer, to: Endpoint, source?: IpAddress): boolean {
    const socket = this.#socketByFamily.get(to.address.family);
    if (socket === undefined) return false;
    const control = source === undefined ? null : sourceControl(source);
    return Number(libc().sendmsg(socket.fd, messageHeader(socketAddress(to), bytes, control), 0)) >= 0;
  }

  close(): void {
    for (const timer of this.#timerByFamily.values()) clearTimeout(timer);
    for (const { fd, poll } of this.#socketByFamily.values()) {
      poll.close();
      libc().close(fd);
    }
    this.#socketByFamily.clear();
  }

  #open(family: 4 | 6, port: number): void {
    const fd = openSocket(family, port);
    if (fd === "later")
      this.#timerByFamily.set(family, setTimeout(() => this.#open(family, port), TIMERS.udpBindRetryMs).unref());
    if (typeof fd !== "number") return;
    const poll = koffi.node.poll(fd, { readable: true }, () => this.#read(family));
    this.#socketByFamily.set(family, { fd, poll });
  }

  #read(family: 4 | 6): void {
    for (let count = 0; count < DATAGRAMS_PER_TURN; count += 1) {
      // Look up the socket each time, because the receiver may close the port.
      const socket = this.#socketByFamily.get(family);
      const datagram = socket && receiveDatagram(socket.fd, family);
      if (datagram === undefined) return;
      this.#receive(datagram);
    }
  }
}

function openSocket(family: 4 | 6, port: number): number | "later" | "unsupported" {
  const { domain, level, receiveInfo } = FAMILIES[family];
  const fd = libc().socket(domain, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return lastError("socket", `UDP port ${port}`).code === "EAFNOSUPPORT" ? "unsupported" : "later";
  const options = family === 4 ? [receiveInfo] : [receiveInfo, IPV6_V6ONLY];
  const name = socketAddress({ address: { family, value: 0n }, port });
  const isReady =
    options.every((option) => libc().setsockopt(fd, level, option, ENABLED, ENABLED.length) === 0) &&
    libc().bind(fd, name, name.length) === 0;
  if (isReady) return fd;
  libc().close(fd);
  return "later";
}

const received = {
  name: Buffer.alloc(NAME_BYTES),
  bytes: Buffer.alloc(MAX_DATAGRAM_BYTES),
  control: Buffer.alloc(CONTROL_BYTES),
};

/** Returns undefined if no datagram is waiting. The packet information is the only control message that the socket asks for. */
function receiveDatagram(fd: number, family: 4 | 6): Datagram | undefined {
  const { name, bytes, control } = received;
  const { infoAddress, nameAddress, addressBytes } = FAMILIES[family];
  const length = Number(libc().recvmsg(fd, messageHeader(name, bytes, control), 0));
  if (length < 0) return undefined;
  const addressIn = (buffer: Buffer, offset: number) =>
    addressFromBytes(buffer.subarray(offset, offset + addressBytes));
  const address = addressIn(name, nameAddress);
  const at = addressIn(control, CONTROL_HEADER_BYTES + infoAddress);
  if (address === undefined || at === undefined) return undefined;
  return { bytes: Buffer.from(bytes.subarray(0, length)), from: { address, port: name.readUInt16BE(2) }, at };
}

/**
 * The control message that sets a datagram's source address. It names no interface, so routing chooses the interface.
 */
function sourceControl(source: IpAddress): Buffer {
  const { level, info, infoBytes, infoAddress } = FAMILIES[source.family];
  const control = Buffer.alloc(CONTROL_HEADER_BYTES + infoBytes);
  control.writeUInt32LE(control.length, 0);
  control.writeInt32LE(level, 8);
  control.writeInt32LE(info, 12);
  control.set(addressToBytes(source), CONTROL_HEADER_BYTES + infoAddress);
  return control;
}

function messageHeader(name: Buffer, bytes: Buffer, control: Buffer | null): MessageHeader {
  return {
    name,
    nameLength: name.length,
    part: { bytes, length: bytes.length },
    partCount: 1,
    control,
    controlLength: control?.length ?? 0,
    flags: 0,
  };
}
