import type { Socket } from "node:net";
import * as TIMERS from "../flows/timers.ts";
import { WATCHED_PACE } from "../peers/keepalives.ts";
import type { Keepalive, KeepalivePace } from "../peers/network.ts";
import { setKeepalivePace, setUserTimeout } from "./socket.ts";
import { measurePath } from "./tcp-info.ts";

/**
 * The keepalives and the timeout of a link's socket.
 *
 * TCP_USER_TIMEOUT ends a link whose data is not acknowledged. But it also overrides TCP_KEEPCNT (tcp(7)), and Linux counts it from
 * the last received packet. After a long silence, one lost keepalive would end the link. So the option is set only while the link sends.
 */
export class SocketKeepalive implements Keepalive {
  readonly path: string;
  readonly #socket: Socket;
  #isSending = false;
  #hasWritten = false;

  constructor(socket: Socket) {
    this.#socket = socket;
    // A dual-stack listener reports IPv4 addresses as IPv4-mapped IPv6 addresses.
    this.path = `${socket.localAddress} ${socket.remoteAddress}`.replaceAll(/::ffff:(?=\d+\.)/g, "");
    socket.setKeepAlive(true, WATCHED_PACE.idleMs);
    this.setPace(WATCHED_PACE);
  }

  setPace(pace: KeepalivePace): void {
    setKeepalivePace(this.#socket, pace);
  }

  onEnded(listener: (hasFailed: boolean) => void): void {
    let hasFailed = false;
    this.#socket.prependOnceListener("error", () => {
      hasFailed = true;
    });
    this.#socket.once("close", () => listener(hasFailed));
  }

  beforeWrite(): void {
    this.#hasWritten = true;
    if (this.#isSending) return;
    this.#isSending = true;
    setUserTimeout(this.#socket, TIMERS.linkUserTimeoutMs);
    this.#restLater();
  }

  #restLater(): void {
    this.#hasWritten = false;
    setTimeout(() => {
      if (this.#hasWritten || measurePath(this.#socket)?.isIdle === false) return this.#restLater();
      this.#isSending = false;
      setUserTimeout(this.#socket, 0);
    }, TIMERS.linkRestMs).unref();
  }
}
