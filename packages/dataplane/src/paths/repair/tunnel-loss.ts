/** Detects lost tunnel packets by comparing this host's count of sent packets with the peer's count of received packets. Pure. */

/** A larger drop in the missing count means that a counter was reset. */
const MOST_OVERTAKEN = 50;

export class TunnelLoss {
  #missing: { readonly latest: number; readonly confirmed: number } | undefined;

  /**
   * Takes the difference between the two counters at a probe. A probe can overtake tunnel packets, so a packet counts as lost
   * only if it is missing at two consecutive probes.
   * @returns whether another packet has been lost.
   */
  compare(missing: number): boolean {
    const { latest = missing, confirmed = missing } = this.#missing ?? {};
    const missingTwice = Math.min(latest, missing);
    const wasReset = missingTwice < confirmed - MOST_OVERTAKEN;
    this.#missing = { latest: missing, confirmed: wasReset ? missingTwice : Math.max(confirmed, missingTwice) };
    return missingTwice > confirmed;
  }
}
