import {
  type ClusterNode,
  type Crypto,
  checkRecordProof,
  type RecordKey,
  recordKey,
  type SignedRecord,
} from "@arctic/core";
import type { Clock } from "../../base/host/clock.ts";
import type { Log } from "../../base/host/log.ts";

export interface IntegrityScanOptions {
  readonly node: ClusterNode;
  readonly crypto: Crypto;
  readonly clock: Clock;
  readonly log: Log;
}

const SLICE_MS = 3;
/** Together with `SLICE_MS`, this uses less than a tenth of the event loop's time. */
const EVERY_MS = 40;

/**
 * Checks the signatures of all stored records after a start, in small slices. The start itself trusts the records, so that it
 * is fast. An invalid signature means that the database was changed by someone else or is damaged.
 */
export class IntegrityScan {
  readonly #options: IntegrityScanOptions;
  readonly #records: Iterator<SignedRecord>;
  readonly #invalid: RecordKey[] = [];
  #checked = 0;
  #cancel: (() => void) | undefined;

  constructor(options: IntegrityScanOptions) {
    this.#options = options;
    // Check only the existing records. New records are verified when they arrive.
    this.#records = [...options.node.registry.all()].values();
    this.#cancel = options.clock.every(EVERY_MS, () => this.#slice());
  }

  /** The records without a valid signature. */
  get invalid(): readonly RecordKey[] {
    return this.#invalid;
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #slice(): void {
    const { crypto, clock, log } = this.#options;
    const endAtMs = clock.elapsedMs() + SLICE_MS;
    do {
      const { value: record, done } = this.#records.next();
      if (done === true) {
        this.stop();
        log.info("storage.verified", { records: this.#checked, invalid: this.#invalid.length });
        return;
      }
      this.#checked += 1;
      const checked = checkRecordProof(crypto, record);
      if (checked.ok) continue;
      const key = recordKey(record);
      this.#invalid.push(key);
      log.error("storage.record_invalid", { key, version: record.version, reason: checked.rejection.message });
    } while (clock.elapsedMs() < endAtMs);
  }
}
