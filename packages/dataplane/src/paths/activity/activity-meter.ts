import type { PathState } from "../../base/path-profiles.ts";
import type { LinkTraffic } from "../../base/path-reports.ts";
import { ACTIVITY_METER_TIMING } from "../../base/timing/activity.ts";
import type { LinkSample } from "../../plan/contract/loss-repair.ts";
import { isMeteredPath, type NetworkPlan } from "../../plan/contract/plan.ts";
import type { KnownRates } from "./known-rates.ts";
import { PathModel } from "./path-model.ts";
import type { MaxAge, TunnelCounters } from "./tunnel-counters.ts";

/** Feeds each peer's {@link PathModel} with the tunnel's counters and the workers' reports, and acts on its changes. */

export interface ActivityEvents {
  /** {@link ActivityMeter.restingIds} or {@link ActivityMeter.idleIds} has changed. */
  onStates(): void;
  /** The traffic from a metered peer is missing. */
  onSilent(peerId: string): void;
  onFailed(error: unknown): void;
}

/** A single read returns the counters of all tunnels. Cache the counters for longer as the number of tunnels grows. */
const MAX_AGE: MaxAge = { leastMs: 150, perInterfaceMs: 5 };

export class ActivityMeter {
  readonly counters: TunnelCounters;
  readonly rates: KnownRates;
  /** The peers on metered paths with little or no traffic. The object stays the same until the set changes. */
  restingIds: ReadonlySet<string> = new Set();
  /** The peers on other paths without traffic. */
  idleIds: ReadonlySet<string> = new Set();
  #idleChangedAt = Number.NEGATIVE_INFINITY;
  #modelByPeer = new Map<string, PathModel>();
  #peerIdByFingerprint = new Map<string | undefined, string>();
  #hasOnlyPaths = false;
  #readAt = Number.NEGATIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;

  constructor(counters: TunnelCounters, rates: KnownRates) {
    this.rates = rates;
    this.counters = counters;
  }

  /** Whether all paths are idle, and no devices or uplinks have traffic or failures that the paths would not show. */
  get isSiteIdle(): boolean {
    return this.#hasOnlyPaths && this.idleIds.size > 0 && this.idleIds.size === this.#modelByPeer.size;
  }

  start(events: ActivityEvents): void {
    const everyMs = ACTIVITY_METER_TIMING[this.isSiteIdle ? "idleSurveyEveryMs" : "surveyEveryMs"];
    this.#timer = setTimeout(() => {
      try {
        this.#survey(events, performance.now());
      } catch (error) {
        events.onFailed(error);
      }
      this.start(events);
    }, everyMs).unref();
  }

  stop(): Promise<void> {
    clearTimeout(this.#timer);
    return this.rates.stop();
  }

  follow(plan: NetworkPlan, hasUplinks: boolean): void {
    this.#hasOnlyPaths = plan.access?.devices === undefined && !hasUplinks;
    const known = this.#modelByPeer;
    this.#modelByPeer = new Map();
    for (const peer of plan.peers) {
      const activity = known.get(peer.peer_id) ?? new PathModel();
      activity.isMetered = isMeteredPath(plan, peer);
      activity.review(performance.now());
      this.#modelByPeer.set(peer.peer_id, activity);
    }
    this.#peerIdByFingerprint = new Map(plan.peers.map(({ pegasus, peer_id }) => [pegasus?.tls_fingerprint, peer_id]));
    this.rates.keepOnly((fingerprint) => this.#peerIdByFingerprint.has(fingerprint));
  }

  /** Undefined if the peer is not in the plan. */
  of(peerId: string | undefined): PathModel | undefined {
    return peerId === undefined ? undefined : this.#modelByPeer.get(peerId);
  }

  /** The peer in the plan that has this certificate. */
  peerIdOf(fingerprint: string): string | undefined {
    return this.#peerIdByFingerprint.get(fingerprint);
  }

  noteLinks(samples: readonly LinkSample[], reports: readonly LinkTraffic[], now: number): void {
    for (const sample of samples) this.rates.note(sample, now);
    for (const report of reports) this.of(this.peerIdOf(report.fingerprint))?.noteProxied(report, now);
  }

  /** Reads the tunnel's counters, unless they are fresh. Callers that cannot wait for the next survey call it. */
  refresh(now: number): void {
    if (this.#modelByPeer.size === 0 || now - this.#readAt <= this.counters.limitMs(MAX_AGE)) return;
    this.#readAt = now;
    for (const [peerId, activity] of this.#modelByPeer)
      activity.noteTunnel(this.counters.get(peerId, MAX_AGE, now), now);
  }

  #survey(events: ActivityEvents, now: number): void {
    this.refresh(now);
    for (const [peerId, activity] of this.#modelByPeer) {
      activity.review(now);
      if (activity.takeCheck(now)) events.onSilent(peerId);
    }
    const resting = this.#idsIn("resting", this.restingIds);
    const idle = this.#idsIn("idle", this.idleIds);
    const mayChangeIdle =
      now - this.#idleChangedAt >= ACTIVITY_METER_TIMING.idleChangeMsPerPeer * this.#modelByPeer.size;
    if (resting === this.restingIds && (idle === this.idleIds || !mayChangeIdle)) return;
    this.restingIds = resting;
    this.idleIds = idle;
    this.#idleChangedAt = now;
    events.onStates();
  }

  /** Returns `before` if the same paths have this state. */
  #idsIn(state: PathState, before: ReadonlySet<string>): ReadonlySet<string> {
    const ids = [...this.#modelByPeer].flatMap(([peerId, model]) => (model.state === state ? peerId : []));
    return ids.length === before.size && ids.every((peerId) => before.has(peerId)) ? before : new Set(ids);
  }
}
