/** Connects a pure node to a store, a transport and a clock. */

import type { Now } from "../base/time.ts";
import type { PeerId } from "../identity/id.ts";
import type { ClusterNode, Step } from "../node/contract/cluster-node.ts";
import type { Notice } from "../node/contract/effect.ts";
import type { Input, LinkId } from "../node/contract/input.ts";
import { isRestriction } from "../registry/merge.ts";
import { recordKey, type SignedRecord } from "../registry/record.ts";
import { EffectExecutor } from "./effect-executor.ts";
import {
  type Clock,
  type Log,
  type Store,
  type StoredState,
  StoreError,
  type Transport,
  type TransportEvent,
} from "./ports.ts";

/** The parts of a driver. */
export interface DriverOptions<State extends StoredState = StoredState> {
  /** This peer's id. */
  readonly self: PeerId;
  /** Creates a node from the stored state. `startedAt` is the current time. Each new node needs a new boot id. */
  readonly createNode: (stored: State, startedAt: Now) => ClusterNode;
  readonly store: Store<State>;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly log: Log;
  /** Called after all effects of a step, once the changes are on disk. It may feed another input. */
  readonly onNotice: (notice: Notice) => void;
}

const RETRY_STORAGE_MS = 5_000;

/**
 * Marks the inputs that come from operators, who rely on the result. These inputs do not reach the node while the store
 * refuses writes.
 */
const IS_OPERATORS_INPUT: Readonly<Record<Input["type"], boolean>> = {
  write: true,
  delete: true,
  join: true,
  license: true,
  shown: false,
  leave: true,
  decide: true,
  move: true,
  merge: false,
  open: false,
  call: false,
  answer: false,
  sync: false,
  probe: false,
  path_works: false,
  paths_watched: false,
  wake: false,
  opened: false,
  dial_failed: false,
  received: false,
  closed: false,
};

/**
 * Feeds a node one input at a time and executes its effects in order. For an operator's input, `feed` returns once the
 * changes are on disk and sent, if the store can block. Other inputs do not wait for the disk.
 *
 * If the store fails completely, the peer goes silent: it closes its links and recreates its node from the stored
 * state, so that it holds nothing that a restart would lose. It refuses writes until the disk works again.
 * Restrictions, such as deletions and revocations, are the exception: they take effect even if they cannot be stored.
 */
export class Driver<State extends StoredState = StoredState> {
  readonly #options: DriverOptions<State>;
  #node: ClusterNode;
  #storageError: StoreError | undefined;
  /** When the timer fires, by the monotonic clock. Never later than the node's `wakeAt`. */
  #timerAt = Number.POSITIVE_INFINITY;
  #cancelWake: (() => void) | undefined;
  #cancelRetry: (() => void) | undefined;
  readonly #executor: EffectExecutor;
  readonly #openLinks = new Set<LinkId>();
  /** Restrictions that the node held, but that were not stored when the store failed. */
  #unsaved: readonly SignedRecord[] = [];
  #isFeeding = false;
  #isStopped = false;

  constructor(options: DriverOptions<State>) {
    this.#options = options;
    this.#executor = new EffectExecutor({ ...options, onFailure: (error) => this.#fallSilent(error) });
    this.#node = this.#createNode();
  }

  get node(): ClusterNode {
    return this.#node;
  }

  /** The reason why operators' writes are refused at the moment. Absent while the disk works. */
  get storageError(): StoreError | undefined {
    return this.#storageError ?? this.#options.store.refusal;
  }

  start(): void {
    this.#options.transport.start((event) => this.#onTransport(event));
    this.feed({ type: "wake" });
  }

