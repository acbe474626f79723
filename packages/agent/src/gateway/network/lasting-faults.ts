import type { HostFault } from "@arctic/dataplane";

/**
 * How long a fault must last before it is reported. A new link needs a second or two, and detecting a dead peer takes
 * about this long.
 */
const LASTING_MS = 4_000;

/** Tracks the data plane's faults, and exposes those that have persisted. */
export class LastingFaults {
  #sinceByKey = new Map<string, number>();
  #lasting: readonly HostFault[] = [];

  get all(): readonly HostFault[] {
    return this.#lasting;
  }

  update(faults: readonly HostFault[], nowMs: number): void {
    const keyOf = ({ code, peer_id }: HostFault) => `${code} ${peer_id}`;
    const since = new Map(faults.map((one) => [keyOf(one), this.#sinceByKey.get(keyOf(one)) ?? nowMs]));
    this.#sinceByKey = since;
    this.#lasting = faults.filter((one) => nowMs - (since.get(keyOf(one)) ?? nowMs) >= LASTING_MS);
  }
}
