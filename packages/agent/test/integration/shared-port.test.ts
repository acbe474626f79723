import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setImmediate as turn } from "node:timers/promises";
import { connect as connectTls, createServer as createTlsServer } from "node:tls";
import { createTlsIdentity } from "@arctic/dataplane";
import { afterEach, expect, it } from "vitest";
import { offeredProtocols } from "../../src/api/http/client-hello.ts";
import { startApiServer } from "../../src/api/http/server.ts";
import { systemClock } from "../../src/base/host/clock.ts";

const LINK = "arctic-pegasus/2";
const agentTls = createTlsIdentity();
const linkTls = createTlsIdentity();

const ends: (() => unknown)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end();
});

/** Opens the agent's port, and behind it a link port that replies with the source address it sees for each caller. */
async function openPort(hasDataplane = true) {
  const links = createTlsServer(
    { key: linkTls.privateKey, cert: linkTls.certificate, ALPNProtocols: [LINK] },
    (tls) => {
      tls.on("error", () => undefined).write(tls.remoteAddress ?? "");
    },
  );
  await once(links.listen(0, "127.0.0.1"), "listening");
  const server = await startApiServer({
    clock: systemClock,
    port: 0,
    host: "127.0.0.1",
    tls: agentTls,
    allowPlain: true,
    onRequest: (_, response) => void response.end("served"),
    onUpgrade: (_, socket) => socket.destroy(),
    linkPort: () => (hasDataplane ? (links.address() as AddressInfo).port : undefined),
  });
  ends.push(
    () => links.close(),
    () => server.stop(0),
  );
  return server;
}

function dial(port: number, ALPNProtocols: string[], localAddress = "127.0.0.1") {
  const socket = connect({ host: "127.0.0.1", port, localAddress });
  const tls = connectTls({ socket, ALPNProtocols, rejectUnauthorized: false }).on("error", () => undefined);
  ends.push(() => tls.destroy());
  return tls;
}

/** Returns the ClientHello of a real TLS client that offers these protocols. */
async function helloOffering(protocols: string[]): Promise<Buffer> {
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  dial((server.address() as AddressInfo).port, protocols);
  const [socket] = (await once(server, "connection")) as [Socket];
  const [hello] = (await once(socket, "data")) as [Buffer];
  socket.destroy();
  server.close();
  return hello;
}

it("a link reaches the data plane's own TLS, and all other clients the agent's", async () => {
  const { port } = await openPort();
  const seenBy = async (protocols: string[]) => {
    const tls = dial(port, protocols);
    await once(tls, "secureConnect");
    return tls.getPeerCertificate().fingerprint256.replaceAll(":", "").toLowerCase();
  };
  expect(await seenBy([LINK])).toBe(linkTls.tlsFingerprint);
  for (const protocols of [[], ["h2", "http/1.1"]]) expect(await seenBy(protocols)).toBe(agentTls.tlsFingerprint);
});

it("the data plane can tell the sources of links apart", async () => {
  const { port } = await openPort();
  const seen = async (from: string) => String(await once(dial(port, [LINK], from), "data"));
  const first = await seen("127.0.0.5");
  expect(await seen("127.0.0.5")).toBe(first);
  expect(await seen("127.0.0.6")).not.toBe(first);
});

it("a ClientHello that arrives in pieces is passed on whole", async () => {
  const { port } = await openPort();
  const hello = await helloOffering([LINK]);
  const socket = connect({ host: "127.0.0.1", port, noDelay: true });
  ends.push(() => socket.destroy());
  await once(socket, "connect");
  for (const piece of [hello.subarray(0, 2), hello.subarray(2, 90), hello.subarray(90)]) {
    await new Promise((resolve) => socket.write(piece, resolve));
    await turn();
    await turn();
  }
  // The agent's own TLS server would answer this protocol with an alert.
  const [[recordType]] = (await once(socket, "data")) as [Buffer];
  expect(recordType).toBe(0x16);
});

it("a link is closed while there is no data plane, and when the agent stops", async () => {
  const closed = (socket: Socket) => new Promise((resolve) => socket.resume().once("close", () => resolve("closed")));
  expect(await closed(dial((await openPort(false)).port, [LINK]))).toBe("closed");
  const server = await openPort();
  const link = dial(server.port, [LINK]);
  await once(link, "data");
  expect(await Promise.all([closed(link), server.stop(3_600_000)])).toEqual(["closed", undefined]);
});

it("a damaged ClientHello never makes its reader throw", async () => {
  const hello = await helloOffering(["h2", LINK]);
  expect(offeredProtocols(hello)).toEqual(["h2", LINK]);
  for (let at = 0; at < hello.length; at++) {
    expect(offeredProtocols(hello.subarray(0, at))).toEqual([]);
    for (const byte of [0, 255])
      expect(() => offeredProtocols(Buffer.from(hello).fill(byte, at, at + 1))).not.toThrow();
  }
});
