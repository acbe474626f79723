import { systemClock } from "../base/clock.ts";

/** By then, gossip has delivered a record to every agent that it can reach. */
const REMEMBERED_MS = 10_000;
const MAX_RECORDS = 9;

/**
 * Remembers the records that agents have stored for this client's latest writes. Requests name them in `X-Arctic-Seen`,
 * so that another agent behind the same load balancer waits for them before it answers.
 */
export class RecentWrites {
  #records: readonly string[] = [];
  #forgetAt = 0;

  /** Takes the header `X-Arctic-Seen` of a reply. */
  add(header: string | undefined): void {
    if (header === undefined) return;
    this.#records = [...new Set([...this.#current(), ...header.split(",")])].slice(-MAX_RECORDS);
    this.#forgetAt = systemClock.now() + REMEMBERED_MS;
  }

  /** The headers to add to a request. */
  headers(): Record<string, string> {
    const records = this.#current();
    return records.length === 0 ? {} : { "x-arctic-seen": records.join(",") };
  }

  #current(): readonly string[] {
    return systemClock.now() < this.#forgetAt ? this.#records : [];
  }
}
