import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { createTlsIdentity } from "@arctic/dataplane";
import { until } from "@arctic/testkit/agents/agents.ts";
import { upgradeRequest } from "@arctic/testkit/agents/raw-socket.ts";
import { afterEach, expect, it } from "vitest";
import { startApiServer } from "../../../src/api/http/server.ts";
import { systemClock } from "../../../src/base/host/clock.ts";
import { WebSocketTransport } from "../../../src/base/transport/websocket-transport.ts";

const ends: (() => unknown)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end();
});

/** Opens the API port the way the agent does, and returns the port number. */
async function openPort() {
  const transport = new WebSocketTransport({ clock: systemClock, allowLoopback: true, createLinkId: () => "link" });
  transport.start(() => undefined);
  const server = await startApiServer({
    clock: systemClock,
    port: 0,
    host: "127.0.0.1",
    tls: createTlsIdentity(),
    allowPlain: true,
    onRequest: (_, response) => void response.end("served"),
    onUpgrade: (request, socket, head) => transport.acceptUpgrade(request, socket, head),
  });
  ends.push(
    () => server.stop(0),
    () => transport.stop(),
  );
  return server.port;
}

/** Opens a connection that keeps its own half open regardless of what the other side does. */
function stubborn(port: number): Socket {
  const socket = connect({ host: "127.0.0.1", port, localAddress: "127.0.0.66", allowHalfOpen: true });
  socket.on("error", () => undefined);
  ends.push(() => socket.destroy());
  return socket;
}

const served = (port: number) =>
  new Promise<string>((resolve) => {
    let text = "";
    const socket = connect({ host: "127.0.0.1", port });
    socket.on("data", (chunk: Buffer) => {
      text += chunk.toString("latin1");
    });
    socket.on("error", () => undefined);
    socket.on("close", () => resolve(text));
    socket.write("GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
  });

it.each([
  ["plainly", (socket: Socket) => socket],
  ["over TLS", (socket: Socket) => connectTls({ socket, rejectUnauthorized: false })],
])("open connections that were refused a link, %s, do not block other callers", async (_, wrapped) => {
  const port = await openPort();
  for (let count = 0; count < 320; count += 1) {
    const socket = wrapped(stubborn(port));
    socket.on("error", () => undefined);
    await new Promise<void>((resolve) => {
      socket.once("data", () => resolve());
      socket.once("close", () => resolve());
      socket.write(upgradeRequest("/v1/other"));
    });
  }
  const text = await until("an honest caller is served", async () => {
    const answer = await served(port);
    return answer === "" ? undefined : answer;
  });
  expect(text).toMatch(/^HTTP\/1\.1 200 /);
});
