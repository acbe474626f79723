import { once } from "node:events";
import net from "node:net";
import { takeInnerSocket } from "../../../src/base/linux/inner-sockets.ts";
import { lastError, libc, SOCK_CLOEXEC, SOCK_NONBLOCK, SOCK_STREAM } from "../../../src/base/linux/libc.ts";
import { MemoryBudget } from "../../../src/pegasus/flows/memory-budget.ts";
import type { Mux } from "../../../src/pegasus/flows/mux.ts";
import type { ResetCode } from "../../../src/pegasus/frames/frame.ts";
import { createTlsIdentity } from "../../../src/pegasus/link/certificate.ts";
import { acceptedEndpoints, socketAddress } from "../../../src/pegasus/link/socket.ts";
import { systemNetwork } from "../../../src/pegasus/link/system-network.ts";
import { PeerLinks } from "../../../src/pegasus/peers/peer-links.ts";
import { prepareLanSocket, resetSocket } from "../../../src/pegasus/splice/lan-socket.ts";
import { Limiter } from "../../../src/pegasus/splice/limiter.ts";
import { Listener } from "../../../src/pegasus/splice/listener.ts";
import { Splice, type SpliceWatcher } from "../../../src/pegasus/splice/splice.ts";
import { serveLinks } from "./served.ts";

/**
 * A splice over real sockets on loopback, without root: client - entry - link - exit - server. It leaves out capture,
 * matching, the flow filter and transparent sources, which the system tests cover.
 */

export interface Side {
  /** Number of `connected` calls. */
  connected: number;
  fromSocket: number;
  toSocket: number;
  /** The reset code of each flow that ended, or `done`. */
  readonly finished: (ResetCode | "done")[];
}

export interface SpliceWorld {
  readonly entry: Side;
  readonly exit: Side;
  readonly limits: { readonly entry: Limiter; readonly exit: Limiter };
  /** Connects a client through the splice to a server on that port. */
  connect(serverPort: number): Promise<net.Socket>;
  mux(): Mux | undefined;
  openLinks(): number;
  /** Closes every connection between entry and exit. Returns their number. */
  cutLinks(): number;
  /** Discards all of the exit's sessions, as a restart does. */
  forgetSessions(): void;
  close(): Promise<void>;
}

export async function createSpliceWorld(): Promise<SpliceWorld> {
  const identities = { entry: createTlsIdentity(), exit: createTlsIdentity() };
  const linkPort = await freePort();
  const entry: Side = { connected: 0, fromSocket: 0, toSocket: 0, finished: [] };
  const exit: Side = { connected: 0, fromSocket: 0, toSocket: 0, finished: [] };
  const limits = { entry: new Limiter(), exit: new Limiter() };
  const { server, stop } = await serveLinks({
    identity: identities.exit,
    port: linkPort,
    isKnown: (fingerprint) => fingerprint === identities.entry.tlsFingerprint,
    onOpen: (flow) => {
      if ("type" in flow.request) throw new Error("the flow carries no connection");
      const { destination } = flow.request;
      new Splice({
        end: { type: "dial", server: destination, sources: [(take) => takeInnerSocket(4, take)], timeoutMs: 5000 },
        flow,
        limit: limits.exit,
        watcher: watcherOf(exit),
      });
    },
  });
  const peer = {
    peerId: "peer_01ARZ3NDEKTSV4RRFFQ69G5FAA",
    addresses: ["127.0.0.1"],
    port: linkPort,
    tlsFingerprint: identities.exit.tlsFingerprint,
  };
  const links = new PeerLinks(peer, {
    network: systemNetwork(identities.entry),
    worker: 0,
    memory: new MemoryBudget(),
  });
  await new Promise<void>((resolve, reject) =>
    links.whenUp(5000, (mux) => (mux === undefined ? reject(new Error(links.lastError)) : resolve())),
  );
  let serverPort = 0;
  const capture = listenBare((fd) => {
    const { mux } = links;
    const { source } = acceptedEndpoints(fd) ?? {};
    if (mux === undefined || source === undefined) return resetSocket(fd);
    prepareLanSocket(fd);
    const flow = mux.open({
      serviceId: "svc_01ARZ3NDEKTSV4RRFFQ69G5FAV",
      source,
      destination: { ...source, port: serverPort },
      transparent: false,
      byInterface: false,
    });
    new Splice({ end: { type: "accepted", fd }, flow, limit: limits.entry, watcher: watcherOf(entry) });
  });
  return {
    entry,
    exit,
    limits,
    connect: async (port) => {
      serverPort = port;
      const socket = net.connect({ port: capture.port, host: "127.0.0.1", allowHalfOpen: true });
      await once(socket, "connect");
      return socket;
    },
    mux: () => links.mux,
    openLinks: () => links.openCount,
    cutLinks: () => {
      const cut = [...server.links];
      for (const link of cut) link.close("cut by the test");
      return cut.length;
    },
    forgetSessions: () => server.close("forgotten by the test"),
    close: async () => {
      links.close("the test is over");
      stop();
      capture.listener.close();
    },
  };
}

/** Listens on a free loopback port as a worker does, but without root. */
export function listenBare(take: (fd: number) => void): { port: number; listener: Listener } {
  const fd = libc().socket(2, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  const address = socketAddress({ address: { family: 4, value: 0x7f000001n }, port: 0 });
  const length = Buffer.from([address.length, 0, 0, 0]);
  if (libc().bind(fd, address, address.length) !== 0 || libc().listen(fd, 1024) !== 0)
    throw lastError("listen", "a test");
  libc().getsockname(fd, address, length);
  const fail = (reason: string): never => {
    throw new Error(reason);
  };
  return { port: address.readUInt16BE(2), listener: new Listener(fd, take, fail) };
}

export async function listen(server: net.Server): Promise<number> {
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return (server.address() as net.AddressInfo).port;
}

export async function freePort(): Promise<number> {
  const server = net.createServer();
  const port = await listen(server);
  server.close();
  await once(server, "close");
  return port;
}

function watcherOf(side: Side): SpliceWatcher {
  return {
    connected: () => {
      side.connected += 1;
    },
    fromSocket: (bytes) => {
      side.fromSocket += bytes;
    },
    toSocket: (bytes) => {
      side.toSocket += bytes;
    },
    finished: (reason) => void side.finished.push(reason ?? "done"),
  };
}
