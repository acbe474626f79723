import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import * as TIMERS from "../flows/timers.ts";

/** A UDP socket on one IPv4 address. Binding is retried while a former data plane still uses the port. */
export class UdpPort {
  readonly #socket: Socket;
  #isBound = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(address: string, port: number, receive: (packet: Buffer, from: RemoteInfo) => void) {
    const socket = createSocket("udp4", receive);
    const bind = () => socket.bind(port, address);
    socket.on("listening", () => {
      this.#isBound = true;
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "EADDRINUSE" || error.code === "EADDRNOTAVAIL")
        this.#timer = setTimeout(bind, TIMERS.udpBindRetryMs).unref();
    });
    this.#socket = socket;
    bind();
  }

  /** Drops the packet if the port is not ready, or if the packet cannot be sent. */
  send(packet: Buffer, address: string, port: number): void {
    if (this.#isBound) this.#socket.send(packet, port, address, () => {});
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#socket.close();
  }
}
