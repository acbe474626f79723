import { joinsNetworks } from "../../contract/legs.ts";
import type { LoggedPacket } from "../../linux/netlink/packet-log.ts";
import { REFUSED_MARK } from "../../planning/mark.ts";
import type { PegasusService } from "../contract.ts";
import type { Flow, FlowHandler } from "../flows/flow.ts";
import type { OpenRequest, ResetCode } from "../flows/frame.ts";
import type { Mux } from "../flows/mux.ts";
import * as TIMERS from "../flows/timers.ts";
import type { FairShares, RoomAtPeer } from "../shares/fair-shares.ts";
import { resetSocket } from "../splice/lan-socket.ts";
import { isLoopedPacket } from "./loop-detector.ts";
import { type FirstPacket, type Opening, readFirstPacket, sendPacket, unreachableError } from "./syn-packet.ts";

/**
 * Accepts a connection only after the exit has connected to its destination. The kernel drops the client's SYN, and
 * this class receives a copy. When an exit has connected, the class reinjects the SYN, and the kernel accepts the
 * connection. If no exit can connect, the client gets the same answer as the exit: a reset, an ICMP error or no answer.
 */

export interface ConnectFirstOptions {
  readonly shares: FairShares;
  roomAt(service: PegasusService): RoomAtPeer;
  /** The services for a connection, in the order to try them. Empty if the connection must be refused. */
  servicesFor(packet: FirstPacket, capturePort: number): readonly PegasusService[];
  requestFor(service: PegasusService, packet: FirstPacket, capturePort: number): OpenRequest;
  /** Calls `take` once, as soon as there is a link to the service's exit, or with `undefined` if there is none in time. */
  findMux(service: PegasusService, take: (mux: Mux | undefined) => void): void;
  /** Splices the client's socket and a flow whose exit has connected. */
  splice(fd: number, service: PegasusService, pending: PendingFlow): void;
  /** Reports that the exit has connected. The SYN is reinjected with this mark. */
  connected(service: PegasusService, packet: FirstPacket, mark: number): void;
  /** Counts an attempt that failed after `afterMs`. */
  failed(service: PegasusService, request: OpenRequest, code: ResetCode, afterMs: number): void;
  /** Reports that a routing loop has brought a connection back to this entry. */
  looped(service: PegasusService, packet: FirstPacket): void;
}

export class ConnectFirst {
  readonly #options: ConnectFirstOptions;
  readonly #pendingByClient = new Map<string, PendingConnection>();

  constructor(options: ConnectFirstOptions) {
    this.#options = options;
  }

