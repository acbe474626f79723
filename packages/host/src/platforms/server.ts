import type { Platform } from "../device/platform.ts";
import { askSeed } from "../transport/question.ts";
import { socketOpener } from "../transport/server-sockets.ts";
import { connectWebSocket } from "../transport/web-socket.ts";
import type { ListenOptions } from "../transport/web-socket-server.ts";
import { serverCrypto, serverCryptoFor } from "./server-crypto.ts";

/** Node, Bun and Deno: SQLite files, and a WebSocket server. A node loads only the parts that it uses. */
export const serverPlatform: Platform<number | ListenOptions> = {
  crypto: serverCrypto,
  cryptoFor: serverCryptoFor,
  openBackend: async (name) => (await import("../store/sqlite.ts")).sqliteBackend(name),
  connect: async (address, cluster, isSearch) => connectWebSocket(address, cluster, isSearch, await socketOpener()),
  ask: askSeed,
  async lookUp(name) {
    const { lookup } = await import("node:dns/promises");
    return (await lookup(name, { all: true })).map(({ address }) => address);
  },
  async listen(options, acceptor) {
    const { listenWebSocket } = await import("../transport/web-socket-server.ts");
    return listenWebSocket(typeof options === "number" ? { port: options } : options, acceptor);
  },
};
