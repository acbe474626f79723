/** Decides which links to one peer are dialled, kept and closed. */

import { profileOf } from "../../base/path-profiles.ts";
import type { PegasusCounters, PegasusPeer, PegasusUplink } from "../contract.ts";
import type { Clock } from "../flows/clock.ts";
import { MAX_CHANNELS, type PeerLink, type Receiver, roleOf } from "../flows/lane.ts";
import type { MemoryBudget } from "../flows/memory-budget.ts";
import type { Mux } from "../flows/mux.ts";
import { Session } from "../flows/session.ts";
import * as TIMERS from "../flows/timers.ts";
import type { OpenRequest } from "../frames/frame.ts";
import { ProtocolError } from "../frames/frame.ts";
import type { Attempt } from "./dial.ts";
import { confirmAddress, dialPeer, ROUTED } from "./dial.ts";
import {
  assignUplinks,
  betterLinkDelayMs,
  endSlot,
  hasLink,
  improves,
  isDown,
  isReplaceable,
  isSameUplink,
  type LinkSlot,
  pathOf,
  ReserveLink,
  redialDelayMs,
  twinsOf,
  withAddressFirst,
} from "./link-slot.ts";
import type { Network } from "./network.ts";
import { type AuthenticatedSocket, type DialError, isDialError } from "./network.ts";
import { Outage } from "./outage.ts";
import { decodeReply, encodePreface, REPLY_BYTES, SESSION_ID_BYTES } from "./preface.ts";
import { Renewal } from "./renewal.ts";

/**
 * The session with one peer, and its links: one link for small requests, one for bulk data on each uplink, and on a
 * lossy path several for short messages. The first link is dialled alone, and a lost link is redialled. The peer's
 * reverse links are used like dialled links. A relayed link is replaced as soon as a direct link opens.
 */

/** The maximum number of consecutive dials that may reach the wrong worker of the peer. */
const MAX_MISDIALS = 64;

/** The dependencies and callbacks that the links to one peer get from their worker. */
export interface PeerLinksOptions {
  readonly network: Network;
  /** The number of this worker. */
  readonly worker: number;
  readonly memory: MemoryBudget;
  /** Whether the links stay open while they are idle. */
  readonly isKept?: boolean;
  /** Whether a former worker could not dial the peer. */
  readonly isReverseOnly?: boolean;
  /** Called when the peer's data plane is being replaced and asks for a new session. */
  readonly onGoaway?: () => void;
  /** Returns one attempt to reach the peer over each relay. */
  readonly viaRelays?: (peer: PegasusPeer) => readonly Attempt[];
  /** Called when the last link is lost. */
  readonly onDown?: () => void;
  /** Called each time that a link joins the session, if flows can be opened. */
  readonly onUp?: (mux: Mux) => void;
  /** Called with the connections of a session that has ended. */
  readonly onLost?: (requests: readonly OpenRequest[]) => void;
  /** Called for each connection that the peer has lost with an earlier session. */
  readonly onAbort?: (request: OpenRequest) => void;
}

export class PeerLinks {
  readonly #options: PeerLinksOptions;
  readonly #clock: Clock;
  #peer: PegasusPeer;
  #session: Session;
  /** Whether the peer has joined the current session. */
  #hasJoined = false;
  /** One slot for each channel. */
  readonly #slots: LinkSlot[] = Array.from({ length: MAX_CHANNELS }, () => ({ state: "unused" }));
  /** The best uplink comes first. */
  #uplinks: readonly PegasusUplink[] = [];
  /**
   * The uplink that each channel dials from. A channel without an uplink accepts only links from the peer's uplinks.
   */
  #uplinkBySlot: readonly (PegasusUplink | undefined)[] = this.#slots.map(() => undefined);
  readonly #failuresBySlot: number[] = [];
  /** How many message channels the session has asked for. They stay until the session ends. */
  #messageChannels = 0;
  readonly #waiting: MuxWaiters;
  readonly reserve: ReserveLink;
  /** The address that answered last. */
  #address: string | undefined;
  /** Whether the last answer came over a relay. */
  #isRelayed = false;
  readonly #renewal: Renewal;
  #misdials = 0;
  readonly #outage = new Outage();
  #isClosed = false;

