/**
 * Decides which packets a path loses. Pure: the caller passes the time, in milliseconds, and the source of randomness.
 */

/** Returns whether a packet that arrives now is lost. */
export type Loss = (now: number) => boolean;

/**
 * Loses a share of the packets. If `burstMs` is 0, losses are independent. Otherwise they come in bursts of that mean
 * length. Bursts and the gaps between them have exponential lengths, as in Gilbert's model.
 */
export function lossModel(share: number, burstMs: number, startsAt: number, random: () => number): Loss {
  if (burstMs === 0 || share === 0 || share >= 1) return () => random() < share;
  const exponential = (mean: number): number => -Math.log(1 - random()) * mean;
  let burst = { from: startsAt, until: startsAt };
  return (now) => {
    while (burst.until <= now) {
      const from = burst.until + exponential((burstMs * (1 - share)) / share);
      burst = { from, until: from + exponential(burstMs) };
    }
    return now >= burst.from;
  };
}
