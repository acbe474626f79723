/** The times of `nftables`. */

/** The lifetimes of the elements in the sets of `endpoint-chains.ts`. */
export const EVIDENCE_MS = 1000;

export const MUTE_MS = 30_000;

export const UDP_TIMEOUTS_TIMING = {
  /** nft 1.0.6 lists a timeout of 30 s, its default, in a form that it cannot load. That would break a saved ruleset. */
  leastSeconds: 31,
};
