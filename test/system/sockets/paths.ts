/** The paths between the two sites. */
import type { Line } from "@arctic/testkit/hosts/emulated-line.ts";

export const PATH_NAMES = ["fast", "slow"] as const;
export type PathName = (typeof PATH_NAMES)[number];

export interface Path {
  /** The entry's uplink. Without it, the path is as fast as the machine. */
  readonly line?: Line;
  /** The number of other connections that send without a pause, in both directions. */
  readonly bulkFlows: number;
  /** The size of `write-huge`. */
  readonly hugeBytes: number;
  /** The least time that settling takes, in which an event that nothing waits for can show. */
  readonly quietS: number;
  /** How long an event may take after the last byte that has arrived. */
  readonly patienceS: number;
}

export const PATHS: Readonly<Record<PathName, Path>> = {
  fast: { bulkFlows: 0, hugeBytes: 6_000_000, quietS: 0.05, patienceS: 2.5 },
  slow: {
    // The queue holds the windows of all senders. Behind routers, a lost reset would look like a difference.
    line: { roundTripMs: 60, lossPercent: 0, downMbit: 10, upMbit: 10, queueMs: 1000 },
    bulkFlows: 2,
    hugeBytes: 1_000_000,
    quietS: 0.25,
    patienceS: 3.5,
  },
};
