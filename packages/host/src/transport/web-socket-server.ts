import { once } from "node:events";
import { createServer, type IncomingMessage, type Server } from "node:http";
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import type { Duplex } from "node:stream";
import { WebSocketServer } from "ws";
import { HostError } from "../base/host-error.ts";
import { guessCluster } from "../compat/old-nodes.ts";
import { type Acceptor, type Listener, pipeOf, type SocketLike } from "./pipe.ts";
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
  /** The `host:port` at which other nodes reach this node, if it differs: a public name, or a proxy. */
  readonly address?: string | undefined;
}

type Upgrade = (request: IncomingMessage, stream: Duplex, head: Buffer) => void;

const MESSAGE_BYTES = 65_535;

/** Accepts WebSockets that offer the subprotocol and ask for the acceptor's cluster. Rejects with HostError. */
export async function listenWebSocket(options: ListenOptions, acceptor: Acceptor): Promise<Listener> {
  const { port = 0, host, server: shared, address } = options;
  const server = shared ?? createServer((_, response) => response.writeHead(426).end());
  const sockets = new WebSocketServer({
    noServer: true,
    maxPayload: MESSAGE_BYTES,
    perMessageDeflate: false,
    handleProtocols: () => SUBPROTOCOL,
  });
  const removeRoute = addRoute(server, acceptor.cluster, (request, stream, head) =>
    sockets.handleUpgrade(request, stream, head, (socket) =>
      acceptor.accept(pipeOf(socket as unknown as SocketLike), request.socket.remoteAddress ?? ""),
    ),
  );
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
  return {
    addresses: address === undefined ? ownAddresses(host).map((one) => hostPort(one, boundPort)) : [address],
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

/** The single `upgrade` listener that all nodes on an HTTP server share. */
interface Router {
  readonly upgradeByCluster: Map<string, Upgrade>;
  readonly listener: Upgrade;
}

const routerByServer = new WeakMap<Server, Router>();

/**
 * Passes a cluster's upgrades to `upgrade` until the returned function is called. Throws HostError if the cluster
 * already has a route.
 */
function addRoute(server: Server, cluster: string, upgrade: Upgrade): () => void {
  const router = routerByServer.get(server) ?? createRouter(server);
  const { upgradeByCluster, listener } = router;
  if (upgradeByCluster.has(cluster))
    throw new HostError("option_invalid", `a member of ${cluster} listens on this server already: use another server`);
  routerByServer.set(server, router);
  if (upgradeByCluster.size === 0) server.on("upgrade", listener);
  upgradeByCluster.set(cluster, upgrade);
  return () => {
    upgradeByCluster.delete(cluster);
    if (upgradeByCluster.size === 0) server.off("upgrade", listener);
  };
}

function createRouter(server: Server): Router {
  const upgradeByCluster = new Map<string, Upgrade>();
  const listener: Upgrade = (request, stream, head) => {
    const offered = request.headers["sec-websocket-protocol"]?.split(",").map((name) => name.trim());
    if (!offered?.includes(SUBPROTOCOL)) {
      // On a shared server, leave the request to the application's own listener.
      if (server.listenerCount("upgrade") === 1) stream.destroy();
      return;
    }
    const asked = new URLSearchParams(request.url?.split("?")[1]).get("cluster");
    const upgrade = upgradeByCluster.get(asked ?? guessCluster([...upgradeByCluster.keys()]));
    if (upgrade === undefined) stream.destroy();
    else upgrade(request, stream, head);
  };
  return { upgradeByCluster, listener };
}

/** The addresses of this host that other nodes may reach, followed by loopback for programs on the same host. */
function ownAddresses(host: string | undefined): string[] {
  if (host !== undefined && !["0.0.0.0", "::"].includes(host)) return [host];
  const all = Object.values(networkInterfaces()).flatMap((found) => found ?? []);
  const outward = all.filter(({ internal, address }) => !internal && !address.startsWith("fe80:"));
  return [...outward.map(({ address }) => address).slice(0, 15), "127.0.0.1"];
}

function hostPort(host: string, port: number): string {
  return isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`;
}
