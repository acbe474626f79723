import { type Pipe, pipeOf, type SocketLike } from "./pipe.ts";

export const SUBPROTOCOL = "arctic.team.v1";
const DIAL_MS = 4_000;

/**
 * Opens a WebSocket to `host:port` with the runtime's own client. The channel inside encrypts, so plain `ws:` is enough. Port 443
 * stands for a proxy with TLS, and secure pages may only open `wss:`.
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
    socket.addEventListener("error", () => fail("nobody answers there"));
    socket.addEventListener("close", () => fail("the connection was closed"));
    socket.addEventListener("open", () => {
      clearTimeout(timer);
      resolve(pipeOf(socket as SocketLike));
    });
  });
}
