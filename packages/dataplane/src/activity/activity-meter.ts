import { ACTIVITY_METER_TIMING } from "../base/timing/activity.ts";
import { isMeteredPath, type NetworkPlan } from "../contract/plan.ts";
import type { LinkTraffic } from "./contract.ts";
import { PathActivity } from "./path-activity.ts";
import type { MaxAge, TunnelCounters } from "./tunnel-counters.ts";

/** Feeds each peer's {@link PathActivity} with the tunnel's counters and the workers' reports, and acts on its changes. */

export interface ActivityEvents {
  /** {@link ActivityMeter.restingIds} has changed. */
  onResting(): void;
  /** The traffic from a metered peer is missing. */
  onSilent(peerId: string): void;
  onFailed(error: unknown): void;
}

/** A single read returns the counters of all tunnels. Cache the counters for longer as the number of tunnels grows. */
const MAX_AGE: MaxAge = { leastMs: 150, perInterfaceMs: 5 };

export class ActivityMeter {
  readonly counters: TunnelCounters;
  /** The peers on metered paths with little or no traffic. The object stays the same until the set changes. */
  restingIds: ReadonlySet<string> = new Set();
  #activityByPeer = new Map<string, PathActivity>();
  #peerIdByFingerprint = new Map<string | undefined, string>();
  #readAt = Number.NEGATIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;

  constructor(counters: TunnelCounters) {
    this.counters = counters;
  }

  start(events: ActivityEvents): void {
    this.#timer = setInterval(() => {
      try {
        this.#survey(events, performance.now());
      } catch (error) {
        events.onFailed(error);
      }
    }, ACTIVITY_METER_TIMING.surveyEveryMs).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  follow(plan: NetworkPlan): void {
    const known = this.#activityByPeer;
    this.#activityByPeer = new Map();
    for (const peer of plan.peers) {
      const activity = known.get(peer.peer_id) ?? new PathActivity();
      activity.isMetered = isMeteredPath(plan, peer);
      this.#activityByPeer.set(peer.peer_id, activity);
    }
    this.#peerIdByFingerprint = new Map(plan.peers.map(({ pegasus, peer_id }) => [pegasus?.tls_fingerprint, peer_id]));
  }

  /** Undefined if the peer is not in the plan. */
  of(peerId: string | undefined): PathActivity | undefined {
    return peerId === undefined ? undefined : this.#activityByPeer.get(peerId);
  }

  /** The peer in the plan that has this certificate. */
  peerIdOf(fingerprint: string): string | undefined {
    return this.#peerIdByFingerprint.get(fingerprint);
  }

  noteProxied(reports: readonly LinkTraffic[], now: number): void {
    for (const report of reports) this.of(this.peerIdOf(report.fingerprint))?.noteProxied(report, now);
  }

  /** Reads the tunnel's counters, unless they are fresh. Callers that cannot wait for the next survey call it. */
  refresh(now: number): void {
    if (this.#activityByPeer.size === 0 || now - this.#readAt <= this.counters.limitMs(MAX_AGE)) return;
    this.#readAt = now;
    for (const [peerId, activity] of this.#activityByPeer)
      activity.noteTunnel(this.counters.get(peerId, MAX_AGE, now), now);
  }

  #survey(events: ActivityEvents, now: number): void {
    this.refresh(now);
    const resting = new Set<string>();
    for (const [peerId, activity] of this.#activityByPeer) {
      if (activity.isResting(now)) resting.add(peerId);
      if (activity.takeCheck(now)) events.onSilent(peerId);
    }
    if (resting.size === this.restingIds.size && [...resting].every((peerId) => this.restingIds.has(peerId))) return;
    this.restingIds = resting;
    events.onResting();
  }
}
