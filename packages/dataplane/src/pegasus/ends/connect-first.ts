import type { LoggedPacket } from "../../base/linux/netlink/packet-log.ts";
import { joinsNetworks } from "../../plan/contract/legs.ts";
import { REFUSED_MARK } from "../../plan/desired/mark.ts";
import type { PegasusService } from "../contract.ts";
import type { Mux } from "../flows/mux.ts";
import * as TIMERS from "../flows/timers.ts";
import type { OpenRequest, ResetCode } from "../frames/frame.ts";
import { systemClock } from "../link/system-network.ts";
import type { FairShares, RoomAtPeer } from "../shares/fair-shares.ts";
import { resetSocket } from "../splice/lan-socket.ts";
import { PendingFlow } from "../splice/pending-flow.ts";
import { AbandonedHandshakes } from "./abandoned-handshakes.ts";
import { isLoopedPacket } from "./loop-detector.ts";
import { type FirstPacket, type Opening, readFirstPacket, sendPacket, unreachableError } from "./syn-packet.ts";

/**
 * Accepts a connection only after the exit has connected to its destination. The kernel drops the client's SYN, and
 * this class receives a copy. When an exit has connected, the class reinjects the SYN, and the kernel accepts the
 * connection. If no exit can connect, the client gets the same answer as the exit: a reset, an ICMP error or no answer.
 *
 * The server's program must not see a client that never completes its handshake. So if a client may not complete it, the
 * exit only tests the server's handshake, and connects again once the client has been accepted.
 */

/** Why an exit has no link. */
export interface NoLink {
  readonly reason: string;
  /** Whether the path may just be down for a moment. If not, the failure is known, and clients are refused. */
  readonly mayReturnSoon: boolean;
}

export interface ConnectFirstOptions {
  readonly shares: FairShares;
  roomAt(service: PegasusService): RoomAtPeer;
  /** The services for a connection, in the order to try them. Empty if the connection must be refused. */
  servicesFor(packet: FirstPacket, capturePort: number): readonly PegasusService[];
  requestFor(service: PegasusService, packet: FirstPacket, capturePort: number): OpenRequest;
  /** Calls `take` once, as soon as there is a link to the service's exit, or with the reason if there is none in time. */
  findMux(service: PegasusService, take: (found: Mux | NoLink) => void): void;
  /** Opens a flow for the client's socket, if the attempt has no flow that can carry it. */
  open(fd: number, service: PegasusService, request: OpenRequest): void;
  /** Splices the client's socket and the attempt's flow. */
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
  readonly #abandoned = new AbandonedHandshakes();
  /** The SYNs of the connections that were just accepted. Another copy of such a SYN may still wait in the packet log. */
  #justAccepted: number[] = [];

  constructor(options: ConnectFirstOptions) {
    this.#options = options;
  }

  get hasPending(): boolean {
    return this.#pendingByClient.size > 0;
  }

