import { clock, POLL_MS, sleep, within } from "../base/clock.ts";
import type { Device } from "../device/device.ts";

/**
 * Performs a node's writes in the order of their calls. A write takes effect during its call, unless it follows a long
 * batch, or the node has just restarted: its store may be an old copy, so it first learns which of its records the other
 * nodes hold.
 */
export class WriteQueue {
  readonly #device: Device;
  readonly #waitsAfterRestart: boolean;
  /** Resolves once all writes so far have taken effect or failed. Absent if they have. */
  #last: Promise<void> | undefined;

  /** @param waitsAfterRestart false for shared values, whose stamps decide between an old copy and the others */
  constructor(device: Device, waitsAfterRestart: boolean) {
    this.#waitsAfterRestart = waitsAfterRestart;
    this.#device = device;
  }

  /** Performs each item, and resolves once the changes are saved. If an item fails, the earlier items stay in effect. */
  async write<T>(items: readonly T[], perform: (item: T) => void): Promise<void> {
    const { engine, writes } = this.#device;
    let release: (() => void) | undefined;
    const holdLaterWrites = () => {
      const last = new Promise<void>((resolve) => {
        release = () => {
          if (this.#last === last) this.#last = undefined;
          resolve();
        };
      });
      this.#last = last;
    };
    const earlier = this.#last;
    try {
      if (earlier !== undefined || items.length > 1 || this.#isRecovering()) holdLaterWrites();
      if (earlier !== undefined) await earlier;
      while (this.#isRecovering()) {
        engine.checkRunning();
        await sleep(POLL_MS);
      }
      for (const [at, item] of items.entries()) {
        const pause = at > 0 ? writes.pause() : undefined;
        if (pause !== undefined) await engine.saved().then(() => pause);
        perform(item);
      }
    } finally {
      release?.();
      await writes.saved();
    }
  }

  /** Resolves to true once the writes so far have taken effect or failed, or to false after `withinMs`. */
  async drained(withinMs: number): Promise<boolean> {
    return (
      (await within(
        withinMs,
        Promise.resolve(this.#last).then(() => true),
      )) ?? false
    );
  }

  #isRecovering(): boolean {
    return this.#waitsAfterRestart && this.#device.node.cluster.writesFrom > clock.now() - 1;
  }
}
