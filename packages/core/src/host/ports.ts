import type { Millis } from "../base/time.ts";
import type { License } from "../license/license.ts";
import type { Effect, NodeFlags } from "../node/contract/effect.ts";
import type { Input, LinkId } from "../node/contract/input.ts";
import type { RecordKey, SignedRecord } from "../registry/record.ts";
import type { PeerBookEntry } from "../trust/peer-book.ts";

/** The two clocks of a host, and its timers. */
export interface Clock {
  /** Milliseconds since the Unix epoch. Jumps when the host's clock is set. */
  now(): Millis;
  /** Milliseconds since an arbitrary instant. Never goes back. */
  elapsedMs(): Millis;
  /** Calls back once after the delay. Returns a function that cancels it. */
  after(delayMs: Millis, callback: () => void): () => void;
}

/** Logs one line for each event. `event` is the event's name. Fields never contain a secret. */
export interface Log {
  info(event: string, fields?: Readonly<Record<string, unknown>>): void;
  error(event: string, fields?: Readonly<Record<string, unknown>>): void;
}

/** The state that a node restores from its last run. */
export interface StoredState {
  readonly records: readonly SignedRecord[];
  readonly book: readonly PeerBookEntry[];
  readonly flags: NodeFlags;
  readonly license: License | undefined;
}

/**
 * Changes that are stored together or not at all. `license` and `flags` replace the stored ones. Records and book entries are
 * added, or replaced by key.
 */
export interface Change {
  readonly records?: readonly SignedRecord[];
  readonly drop?: readonly RecordKey[];
  readonly book?: readonly PeerBookEntry[];
  readonly license?: License;
  readonly flags?: NodeFlags;
}

/** A node's persistent state. Only one process may open it. */
export interface Store<State extends StoredState = StoredState> {
  /** The reason why operators' writes are refused at the moment. Absent while the disk works. */
  readonly refusal: StoreError | undefined;
  load(): State;
  /**
   * Returns once the change and all writes before it would survive a power cut. Throws StoreError. Then nothing has changed,
   * unless only the sync to disk failed: `load` may then return the change. A store that cannot block leaves this method out.
   */
  commit?(change: Change): void;
  /** Like `commit`, but returns before the sync to disk. The change survives a power cut after `flush`. */
  write(change: Change): void;
  /** Resolves once all earlier writes would survive a power cut. Rejects with StoreError. */
  flush(): Promise<void>;
  /** Throws StoreError if a write would fail now. */
  probe(): void;
}

/** The store could not write. */
export class StoreError extends Error {
  override readonly name = "StoreError";
  /** `full`: the disk has no space. `failed`: any other reason. */
  readonly reason: "full" | "failed";
  /** True if the change took effect although it is not stored. */
  readonly isInEffect: boolean;

  constructor(reason: "full" | "failed", message: string, isInEffect = false) {
    super(message);
    this.reason = reason;
    this.isInEffect = isInEffect;
  }
}

/** An event of a connection, in the form of core's inputs. */
export type TransportEvent = Extract<Input, { type: "opened" | "dial_failed" | "received" | "closed" }>;

/** A request for a connection: the effect `dial`. */
export type DialRequest = Omit<Extract<Effect, { type: "dial" }>, "type">;

/**
 * Opens links and carries their messages. Events arrive one at a time, in order for each link, and never during a call of
 * these methods. Every dial ends with one `opened` or one `dial_failed`. Every opened link ends with one `closed`, even if
 * this side closed it. After `close`, the link receives nothing more.
 */
export interface Transport {
  /** Sets the listener for all events. Call it once, before all other methods. */
  start(listener: (event: TransportEvent) => void): void;
  dial(request: DialRequest): void;
  /** Sends a message. Drops the link if its send buffer exceeds the limit. */
  send(link: LinkId, text: string): void;
  close(link: LinkId): void;
  /** Closes all links. No event follows. */
  stop(): void;
}
