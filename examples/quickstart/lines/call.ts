/** What `programs/call.ts` reports. Times are ms since 1970. A lost packet has no round trip. */
export type Call = { packets: readonly { sent_at: number; round_trip_ms?: number }[] };

export type CallQuality = {
  packets: number;
  lostPercent: number;
  /** The median round-trip time, or NaN if no echo arrived. */
  medianMs: number;
  p95Ms: number;
  /** The longest time without an echo. If the call never recovers, the gap lasts until its last packet. */
  longestGapMs: number;
};

export function qualityOf({ packets }: Call): CallQuality {
  const ascending = (a: number, b: number) => a - b;
  const trips = packets.flatMap(({ round_trip_ms }) => round_trip_ms ?? []).sort(ascending);
  const echoes = packets.flatMap(({ sent_at, round_trip_ms }) =>
    round_trip_ms === undefined ? [] : sent_at + round_trip_ms,
  );
  const quantile = (share: number) => trips[Math.floor(trips.length * share)] ?? Number.NaN;
  // No echo can arrive before the shortest round trip has passed.
  const ends = [packets[0], packets.at(-1)].map((packet) => (packet?.sent_at ?? 0) + (trips[0] ?? 0));
  const times = [...echoes, ...ends].sort(ascending);
  return {
    packets: packets.length,
    lostPercent: 100 - (100 * trips.length) / packets.length,
    medianMs: quantile(0.5),
    p95Ms: quantile(0.95),
    longestGapMs: times.reduce((longest, time, at) => Math.max(longest, time - (times[at - 1] ?? time)), 0),
  };
}
