import type { PathProfile } from "../../base/path-profiles.ts";
import type { Flow } from "../flows/flow.ts";
import type { Mux } from "../flows/mux.ts";
import type { Endpoint } from "../frames/frame.ts";
import { HolePunch } from "./hole-punch.ts";
import type { TunnelSocket } from "./tunnel-socket.ts";
import { UdpPort } from "./udp-port.ts";

/**
 * Carries the tunnel's packets to one peer in a flow, if UDP does not pass between the two hosts. WireGuard encrypts
 * the packets and sends them to a loopback port of this process. If the flow is slow, packets are dropped as on any
 * path.
 *
 * Meanwhile, the carrier looks for a direct path, and sends the packets over that path once it is found. WireGuard then
 * replies to the packets' source address, so both sides bypass this process without losing a packet.
 */

export interface PacketCarrierOptions {
  /** The loopback port that WireGuard sends this peer's packets to. */
  readonly port: number;
  /** The port of this host's WireGuard. */
  readonly tunnelPort: number;
  /**
   * Calls `take` once, with the mux to open a flow on. Passes undefined if only the peer can open a flow, or if there
   * is no link.
   */
  readonly whenUp: (take: (mux: Mux | undefined) => void) => void;
  /** The dependencies of the search for a direct path. If absent, no search runs. */
  readonly direct?: {
    readonly socket: TunnelSocket;
    readonly stunServers: () => readonly Endpoint[];
    readonly announced: () => readonly Endpoint[];
    readonly profile?: () => PathProfile;
  };
}

const LOOPBACK = "127.0.0.1";
const LENGTH_BYTES = 2;
/** WireGuard repeats a lost handshake only after five seconds, so the first packets wait for the flow. */
const MAX_WAITING = 16;
/**
 * The first byte of a message for {@link HolePunch}, which is JSON. The first byte of a WireGuard packet is at most 4.
 */
const BRACE = "{".charCodeAt(0);

export class PacketCarrier {
  readonly #options: PacketCarrierOptions;
  readonly #loopback: UdpPort;
  readonly #direct: HolePunch | undefined;
  #flow: Flow | undefined;
  /** Whether this side opened the flow. The opener starts each search for a direct path. */
  #isOpener = false;
  #isOpening = false;
  #isBacklogged = false;
  #waiting: Buffer[] = [];

  constructor(options: PacketCarrierOptions) {
    this.#options = options;
    this.#loopback = new UdpPort(LOOPBACK, options.port, (packet, { port }) => {
      if (port === options.tunnelPort) this.#send(packet);
    });
    const { direct } = options;
    this.#direct =
      direct === undefined ? undefined : new HolePunch({ ...direct, signal: (message) => this.#write(message) });
  }

  get port(): number {
    return this.#options.port;
  }

  /** Uses a flow that either side has opened. Call it in the turn of the event loop that created the flow. */
  take(flow: Flow, isOpener = false): void {
    const read = packetReader((packet) => {
      if (packet[0] === BRACE) this.#direct?.receive(packet);
      else this.#loopback.send(packet, LOOPBACK, this.#options.tunnelPort);
    });
    const forget = () => {
      if (this.#flow === flow) this.#flow = undefined;
    };
    flow.attach({
      accepted: () => {},
      data: (bytes) => {
        read(bytes);
        flow.consume(bytes.length);
      },
      ended: () => flow.reset("cancelled"),
      reset: forget,
      writable: () => {
        this.#isBacklogged = false;
      },
    });
    this.#flow = flow;
    this.#isOpener = isOpener;
    this.#isBacklogged = false;
    for (const packet of this.#waiting.splice(0)) this.#send(packet);
  }

  close(): void {
    this.#direct?.close();
    this.#flow?.reset("cancelled");
    this.#loopback.close();
  }

  #send(packet: Buffer): void {
    const direct = this.#direct?.endpoint;
    if (direct !== undefined) this.#options.direct?.socket.send(packet, direct);
    else if (this.#flow === undefined) {
      if (this.#waiting.length < MAX_WAITING) this.#waiting.push(packet);
      this.#open();
    } else {
      if (!this.#isBacklogged) this.#write(packet);
      if (this.#isOpener) this.#direct?.offer();
      else if (this.#isDeserted) this.#open();
    }
  }

  /**
   * Whether the peer's flow has lost its links. Its session then waits for minutes, although the peer may never dial again
   * because its last rule to this site is gone.
   */
  get #isDeserted(): boolean {
    return !this.#isOpener && this.#flow?.checkPath(performance.now(), Number.POSITIVE_INFINITY) === false;
  }

  #write(packet: Buffer): void {
    if (this.#flow === undefined) return;
    const framed = Buffer.allocUnsafe(LENGTH_BYTES + packet.length);
    framed.writeUInt16BE(packet.length);
    framed.set(packet, LENGTH_BYTES);
    this.#isBacklogged = !this.#flow.write(framed);
  }

  #open(): void {
    if (this.#isOpening) return;
    this.#isOpening = true;
    this.#options.whenUp((mux) => {
      this.#isOpening = false;
      if (mux === undefined) this.#waiting = [];
      else if (this.#flow === undefined || this.#isDeserted) {
        this.#flow?.reset("cancelled");
        this.take(mux.open({ type: "packets" }), true);
      }
    });
  }
}

/** Splits a stream into length-prefixed packets. */
function packetReader(receive: (packet: Buffer) => void): (bytes: Buffer) => void {
  let rest: Buffer = Buffer.alloc(0);
  return (bytes) => {
    rest = rest.length === 0 ? bytes : Buffer.concat([rest, bytes]);
    while (rest.length >= LENGTH_BYTES) {
      const end = LENGTH_BYTES + rest.readUInt16BE();
      if (rest.length < end) break;
      receive(rest.subarray(LENGTH_BYTES, end));
      rest = rest.subarray(end);
    }
  };
}