  /**
   * Ends the attempts that the exit has not answered. Another worker gets the clients' next SYNs, and two attempts for one
   * client would collide at the exit.
   */
  abandonUnanswered(): void {
    for (const pending of [...this.#pendingByClient.values()]) if (!pending.isAnswered) pending.abandon("cancelled");
  }

  /** Moves this service's pending connections to their next exit. */
  failOver(serviceId: string): void {
    for (const pending of [...this.#pendingByClient.values()])
      if (pending.service?.serviceId === serviceId) pending.failOver();
  }

  /** Handles a client's SYN. The log prefix of the rule is the port that captures the connection. */
  receive({ mark, prefix, bytes }: LoggedPacket): void {
    const packet = readFirstPacket(bytes);
    if (packet === undefined || this.#justAccepted.includes(synOf(packet))) return;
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
    const capturePort = Number(prefix);
    const pending = new PendingConnection(
      { packet, mark, capturePort, abandoned: this.#abandoned, onOver },
      this.#options,
    );
    this.#pendingByClient.set(key, pending);
    count(1);
    pending.connectVia(service, others);
  }

  /** Handles the reset with which a client ends its handshake. */
  receiveReset({ bytes }: LoggedPacket): void {
    const packet = readFirstPacket(bytes);
    if (packet !== undefined) this.#pendingByClient.get(keyOf(packet))?.reset(packet.header.sequence);
  }

  /**
   * Offers a connection that the kernel has accepted. Returns whether it belongs to an attempt, which then takes it. The
   * kernel may also accept a retransmitted SYN early, while the attempt still waits for the exit.
   */
  take(fd: number, opening: Opening): boolean {
    if (this.#justAccepted.push(synOf(opening)) === 1) this.#forgetAccepted();
    const pending = this.hasPending ? this.#pendingByClient.get(keyOf(opening)) : undefined;
    pending?.take(fd);
    return pending !== undefined;
  }

  /** Forgets the SYNs so far, after the event loop has read the packet log once more. */
  #forgetAccepted(): void {
    const { length } = this.#justAccepted;
    systemClock.defer(() => {
      this.#justAccepted = this.#justAccepted.slice(length);
      if (this.#justAccepted.length > 0) this.#forgetAccepted();
    }, "next_turn");
  }
}

interface Client {
  packet: FirstPacket;
  /** The mark that lets the kernel accept the packet. */
  readonly mark: number;
  readonly capturePort: number;
  readonly abandoned: AbandonedHandshakes;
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

  get isAnswered(): boolean {
    return this.#isAnswered;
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
    this.#options.findMux(service, (found) =>
      ifCurrent(() => {
        if ("reason" in found) {
          this.#fail("link_lost", found.mayReturnSoon);
          return;
        }
        const isTest = this.#mayBeAbandoned;
        exit.pending = new PendingFlow(
          found.open(isTest ? { ...request, isHandshakeOnly: true } : request),
          () => ifCurrent(() => this.#answer(service)),
          // The exit resets a test after its success, too.
          (code) => {
            if (!isTest || !this.#isAnswered) ifCurrent(() => this.#fail(code));
          },
        );
      }),
    );
  }

  /** Handles the client's reset. Like TCP, it ignores a reset with a wrong sequence number (RFC 5961). */
  reset(sequence: number): void {
    if (this.#isAnswered && sequence === (this.#client.packet.header.sequence + 1) >>> 0) this.abandon("cancelled");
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
    if (this.#isAnswered) {
      this.#client.abandoned.note(this.#client.packet, performance.now());
      return;
    }
    const reason = code === "connect_timeout" && exit.pending === undefined ? "link_lost" : code;
    this.#options.failed(exit.service, exit.request, reason, performance.now() - exit.startedAt);
  }

  take(fd: number): void {
    const exit = this.#exit;
    this.#end();
    // The server has just answered another client. An old attempt may time out before it repeats its SYN.
    const isStale = !this.#isAnswered && this.ageMs > TIMERS.synRepeatMs;
    if (exit === undefined) resetSocket(fd);
    else if (exit.pending !== undefined && !exit.pending.flow.request.isHandshakeOnly && !isStale)
      this.#options.splice(fd, exit.service, exit.pending);
    else {
      exit.pending?.flow.reset("cancelled");
      this.#options.open(fd, exit.service, exit.request);
    }
  }

  get #mayBeAbandoned(): boolean {
    return this.ageMs > TIMERS.clientDoubtMs || this.#client.abandoned.has(this.#client.packet, performance.now());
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

  /** @param isOutage whether the path is down. The client then gets no answer, and tries again with its next SYN. */
  #fail(code: ResetCode, isOutage = false): void {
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
    else if (code !== "connect_timeout" && !isOutage) sendPacket(packet, REFUSED_MARK);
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

const synOf = ({ source, header }: Opening): number => (header?.sequence ?? 0) * 0x10000 + source.port;

const keyOf = ({ source, destination }: Opening): string =>
  [source, destination].map(({ address, port }) => `${address.family} ${address.value} ${port}`).join(" ");
