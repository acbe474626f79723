import { type Pipe, pipeOf, type SocketLike } from "./pipe.ts";

export const SUBPROTOCOL = "arctic.team.v1";
const DIAL_MS = 4_000;

/**
 * Opens a WebSocket to `host:port` with the runtime's own client. The inner channel is encrypted, so plain `ws:` is
 * enough. It uses `wss:` for port 443, which implies a TLS proxy, and in secure pages, which may not open `ws:`.
 * @param cluster lets a server that several clusters share find the right node
 */
export function connectWebSocket(address: string, cluster: string): Promise<Pipe> {
  const isSecurePage = (globalThis as { location?: { protocol?: string } }).location?.protocol === "https:";
  const scheme = address.endsWith(":443") || isSecurePage ? "wss" : "ws";
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(`${scheme}://${address}/?cluster=${cluster}`, SUBPROTOCOL);
    const fail = (reason: string) => {
      clearTimeout(timer);
      reject(new Error(`${address}: ${reason}`));
    };
    const timer = setTimeout(() => {
      fail("no answer in time");
      socket.close();
    }, DIAL_MS);
    socket.addEventListener("error", () => fail("nothing answers at that address"));
    socket.addEventListener("close", () => fail("the connection was closed"));
    socket.addEventListener("open", () => {
      clearTimeout(timer);
      resolve(pipeOf(socket as SocketLike));
    });
  });
}
