import { randomBytes } from "node:crypto";
import type { PegasusPeer } from "../contract.ts";
import { ProtocolError } from "../flows/frame.ts";
import type { MemoryBudget } from "../flows/memory-budget.ts";
import type { Mux } from "../flows/mux.ts";
import type { TlsIdentity } from "./certificate.ts";
import { type Attempt, type Dialled, dialPeer, isDialError } from "./dial.ts";
import { PegasusLink, type Receiver } from "./link.ts";
import { decodeReply, encodePreface, MAX_CHANNELS, REPLY_BYTES, SESSION_ID_BYTES } from "./preface.ts";
import { Session } from "./session.ts";

/**
 * The session with one peer, and its links: one for each channel. The first link is dialled alone, some others after the
 * peer has answered, and the rest when there is bulk traffic. A lost link is dialled again. If the peer dials reverse
 * links, they are used like dialled ones. A link over a relay is replaced as soon as a direct one opens.
 */

export interface PeerLinksOptions {
  readonly identity: TlsIdentity;
  /** The number of this worker. */
  readonly worker: number;
  readonly memory: MemoryBudget;
  /** Called when the peer's data plane is being replaced and asks for a new session. */
  readonly onGoaway?: () => void;
  /** Returns one attempt to reach the peer over each relay. */
  readonly viaRelays?: (peer: PegasusPeer) => readonly Attempt[];
  /** Called when the last link is lost. */
  readonly onDown?: () => void;
}

/** The links that are dialled before there is any bulk traffic. */
const INITIAL_LINKS = 4;
const FIRST_DELAY_MS = 200;
const LONGEST_DELAY_MS = 10_000;
/** The longest delay while flows wait for a link. */
const URGENT_DELAY_MS = 1000;
/** How long to wait for the reply to a preface. Without one, the peer does not know this host's certificate. */
const REPLY_TIMEOUT_MS = 4000;
/** How often {@link closeWhenIdle} checks for flows. */
const IDLE_POLL_MS = 500;
/** The most dials in a row that may reach a worker that does not serve this one. */
const MAX_MISDIALS = 64;
/** How often a peer that is reached over a relay is dialled directly. */
const RENEW_EVERY_MS = 20_000;
const RESERVE_KEEP_ALIVE_MS = 5_000;
/** An error may list every address and relay, so it is cut to this length. */
const MAX_ERROR_LENGTH = 1_000;

type Slot =
  | { state: "unused" }
  | { state: "sleeping"; timer: NodeJS.Timeout; wakesAt: number }
  | { state: "dialling"; cancel: () => void }
  /** The peer has not answered the preface yet. */
  | { state: "joining"; link: PegasusLink }
  | { state: "up"; link: PegasusLink; dialled: Dialled; isOutdated: boolean };

export class PeerLinks {
  readonly #options: PeerLinksOptions;
  #peer: PegasusPeer;
  #session: Session;
  /** Whether the peer has joined the current session. */
  #hasJoined = false;
  /** One for each channel. */
  readonly #slots: Slot[] = Array.from({ length: MAX_CHANNELS }, () => ({ state: "unused" }));
  readonly #failuresBySlot: number[] = [];
  /** The callers of {@link whenUp}. Each function removes itself when it is called. */
  readonly #waiting = new Set<(mux: Mux | undefined) => void>();
  /** A reverse link that no channel needs yet. */
  #reserve: Dialled | undefined;
  /** The address that answered last. */
  #address: string | undefined;
  /** Whether the last answer came over a relay. */
  #isRelayed = false;
  #renewal: { readonly cancel: () => void } | undefined;
  #misdials = 0;
  #lastError: string | undefined;
  #isClosed = false;
  #idleTimer: NodeJS.Timeout | undefined;

  constructor(peer: PegasusPeer, options: PeerLinksOptions) {
    this.#peer = peer;
    this.#options = options;
    this.#session = this.#newSession();
    this.#dial(0);
  }

  get peer(): PegasusPeer {
    return this.#peer;
  }

