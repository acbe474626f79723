import { once } from "node:events";
import net from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import tls from "node:tls";
import { afterEach, describe, expect, test, vi } from "vitest";
import { formatAddress } from "../../src/base/addresses/cidr.ts";
import { encodeSegmentHeader } from "../../src/pegasus/flows/channel.ts";
import { MemoryBudget } from "../../src/pegasus/flows/memory-budget.ts";
import { encodeFin } from "../../src/pegasus/frames/frame.ts";
import { createTlsIdentity, type TlsIdentity } from "../../src/pegasus/link/certificate.ts";
import { PROTOCOLS } from "../../src/pegasus/link/handshake.ts";
import { systemNetwork } from "../../src/pegasus/link/system-network.ts";
import { PeerNetwork } from "../../src/pegasus/paths/peer-network.ts";
import type { AuthenticatedSocket } from "../../src/pegasus/peers/network.ts";
import { PeerLinks } from "../../src/pegasus/peers/peer-links.ts";
import { decodeReply, encodePreface, type Preface, REPLY_BYTES } from "../../src/pegasus/peers/preface.ts";
import { serveLinks } from "./pegasus/served.ts";
import { freePort } from "./pegasus/splice-world.ts";

const PEER_ID = "peer_01ARZ3NDEKTSV4RRFFQ69G5FAA";
const identities = {
  dialler: createTlsIdentity(),
  dialled: createTlsIdentity(),
  stranger: createTlsIdentity(),
};
const cleanUps: (() => void)[] = [];
afterEach(() => {
  for (const cleanUp of cleanUps.splice(0)) cleanUp();
});

async function serve(
  known: () => readonly string[],
  peerAddresses: readonly string[] = [],
  { port, worker, workers } = { port: 0, worker: 0, workers: 1 },
) {
  const options = { port: port === 0 ? await freePort() : port, worker, workers };
  const { server, stop } = await serveLinks({
    ...options,
    identity: identities.dialled,
    isKnown: (fingerprint) => known().includes(fingerprint),
    isPeerAddress: (address) => peerAddresses.includes(formatAddress(address)),
  });
  cleanUps.push(stop);
  return { port: options.port, server };
}

function dial(
  port: number,
  identity: TlsIdentity,
  tlsFingerprint: string,
  addresses = ["127.0.0.1"],
  worker = 0,
): PeerLinks {
  const links = new PeerLinks(
    { peerId: PEER_ID, addresses, port, tlsFingerprint },
    { network: systemNetwork(identity), worker, memory: new MemoryBudget() },
  );
  cleanUps.push(() => links.close("the test is over"));
  return links;
}

const isUpWithin = (links: PeerLinks, waitMs: number) =>
  new Promise<boolean>((resolve) => links.whenUp(waitMs, (link) => resolve(link !== undefined)));

/** Sends a preface with a plain TLS client, and returns the reply and the open socket. */
async function sendPreface(port: number, { privateKey: key, certificate: cert }: TlsIdentity, preface: Preface) {
  const options = { key, cert, ALPNProtocols: [PROTOCOLS.link], rejectUnauthorized: false };
  const socket = tls.connect({ port, host: "127.0.0.1", ...options });
  cleanUps.push(() => socket.destroy());
  socket.on("error", () => {});
  socket.once("secureConnect", () => socket.write(encodePreface(preface)));
  const [answer] = (await once(socket, "data")) as [Buffer];
  return { socket, reply: decodeReply(answer.subarray(0, REPLY_BYTES)) };
}

/** Connects with a plain TLS client. Resolves when the server disconnects it, with the number of bytes received. */
async function bareClient(
  port: number,
  options: tls.ConnectionOptions,
  says: Buffer,
): Promise<{ got: number; isTls: boolean }> {
  const socket = tls.connect({ port, host: "127.0.0.1", rejectUnauthorized: false, ...options });
  let got = 0;
  let isTls = false;
  socket.on("secureConnect", () => {
    isTls = true;
    socket.write(says);
  });
  socket.on("data", (bytes: Buffer) => {
    got += bytes.length;
  });
  socket.on("error", () => {});
  await new Promise<void>((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error("the server did not disconnect the client")), 60_000);
    socket.on("close", () => {
      clearTimeout(timer);
      resolve();
    });
  });
  return { got, isTls };
}

