import { createTlsIdentity } from "@arctic/dataplane";
import { openLink, openPlain, type RawSocket } from "@arctic/testkit/agents/raw-socket.ts";
import { afterEach, beforeEach, expect, it } from "vitest";
import { type ApiServer, markProven, startApiServer } from "../../../src/api/http/server.ts";
import { systemClock } from "../../../src/base/host/clock.ts";
import { WebSocketTransport } from "../../../src/base/transport/websocket-transport.ts";

/** More than the port's connection limit. */
const STRANGERS = 320;

let server: ApiServer;
let transport: WebSocketTransport;
const opened: RawSocket[] = [];

beforeEach(async () => {
  transport = new WebSocketTransport({ clock: systemClock, allowLoopback: true, createLinkId: () => "link" });
  transport.start(() => undefined);
  server = await startApiServer({
    clock: systemClock,
    port: 0,
    host: "127.0.0.1",
    tls: createTlsIdentity(),
    allowPlain: true,
    onRequest: (request, response) => {
      if (request.headers.authorization !== undefined) markProven(request.socket);
      response.end("served");
    },
    onUpgrade: (request, socket, head) => transport.acceptUpgrade(request, socket, head),
  });
});
afterEach(async () => {
  for (const { socket } of opened.splice(0)) socket.destroy();
  transport.stop();
  await server.stop(0);
});

/** Returns whether the server answers another request on the connection. The connection stays open. */
async function isServed(raw: RawSocket, headers = ""): Promise<boolean> {
  const before = raw.received().length;
  raw.socket.write(`GET / HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n`);
  while (!raw.isClosed() && !raw.received().slice(before).includes("served"))
    await new Promise((resolve) => setTimeout(resolve, 5));
  return !raw.isClosed();
}

async function open(from: string): Promise<RawSocket> {
  const raw = await openPlain({ port: server.port, from });
  opened.push(raw);
  return raw;
}

/**
 * Fills every connection slot with unauthenticated callers. Each caller sends a request so that the server does not
 * time out its connection.
 */
async function fillPort(addressOf: (index: number) => string, meanwhile?: () => Promise<unknown>): Promise<void> {
  for (let index = 0; index < STRANGERS; index += 1) {
    await isServed(await open(addressOf(index)));
    if (index % 10 === 0) await meanwhile?.();
  }
}

it.each([
  ["ten addresses", (index: number) => `127.0.1.${1 + (index % 10)}`],
  ["as many addresses", (index: number) => `127.0.${1 + (index >> 7)}.${1 + (index & 127)}`],
])("serves a newcomer while strangers of %s hold every connection", async (_, addressOf) => {
  await fillPort(addressOf);
  expect(await isServed(await open("127.0.0.1"))).toBe(true);
});

it("keeps the connections of links and of callers with a token while strangers at their address fill the port", async () => {
  const address = "127.0.0.1";
  const link = await openLink({ port: server.port, from: address });
  opened.push(link);
  const operator = await open(address);
  await isServed(operator, "Authorization: Bearer valid\r\n");
  const stranger = await open(address);
  await isServed(stranger);
  // The server closes a connection that is idle for five seconds.
  await fillPort(
    () => address,
    () => isServed(operator),
  );
  expect([link.isClosed(), stranger.isClosed()]).toEqual([false, true]);
  expect(await isServed(operator)).toBe(true);
});