  get openCount(): number {
    return this.#slots.filter(({ state }) => state === "up").length;
  }

  /** The path to the peer as the kernel sees it. Undefined while no link is up. */
  get path(): { readonly roundTripMs: number; readonly sent: number; readonly resent: number } | undefined {
    const up = this.#slots.flatMap((slot) => (slot.state === "up" ? [slot.link] : []));
    const [first] = up;
    if (first === undefined) return undefined;
    const sum = (key: "sent" | "resent") => up.reduce((total, { segments }) => total + segments[key], 0);
    return { roundTripMs: first.roundTripMs, sent: sum("sent"), resent: sum("resent") };
  }

  /** The last error; undefined while a link is up. */
  get lastError(): string | undefined {
    return this.openCount > 0 ? undefined : this.#lastError?.slice(0, MAX_ERROR_LENGTH);
  }

  /** The relay that carries a link; undefined if all are direct or down. */
  get relayId(): string | undefined {
    for (const slot of this.#slots)
      if (slot.state === "up" && slot.dialled.relayId !== undefined) return slot.dialled.relayId;
    return undefined;
  }

  /**
   * Applies the peer's new record. If its addresses or port have changed, missing links are dialled at once. Open links
   * stay until the peer has answered at its present address.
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
    this.#renewal?.cancel();
    this.#renewal = undefined;
    this.#renew();
  }

  /** Takes a reverse link. Closes it if there is one in reserve already. */
  offer(dialled: Dialled): void {
    if (this.#use(dialled)) return;
    if (this.#reserve !== undefined || this.#isClosed) {
      dialled.socket.destroy();
      return;
    }
    this.#reserve = dialled;
    dialled.socket.on("error", () => {}).setKeepAlive(true, RESERVE_KEEP_ALIVE_MS);
    dialled.socket.once("close", () => {
      if (this.#reserve === dialled) this.#reserve = undefined;
    });
  }

  /** The mux to open flows on; undefined while the first channel has no link. */
  get mux(): Mux | undefined {
    return this.#session.isUp ? this.#session.mux : undefined;
  }

  /** The state of the session for {@link ExitWatch}. Undefined while the first channel has no link. */
  get session(): Pick<Session, "receivedAt" | "roundTripMs" | "lostServiceIds" | "mux"> | undefined {
    return this.#session.isUp ? this.#session : undefined;
  }

  /** Calls `take` once: with the mux when a link is up, or with `undefined` after `waitMs` or when the peer leaves. */
  whenUp(waitMs: number, take: (mux: Mux | undefined) => void): void {
    const { mux } = this;
    if (mux !== undefined) {
      take(mux);
      return;
    }
    const answer = (result: Mux | undefined): void => {
      clearTimeout(timer);
      if (this.#waiting.delete(answer)) take(result);
    };
    const timer = setTimeout(() => answer(undefined), waitMs);
    this.#waiting.add(answer);
    this.#wake(0, FIRST_DELAY_MS / 2);
  }

  /** Closes the links after the last flow of the session, and then calls `closed`. Dials no further session. */
  closeWhenIdle(closed: () => void): void {
    this.#idleTimer = setInterval(() => {
      if (this.#session.mux.flowCount + this.#waiting.size > 0) return;
      this.close("its flows have ended");
      closed();
    }, IDLE_POLL_MS).unref();
  }

  close(reason: string): void {
    clearInterval(this.#idleTimer);
    this.#isClosed = true;
    this.#renewal?.cancel();
    this.#reserve?.socket.destroy();
    for (const answer of [...this.#waiting]) answer(undefined);
    for (const at of this.#slots.keys()) this.#closeSlot(at, reason);
    this.#session.close(reason);
  }

  #newSession(): Session {
    this.#hasJoined = false;
    return new Session({
      id: randomBytes(SESSION_ID_BYTES).toString("hex"),
      memory: this.#options.memory,
      onGoaway: () => this.#options.onGoaway?.(),
      onClosed: (reason) => this.#replaceSession(reason),
    });
  }

  /** Replaces a session that has ended. Its flows are lost. */
  #replaceSession(reason: string): void {
    if (this.#isClosed) return;
    this.#lastError = reason;
    for (const at of this.#slots.keys()) this.#closeSlot(at, reason);
    this.#session = this.#newSession();
    this.#sleep(0, reason);
  }

  #closeSlot(at: number, reason: string): void {
    const slot = this.#slots[at];
    this.#slots[at] = { state: "unused" };
    if (slot?.state === "sleeping") clearTimeout(slot.timer);
    else if (slot?.state === "dialling") slot.cancel();
    else if (slot?.state === "joining" || slot?.state === "up") slot.link.close(reason);
  }

  #dial(at: number): void {
    const reserve = this.#reserve;
    if (reserve !== undefined) {
      this.#reserve = undefined;
      this.#sendPreface(at, reserve);
      return;
    }
    const { identity, viaRelays } = this.#options;
    const peer = this.#dialledPeer();
    const dial = { identity, viaRelays: viaRelays?.(peer) ?? [], isRelayFirst: this.#isRelayed };
    const cancel = dialPeer(peer, dial, (result) => {
      if (isDialError(result)) this.#sleep(at, result.error);
      else this.#sendPreface(at, result);
    });
    this.#slots[at] = { state: "dialling", cancel };
  }

  /** The peer, with its last working address first. */
  #dialledPeer(): PegasusPeer {
    const { addresses } = this.#peer;
    const first = this.#address;
    if (first === undefined || !addresses.includes(first)) return this.#peer;
    return { ...this.#peer, addresses: [first, ...addresses.filter((address) => address !== first)] };
  }

  /** Uses a connection for the channel that needs it most. Returns false if none does. */
  #use(dialled: Dialled): boolean {
    const isDown = ({ state }: Slot) => state === "sleeping" || state === "dialling";
    const missing = this.#slots.findIndex(isDown);
    const at = missing >= 0 ? missing : this.#slots.findIndex(isReplaceable);
    const slot = this.#slots[at];
    if (slot === undefined || this.#isClosed) return false;
    if (slot.state === "sleeping") clearTimeout(slot.timer);
    else if (slot.state === "dialling") slot.cancel();
    this.#sendPreface(at, dialled);
    return true;
  }

  /** Looks for a better path while links run over a relay or to an address that the peer may have left. */
  #renew(): void {
    if (this.#isClosed || this.#renewal !== undefined || !this.#slots.some(isReplaceable)) return;
    const renewal = { cancel: (): void => {} };
    this.#renewal = renewal;
    renewal.cancel = dialPeer(this.#dialledPeer(), { identity: this.#options.identity }, (result) => {
      if (!isDialError(result)) {
        this.#renewal = undefined;
        this.#replace(result);
        this.#renew();
        return;
      }
      const timer = setTimeout(() => {
        this.#renewal = undefined;
        this.#renew();
      }, RENEW_EVERY_MS).unref();
      renewal.cancel = () => clearTimeout(timer);
    });
  }

  /** Moves a channel to a new direct link. Links to the same address are as good as that one, and stay. */
  #replace(dialled: Dialled): void {
    for (const slot of this.#slots)
      if (slot.state === "up" && slot.dialled.where === dialled.where) slot.isOutdated = false;
    if (!this.#use(dialled)) dialled.socket.destroy();
  }

  /** Sends the preface for a channel. If the channel has a link, the new one takes its place. */
  #sendPreface(at: number, dialled: Dialled): void {
    const session = this.#session;
    let hasReplied = false;
    const link: PegasusLink = new PegasusLink({
      socket: dialled.socket,
      fingerprint: this.#peer.tlsFingerprint,
      prefaceBytes: REPLY_BYTES,
      onPreface: (bytes) => {
        hasReplied = true;
        clearTimeout(timer);
        return this.#receiveReply(at, link, dialled, session, bytes);
      },
      onClosed: (_, reason) => {
        clearTimeout(timer);
        session.lose(link);
        const meaning = hasReplied ? reason : "it closed the link; it does not know this host's certificate (yet)";
        if (this.#isLinkOf(at, link)) this.#sleep(at, `${dialled.where}: ${meaning}`);
      },
    });
    const timer = setTimeout(() => link.close("no reply to the preface"), REPLY_TIMEOUT_MS);
    this.#slots[at] = { state: "joining", link };
    const [{ id }, { worker }] = [session, this.#options];
    const preface = { sessionId: id, worker, channel: at, isResumed: this.#hasJoined, received: session.leave(at) };
    link.write(encodePreface(preface));
  }

  /** @throws ProtocolError */
  #receiveReply(at: number, link: PegasusLink, dialled: Dialled, session: Session, bytes: Buffer): Receiver {
    const reply = decodeReply(bytes);
    this.#failuresBySlot[at] = 0;
    this.#isRelayed = dialled.relayId !== undefined;
    if (reply.type === "joined") {
      const receive = session.join(at, link, reply.received);
      this.#slots[at] = { state: "up", link, dialled, isOutdated: false };
      this.#address = dialled.address ?? this.#address;
      this.#joined();
      if (at === 0) return receive;
      // Bulk data, or an ACK of it.
      return (chunk) => {
        this.#dialUpTo(MAX_CHANNELS);
        receive(chunk);
      };
    }
    if (reply.type === "lost") session.close("the peer was restarted");
    else {
      this.#misdials = (this.#misdials + 1) % MAX_MISDIALS;
      const isExhausted = this.#misdials === 0;
      if (isExhausted && !this.#hasJoined) throw new ProtocolError("none of the peer's workers serves this worker");
      // With a link, the session lives, and the dials only missed its worker.
      if (isExhausted && session.hasLink) this.#sleep(at, "none of the dials reached the session's worker");
      else if (isExhausted) session.close("none of the peer's workers has this session");
      else {
        this.#slots[at] = { state: "unused" };
        this.#dial(at);
      }
    }
    link.close("it leads to another worker");
    return () => {};
  }

  #joined(): void {
    this.#hasJoined = true;
    this.#misdials = 0;
    this.#dialUpTo(INITIAL_LINKS);
    this.#renew();
    const { mux } = this;
    if (mux !== undefined) for (const answer of [...this.#waiting]) answer(mux);
  }

  #dialUpTo(count: number): void {
    for (let at = 0; at < count; at += 1) if (this.#slots[at]?.state === "unused") this.#dial(at);
  }

  #isLinkOf(at: number, link: PegasusLink): boolean {
    const slot = this.#slots[at];
    return (slot?.state === "joining" || slot?.state === "up") && slot.link === link;
  }

  #sleep(at: number, error: string): void {
    if (this.#isClosed) return;
    this.#lastError = error;
    if (this.#slots[at]?.state === "up" && this.openCount === 1) this.#options.onDown?.();
    const failures = this.#failuresBySlot[at] ?? 0;
    this.#failuresBySlot[at] = failures + 1;
    const isAwaited = this.#session.mux.flowCount > 0 || this.#waiting.size > 0;
    const longestMs = isAwaited ? URGENT_DELAY_MS : LONGEST_DELAY_MS;
    const fullMs = Math.min(longestMs, FIRST_DELAY_MS * 2 ** Math.min(failures, 10));
    this.#sleepFor(at, fullMs * (0.5 + Math.random() / 2));
  }

  #sleepFor(at: number, delayMs: number): void {
    const timer = setTimeout(() => this.#dial(at), delayMs);
    this.#slots[at] = { state: "sleeping", timer, wakesAt: Date.now() + delayMs };
  }

  #wake(at: number, delayMs: number): void {
    const slot = this.#slots[at];
    if (slot?.state !== "sleeping" || slot.wakesAt - Date.now() <= delayMs) return;
    clearTimeout(slot.timer);
    this.#sleepFor(at, delayMs);
  }
}

/** Whether a better link may replace this one. */
function isReplaceable(slot: Slot): boolean {
  return slot.state === "up" && (slot.isOutdated || slot.dialled.relayId !== undefined);
}