describe("links", () => {
  test("open between two peers that know each other's certificates", async () => {
    const { port, server } = await serve(() => [identities.dialler.tlsFingerprint]);
    const links = dial(port, identities.dialler, identities.dialled.tlsFingerprint);
    expect(await isUpWithin(links, 60_000)).toBe(true);
    await expect.poll(() => [links.openCount, server.links.size], { timeout: 60_000 }).toEqual([2, 2]);
    expect(links.lastError).toBeUndefined();
  });

  test.each([
    ["auto", "X25519MLKEM768"],
    ["X25519", "X25519"],
    ["P-256", "prime256v1"],
    ["P-384", "secp384r1"],
  ])("to a peer that knows the groups %s agree on a key by %s", async (ecdhCurve, name) => {
    const { privateKey: key, certificate: cert, tlsFingerprint: fingerprint } = identities.dialled;
    const server = tls.createServer({ key, cert, ecdhCurve, ALPNProtocols: [PROTOCOLS.link] });
    cleanUps.push(() => server.close());
    await once(server.listen(0, "127.0.0.1"), "listening");
    const checked = vi.spyOn(tls.TLSSocket.prototype, "getPeerX509Certificate");
    cleanUps.push(() => checked.mockRestore());
    const target = {
      host: "127.0.0.1",
      port: (server.address() as net.AddressInfo).port,
      kind: "link" as const,
      fingerprint,
    };
    const link = await new Promise<object>((resolve) => systemNetwork(identities.dialler).connect(target, resolve));
    expect(link).toMatchObject({ fingerprint });
    cleanUps.push(() => (link as AuthenticatedSocket).close());
    expect((checked.mock.contexts[0] as tls.TLSSocket).getEphemeralKeyInfo()).toMatchObject({ name });
  });

  test("do not open to a peer whose certificate differs from its record", async () => {
    const { port, server } = await serve(() => [identities.dialler.tlsFingerprint]);
    const links = dial(port, identities.dialler, identities.stranger.tlsFingerprint);
    await expect.poll(() => links.lastError ?? "").toContain("not the one in its peer record");
    expect(await isUpWithin(links, 1000)).toBe(false);
    expect(server.links.size).toBe(0);
  });

  test("do not open for a client with an unknown certificate", async () => {
    const { port, server } = await serve(() => [identities.dialler.tlsFingerprint]);
    const links = dial(port, identities.stranger, identities.dialled.tlsFingerprint);
    await expect.poll(() => links.lastError ?? "").toContain("does not know this host's certificate");
    expect(await isUpWithin(links, 1000)).toBe(false);
    expect(server.links.size).toBe(0);
  });

  test.each<[string, tls.ConnectionOptions]>([
    [
      "an unknown certificate",
      {
        key: identities.stranger.privateKey,
        cert: identities.stranger.certificate,
        ALPNProtocols: [PROTOCOLS.link],
      },
    ],
    ["no certificate", { ALPNProtocols: [PROTOCOLS.link] }],
    ["no ALPN protocol", { key: identities.dialler.privateKey, cert: identities.dialler.certificate }],
    [
      "another ALPN protocol",
      { key: identities.dialler.privateKey, cert: identities.dialler.certificate, ALPNProtocols: ["h2"] },
    ],
    [
      "another version of the link protocol",
      { key: identities.dialler.privateKey, cert: identities.dialler.certificate, ALPNProtocols: ["arctic-pegasus/5"] },
    ],
    [
      "TLS 1.2",
      {
        key: identities.dialler.privateKey,
        cert: identities.dialler.certificate,
        maxVersion: "TLSv1.2",
        ALPNProtocols: [PROTOCOLS.link],
      },
    ],
  ])("close without sending a byte to a client with %s", async (_, options) => {
    const { port, server } = await serve(() => [identities.dialler.tlsFingerprint]);
    const { got } = await bareClient(port, options, Buffer.alloc(100));
    expect(got).toBe(0);
    expect(server.links.size).toBe(0);
  });

  test("close after a frame that breaks the protocol", async () => {
    const { port, server } = await serve(() => [identities.dialler.tlsFingerprint]);
    const { privateKey: key, certificate: cert } = identities.dialler;
    const preface = encodePreface({ sessionId: "00".repeat(16), worker: 0, channel: 0, isResumed: false, received: 0 });
    const says = Buffer.concat([preface, encodeSegmentHeader(0, 0, 17), encodeFin(5, 0)]);
    const { isTls } = await bareClient(port, { key, cert, ALPNProtocols: [PROTOCOLS.link] }, says);
    expect(isTls).toBe(true);
    expect(server.links.size).toBe(0);
  });

  test("of one worker all lead to the same worker of the other host", async () => {
    const known = () => [identities.dialler.tlsFingerprint];
    const { port, server: first } = await serve(known, [], { port: 0, worker: 0, workers: 2 });
    const { server: second } = await serve(known, [], { port, worker: 1, workers: 2 });
    const fingerprint = identities.dialled.tlsFingerprint;
    const dialled = [0, 1, 2].map((worker) => dial(port, identities.dialler, fingerprint, ["127.0.0.1"], worker));
    await expect.poll(() => dialled.map(({ openCount }) => openCount)).toEqual([2, 2, 2]);
    expect([first.links.size, second.links.size]).toEqual([4, 2]);
  });

  test("resume only sessions of the same peer", async () => {
    const { port, server } = await serve(() => [identities.dialler.tlsFingerprint, identities.stranger.tlsFingerprint]);
    const preface = { sessionId: "0a".repeat(16), worker: 0, channel: 0, isResumed: false, received: 0 };
    const joined = { type: "joined", received: 0 };
    const own = await sendPreface(port, identities.dialler, preface);
    expect(own.reply).toEqual(joined);
    const others = await sendPreface(port, identities.stranger, { ...preface, isResumed: true });
    expect(others.reply).toEqual({ type: "lost" });
    expect((await sendPreface(port, identities.stranger, preface)).reply).toEqual(joined);
    expect([own.socket.closed, server.links.size]).toEqual([false, 2]);
    expect((await sendPreface(port, identities.dialler, { ...preface, isResumed: true })).reply).toEqual(joined);
    await once(own.socket, "close");
  });

  test("resume a session although the peer's next worker has come back before its old one", async () => {
    const { port } = await serve(() => [identities.dialler.tlsFingerprint]);
    const preface = { sessionId: "0a".repeat(16), worker: 0, channel: 0, isResumed: false, received: 0 };
    const old = await sendPreface(port, identities.dialler, preface);
    old.socket.destroy();
    await sleep(100);
    await sendPreface(port, identities.dialler, { ...preface, sessionId: "0b".repeat(16) });
    const resumed = await sendPreface(port, identities.dialler, { ...preface, isResumed: true });
    expect(resumed.reply).toEqual({ type: "joined", received: 0 });
  });

  test("end a session if the peer claims to have received bytes that were not sent", async () => {
    const { port } = await serve(() => [identities.dialler.tlsFingerprint]);
    const preface = { sessionId: "0a".repeat(16), worker: 0, channel: 0, isResumed: false, received: 0 };
    await sendPreface(port, identities.dialler, preface);
    const claim = await sendPreface(port, identities.dialler, { ...preface, isResumed: true, received: 1000 });
    await once(claim.socket, "close");
    const next = await sendPreface(port, identities.dialler, { ...preface, isResumed: true });
    expect(next.reply).toEqual({ type: "lost" });
  });

  test("close when the peer leaves the plan, and open again when it returns", async () => {
    let known = [identities.dialler.tlsFingerprint];
    const { port, server } = await serve(() => known);
    const links = dial(port, identities.dialler, identities.dialled.tlsFingerprint);
    expect(await isUpWithin(links, 60_000)).toBe(true);
    known = [];
    server.dropRemovedPeers();
    await expect.poll(() => [links.openCount, server.links.size]).toEqual([0, 0]);
    known = [identities.dialler.tlsFingerprint];
    expect(await isUpWithin(links, 60_000)).toBe(true);
  });

  test("open through the next address if the first does not answer", async () => {
    const { port } = await serve(() => [identities.dialler.tlsFingerprint]);
    const links = dial(port, identities.dialler, identities.dialled.tlsFingerprint, ["127.0.0.2", "::1", "127.0.0.1"]);
    expect(await isUpWithin(links, 60_000)).toBe(true);
  });

  /** Opens idle connections from each address, and opens them again when the server closes them. */
  function crowd(port: number, localAddresses: readonly string[]): void {
    let isOver = false;
    const sockets = new Set<net.Socket>();
    const connect = (localAddress: string): void => {
      if (isOver) return;
      const socket = net.connect({ port, host: "127.0.0.1", localAddress }).on("error", () => {});
      sockets.add(socket);
      socket.on("close", () => {
        sockets.delete(socket);
        setTimeout(() => connect(localAddress), 5);
      });
    };
    for (const localAddress of localAddresses) connect(localAddress);
    cleanUps.push(() => {
      isOver = true;
      for (const socket of sockets) socket.destroy();
    });
  }

  test.each<[string, readonly string[], readonly string[]]>([
    ["one address", Array.from({ length: 80 }, () => "127.0.0.9"), []],
    [
      "many addresses, for a peer at a known address",
      Array.from({ length: 80 }, (_, at) => `127.0.1.${at + 1}`),
      ["127.0.0.1"],
    ],
  ])("open while idle connections use up the limit of handshakes: from %s", async (_, strangers, peerAddresses) => {
    const { port } = await serve(() => [identities.dialler.tlsFingerprint], peerAddresses);
    crowd(port, strangers);
    await sleep(300);
    const links = dial(port, identities.dialler, identities.dialled.tlsFingerprint);
    expect(await isUpWithin(links, 60_000)).toBe(true);
  });

  test("close a connection that stays silent", async () => {
    const { port } = await serve(() => [identities.dialler.tlsFingerprint]);
    const socket = net.connect({ port, host: "127.0.0.1" });
    cleanUps.push(() => socket.destroy());
    await once(socket.on("error", () => {}).resume(), "close");
  });

  test("close the oldest idle connections of a source when more than 64 are open, and still open for a peer", async () => {
    const { port } = await serve(() => [identities.dialler.tlsFingerprint]);
    // The first connection is the oldest, but it must stay open because another source has more connections.
    const sources = ["127.0.0.8", ...Array.from({ length: 80 }, () => "127.0.0.9")];
    const closed: number[] = [];
    for (const [at, localAddress] of sources.entries()) {
      const socket = net.connect({ port, host: "127.0.0.1", localAddress }).on("error", () => {});
      socket.on("close", () => closed.push(at));
      cleanUps.push(() => socket.destroy());
    }
    const surplus = sources.length - 64;
    await expect.poll(() => closed.length, { timeout: 60_000 }).toBeGreaterThanOrEqual(surplus);
    const oldest = Array.from({ length: surplus }, (_, at) => at + 1);
    expect(closed.slice(0, surplus).sort((a, b) => a - b)).toEqual(oldest);
    const links = dial(port, identities.dialler, identities.dialled.tlsFingerprint);
    expect(await isUpWithin(links, 60_000)).toBe(true);
  });

  test.each([
    [2, 64],
    [50, 200],
  ])("of %i peers that dial at once have room for %i handshakes", async (count, room) => {
    const port = await freePort();
    const network = await PeerNetwork.listen({
      identity: identities.dialled,
      linkPort: port,
      worker: 0,
      workers: 1,
      memory: new MemoryBudget(),
      hasFormerWorkers: () => false,
      onConnection: () => {},
      onRefused: () => {},
    });
    cleanUps.push(() => network.close("the test is over"));
    const peerAt = (_: unknown, at: number) => ({
      peerId: `${at}`,
      tlsFingerprint: `${at}`,
      addresses: ["127.0.0.1"],
      port: 1,
    });
    network.apply({ peers: Array.from({ length: count }, peerAt), services: [], clusterPorts: [] });
    const closed: number[] = [];
    for (let at = 0; at < room + 3; at += 1) {
      const socket = net.connect({ port, host: "127.0.0.1" }).on("error", () => {});
      socket.on("close", () => closed.push(at));
      cleanUps.push(() => socket.destroy());
    }
    await expect.poll(() => closed.length).toBeGreaterThanOrEqual(3);
    await sleep(200);
    expect(closed.toSorted((a, b) => a - b)).toEqual([0, 1, 2]);
  });
});
