/** Sends one DNS query to one server. */
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { connect, type Socket } from "node:net";
import { decode, FLAG, type Message } from "./message.ts";

export type Transport = "udp" | "tcp";

/** A message, and the bytes in which it has arrived. */
export interface Received {
  readonly message: Message;
  readonly packet: Buffer;
}

export interface Server {
  /** A link-local address names its interface, as in `fe80::1%eth0`. */
  readonly address: string;
  readonly port: number;
  readonly transport: Transport;
}

/**
 * Returns the reply, or undefined if the server is unreachable or silent. The query leaves with a random id from a
 * random port (RFC 5452), so the reply has another id than the query. Never throws.
 */
export async function exchange(server: Server, query: Received, limitMs: number): Promise<Received | undefined> {
  const id = randomInt(0x10000);
  const { question } = query.message;
  const { promise, resolve } = Promise.withResolvers<Received | undefined>();
  const fail = (): void => resolve(undefined);
  const receive = (packet: Buffer): void => {
    const message = decode(packet);
    if (message?.id !== id || (message.flags & FLAG.QR) === 0) return;
    if (message.question.name.text === question.name.text && message.question.type === question.type)
      resolve({ message, packet });
  };
  const close = (server.transport === "udp" ? sendUdp : sendTcp)(server, withId(query.packet, id), receive, fail);
  const timer = setTimeout(fail, limitMs);
  const reply = await promise;
  clearTimeout(timer);
  close();
  return reply;
}

function sendUdp(server: Server, packet: Buffer, receive: (packet: Buffer) => void, fail: () => void): () => void {
  const socket = createSocket(server.address.includes(":") ? "udp6" : "udp4", receive);
  socket.on("error", fail).on("connect", () => socket.send(packet, (error) => error && fail()));
  socket.connect(server.port, server.address);
  return () => socket.close();
}

function sendTcp(server: Server, packet: Buffer, receive: (packet: Buffer) => void, fail: () => void): () => void {
  const socket = connect(server.port, server.address).on("error", fail).on("close", fail);
  readFrames(socket, receive);
  writeFrame(socket, packet);
  return () => socket.destroy();
}

export function withId(packet: Buffer, id: number): Buffer {
  const copy = Buffer.from(packet);
  copy.writeUInt16BE(id);
  return copy;
}

/** Over TCP, each message follows its length (RFC 1035 section 4.2.2). */
export function readFrames(socket: Socket, receive: (packet: Buffer) => void): void {
  let unread: Buffer = Buffer.alloc(0);
  socket.on("data", (chunk: Buffer) => {
    unread = Buffer.concat([unread, chunk]);
    while (unread.length >= 2 && unread.length >= 2 + unread.readUInt16BE()) {
      const end = 2 + unread.readUInt16BE();
      receive(unread.subarray(2, end));
      unread = unread.subarray(end);
    }
  });
}

export function writeFrame(socket: Socket, packet: Buffer): void {
  socket.write(Buffer.concat([Buffer.of(packet.length >> 8, packet.length & 0xff), packet]));
}