  /**
   * Feeds an input and executes its effects. For an operator's input, the effects are complete on return. A step with a
   * rejection has changed nothing. Throws StoreError if the change cannot be stored. In that case nothing has changed
   * either, unless the input is a deletion or a revocation: these take effect anyway, and the error says so.
   */
  feed(input: Input): Step {
    if (this.#isFeeding) throw new Error("an input was fed while another was being executed");
    const isRestricting = restricts(input);
    const refusal = this.#storageError ?? (IS_OPERATORS_INPUT[input.type] ? this.#options.store.refusal : undefined);
    if (refusal !== undefined && !isRestricting) throw refusal;
    this.#isFeeding = true;
    let step: Step;
    let unsaved: StoreError | undefined;
    try {
      step = this.#node.handle(input, this.#now());
      if (isRestricting) unsaved = this.#restrict(step);
      else if (IS_OPERATORS_INPUT[input.type]) this.#executor.executeSync(step.effects);
      else this.#executor.executeAsync(step.effects);
    } catch (error) {
      this.#isFeeding = false;
      if (error instanceof StoreError) this.#fallSilent(error);
      throw error;
    }
    this.#isFeeding = false;
    if (this.#storageError === undefined) this.#scheduleWake();
    this.#executor.deliverNotices();
    if (unsaved === undefined) return step;
    throw new StoreError(
      unsaved.reason,
      `${unsaved.message}; the change is in effect, but this host forgets it if it restarts now`,
      true,
    );
  }

  stop(): void {
    this.#isStopped = true;
    this.#executor.stop();
    this.#cancelWake?.();
    this.#cancelRetry?.();
    this.#options.transport.stop();
  }

  #createNode(): ClusterNode {
    const stored = this.#options.store.load();
    if (this.#unsaved.length === 0) return this.#options.createNode(stored, this.#now());
    const recordByKey = new Map(stored.records.map((record) => [recordKey(record), record]));
    this.#unsaved = this.#unsaved.filter(
      (record) => recordByKey.get(recordKey(record))?.signature !== record.signature,
    );
    for (const record of this.#unsaved) recordByKey.set(recordKey(record), record);
    return this.#options.createNode({ ...stored, records: [...recordByKey.values()] }, this.#now());
  }

  /** Executes a restriction even if it cannot be stored. Returns the store's error in that case. */
  #restrict({ effects, rejection }: Step): StoreError | undefined {
    const storeErrorOf = (execute: () => void) => {
      try {
        execute();
        return undefined;
      } catch (error) {
        if (error instanceof StoreError) return error;
        throw error;
      }
    };
    const unsaved = this.#storageError ?? storeErrorOf(() => this.#executor.executeSync(effects));
    if (unsaved === undefined) return undefined;
    // The store may still be able to keep the change in memory. If so, the peer keeps its links.
    const failure = this.#storageError ?? storeErrorOf(() => this.#executor.executeAsync(effects));
    if (failure !== undefined) {
      this.#executor.executeAsync(effects.filter(({ type }) => type === "send"));
      this.#fallSilent(failure);
    }
    return rejection === undefined ? unsaved : undefined;
  }

  #now(): Now {
    const { clock } = this.#options;
    return { wall: clock.now(), monotonic: clock.elapsedMs() };
  }

  #onTransport(event: TransportEvent): void {
    if (this.#isStopped) return;
    if (event.type === "opened") this.#openLinks.add(event.link);
    if (event.type === "closed") this.#openLinks.delete(event.link);
    if (this.#storageError !== undefined) {
      if (event.type === "opened") this.#options.transport.close(event.link);
      return;
    }
    this.#feedOrLog(event);
  }

  #feedOrLog(input: Input): void {
    try {
      this.feed(input);
    } catch (error) {
      // A StoreError was logged when the peer went silent. Any other error is a bug, which must not end the process.
      if (error instanceof StoreError) return;
      this.#options.log.error("driver.input_failed", { input: input.type, reason: String(error) });
      if ("link" in input) this.#options.transport.close(input.link);
    }
  }

  /** Schedules the next wake. Leaves an earlier timer running, because most inputs move `wakeAt` to a later time. */
  #scheduleWake(): void {
    const { clock } = this.#options;
    const { wakeAt } = this.#node;
    if (this.#isStopped || wakeAt >= this.#timerAt) return;
    this.#cancelWake?.();
    this.#timerAt = wakeAt;
    this.#cancelWake = clock.after(Math.max(wakeAt - clock.elapsedMs(), 1), () => {
      this.#timerAt = Number.POSITIVE_INFINITY;
      if (this.#node.wakeAt <= clock.elapsedMs()) this.#feedOrLog({ type: "wake" });
      else this.#scheduleWake();
    });
  }

  #fallSilent(error: StoreError): void {
    this.#options.log.error("storage.failed", { reason: error.reason, detail: error.message });
    this.#storageError = error;
    this.#executor.clear();
    this.#cancelWake?.();
    this.#timerAt = Number.POSITIVE_INFINITY;
    for (const link of this.#openLinks) this.#options.transport.close(link);
    this.#unsaved = [...this.#node.registry.all()].filter(isRestriction);
    this.#node = this.#createNode();
    if (this.#unsaved.length > 0)
      this.#executor.executeAsync([
        { type: "notify", notice: { type: "applied", records: this.#unsaved, dropped: [] } },
      ]);
    if (!this.#isFeeding) this.#executor.deliverNotices();
    this.#cancelRetry?.();
    this.#cancelRetry = this.#options.clock.after(RETRY_STORAGE_MS, () => this.#retryStorage());
  }

  #retryStorage(): void {
    if (this.#isStopped) return;
    try {
      this.#options.store.probe();
      if (this.#unsaved.length > 0) this.#options.store.write({ records: this.#unsaved });
    } catch {
      this.#cancelRetry = this.#options.clock.after(RETRY_STORAGE_MS, () => this.#retryStorage());
      return;
    }
    this.#storageError = undefined;
    this.#node = this.#createNode();
    this.#options.log.info("storage.recovered");
    this.#feedOrLog({ type: "wake" });
  }
}

/**
 * True if the input only restricts. A rotation alone does not count, because its caller would get an error instead of
 * the new secret.
 */
function restricts(input: Input): boolean {
  if (input.type !== "decide") return input.type === "delete";
  return input.records.every(isRestriction) && input.records.some(({ kind }) => kind !== "rotation");
}
