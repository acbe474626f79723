import type { LinkTraffic } from "../../base/path-reports.ts";

/** Counts the data of flows on a worker's links, for the parent's measure of each path's activity. */

/** The counters that have counted something since the last report. */
const used = new Set<TrafficCounter>();

export function takeLinkTraffic(): LinkTraffic[] {
  return [...used].map((counter) => counter.take());
}

/** The counter of one link. */
export class TrafficCounter {
  readonly #fingerprint: string;
  #sent = 0;
  #received = 0;
  #isInteractive = false;
  #isTunnelOnly = true;

  constructor(fingerprint: string) {
    this.#fingerprint = fingerprint;
  }

  addSent(bytes: number, isInteractive: boolean, isTunnelOnly: boolean): void {
    if (this.#sent === 0) used.add(this);
    this.#sent += bytes;
    this.#isInteractive ||= isInteractive;
    this.#isTunnelOnly &&= isTunnelOnly;
  }

  addReceived(bytes: number, isTunnelOnly: boolean): void {
    if (this.#received === 0) used.add(this);
    this.#received += bytes;
    this.#isTunnelOnly &&= isTunnelOnly;
  }

  take(): LinkTraffic {
    const traffic = {
      fingerprint: this.#fingerprint,
      sent: this.#sent,
      received: this.#received,
      isInteractive: this.#isInteractive,
      isTunnelOnly: this.#isTunnelOnly,
    };
    used.delete(this);
    this.#sent = 0;
    this.#received = 0;
    this.#isInteractive = false;
    this.#isTunnelOnly = true;
    return traffic;
  }
}