  constructor(peer: PegasusPeer, options: PeerLinksOptions, uplinks?: readonly PegasusUplink[]) {
    this.#peer = peer;
    this.#options = options;
    this.#clock = options.network.clock;
    this.#waiting = new MuxWaiters(this.#clock);
    this.reserve = new ReserveLink(this.#clock);
    this.#renewal = new Renewal({
      clock: this.#clock,
      dial: (done) => this.#dialBetter(done),
      delayMs: (failures) => betterLinkDelayMs(this.#peer, failures),
      onFound: (socket) => this.#replace(socket),
    });
    this.#session = this.#newSession();
    this.useUplinks(uplinks);
  }

  get peer(): PegasusPeer {
    return this.#peer;
  }

  get openCount(): number {
    return this.#slots.filter(({ state }) => state === "up").length;
  }

  /** The path to the peer as the kernel sees it. Undefined while no direct link is up. */
  get path(): PegasusCounters["links"][number]["path"] {
    return pathOf(this.#slots);
  }

  /** The last error; undefined while a link is up. */
  get lastError(): string | undefined {
    return this.openCount > 0 ? undefined : this.#outage.reason;
  }

  /** Whether a new connection should wait, although it has found no link. */
  get mayReturnSoon(): boolean {
    return !this.#isClosed && this.#outage.mayEndSoon(this.#clock.nowMs());
  }

  /** The relay that carries a link; undefined if all are direct or down. */
  get relayId(): string | undefined {
    return this.#slots.flatMap((slot) => (slot.state === "up" ? (slot.socket.relayId ?? []) : []))[0];
  }

  /**
   * Applies the peer's new record. If its addresses or port have changed, missing links are dialled at once. Open links
   * stay until the peer has answered at its current address.
   */
  update(peer: PegasusPeer): void {
    const hasMoved = peer.port !== this.#peer.port || peer.addresses.join() !== this.#peer.addresses.join();
    this.#peer = peer;
    if (!hasMoved) return;
    for (const [at, slot] of this.#slots.entries()) {
      if (slot.state === "up") slot.isOutdated = true;
      else if (slot.state === "dialling") {
        slot.cancel();
        this.#dial(at);
      } else this.#wake(at, 0);
    }
    this.#renewal.restart();
  }

  /** Closes the links of uplinks that are no longer listed, and dials from the new uplinks. */
  useUplinks(uplinks: readonly PegasusUplink[] = []): void {
    const before = this.#uplinkBySlot;
    this.#uplinks = uplinks.length === 0 ? [ROUTED] : uplinks;
    const isTaken = (at: number) => this.#slots[at]?.state !== "unused";
    this.#uplinkBySlot = assignUplinks(before, this.#uplinks, this.#messageChannels, isTaken);
    for (const [at, uplink] of this.#uplinkBySlot.entries())
      if (!isSameUplink(uplink, before[at])) this.#closeSlot(at, "its uplink is no longer used");
    this.#dialMissing();
  }

  /** Uses a reverse link, or keeps it in reserve. Closes it if another link is already in reserve. */
  offer(connection: AuthenticatedSocket): void {
    if (this.#use(connection)) return;
    if (this.#isClosed || connection.kind === "line") connection.close();
    else this.reserve.put(connection);
  }

  /** The mux to open flows on; undefined while the first channel has no link. */
  get mux(): Mux | undefined {
    return this.#session.isUp ? this.#session.mux : undefined;
  }

  /** The state of the session for {@link ExitWatch}. Undefined while the first channel has no link. */
  get session(): Pick<Session, "receivedAt" | "roundTripMs" | "lostServiceIds" | "mux"> | undefined {
    return this.#session.isUp ? this.#session : undefined;
  }

  /** Whether the peer has dialled all links, and no address of the peer has answered. */
  get hasOnlyReverse(): boolean {
    return this.openCount > 0 && this.#address === undefined && this.relayId === undefined;
  }

  /** Whether no flow needs the links, and this host can open them again by itself. */
  get isIdle(): boolean {
    const isOwn = (slot: LinkSlot) => slot.state === "up" && slot.socket.address !== undefined;
    return this.mux?.flowCount === 0 && this.#slots.some(isOwn);
  }

  /**
   * Calls `take` once: with the mux when a link is up, or with `undefined` after `waitMs` or when the peer leaves.
   * @param isBudgeted whether the dials are subject to the retry budget. Links that stay open have no budget.
   */
  whenUp(waitMs: number, take: (mux: Mux | undefined) => void, isBudgeted = false): void {
    const isUrgent = !isBudgeted || this.#options.isKept === true;
    if (this.mux !== undefined) take(this.mux);
    else this.#waiting.add(waitMs, take, isUrgent);
    if (isUrgent) this.#wake(0, TIMERS.redialWakeMs);
  }

  /** Whether a flow uses the session, or waits for it. */
  get hasFlows(): boolean {
    return this.#session.mux.flowCount + this.#waiting.size > 0;
  }

  close(reason: string): void {
    this.#isClosed = true;
    this.#renewal.stop();
    this.reserve.take()?.close();
    this.#waiting.answer(undefined);
    for (const at of this.#slots.keys()) this.#closeSlot(at, reason);
    this.#session.close(reason);
  }

  #newSession(): Session {
    this.#hasJoined = false;
    this.#messageChannels = 0;
    return new Session({
      id: this.#options.network.randomId(SESSION_ID_BYTES),
      clock: this.#clock,
      memory: this.#options.memory,
      isKept: this.#options.isKept === true,
      profile: () => profileOf(this.#peer),
      onGoaway: () => this.#options.onGoaway?.(),
      onCrowded: (channels) => {
        this.#messageChannels = Math.max(this.#messageChannels, channels);
        this.useUplinks(this.#uplinks);
      },
      onAbort: (request) => this.#options.onAbort?.(request),
      onClosed: (reason, lost) => {
        this.#replaceSession(reason);
        if (lost.length > 0) this.#options.onLost?.(lost);
      },
    });
  }

  /** Replaces a session that has ended. Its flows are lost. */
  #replaceSession(reason: string): void {
    if (this.#isClosed) return;
    for (const at of this.#slots.keys()) this.#closeSlot(at, reason);
    this.#session = this.#newSession();
    this.#sleep(0, reason);
  }

  #closeSlot(at: number, reason: string): void {
    const slot = this.#slots[at];
    this.#slots[at] = { state: "unused" };
    endSlot(slot, reason);
  }

  #dial(at: number): void {
    const reserve = this.#isOnBestLine(at) ? this.reserve.take() : undefined;
    if (reserve !== undefined) {
      this.#sendPreface(at, reserve);
      return;
    }
    const { network, viaRelays, isReverseOnly } = this.#options;
    // The peer's offers have made the session, so they also bring its further links.
    if (at > 0 && isReverseOnly === true && this.hasOnlyReverse) {
      this.#sleepFor(at, TIMERS.reverseAwaitedMs);
      return;
    }
    const peer = withAddressFirst(this.#peer, this.#address);
    // The first channel may dial from any uplink. The host's routes may offer another path.
    const uplinks = [...new Set([...this.#uplinks.slice(0, at === 0 ? undefined : 1), ROUTED])];
    const dial = this.#isOnBestLine(at)
      ? { network, uplinks, viaRelays: viaRelays?.(peer) ?? [], isRelayFirst: this.#isRelayed }
      : { network, uplinks: [this.#uplinkBySlot[at] ?? ROUTED] };
    const cancel = dialPeer(peer, dial, (result) => {
      if (isDialError(result)) this.#sleep(at, result.error, result.refusedAt);
      else this.#sendPreface(at, result);
    });
    this.#slots[at] = { state: "dialling", cancel };
  }

  /** A channel on the best uplink may take any path to the peer. Other channels must stay on their uplinks. */
  #isOnBestLine(at: number): boolean {
    return isSameUplink(this.#uplinkBySlot[at], this.#uplinks[0]);
  }

  /** Uses a connection for the channel that needs it most. Returns false if no channel needs it. */
  #use(socket: AuthenticatedSocket): boolean {
    const missing = this.#slots.findIndex((slot, at) => isDown(slot) && this.#isOnBestLine(at));
    const isFree = ({ state }: LinkSlot, at: number) =>
      state === "unused" && !this.#uplinkBySlot[at] && roleOf(at) === "bulk";
    const isLine = socket.kind === "line" && this.#hasJoined;
    const at = missing >= 0 ? missing : this.#slots.findIndex(isLine ? isFree : (slot) => improves(socket, slot));
    const slot = this.#slots[at];
    if (slot === undefined || this.#isClosed) return false;
    if (isDown(slot)) endSlot(slot, "");
    this.#sendPreface(at, socket);
    return true;
  }

  #dialBetter(done: (result: AuthenticatedSocket | DialError) => void): (() => void) | undefined {
    if (this.#isClosed || !this.#slots.some(isReplaceable)) return undefined;
    const isShared = this.#slots.some((slot) => slot.state === "up" && slot.socket.isShared && !slot.isOutdated);
    const peer = withAddressFirst(isShared ? { ...this.#peer, sharedPorts: [] } : this.#peer, this.#address);
    const uplink = this.#uplinkBySlot[this.#slots.findIndex(isReplaceable)] ?? ROUTED;
    return dialPeer(peer, { network: this.#options.network, uplinks: [...new Set([uplink, ROUTED])] }, done);
  }

  /** Moves a channel to a new direct link. Existing links to the same address are just as good, and stay. */
  #replace(socket: AuthenticatedSocket): void {
    for (const slot of this.#slots)
      if (slot.state === "up" && slot.socket.where === socket.where) slot.isOutdated = false;
    if (!this.#use(socket)) socket.close();
  }

  /** Sends the preface for a channel. If the channel has a link, the new link replaces it. */
  #sendPreface(at: number, socket: AuthenticatedSocket): void {
    const session = this.#session;
    let hasReplied = false;
    const link: PeerLink = socket.open({
      prefaceBytes: REPLY_BYTES,
      onPreface: (bytes) => {
        hasReplied = true;
        cancelTimeout();
        return this.#receiveReply(at, link, socket, session, bytes);
      },
      onClosed: (reason) => {
        cancelTimeout();
        session.lose(link);
        const meaning = hasReplied ? reason : "it closed the link; it does not know this host's certificate (yet)";
        if (hasLink(this.#slots[at], link)) this.#sleep(at, `${socket.where}: ${meaning}`);
      },
    });
    const cancelTimeout = this.#clock.after(TIMERS.prefaceReplyMs, () => link.close("no reply to the preface"));
    this.#slots[at] = { state: "joining", link };
    const { id } = session;
    const { worker } = this.#options;
    const preface = { sessionId: id, worker, channel: at, isResumed: this.#hasJoined, received: session.leave(at) };
    link.write(encodePreface(preface));
  }

  /** @throws ProtocolError */
  #receiveReply(at: number, link: PeerLink, socket: AuthenticatedSocket, session: Session, bytes: Buffer): Receiver {
    const reply = decodeReply(bytes);
    this.#failuresBySlot[at] = 0;
    this.#isRelayed = socket.relayId !== undefined;
    if (reply.type === "joined") {
      const receive = session.join(at, link, reply.received);
      this.#slots[at] = { state: "up", link, socket, isOutdated: false };
      this.#address = socket.address ?? this.#address;
      if (!this.#hasJoined && this.#address === undefined && this.#options.isReverseOnly !== true)
        confirmAddress(this.#peer, link.remoteAddress, this.#options.network, (address) => {
          this.#address ??= address;
        });
      for (const twin of twinsOf(at, this.#slots, this.#uplinkBySlot))
        this.#closeSlot(twin, "its uplink has another link");
      this.#joined();
      return receive;
    }
    if (reply.type === "lost") session.close("the peer was restarted");
    else {
      this.#misdials = (this.#misdials + 1) % MAX_MISDIALS;
      const isExhausted = this.#misdials === 0;
      if (isExhausted && !this.#hasJoined) throw new ProtocolError("none of the peer's workers serves this worker");
      // If the session still has a link, it is alive, and the dials only missed its worker.
      if (isExhausted && session.hasLink) this.#sleep(at, "none of the dials reached the session's worker");
      else if (isExhausted) session.close("none of the peer's workers has this session");
      else {
        this.#slots[at] = { state: "unused" };
        if (this.#uplinkBySlot[at] !== undefined) this.#dial(at);
      }
    }
    link.close("it leads to another worker");
    return () => {};
  }

  #joined(): void {
    this.#hasJoined = true;
    this.#misdials = 0;
    this.#outage.end();
    this.useUplinks(this.#uplinks);
    this.#renewal.start();
    if (this.mux === undefined) return;
    this.#options.onUp?.(this.mux);
    this.#waiting.answer(this.mux);
  }

  /** Dials the missing links. Only the first link is dialled until the peer has answered. */
  #dialMissing(): void {
    for (const [at, uplink] of this.#uplinkBySlot.slice(0, this.#hasJoined ? undefined : 1).entries())
      if (uplink !== undefined && !this.#isClosed && this.#slots[at]?.state === "unused") {
        const awaitsOffer = this.#options.isReverseOnly === true && this.#address === undefined && this.reserve.isEmpty;
        if (awaitsOffer) this.#sleepFor(at, TIMERS.reverseAwaitedMs);
        else this.#dial(at);
      }
  }

  #sleep(at: number, error: string, refusedAt: readonly string[] = []): void {
    if (this.#isClosed) return;
    // If only reverse links have worked, the peer's private addresses may belong to other hosts here.
    const isRefused =
      this.#address === undefined ? !this.#hasJoined && refusedAt.length > 0 : refusedAt.includes(this.#address);
    // An address that has never answered may belong to a NAT. The peer then needs time to offer a reverse link.
    const graceMs = this.#address === undefined ? TIMERS.reverseDialLongestMs : 0;
    if (this.#slots[at]?.state === "up" && this.openCount === 1) this.#options.onDown?.();
    this.#slots[at] = { state: "unused" };
    if (this.openCount === 0)
      this.#outage.note(error, isRefused ? graceMs : TIMERS.sessionResumeMs, this.#clock.nowMs());
    if (this.#uplinkBySlot[at] === undefined) return;
    const failures = this.#failuresBySlot[at] ?? 0;
    this.#failuresBySlot[at] = failures + 1;
    const isAwaited = this.#session.mux.flowCount > 0 || this.#waiting.isUrgent;
    const { random, retries } = this.#options.network;
    const delayMs = redialDelayMs(this.#peer, failures, isAwaited, random());
    if (isAwaited || this.#options.isKept === true) this.#sleepFor(at, delayMs);
    else {
      const cancel = retries.after(delayMs, failures, () => this.#dial(at));
      this.#slots[at] = { state: "sleeping", cancel, wakesAt: Number.POSITIVE_INFINITY };
    }
  }

  #sleepFor(at: number, delayMs: number): void {
    const cancel = this.#clock.after(delayMs, () => this.#dial(at));
    this.#slots[at] = { state: "sleeping", cancel, wakesAt: this.#clock.nowMs() + delayMs };
  }

  #wake(at: number, delayMs: number): void {
    const slot = this.#slots[at];
    if (slot?.state !== "sleeping" || slot.wakesAt - this.#clock.nowMs() <= delayMs) return;
    slot.cancel();
    this.#sleepFor(at, delayMs);
  }
}

/** The flows that wait for a peer's first link. */
class MuxWaiters {
  readonly #clock: Clock;
  /** Each function removes itself when it is called. */
  readonly #isUrgentByAnswer = new Map<(mux: Mux | undefined) => void, boolean>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#isUrgentByAnswer.size;
  }

  get isUrgent(): boolean {
    return [...this.#isUrgentByAnswer.values()].includes(true);
  }

  /** Calls `take` once: with the next answer, or with `undefined` after `waitMs`. */
  add(waitMs: number, take: (mux: Mux | undefined) => void, isUrgent: boolean): void {
    const answer = (result: Mux | undefined): void => {
      cancel();
      if (this.#isUrgentByAnswer.delete(answer)) take(result);
    };
    const cancel = this.#clock.after(waitMs, () => answer(undefined));
    this.#isUrgentByAnswer.set(answer, isUrgent);
  }

  answer(mux: Mux | undefined): void {
    for (const answer of [...this.#isUrgentByAnswer.keys()]) answer(mux);
  }
}
