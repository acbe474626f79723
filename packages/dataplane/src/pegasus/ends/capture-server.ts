import { type IpAddress, parseSocketAddress } from "../../base/addresses/cidr.ts";
import type { Endpoint } from "../frames/frame.ts";
import { listenTransparent } from "../link/socket.ts";
import { prepareLanSocket, resetSocket } from "../splice/lan-socket.ts";
import { Listener } from "../splice/listener.ts";
import { startSmall } from "../splice/receive-buffer.ts";
import { keepFirstPackets, type Opening, openingOf } from "./syn-packet.ts";

/** The listeners to which the kernel delivers captured connections. */

/** Takes over the descriptor of an accepted connection. */
export type Take = (fd: number, opening: Opening, port: number) => void;

/** Receives a new listener. Returns a function to call with the client of each connection that the listener accepts. */
type WatchListener = (fd: number) => (client: IpAddress) => void;

const BACKLOG = 4096;

export class CaptureServers {
  readonly #addresses: readonly string[];
  readonly #take: Take;
  readonly #onFault: (reason: string) => void;
  readonly #watchListener: WatchListener;
  readonly #serversByPort = new Map<number, readonly Listener[]>();
  #isStopped = false;

  /** @param onFault called with the reason if accepting fails. */
  constructor(
    addresses: readonly string[],
    take: Take,
    onFault: (reason: string) => void,
    watchListener: WatchListener,
  ) {
    this.#addresses = addresses;
    this.#take = take;
    this.#watchListener = watchListener;
    this.#onFault = onFault;
  }

  /** Listens on these ports, and closes the listeners on all other ports. */
  async listenOn(ports: ReadonlySet<number>): Promise<void> {
    if (this.#isStopped) return;
    this.#closeAllBut(ports);
    for (const port of ports) if (!this.#serversByPort.has(port)) this.#serversByPort.set(port, await this.#open(port));
  }

  /** Accepts the connections that wait at the ports of {@link listenOn}. */
  acceptNow(): void {
    for (const servers of this.#serversByPort.values()) for (const server of servers) server.acceptNow();
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Closes the ports of {@link listenOn} permanently. The kernel would reset the connections that still wait there. */
  stop(): void {
    this.acceptNow();
    this.#isStopped = true;
    this.#closeAllBut(new Set());
  }

  /** Listens on the port of each address whose family the host has. */
  async #open(port: number): Promise<Listener[]> {
    const servers: Listener[] = [];
    for (const text of this.#addresses) {
      const address = parseSocketAddress(text);
      const fd = address === undefined ? undefined : await listenUnlessMissing({ address, port });
      if (fd === undefined) continue;
      const countAccepted = this.#watchListener(fd);
      const accepted = (connection: number): void => {
        const opening = openingOf(connection);
        if (opening === undefined) {
          resetSocket(connection);
          return;
        }
        countAccepted(opening.source.address);
        this.#take(connection, opening, port);
      };
      servers.push(new Listener(fd, accepted, this.#onFault));
    }
    return servers;
  }

  #closeAllBut(ports: ReadonlySet<number>): void {
    for (const [port, servers] of this.#serversByPort) {
      if (ports.has(port)) continue;
      for (const server of servers) server.close();
      this.#serversByPort.delete(port);
    }
  }
}

async function listenUnlessMissing(endpoint: Endpoint): Promise<number | undefined> {
  try {
    return await listenTransparent(endpoint, BACKLOG, (fd) => {
      prepareLanSocket(fd);
      startSmall(fd);
      keepFirstPackets(fd);
    });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EAFNOSUPPORT" || code === "EADDRNOTAVAIL") return undefined;
    throw error;
  }
}
