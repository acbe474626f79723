/**
 * Decides for which peers bulk data yields: the peers to which this host also sends a call or an interactive flow. A
 * worker cannot decide this alone, because the tunnel carries calls, and another worker may carry the interactive flow.
 * Pure.
 */

import type { LinkSample } from "../contract/loss-repair.ts";

type Sample = Pick<LinkSample, "fingerprint" | "carriesSmallFlows" | "isBacklogged" | "isInteractive">;

/**
 * A peer is interactive if it was sent this many packets or messages within this time. A ping or slow typing is enough.
 */
const ACTIVITY = { events: 3, withinMs: 5000 } as const;
/** The workers forget a decision unless it is repeated. */
const REPEAT_EVERY_MS = 1000;

interface Activity {
  /** The times of the latest events, at most `ACTIVITY.events` of them. */
  eventsAtMs: number[];
  tunnel: { readonly packets: number; readonly atMs: number } | undefined;
  decidedAtMs: number;
}

export class InteractivePeers {
  readonly #tunnelPacketsTo: (fingerprint: string) => number | undefined;
  readonly #activityByFingerprint = new Map<string, Activity>();

  /** @param tunnelPacketsTo counts the packets that the tunnel has sent to the peer with this certificate. */
  constructor(tunnelPacketsTo: (fingerprint: string) => number | undefined) {
    this.#tunnelPacketsTo = tunnelPacketsTo;
  }

  /**
   * Records a worker's latest samples. Returns the certificate fingerprints of the peers whose bulk links must yield.
   */
  noteLinks(samples: readonly Sample[], nowMs: number): string[] {
    const yielding: string[] = [];
    for (const { fingerprint, carriesSmallFlows, isBacklogged, isInteractive } of samples) {
      const activity = this.#activityOf(fingerprint);
      if (isInteractive === true) addEvents(activity, 1, nowMs);
      if (carriesSmallFlows || !isBacklogged || nowMs - activity.decidedAtMs < REPEAT_EVERY_MS) continue;
      this.#countTunnel(fingerprint, activity, nowMs);
      const recent = activity.eventsAtMs.filter((atMs) => nowMs - atMs <= ACTIVITY.withinMs);
      if (recent.length < ACTIVITY.events) continue;
      activity.decidedAtMs = nowMs;
      yielding.push(fingerprint);
    }
    return yielding;
  }

  /** Forgets the peers that have left the plan. */
  keepOnly(fingerprints: Pick<ReadonlySet<string>, "has">): void {
    for (const fingerprint of this.#activityByFingerprint.keys())
      if (!fingerprints.has(fingerprint)) this.#activityByFingerprint.delete(fingerprint);
  }

  #activityOf(fingerprint: string): Activity {
    const activity = this.#activityByFingerprint.get(fingerprint) ?? {
      eventsAtMs: [],
      tunnel: undefined,
      decidedAtMs: Number.NEGATIVE_INFINITY,
    };
    this.#activityByFingerprint.set(fingerprint, activity);
    return activity;
  }

  /**
   * Counts new tunnel packets as activity. The counter is read only during bulk transfers, so ignore the difference
   * after a long pause: those packets may be old.
   */
  #countTunnel(fingerprint: string, activity: Activity, nowMs: number): void {
    const packets = this.#tunnelPacketsTo(fingerprint);
    const before = activity.tunnel;
    activity.tunnel = packets === undefined ? undefined : { packets, atMs: nowMs };
    if (packets !== undefined && before !== undefined && nowMs - before.atMs <= ACTIVITY.withinMs)
      addEvents(activity, packets - before.packets, nowMs);
  }
}

function addEvents(activity: Activity, count: number, nowMs: number): void {
  const added = Array.from({ length: Math.min(count, ACTIVITY.events) }, () => nowMs);
  activity.eventsAtMs = [...activity.eventsAtMs, ...added].slice(-ACTIVITY.events);
}
