import { once } from "node:events";
import type { IncomingMessage, Server } from "node:http";
import { networkInterfaces } from "node:os";
import type { Duplex } from "node:stream";
import { clock } from "../base/clock.ts";
import { HostError, type Terms } from "../base/host-error.ts";
import { announcedFormOf } from "./address.ts";
import { type Acceptor, type Listener, pipeOf, type SocketLike } from "./pipe.ts";
import type { SeedAnswer } from "./question.ts";
import { ANSWER_MS, askSeed, QUESTION_PREFIX, sealedIn } from "./question.ts";
import { createSocketServer } from "./server-sockets.ts";
import { SUBPROTOCOL } from "./web-socket.ts";

/** Where to accept connections. */
export interface ListenOptions {
  /** Default: a free port. */
  readonly port?: number | undefined;
  /** The local address. Default: all addresses. */
  readonly host?: string | undefined;
  /**
   * An HTTP server to use instead of `port`. It may also serve other requests, and nodes of other clusters. Without
   * `address`, opening the node waits until the server is listening.
   */
  readonly server?: Server | undefined;
  /** The `host:port` or the `ws://` or `wss://` URL at which other nodes reach this node, if it differs, as behind a proxy. */
  readonly address?: string | undefined;
}

type Upgrade = (request: IncomingMessage, stream: Duplex, head: Buffer) => void;

/** How long the application may take to open the next cluster on its server. */
const NEXT_CLUSTER_MS = 10_000;
const PORT_CHECKS = 4;
const LISTENER = crypto.randomUUID();

/** Accepts WebSockets that offer the subprotocol and ask for the acceptor's cluster. Rejects with HostError. */
export async function listenWebSocket(options: ListenOptions, acceptor: Acceptor): Promise<Listener> {
  const { port = 0, host, server: shared, address } = options;
  const announced = address === undefined ? undefined : announcedFormOf(address);
  const server = shared ?? (await loadHttp()).createServer((_, response) => response.writeHead(426).end());
  const sockets = await createSocketServer(SUBPROTOCOL);
  const upgrade: Upgrade = (request, stream, head) =>
    sockets.handleUpgrade(request, stream, head, (socket) =>
      acceptor.accept(pipeOf(socket as unknown as SocketLike), request.socket.remoteAddress ?? ""),
    );
  const answer =
    (content: SeedAnswer, acceptors: readonly Acceptor[]): Upgrade =>
    (request, stream, head) =>
      sockets.handleUpgrade(request, stream, head, (socket) => {
        socket.on("error", () => undefined);
        socket.once("message", (question) => {
          socket.send(Buffer.from(JSON.stringify(content)));
          const sealed = sealedIn(new TextDecoder().decode(question as Uint8Array));
          for (const one of acceptors) one.onSealedInvites?.(sealed);
        });
        socket.once(
          "close",
          clock.after(ANSWER_MS, () => socket.terminate()),
        );
      });
  const quietUntil = clock.elapsedMs() + (shared === undefined ? 0 : NEXT_CLUSTER_MS);
  const onOtherCluster = () => {
    if (clock.elapsedMs() >= quietUntil) acceptor.onOtherCluster?.(describeOtherCluster);
  };
  const removeRoute = addRoute(server, { acceptor, upgrade, answer, onOtherCluster });
  if (shared === undefined) {
    // Ignore errors, so that a failed accept does not end the process.
    server.on("error", () => undefined);
    server.listen(port, host);
  }
  if (!server.listening && (shared === undefined || address === undefined))
    await once(server, "listening").catch((error: NodeJS.ErrnoException) => {
      removeRoute();
      const reason = error.code === "EADDRINUSE" ? "another program uses it: choose another port" : error.message;
      throw new HostError("option_invalid", `cannot listen on port ${port}: ${reason}`);
    });
  const bound = server.address();
  const boundPort = typeof bound === "object" && bound !== null ? bound.port : port;
  // Only a child process can be a worker of node:cluster.
  if (process.send !== undefined) void checkPort(hostPort(ownAddresses(host).at(-1) ?? "", boundPort), acceptor);
  return {
    addresses: announced === undefined ? ownAddresses(host).map((one) => hostPort(one, boundPort)) : [announced],
    async close() {
      removeRoute();
      for (const socket of sockets.clients) socket.terminate();
      if (shared !== undefined) return;
      await new Promise<void>((resolve) => {
        server.close(() => resolve());
        // A connection that never sends a request would keep the server open.
        server.closeAllConnections();
      });
    },
  };
}

