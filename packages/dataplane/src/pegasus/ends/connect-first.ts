import type net from "node:net";
import { formatAddress } from "../../addresses/cidr.ts";
import type { LoggedPacket } from "../../linux/netlink/packet-log.ts";
import { REFUSED_MARK } from "../../planning/mark.ts";
import type { PegasusService } from "../contract.ts";
import type { Flow, FlowHandler } from "../flows/flow.ts";
import type { OpenRequest, ResetCode } from "../flows/frame.ts";
import type { Mux } from "../flows/mux.ts";
import type { AcceptedEndpoints } from "../link/socket.ts";
import { type FirstPacket, readFirstPacket, sendPacket } from "./syn-packet.ts";

/**
 * Accepts a connection only after the exit has connected to its destination. The kernel drops the client's first packet, and
 * this class gets a copy. When an exit has connected, it sends the packet to the kernel once more, which then accepts the
 * connection. If no exit can connect, the kernel refuses it.
 */

export interface ConnectFirstOptions {
  /** The services for a connection, in the order to try them. Empty if it must be refused. */
  servicesFor(packet: FirstPacket, capturePort: number): readonly PegasusService[];
  requestFor(service: PegasusService, packet: FirstPacket, capturePort: number): OpenRequest;
  /** Calls `take` once, as soon as there is a link to the service's exit, or with `undefined` if there is none in time. */
  findMux(service: PegasusService, take: (mux: Mux | undefined) => void): void;
  /** Splices the client's socket and a flow whose exit has connected. */
  splice(socket: net.Socket, service: PegasusService, pending: PendingFlow): void;
  /** Counts an attempt that has failed after this time. */
  failed(service: PegasusService, request: OpenRequest, code: ResetCode, afterMs: number): void;
}

const MAX_PENDING = 4096;
/** A client that scans a network must not use up the limit for all others. */
const MAX_PENDING_PER_CLIENT = MAX_PENDING / 4;
/** How long the client may take to answer once the exit has connected. */
const ANSWER_MS = 5000;

export class ConnectFirst {
  readonly #options: ConnectFirstOptions;
  readonly #pendingByClient = new Map<string, PendingConnection>();
  readonly #countBySource = new Map<string, number>();

  constructor(options: ConnectFirstOptions) {
    this.#options = options;
  }

  /** Moves this service's pending connections to their next exit. */
  failOver(serviceId: string): void {
    for (const pending of [...this.#pendingByClient.values()])
      if (pending.service?.serviceId === serviceId) pending.failOver();
  }

  /** Takes a client's first packet. The rule's prefix is the port that captures the connection. */
  receive({ mark, prefix, bytes }: LoggedPacket): void {
    const packet = readFirstPacket(bytes);
    const key = packet === undefined ? "" : keyOf(packet);
    // The client retransmits its SYN until it gets an answer.
    if (packet === undefined || this.#pendingByClient.has(key) || this.#pendingByClient.size >= MAX_PENDING) return;
    const source = formatAddress(packet.source.address);
    const count = this.#countBySource.get(source) ?? 0;
    if (count >= MAX_PENDING_PER_CLIENT) return;
    const [service, ...others] = this.#options.servicesFor(packet, Number(prefix));
    if (service === undefined) {
      sendPacket(packet, REFUSED_MARK);
      return;
    }
    const onOver = () => {
      if (!this.#pendingByClient.delete(key)) return;
      const left = (this.#countBySource.get(source) ?? 0) - 1;
      if (left > 0) this.#countBySource.set(source, left);
      else this.#countBySource.delete(source);
    };
    const pending = new PendingConnection({ packet, mark, capturePort: Number(prefix), onOver }, this.#options);
    this.#pendingByClient.set(key, pending);
    this.#countBySource.set(source, count + 1);
    pending.connectVia(service, others);
  }

  /** Takes a connection that the kernel has accepted for a packet that was sent once more. */
  take(socket: net.Socket, endpoints: AcceptedEndpoints): void {
    const pending = this.#pendingByClient.get(keyOf(endpoints));
    if (pending === undefined) socket.resetAndDestroy();
    else pending.take(socket);
  }
}

interface Client {
  readonly packet: FirstPacket;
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

/** A connection that the client has begun and that this host has not accepted yet. */
class PendingConnection {
  readonly #client: Client;
  readonly #options: ConnectFirstOptions;
  #exit: ExitAttempt | undefined;
  #answerTimer: NodeJS.Timeout | undefined;

  constructor(client: Client, options: ConnectFirstOptions) {
    this.#client = client;
    this.#options = options;
  }

  /** The service whose exit connects at present. */
  get service(): PegasusService | undefined {
    return this.#exit?.service;
  }

  /** @param others to try if this exit cannot connect. */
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
          () => ifCurrent(() => this.#answer()),
          (code) => ifCurrent(() => this.#fail(code)),
        );
      }),
    );
  }

  /** Leaves the present exit and tries the next one, if there is one. */
  failOver(): void {
    if (this.#exit === undefined || this.#exit.others.length === 0 || this.#answerTimer !== undefined) return;
    this.#exit.pending?.flow.reset("cancelled");
    this.#fail("link_lost");
  }

  take(socket: net.Socket): void {
    const exit = this.#exit;
    this.#end();
    if (exit?.pending === undefined) socket.resetAndDestroy();
    else this.#options.splice(socket, exit.service, exit.pending);
  }

  #answer(): void {
    const { packet, mark } = this.#client;
    sendPacket(packet, mark);
    this.#answerTimer = setTimeout(() => {
      this.#exit?.pending?.flow.reset("cancelled");
      this.#end();
    }, ANSWER_MS);
  }

  #fail(code: ResetCode): void {
    const exit = this.#exit;
    if (exit === undefined) return;
    this.#options.failed(exit.service, exit.request, code, performance.now() - exit.startedAt);
    const [next, ...others] = exit.others;
    // The destination itself has refused, so another exit would change nothing.
    if (code !== "connect_refused" && this.#answerTimer === undefined && next !== undefined) {
      this.connectVia(next, others);
      return;
    }
    this.#end();
    // If the destination has not answered, the client gets no answer either.
    if (code !== "connect_timeout") sendPacket(this.#client.packet, REFUSED_MARK);
  }

  #end(): void {
    clearTimeout(this.#answerTimer);
    this.#exit = undefined;
    this.#client.onOver();
  }
}

const keyOf = ({ source, destination }: AcceptedEndpoints): string =>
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
