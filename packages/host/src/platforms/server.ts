import { lookup } from "node:dns/promises";
import type { Platform } from "../device/platform.ts";
import { sqliteBackend } from "../store/sqlite.ts";
import { connectWebSocket } from "../transport/web-socket.ts";
import { type ListenOptions, listenWebSocket } from "../transport/web-socket-server.ts";
import { serverCrypto } from "./server-crypto.ts";

/** Node, Bun and Deno: SQLite files, and a WebSocket server. */
export const serverPlatform: Platform<number | ListenOptions> = {
  crypto: serverCrypto,
  openBackend: sqliteBackend,
  connect: connectWebSocket,
  lookUp: async (name) => (await lookup(name, { all: true })).map(({ address }) => address),
  listen: (options, acceptor) => listenWebSocket(typeof options === "number" ? { port: options } : options, acceptor),
};
