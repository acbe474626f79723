import { MAX_FLOWS, type Mux } from "../flows/mux.ts";
import type { OpenRequest } from "../frames/frame.ts";

/** Takes the lost connections of a retired worker, for a current worker to report. */
export type HandOver = (fingerprint: string, requests: readonly OpenRequest[]) => void;

/**
 * Remembers the connections that ended with a session, until another session with the same peer is up. If that peer has
 * rebooted, it has forgotten these connections, and its clients or servers are still waiting on them.
 */
export class LostConnections {
  readonly #requestsByFingerprint = new Map<string, readonly OpenRequest[]>();

  /** Keeps the newest connections, as many as one session can hold. */
  add(fingerprint: string, requests: readonly OpenRequest[]): void {
    if (requests.length === 0) return;
    const known = this.#requestsByFingerprint.get(fingerprint) ?? [];
    this.#requestsByFingerprint.set(fingerprint, [...known, ...requests].slice(-MAX_FLOWS));
  }

  has(fingerprint: string): boolean {
    return this.#requestsByFingerprint.has(fingerprint);
  }

  /** Returns the connections by the peer's fingerprint, and forgets them. */
  takeAll(): [string, readonly OpenRequest[]][] {
    const all = [...this.#requestsByFingerprint];
    this.#requestsByFingerprint.clear();
    return all;
  }

  /** Reports the connections to the peer, and forgets them. */
  report(fingerprint: string, mux: Pick<Mux, "abort">): void {
    for (const request of this.#requestsByFingerprint.get(fingerprint) ?? []) mux.abort(request);
    this.#requestsByFingerprint.delete(fingerprint);
  }

  /** Forgets the connections of the peers that have left the plan. */
  keepOnly(isKnown: (fingerprint: string) => boolean): void {
    for (const fingerprint of this.#requestsByFingerprint.keys())
      if (!isKnown(fingerprint)) this.#requestsByFingerprint.delete(fingerprint);
  }
}
