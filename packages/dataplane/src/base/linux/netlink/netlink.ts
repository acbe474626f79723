import {
  lastError,
  libc,
  SOCK_CLOEXEC,
  SOCK_NONBLOCK,
  SOCK_RAW,
  SOL_SOCKET,
  SocketError,
  wouldBlock,
} from "../libc.ts";

/** Requests to the kernel and its notifications, by netlink(7). A request takes microseconds, while starting a program takes milliseconds. */

export const NETLINK_ROUTE = 0;
export const NETLINK_NETFILTER = 12;
export const NLM_F_REQUEST = 0x1;
export const NLM_F_DUMP = 0x300;

export interface NetlinkMessage {
  readonly type: number;
  /** The bytes after the header. */
  readonly body: Buffer;
}

export interface NetlinkAttribute {
  readonly type: number;
  readonly value: Buffer;
}

const HEADER_BYTES = 16;
const NETLINK_GENERIC = 16;
const GENL_ID_CTRL = 16;
const GENERIC_HEADER_BYTES = 4;
const CTRL_CMD_GETFAMILY = 3;
const CTRL_ATTR_FAMILY_ID = 1;
const CTRL_ATTR_FAMILY_NAME = 2;
const NLA_F_NESTED = 0x8000;
/** The two highest bits of an attribute's type are flags. */
const TYPE_MASK = 0x3fff;
const NLM_F_ACK = 0x4;
const NLMSG_ERROR = 2;
const NLMSG_DONE = 3;
const RECEIVE_BYTES = 64 * 1024;
/** The maximum number of datagrams to read at once. Further notifications count as lost. */
const MAX_DATAGRAMS = 1000;

/** Sends one request on a new socket. Returns undefined if the kernel refuses or does not answer within a second. */
export function requestNetlink(
  family: number,
  type: number,
  flags: number,
  body: Buffer,
): NetlinkMessage[] | undefined {
  const fd = openNetlink(family);
  if (fd === undefined) return undefined;
  try {
    return requestOn(fd, type, flags, body);
  } finally {
    closeNetlink(fd);
  }
}

/**
 * Sends a request that changes the kernel, and waits for its acknowledgement.
 * @param what the subject of the request, for the error.
 * @throws SocketError if the kernel refuses.
 */
export function changeByNetlink(family: number, type: number, flags: number, body: Buffer, what: string): void {
  const fd = openNetlink(family);
  if (fd === undefined) throw lastError("socket", what);
  try {
    if (!sendRequest(fd, type, NLM_F_REQUEST | NLM_F_ACK | flags, body)) throw lastError("send", what);
    if (Number(libc().recv(fd, answerBuffer, answerBuffer.length, 0)) < 0) throw lastError("recv", what);
    const errno = -answerBuffer.readInt32LE(HEADER_BYTES);
    if (errno !== 0) throw new SocketError("netlink", what, errno);
  } finally {
    closeNetlink(fd);
  }
}

/** Opens a socket for several requests. Returns undefined if the kernel refuses. After a failed request, close it. */
export function openNetlink(family: number): number | undefined {
  const fd = libc().socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, family);
  if (fd < 0) return undefined;
  libc().setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, ONE_SECOND, ONE_SECOND.length);
  return fd;
}

export function closeNetlink(fd: number): void {
  libc().close(fd);
}

/** Like {@link requestNetlink}, on an open socket. */
export function requestOn(fd: number, type: number, flags: number, body: Buffer): NetlinkMessage[] | undefined {
  return sendRequest(fd, type, flags, body) ? receiveAll(fd, (flags & NLM_F_DUMP) === NLM_F_DUMP) : undefined;
}

/** Returns whether the request was sent. Does not wait for an answer. */
export function sendRequest(fd: number, type: number, flags: number, body: Buffer): boolean {
  const request = Buffer.alloc(HEADER_BYTES + body.length);
  request.writeUInt32LE(request.length, 0);
  request.writeUInt16LE(type, 4);
  request.writeUInt16LE(flags, 6);
  request.set(body, HEADER_BYTES);
  return Number(libc().send(fd, request, request.length, 0)) === request.length;
}

/** The number of a generic netlink family. Undefined if the kernel has no such family. */
export function genericFamily(family: string): number | undefined {
  const name = attribute(CTRL_ATTR_FAMILY_NAME, Buffer.from(`${family}\0`, "latin1"));
  const body = requestGeneric(GENL_ID_CTRL, CTRL_CMD_GETFAMILY, name)?.[0]?.body;
  const id = body && valueAt(body.subarray(GENERIC_HEADER_BYTES), CTRL_ATTR_FAMILY_ID);
  return id?.length === 2 ? id.readUInt16LE(0) : undefined;
}

/** Sends a request to a generic netlink family. The body consists of attributes. Returns undefined if the kernel refuses. */
export function requestGeneric(family: number, command: number, body: Buffer): NetlinkMessage[] | undefined {
  return requestNetlink(NETLINK_GENERIC, family, NLM_F_REQUEST, Buffer.concat([genericHeader(command), body]));
}

/** Like {@link requestGeneric}, for a command that dumps. Returns the attributes of each message. */
export function dumpGeneric(family: number, command: number, body: Buffer): Buffer[] | undefined {
  const request = Buffer.concat([genericHeader(command), body]);
  const messages = requestNetlink(NETLINK_GENERIC, family, NLM_F_REQUEST | NLM_F_DUMP, request);
  return messages?.map((message) => message.body.subarray(GENERIC_HEADER_BYTES));
}

