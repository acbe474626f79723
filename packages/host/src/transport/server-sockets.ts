/** Loads the WebSocket implementation of a server on first use. */
import type { OpenSocket } from "./web-socket.ts";

/** `maxPayload` is the longest message of a channel. */
const SOCKET_OPTIONS = { maxPayload: 65_535, perMessageDeflate: false } as const;
/** Present once Node has loaded undici, which implements its `fetch` and its `WebSocket`. */
const DISPATCHERS = [1, 2].map((version) => Symbol.for(`undici.globalDispatcher.${version}`));

/** Returns a server for upgrades that offer the subprotocol. */
export async function createSocketServer(subprotocol: string): Promise<import("ws").WebSocketServer> {
  const { WebSocketServer } = await loadWs();
  return new WebSocketServer({ ...SOCKET_OPTIONS, noServer: true, handleProtocols: () => subprotocol });
}

/**
 * Returns the function that opens a WebSocket, or `undefined` for the runtime's own client. Node's client is slow to
 * load. So use it only if the program has loaded it, and may have given it a proxy or certificates.
 */
export async function socketOpener(): Promise<OpenSocket | undefined> {
  if ("WebSocket" in globalThis && ["Bun", "Deno", ...DISPATCHERS].some((name) => name in globalThis)) return undefined;
  const ws = await loadWs();
  return (url, subprotocol) => new ws.WebSocket(url, subprotocol, SOCKET_OPTIONS) as unknown as WebSocket;
}

/** The package's build contains ws. Bun needs its own implementation, which a bundler must not replace. */
function loadWs(): Promise<Pick<typeof import("ws"), "WebSocket" | "WebSocketServer">> {
  const name = "ws";
  return "Bun" in globalThis ? import(name) : import("ws");
}