/** The primary hands each connection to the next worker, so a few questions reach another worker if there is one. */
async function checkPort(address: string, acceptor: Acceptor): Promise<void> {
  if (!(await import("node:cluster")).default.isWorker) return;
  for (let asked = 0; asked < PORT_CHECKS; asked += 1) {
    const answer = await askSeed(address, acceptor.cluster).catch(() => undefined);
    if (answer !== undefined && answer.listener !== LISTENER)
      return acceptor.onSharedPort?.(
        `other workers share ${address}, so no node can dial a certain worker: give each worker its own port, and list them in seeds`,
      );
  }
}

function describeOtherCluster({ device, team, replacement = "restore its store from a backup" }: Terms): string {
  return `this ${device} has founded a new ${team}, but another ${team} expects a member at its address. If it replaces that member, ${replacement}`;
}

/** An `import` evaluates all lazy exports of the module, which makes Node load its whole HTTP client. */
async function loadHttp(): Promise<typeof import("node:http")> {
  return process.getBuiltinModule?.("node:http") ?? import("node:http");
}

interface Route {
  readonly acceptor: Acceptor;
  readonly upgrade: Upgrade;
  readonly answer: (content: SeedAnswer, acceptors: readonly Acceptor[]) => Upgrade;
  readonly onOtherCluster: () => void;
}

/** The single `upgrade` listener that all nodes on an HTTP server share. */
interface Router {
  readonly routes: Set<Route>;
  /** Whether several clusters have shared the server. It is then usual that one of them is closed. */
  isShared: boolean;
  readonly listener: Upgrade;
}

const routerByServer = new WeakMap<Server, Router>();

/**
 * Passes a cluster's upgrades to its route until the returned function is called. Throws HostError if the cluster
 * already has a route.
 */
function addRoute(server: Server, route: Route): () => void {
  const router = routerByServer.get(server) ?? createRouter(server);
  const { routes, listener } = router;
  const { cluster } = route.acceptor;
  if ([...routes].some(({ acceptor }) => acceptor.cluster === cluster))
    throw new HostError("option_invalid", `a member of ${cluster} listens on this server already: use another server`);
  routerByServer.set(server, router);
  if (routes.size === 0) server.on("upgrade", listener);
  else router.isShared = true;
  routes.add(route);
  return () => {
    routes.delete(route);
    if (routes.size === 0) server.off("upgrade", listener);
  };
}

function createRouter(server: Server): Router {
  const routes = new Set<Route>();
  const listener: Upgrade = (request, stream, head) => {
    const offered = request.headers["sec-websocket-protocol"]?.split(",").map((name) => name.trim());
    if (!offered?.includes(SUBPROTOCOL)) {
      // On a shared server, leave the request to the application's own listener.
      if (server.listenerCount("upgrade") === 1) stream.destroy();
      return;
    }
    const routeByCluster = new Map([...routes].map((route) => [route.acceptor.cluster, route]));
    const query = new URLSearchParams(request.url?.replace(/^[^?]*/, ""));
    const [first] = routes;
    // A proxy may drop the query, which a server with one cluster does not need.
    const cluster = query.getAll("cluster").at(-1) ?? (routes.size === 1 ? first?.acceptor.cluster : undefined) ?? "";
    if (cluster.startsWith(QUESTION_PREFIX)) {
      const acceptors = [...routes].map(({ acceptor }) => acceptor);
      const is_member = routeByCluster.has(cluster.slice(QUESTION_PREFIX.length));
      const sealed = acceptors.flatMap(({ sealedInvites = [] }) => sealedInvites);
      return first?.answer({ is_member, sealed, listener: LISTENER }, acceptors)(request, stream, head);
    }
    const route = routeByCluster.get(cluster);
    if (route !== undefined) return route.upgrade(request, stream, head);
    stream.destroy();
    if (!router.isShared && !query.has("search")) for (const only of routeByCluster.values()) only.onOtherCluster();
  };
  const router: Router = { routes, listener, isShared: false };
  return router;
}

/** The addresses of this host that other nodes may reach, followed by loopback for programs on the same host. */
function ownAddresses(host: string | undefined): string[] {
  if (host !== undefined && !["0.0.0.0", "::"].includes(host)) return [host];
  const all = Object.values(networkInterfaces()).flatMap((found) => found ?? []);
  const outward = all.filter(({ internal, address }) => !internal && !address.startsWith("fe80:"));
  return [...outward.map(({ address }) => address).slice(0, 15), "127.0.0.1"];
}

function hostPort(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
