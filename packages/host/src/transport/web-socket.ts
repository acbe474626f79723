import { readableFormOf, urlOf } from "./address.ts";
import { type Pipe, pipeOf, type SocketLike, timeoutAt } from "./pipe.ts";

export const SUBPROTOCOL = "arctic.team.v1";
/** A seed may be slow, so a search waits longer. */
const DIAL_MS = { member: 4_000, search: 8_000 };

export type OpenSocket = (url: string, subprotocol: string) => WebSocket;

/**
 * Opens a WebSocket to an address. A secure page uses `wss:` for `host:port`,
 * because it may not open `ws:`.
 * @param cluster lets a server that several clusters share find the right node
 * @param isSearch tells the server that the caller would not be surprised to find another cluster
 * @param open default: the runtime's own client
 */
export function connectWebSocket(
  announced: string,
  cluster: string,
  isSearch = false,
  open: OpenSocket = (...args) => new WebSocket(...args),
): Promise<Pipe> {
  const isSecurePage = (globalThis as { location?: { protocol?: string } }).location?.protocol === "https:";
  return new Promise((resolve, reject) => {
    const address = readableFormOf(announced);
    const url = urlOf(address, isSecurePage);
    url.search += `${url.search && "&"}cluster=${cluster}${isSearch ? "&search" : ""}`;
    const socket = open(url.href, SUBPROTOCOL);
    const fail = (reason: string) => {
      clearTimeout(timer);
      reject(new Error(`${address}: ${reason}`));
    };
    const timer = setTimeout(
      () => {
        reject(timeoutAt(address));
        socket.close();
      },
      isSearch ? DIAL_MS.search : DIAL_MS.member,
    );
    socket.addEventListener("error", () => fail("nothing answers at that address"));
    socket.addEventListener("close", () => fail("the connection was closed"));
    socket.addEventListener("open", () => {
      clearTimeout(timer);
      resolve(pipeOf(socket as SocketLike));
    });
  });
}
