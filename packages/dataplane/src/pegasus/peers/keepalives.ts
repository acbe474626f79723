import { PATH_PROFILES, type PathProfile } from "../../base/path-profiles.ts";
import type { Clock } from "../flows/clock.ts";
import * as TIMERS from "../flows/timers.ts";
import type { AuthenticatedSocket, Keepalive, KeepalivePace } from "./network.ts";

/**
 * Chooses the TCP keepalives of a worker's links, so that their cost does not grow with the number of links or workers.
 *
 * The links between two addresses fail together. So one worker of the host watches one link of each path. If any link
 * fails, all workers probe their other links to that peer at once. At other times, the keepalives of the other links
 * only maintain their NAT mappings.
 */

export interface KeepalivesOptions {
  readonly clock: Clock;
  /** The number of workers of this host. */
  readonly workers: number;
  /** Whether this worker watches the paths for its host. */
  isWatcher(): boolean;
  profileFor(fingerprint: string): PathProfile;
  /**
   * Called when a link to the peer has failed. The callback passes the failure on to {@link Keepalives.check} in all
   * workers.
   */
  onFailed(fingerprint: string): void;
}

interface Tracked {
  readonly keepalive: Keepalive;
  readonly isDialled: boolean;
  pace: KeepalivePace | undefined;
}

/** Gives up after {@link TIMERS.linkUserTimeoutMs} of silence. */
export const WATCHED_PACE: KeepalivePace = {
  idleMs: PATH_PROFILES.active.links.watchMs,
  retryMs: TIMERS.keepAliveRetryMs,
  probes: 3,
};

/** A new link costs as much as fifty probes, so a lost probe or a modem that wakes up must not end the link. */
const patientPace = (idleMs: number): KeepalivePace => ({ idleMs, retryMs: TIMERS.slowKeepAliveRetryMs, probes: 5 });

export class Keepalives {
  readonly #options: KeepalivesOptions;
  /** The links by the peer's fingerprint, oldest first. */
  readonly #linksByPeer = new Map<string, Set<Tracked>>();
  /** The peers whose links are all being probed. */
  readonly #checked = new Set<string>();

  constructor(options: KeepalivesOptions) {
    this.#options = options;
  }

  /** Manages a connection's keepalives until the connection ends. */
  add({ fingerprint, keepalive }: Pick<AuthenticatedSocket, "fingerprint" | "keepalive">, isDialled: boolean): void {
    if (keepalive === undefined) return;
    const { clock, onFailed } = this.#options;
    const link: Tracked = { keepalive, isDialled, pace: undefined };
    const links = this.#linksByPeer.get(fingerprint) ?? new Set();
    this.#linksByPeer.set(fingerprint, links.add(link));
    const addedAt = clock.nowMs();
    keepalive.onEnded((hasFailed) => {
      links.delete(link);
      if (links.size === 0) this.#linksByPeer.delete(fingerprint);
      this.#assign(fingerprint);
      // Ignore the failure of a new link, because a peer resets the new links that it does not need.
      if (hasFailed && clock.nowMs() - addedAt >= TIMERS.linkSettledMs) onFailed(fingerprint);
    });
    this.#assign(fingerprint);
  }

  /** Call it after a change of the plan. */
  update(): void {
    for (const fingerprint of this.#linksByPeer.keys()) this.#assign(fingerprint);
  }

  /** Probes all silent links to the peer now. */
  check(fingerprint: string): void {
    if (this.#checked.has(fingerprint)) return;
    this.#checked.add(fingerprint);
    this.#assign(fingerprint);
    this.#options.clock.after(TIMERS.linkUserTimeoutMs, () => {
      this.#checked.delete(fingerprint);
      this.#assign(fingerprint);
    });
  }

  #assign(fingerprint: string): void {
    const links = [...(this.#linksByPeer.get(fingerprint) ?? [])];
    for (const onPath of Map.groupBy(links, ({ keepalive }) => keepalive.path).values()) {
      for (const link of onPath) {
        const pace = this.#paceOf(fingerprint, link, onPath);
        if (pace.idleMs === link.pace?.idleMs && pace.retryMs === link.pace.retryMs) continue;
        link.pace = pace;
        link.keepalive.setPace(pace);
      }
    }
  }

  #paceOf(fingerprint: string, link: Tracked, onPath: readonly Tracked[]): KeepalivePace {
    if (this.#checked.has(fingerprint)) return WATCHED_PACE;
    const { watchMs, isPatient, keepMappingMs } = this.#options.profileFor(fingerprint).links;
    if (link === onPath[0] && this.#options.isWatcher())
      return isPatient ? patientPace(watchMs) : { ...WATCHED_PACE, idleMs: watchMs };
    if (!link.isDialled) return patientPace(TIMERS.acceptedKeepAliveMs);
    // Together, these links cost no more than the watched link of an active path.
    const sharedMs = WATCHED_PACE.idleMs * onPath.length * this.#options.workers;
    return patientPace(Math.min(TIMERS.natKeepAliveLongestMs, Math.max(keepMappingMs, sharedMs)));
  }
}