  /** Moves this service's pending connections to their next exit. */
  failOver(serviceId: string): void {
    for (const pending of [...this.#pendingByClient.values()])
      if (pending.service?.serviceId === serviceId) pending.failOver();
  }

  /** Handles a client's SYN. The log prefix of the rule is the port that captures the connection. */
  receive({ mark, prefix, bytes }: LoggedPacket): void {
    const packet = readFirstPacket(bytes);
    if (packet === undefined) return;
    const key = keyOf(packet);
    const known = this.#pendingByClient.get(key);
    if (known !== undefined) {
      known.repeat(packet);
      return;
    }
    const [service, ...others] = this.#options.servicesFor(packet, Number(prefix));
    if (service === undefined) {
      sendPacket(packet, REFUSED_MARK);
      return;
    }
    const { shares } = this.#options;
    const client = packet.source.address;
    // Drop the SYN. The client retransmits it, and the kernel diverts the retransmission.
    if (!shares.admitsAttempt(client, this.#options.roomAt(service))) return;
    const count = (change: 1 | -1): void => {
      shares.count(client, "attempts", change);
      shares.count(client, "descriptors", change);
    };
    const onOver = (): void => {
      if (this.#pendingByClient.get(key) !== pending) return;
      this.#pendingByClient.delete(key);
      count(-1);
    };
    const pending = new PendingConnection({ packet, mark, capturePort: Number(prefix), onOver }, this.#options);
    this.#pendingByClient.set(key, pending);
    count(1);
    pending.connectVia(service, others);
  }

  /** Handles a connection that the kernel has accepted for a reinjected SYN. */
  take(fd: number, opening: Opening): void {
    const pending = this.#pendingByClient.get(keyOf(opening));
    if (pending === undefined) resetSocket(fd);
    else pending.take(fd);
  }
}

interface Client {
  packet: FirstPacket;
  /** The mark that lets the kernel accept the packet. */
  readonly mark: number;
  readonly capturePort: number;
  readonly onOver: () => void;
}

interface ExitAttempt {
  readonly service: PegasusService;
  readonly request: OpenRequest;
  readonly others: readonly PegasusService[];
  readonly startedAt: number;
  pending?: PendingFlow;
}

/** A connection that the client has started and that this host has not accepted yet. */
class PendingConnection {
  readonly #client: Client;
  readonly #options: ConnectFirstOptions;
  #exit: ExitAttempt | undefined;
  readonly #startedAt = performance.now();
  #isAnswered = false;
  /** Ends the attempt if the client stays silent. */
  #timer: NodeJS.Timeout | undefined;

  constructor(client: Client, options: ConnectFirstOptions) {
    this.#client = client;
    this.#options = options;
    this.#waitForClient(TIMERS.synRepeatMs);
  }

  get ageMs(): number {
    return performance.now() - this.#startedAt;
  }

  /** The service whose exit is currently connecting. */
  get service(): PegasusService | undefined {
    return this.#exit?.service;
  }

  /** @param others the services to try if this exit cannot connect. */
  connectVia(service: PegasusService, others: readonly PegasusService[]): void {
    const request = this.#options.requestFor(service, this.#client.packet, this.#client.capturePort);
    const exit: ExitAttempt = { service, request, others, startedAt: performance.now() };
    this.#exit = exit;
    const ifCurrent = (act: () => void) => {
      if (this.#exit === exit) act();
    };
    this.#options.findMux(service, (mux) =>
      ifCurrent(() => {
        if (mux === undefined) {
          this.#fail("link_lost");
          return;
        }
        exit.pending = new PendingFlow(
          mux.open(request),
          () => ifCurrent(() => this.#answer(service)),
          (code) => ifCurrent(() => this.#fail(code)),
        );
      }),
    );
  }

  /** Abandons the current exit and tries the next exit, if there is another. */
  failOver(): void {
    if (this.#exit === undefined || this.#exit.others.length === 0 || this.#isAnswered) return;
    this.#exit.pending?.flow.reset("cancelled");
    this.#fail("link_lost");
  }

  /** Handles another SYN with the same addresses and ports. */
  repeat(packet: FirstPacket): void {
    if (this.#exit === undefined) return;
    if (this.#isAnswered) {
      // The first SYN may have met the remains of an earlier connection with the same ports.
      sendPacket(packet, this.#client.mark);
      return;
    }
    if (isLoopedPacket(this.#client.packet.header, packet.header)) {
      this.#options.looped(this.#exit.service, packet);
      this.abandon("connect_unreachable");
      sendPacket(unreachableError(this.#client.packet), 0);
      return;
    }
    // Keep the latest SYN, because the client may have started a new connection from the same port.
    this.#client.packet = packet;
    this.#waitForClient(this.ageMs + TIMERS.synRepeatMs);
  }

  /** Ends the attempt, at the exit too, and sends nothing to the client. */
  abandon(code: ResetCode): void {
    const exit = this.#exit;
    this.#end();
    if (exit === undefined) return;
    exit.pending?.flow.reset("cancelled");
    if (this.#isAnswered) return;
    const reason = code === "connect_timeout" && exit.pending === undefined ? "link_lost" : code;
    this.#options.failed(exit.service, exit.request, reason, performance.now() - exit.startedAt);
  }

  take(fd: number): void {
    const exit = this.#exit;
    this.#end();
    if (exit?.pending === undefined) resetSocket(fd);
    else this.#options.splice(fd, exit.service, exit.pending);
  }

  #answer(service: PegasusService): void {
    const { packet, mark } = this.#client;
    sendPacket(packet, mark);
    this.#options.connected(service, packet, mark);
    this.#isAnswered = true;
    this.#waitForClient(TIMERS.clientAnswerMs);
  }

  #waitForClient(ms: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.abandon("connect_timeout"), ms);
  }

  #fail(code: ResetCode): void {
    const exit = this.#exit;
    if (exit === undefined) return;
    this.#options.failed(exit.service, exit.request, code, performance.now() - exit.startedAt);
    const [next, ...others] = exit.others;
    if (!isFinal(code, exit.service) && !this.#isAnswered && next !== undefined) {
      this.connectVia(next, others);
      return;
    }
    this.#end();
    const { packet } = this.#client;
    if (code === "connect_unreachable") sendPacket(unreachableError(packet), 0);
    // Send no answer. The client retransmits its SYN, and the kernel diverts the retransmission.
    else if (code === "overloaded") this.#options.shares.refusedByExit(packet.source.address);
    // If the destination has not answered, the client gets no answer either.
    else if (code !== "connect_timeout") sendPacket(packet, REFUSED_MARK);
  }

  #end(): void {
    clearTimeout(this.#timer);
    this.#exit = undefined;
    this.#client.onOver();
  }
}

/**
 * Whether a failure rules out trying another exit. A refusal by the destination or by the exit is final. For a
 * network's gateway, a timeout or an unreachable destination is final too: the cause may be the gateway's firewall,
 * which another gateway must not bypass.
 */
const isFinal = (code: ResetCode, service: PegasusService): boolean =>
  code === "connect_refused" ||
  code === "not_admitted" ||
  (joinsNetworks(service) && (code === "connect_timeout" || code === "connect_unreachable"));

const keyOf = ({ source, destination }: Opening): string =>
  [source, destination].map(({ address, port }) => `${address.family} ${address.value} ${port}`).join(" ");

/**
 * A flow whose client does not have a connection yet. It buffers the server's first bytes until a splice takes over.
 */
class PendingFlow implements FlowHandler {
  readonly flow: Flow<OpenRequest>;
  readonly #onAccepted: () => void;
  readonly #onReset: (code: ResetCode) => void;
  readonly #pieces: Buffer[] = [];
  #end: { readonly isBroken: boolean } | undefined;

  /** Call it in the turn of the event loop that created the flow. */
  constructor(flow: Flow<OpenRequest>, onAccepted: () => void, onReset: (code: ResetCode) => void) {
    this.flow = flow;
    this.#onAccepted = onAccepted;
    this.#onReset = onReset;
    flow.attach(this);
  }

  accepted(): void {
    this.#onAccepted();
  }

  data(bytes: Buffer): void {
    this.#pieces.push(bytes);
  }

  ended(isBroken: boolean): void {
    this.#end = { isBroken };
  }

  reset(code: ResetCode): void {
    this.#onReset(code);
  }

  writable(): void {}

  /** Replays the buffered events to the splice's handler, which must already be attached to the flow. */
  replayTo(handler: FlowHandler): void {
    handler.accepted();
    for (const piece of this.#pieces) handler.data(piece);
    if (this.#end !== undefined) handler.ended(this.#end.isBroken);
  }
}
