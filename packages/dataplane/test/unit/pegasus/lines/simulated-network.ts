import { createHash } from "node:crypto";
import type { Clock } from "../../../../src/pegasus/flows/clock.ts";
import type { PeerLink, Receiver } from "../../../../src/pegasus/flows/lane.ts";
import type { AuthenticatedSocket, LinkHandlers, LinkKind } from "../../../../src/pegasus/peers/network.ts";

/** Simulates time, randomness, and TCP connections over WAN paths that can fail. */

export interface Line {
  /**
   * Whether the next write is lost. A lost write arrives a round trip later, and delays the later writes on its
   * connection.
   */
  readonly isLost?: () => boolean;
  /** Whether the links report no loss, so that the session opens no message channels. */
  readonly hidesLoss?: boolean;
  readonly roundTripMs: number;
  readonly mbit: number;
  /** The directions in which nothing arrives: 0 from the entry, 1 from the exit. */
  dead: number[];
}

export function randomFrom(seed: number): (below: number) => number {
  let state = createHash("sha256").update(String(seed)).digest().readUInt32BE();
  return (below) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}

export class Time implements Clock {
  #now = 0;
  readonly #tasks: { at: number; task: (() => void) | undefined }[] = [];
  nowMs = () => this.#now;
  defer: Clock["defer"] = (task, until) => void this.after(until === "delayed" ? 2 : 0.01, task);
  after: Clock["after"] = (ms, task) => {
    const entry: { at: number; task: (() => void) | undefined } = { at: this.#now + ms, task };
    this.#tasks.splice(this.#tasks.findLastIndex(({ at }) => at > entry.at) + 1, 0, entry);
    return () => {
      entry.task = undefined;
    };
  };

  run(ms: number, isDone = () => false): void {
    const until = this.#now + ms;
    while ((this.#tasks.at(-1)?.at ?? Number.POSITIVE_INFINITY) <= until && !isDone()) {
      const next = this.#tasks.pop();
      this.#now = next?.at ?? until;
      next?.task?.();
    }
    if (!isDone()) this.#now = until;
  }
}

const RETRY_MS = 200;
/** TCP gives up when data or a keep-alive has had no answer for this long. */
const TIMEOUT_MS = 8000;

export interface Wire {
  readonly time: Time;
  readonly line: Line;
  /** The time at which each direction of the path finishes sending its queued data. */
  readonly freeAt: number[];
  readonly count: { bytes: number };
  readonly kind: LinkKind;
  /** The entry's address and the exit's address. */
  readonly addresses: readonly [string, string];
}

/**
 * Both ends of a connection. Data sent while the path is down arrives when the path recovers, unless the connection
 * has timed out.
 */
export function connectionPair(wire: Wire) {
  const { time, line, freeAt } = wire;
  const endAt = (from: 0 | 1) => {
    const other = () => ends[from === 0 ? 1 : 0];
    const queue: (() => void)[] = [];
    let arrivesAt = 0;
    let isOpen = true;
    let receive: Receiver | undefined;
    let onClosed: LinkHandlers["onClosed"] | undefined;
    const deliver = (): void => {
      if (!line.dead.includes(from)) for (const task of queue.splice(0)) task();
      else if (isOpen) time.after(RETRY_MS, deliver);
    };
    const send = (task: () => void, afterMs = 0): void => {
      arrivesAt = Math.max(arrivesAt, time.nowMs() + afterMs + line.roundTripMs / 2) + 1e-6;
      time.after(arrivesAt - time.nowMs(), () => queue.push(task) === 1 && deliver());
    };
    const close = (reason: string): void => {
      if (!isOpen) return;
      isOpen = false;
      send(() => other().close("the other side closed it"));
      onClosed?.(reason);
    };
    const keepAlive = (silentMs: number): void => {
      if (silentMs >= TIMEOUT_MS) close("ETIMEDOUT");
      else if (line.dead.length === 0 && !other().isOpen()) send(() => close("ECONNRESET"), line.roundTripMs);
      if (isOpen) time.after(1000, () => keepAlive(line.dead.length > 0 ? silentMs + 1000 : 0));
    };
    time.after(1000, () => keepAlive(0));
    const fingerprint = from === 0 ? "exit" : "entry";
    const localAddress = wire.addresses[from];
    const remoteAddress = wire.addresses[1 - from];
    const link: PeerLink = {
      fingerprint,
      localAddress,
      remoteAddress,
      isRelayed: false,
      segments: { sent: 0, resent: 0 },
      roundTripMs: line.roundTripMs,
      writeBytes: 32 * 1024,
      hasLostPackets: line.isLost !== undefined && line.hidesLoss !== true,
      write: (bytes, written = () => {}) => {
        if (!isOpen) return;
        const copy = Buffer.from(bytes);
        wire.count.bytes += bytes.length;
        freeAt[from] = Math.max(freeAt[from] ?? 0, time.nowMs()) + bytes.length / (line.mbit * 125);
        const waitMs = (freeAt[from] ?? 0) - time.nowMs();
        send(() => other().receive(copy), waitMs + (line.isLost?.() ? 1.25 * line.roundTripMs : 0));
        const takeNext = (): void => void (line.dead.length > 0 && isOpen ? time.after(RETRY_MS, takeNext) : written());
        time.after(Math.max(0.01, waitMs - 5), takeNext);
      },
      end: () => send(() => other().close("the other side closed it")),
      close,
    };
    const connection: AuthenticatedSocket = {
      kind: wire.kind,
      fingerprint,
      where: String(remoteAddress),
      open: (handlers) => {
        onClosed = handlers.onClosed;
        // A preface is a write of its own, and writes arrive whole.
        receive = (preface) => {
          receive = handlers.onPreface(preface);
        };
        return link;
      },
      hold: (closed) => {
        onClosed = closed;
      },
      close: () => close("closed"),
    };
    return { connection, send, close, isOpen: () => isOpen, receive: (bytes: Buffer) => isOpen && receive?.(bytes) };
  };
  const ends: readonly [End, End] = [endAt(0), endAt(1)];
  return ends;
}

interface End {
  readonly connection: AuthenticatedSocket;
  /** Runs the task at the time when a packet sent now would arrive. */
  send(task: () => void): void;
  close(reason: string): void;
  isOpen(): boolean;
  receive(bytes: Buffer): void;
}
