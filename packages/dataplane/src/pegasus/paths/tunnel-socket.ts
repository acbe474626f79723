import { randomBytes } from "node:crypto";
import { NARROWEST_TUNNEL_BYTES } from "../../plan/desired/names.ts";
import * as TIMERS from "../flows/timers.ts";
import type { Endpoint } from "../frames/frame.ts";
import { decodeStun, encodeStun, STUN_ID_BYTES } from "./stun.ts";
import { type Datagram, WildcardUdpPort } from "./wildcard-udp-port.ts";

/**
 * Exchanges STUN with other hosts on the tunnel's port, alongside WireGuard, so that a NAT treats both the same.
 * nftables rewrites the source port of this socket's packets to the tunnel's port, and redirects STUN that arrives at
 * that port to this socket.
 */
export class TunnelSocket {
  readonly #port: WildcardUdpPort;
  readonly #isRelay: () => boolean;
  readonly #waitingById = new Map<string, (seen: Endpoint) => void>();
  readonly #askedByName = new Map<string, (from: Endpoint) => void>();

  /** @param isRelay whether to answer requests from any host, as a STUN server. */
  constructor(port: number, isRelay: () => boolean) {
    this.#isRelay = isRelay;
    this.#port = new WildcardUdpPort(port, (datagram) => this.#receive(datagram));
  }

  /** Calls `answered` with the address that the other host sees, if it answers. */
  ask(to: Endpoint, username: string | undefined, answered: (seen: Endpoint) => void): void {
    const id = randomBytes(STUN_ID_BYTES).toString("hex");
    this.#waitingById.set(id, answered);
    setTimeout(() => this.#waitingById.delete(id), TIMERS.stunAnswerMs).unref();
    const request = { type: "request", id, ...(username === undefined ? {} : { username }) } as const;
    this.send(encodeStun(request, bytesFor(username)), to);
  }

  /** Answers requests with this username, and calls `asked` for each. `undefined` stops the answers. */
  answer(username: string, asked: ((from: Endpoint) => void) | undefined): void {
    if (asked === undefined) this.#askedByName.delete(username);
    else this.#askedByName.set(username, asked);
  }

  send(packet: Buffer, to: Endpoint): void {
    this.#port.send(packet, to);
  }

  close(): void {
    this.#port.close();
  }

  #receive({ bytes, from, at }: Datagram): void {
    const message = decodeStun(bytes);
    if (message?.type === "response") {
      this.#waitingById.get(message.id)?.(message.seen);
      this.#waitingById.delete(message.id);
    } else if (message?.type === "request") {
      const asked = this.#askedByName.get(message.username ?? "");
      if (asked === undefined && (message.username !== undefined || !this.#isRelay())) return;
      const response = encodeStun({ type: "response", id: message.id, seen: from }, bytesFor(message.username));
      this.#port.send(response, from, at);
      asked?.(from);
    }
  }
}

/** The largest packet of WireGuard on the narrowest path: 32 bytes more than the packet inside. */
const FULL_BYTES = NARROWEST_TUNNEL_BYTES + 32;

/** Pads the requests to a peer to full size, because the path must carry the tunnel's largest packets. */
const bytesFor = (username: string | undefined): number => (username === undefined ? 0 : FULL_BYTES);
