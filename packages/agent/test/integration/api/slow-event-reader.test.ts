import { createServer, get } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { setImmediate } from "node:timers/promises";
import { silentLog } from "@arctic/testkit/doubles/silent-log.ts";
import { expect, it } from "vitest";
import { TokenVerifier } from "../../../src/api/access/token.ts";
import { EventStreams } from "../../../src/api/events/event-streams.ts";
import type { ApiContext } from "../../../src/api/resources/context.ts";
import { systemClock } from "../../../src/base/host/clock.ts";
import type { LocalPeer } from "../../../src/peer/local-peer.ts";
import type { PeerNotice } from "../../../src/peer/peer-notice.ts";
import { loneNode } from "../../helpers/lone-node.ts";

/** More events than both sockets' buffers and the stream's own queue can hold together. */
const MAX_EVENTS = 20_000;

it("a reader that leaves events unread is cut off, and the others go on", async () => {
  const listeners = new Set<(notice: PeerNotice) => void>();
  const { peer: lone, node } = loneNode();
  const subscribe = (listener: (notice: PeerNotice) => void) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  };
  const peer = { ...lone, subscribe } as unknown as LocalPeer;
  const context = { clock: systemClock, log: silentLog } as ApiContext;
  const caller = { scopes: ["admin"] } as never;
  const streams = new EventStreams();
  const cut = new Set<string>();
  const server = createServer((message, response) => {
    message.socket.once("close", () => cut.add(message.url ?? ""));
    streams.open({ context, peer, caller, bearer: undefined, tokens: new TokenVerifier() }, response);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const idle = connect(port, "127.0.0.1").pause();
  idle.on("error", () => undefined);
  idle.write("GET /idle HTTP/1.1\r\nHost: localhost\r\n\r\n");
  let received = 0;
  const reading = get({ port, host: "127.0.0.1", path: "/reading" }, (response) =>
    response.on("data", (chunk: Buffer) => {
      received += chunk.length;
    }),
  );
  reading.on("error", () => undefined);
  while (listeners.size === 0 || received === 0) await setImmediate();

  const [record] = node.registry.all();
  if (record === undefined || !("body" in record)) throw new Error("a founded cluster has records");
  const large = { ...record, body: { text: "x".repeat(8_000) } };
  const sendEvent = async () => {
    for (const listener of listeners) listener({ type: "applied", records: [large], dropped: [] });
    const before = received;
    while (received === before) await setImmediate();
  };
  for (let count = 0; count < MAX_EVENTS && cut.size === 0; count += 1) await sendEvent();
  expect([...cut]).toEqual(["/idle"]);
  await sendEvent();
  expect([...cut]).toEqual(["/idle"]);
  reading.destroy();
  idle.destroy();
  server.closeAllConnections();
  server.close();
});