/** Encodes an attribute that contains others. */
export const nested = (type: number, ...attributes: readonly Buffer[]): Buffer =>
  attribute(type | NLA_F_NESTED, Buffer.concat(attributes));

/** Encodes one attribute. */
export function attribute(type: number, value: Buffer): Buffer {
  const bytes = Buffer.alloc(aligned(4 + value.length));
  bytes.writeUInt16LE(4 + value.length, 0);
  bytes.writeUInt16LE(type, 2);
  bytes.set(value, 4);
  return bytes;
}

/** struct genlmsghdr. */
const genericHeader = (command: number): Buffer => Buffer.from([command, 1, 0, 0]);

/** Parses the messages of one datagram. */
export function messagesFrom(datagram: Buffer): NetlinkMessage[] {
  const messages: NetlinkMessage[] = [];
  for (let at = 0; at + HEADER_BYTES <= datagram.length;) {
    const length = datagram.readUInt32LE(at);
    if (length < HEADER_BYTES || at + length > datagram.length) break;
    messages.push({ type: datagram.readUInt16LE(at + 4), body: datagram.subarray(at + HEADER_BYTES, at + length) });
    at += aligned(length);
  }
  return messages;
}

/** Parses a sequence of attributes. Nested attributes remain encoded. */
export function attributesFrom(bytes: Buffer): NetlinkAttribute[] {
  const attributes: NetlinkAttribute[] = [];
  for (let at = 0; at + 4 <= bytes.length;) {
    const length = bytes.readUInt16LE(at);
    if (length < 4 || at + length > bytes.length) break;
    attributes.push({ type: bytes.readUInt16LE(at + 2) & TYPE_MASK, value: bytes.subarray(at + 4, at + length) });
    at += aligned(length);
  }
  return attributes;
}

/** Follows a path of types through nested attributes. Returns an empty buffer if an attribute is missing. */
export function valueAt(bytes: Buffer, ...path: readonly number[]): Buffer {
  let at = 0;
  let end = bytes.length;
  for (let depth = 0; depth < path.length;) {
    const length = at + 4 <= end ? bytes.readUInt16LE(at) : 0;
    if (length < 4 || at + length > end) return Buffer.alloc(0);
    if ((bytes.readUInt16LE(at + 2) & TYPE_MASK) === path[depth]) {
      end = at + length;
      at += 4;
      depth += 1;
    } else at += aligned(length);
  }
  return bytes.subarray(at, end);
}

const aligned = (length: number): number => (length + 3) & ~3;

function receiveAll(fd: number, isDump: boolean): NetlinkMessage[] | undefined {
  const all: NetlinkMessage[] = [];
  for (const messages of datagramsOn(fd)) {
    if (messages === undefined) return undefined;
    all.push(...messages);
    if (!isDump) break;
  }
  return all;
}

/**
 * A shared receive buffer from which each answer is copied. Most answers are tiny, and some arrive 20 times a second.
 */
const answerBuffer = Buffer.allocUnsafeSlow(RECEIVE_BYTES);

/**
 * Yields the messages of each datagram of an answer. The last item is undefined if the kernel refuses or does not
 * answer.
 */
export function* datagramsOn(fd: number): Generator<NetlinkMessage[] | undefined> {
  for (;;) {
    const length = Math.max(0, Number(libc().recv(fd, answerBuffer, answerBuffer.length, 0)));
    const messages = messagesFrom(Buffer.from(answerBuffer.subarray(0, length)));
    const isFailed = messages.length === 0 || messages.some(({ type }) => type === NLMSG_ERROR);
    yield isFailed ? undefined : messages.filter(({ type }) => type !== NLMSG_DONE);
    if (isFailed || messages.at(-1)?.type === NLMSG_DONE) return;
  }
}

const AF_NETLINK = 16;
const SO_RCVTIMEO = 20;
/** struct timeval. */
const ONE_SECOND = Buffer.from([1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);

const SOCKADDR_BYTES = 12;

/**
 * Subscribes to notifications. `groups` is a bit mask of the first 32 groups. The caller polls the socket. Returns
 * undefined if the kernel refuses.
 */
export function listenNetlink(family: number, groups = 0): number | undefined {
  const fd = libc().socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, family);
  if (fd < 0) return undefined;
  const address = Buffer.alloc(SOCKADDR_BYTES);
  address.writeUInt16LE(AF_NETLINK, 0);
  address.writeUInt32LE(groups, 8);
  if (libc().bind(fd, address, address.length) === 0) return fd;
  libc().close(fd);
  return undefined;
}

/** Shared by all sockets, because each datagram is processed before the next is read. */
let drainBuffer: Buffer | undefined;

/** Reads all waiting datagrams. A datagram is valid only during the call. Returns false if some were lost, or if `most` were read. */
export function drainNetlink(fd: number, take: (datagram: Buffer) => void, most = MAX_DATAGRAMS): boolean {
  drainBuffer ??= Buffer.allocUnsafeSlow(RECEIVE_BYTES);
  let isWhole = true;
  for (let datagrams = 0; datagrams < most; datagrams += 1) {
    const length = Number(libc().recv(fd, drainBuffer, drainBuffer.length, 0));
    if (length >= 0) take(drainBuffer.subarray(0, length));
    else if (wouldBlock()) return isWhole;
    else isWhole = false;
  }
  return false;
}
