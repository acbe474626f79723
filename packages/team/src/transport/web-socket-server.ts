import { once } from "node:events";
import { createServer, type IncomingMessage, type Server } from "node:http";
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import type { Duplex } from "node:stream";
import { WebSocketServer } from "ws";
import { TeamError } from "../base/team-error.ts";
import { type Pipe, pipeOf, type SocketLike } from "./pipe.ts";
import { SUBPROTOCOL } from "./web-socket.ts";

/** Where to accept connections. */
export interface ListenOptions {
  readonly port?: number;
  /** The local address. Default: all addresses. */
  readonly host?: string;
  /** An HTTP server that also serves other things, in place of `port`. Without `address` the team waits until it listens. */
  readonly server?: Server;
  /** `host:port` by which others reach this one, if that differs: a public name, or a proxy. */
  readonly address?: string;
}

export interface Listening {
  /** `host:port`, in the order to try. */
  readonly addresses: readonly string[];
  close(): Promise<void>;
}

const MESSAGE_BYTES = 65_535;

/** Accepts WebSockets that offer the subprotocol. Each is passed on with the address of its other end. */
export async function listenWebSocket(
  options: ListenOptions,
  onPipe: (pipe: Pipe, remoteHost: string) => void,
): Promise<Listening> {
  const { port = 0, host, server: shared, address } = options;
  const server = shared ?? createServer((_, response) => response.writeHead(426).end());
  const sockets = new WebSocketServer({
    noServer: true,
    maxPayload: MESSAGE_BYTES,
    perMessageDeflate: false,
    handleProtocols: () => SUBPROTOCOL,
  });
  const upgrade = (request: IncomingMessage, stream: Duplex, head: Buffer) => {
    const offered = request.headers["sec-websocket-protocol"]?.split(",").map((name) => name.trim());
    if (offered?.includes(SUBPROTOCOL))
      sockets.handleUpgrade(request, stream, head, (socket) =>
        onPipe(pipeOf(socket as unknown as SocketLike), request.socket.remoteAddress ?? ""),
      );
    // On a shared server the application may take it.
    else if (server.listenerCount("upgrade") === 1) stream.destroy();
  };
  server.on("upgrade", upgrade);
  if (shared === undefined) {
    // A connection that cannot be accepted must not end the process.
    server.on("error", () => undefined);
    server.listen(port, host);
  }
  if (!server.listening && (shared === undefined || address === undefined))
    await once(server, "listening").catch((error: NodeJS.ErrnoException) => {
      const reason = error.code === "EADDRINUSE" ? "another program uses it: choose another port" : error.message;
      throw new TeamError("option_invalid", `cannot listen on port ${port}: ${reason}`);
    });
  const bound = server.address();
  const boundPort = typeof bound === "object" && bound !== null ? bound.port : port;
  return {
    addresses: address === undefined ? ownAddresses(host).map((one) => hostPort(one, boundPort)) : [address],
    async close() {
      server.off("upgrade", upgrade);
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

/** The addresses of this host that others may reach, and finally loopback for programs on the same host. */
function ownAddresses(host: string | undefined): string[] {
  if (host !== undefined && !["0.0.0.0", "::"].includes(host)) return [host];
  const all = Object.values(networkInterfaces()).flatMap((found) => found ?? []);
  const outward = all.filter(({ internal, address }) => !internal && !address.startsWith("fe80:"));
  return [...outward.map(({ address }) => address).slice(0, 15), "127.0.0.1"];
}

function hostPort(host: string, port: number): string {
  return isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`;
}
