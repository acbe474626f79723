import { keepLatest } from "../../base/collections.ts";
import * as LIMITS from "../../base/limits.ts";
import type { Millis } from "../../base/time.ts";
import type { MessageOf } from "../../gossip/message.ts";
import type { PeerId } from "../../identity/id.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";

const RUNS_KEPT = 4;

/** A run of a member's process. Times are monotonic. */
interface Run {
  readonly firstAt: Millis;
  /** Another run that was alive at the same time, and when that was seen. */
  twin?: { readonly boot: string; readonly at: Millis };
}

/**
 * Detects two running hosts that share one key: a run of a member is still alive after a later run has started. The
 * peer that detects this tells both hosts, and each host notifies its owner. Nothing else happens, because any peer can
 * claim a duplicate, and so can a thief of the key.
 */
export class DuplicateIdentity {
  readonly #state: NodeState;
  readonly #runsByPeer = new Map<PeerId, Map<string, Run>>();
  /** The ping that was sent on a link after a second link to the same peer completed its handshake. */
  readonly #pings = new PerLink((): { nonce?: string; at?: Millis } => ({}));
  #reportedAt: Millis = Number.NEGATIVE_INFINITY;

  constructor(state: NodeState) {
    this.#state = state;
    state.byPeer.push(this.#runsByPeer);
  }

  /** Handles a finished handshake. Checks whether the other side of an older link to that peer is still running. */
  proven(link: Link): void {
    const { links, timers, outbox } = this.#state;
    if (!this.#state.isMember(link.peer)) return;
    this.#alive(link, link.openedAt);
    const older = links.to(link.peer);
    if (older === undefined) return;
    timers.set(`${older.id} duplicate`, LIMITS.duplicatePingAfterMs, () => {
      for (const one of links.allTo(link.peer)) this.#runsWith(one);
      const nonce = this.#state.randomText();
      Object.assign(this.#pings.of(older), { nonce, at: this.#state.now.monotonic });
      outbox.send(older.id, { type: "ping", nonce });
    });
  }

  /**
   * Handles the answer to a ping. Other messages on the older link prove nothing, because they may have been in transit
   * for a long time.
   */
  handlePong(older: Link, message: MessageOf<"pong">): void {
    const { nonce, at } = this.#pings.of(older);
    if (message.nonce === nonce && at !== undefined) this.#alive(older, at);
  }

  /**
   * Records that the other side of the link was running at time `at`. If it has a twin, tells it, and also tells the
   * twin if the twin is linked.
   */
  #alive(link: Link, at: Millis): void {
    const { links, outbox, now } = this.#state;
    const runs = this.#runsWith(link);
    const boot = bootOf(link);
    const run = boot === undefined ? undefined : runs.get(boot);
    if (boot === undefined || run === undefined) return;
    for (const [otherBoot, other] of runs) {
      if (otherBoot === boot || Math.max(run.firstAt, other.firstAt) > at || other.firstAt < run.firstAt) continue;
      run.twin = { boot: otherBoot, at };
      other.twin = { boot, at };
    }
    if (run.twin === undefined || now.monotonic > run.twin.at + LIMITS.duplicateReportedEveryMs) return;
    for (const { id } of new Set([link, ...links.allTo(link.peer)]))
      outbox.send(id, { type: "duplicate", boots: [boot, run.twin.boot] });
  }

  /** Returns the known runs of a link's peer, including the run behind this link. */
  #runsWith(link: Link): ReadonlyMap<string, Run> {
    const runs = this.#runsByPeer.get(link.peer) ?? new Map<string, Run>();
    this.#runsByPeer.set(link.peer, runs);
    const boot = bootOf(link);
    if (boot !== undefined && !runs.has(boot)) runs.set(boot, { firstAt: link.openedAt + link.handshakeMs });
    keepLatest(runs, RUNS_KEPT);
    return runs;
  }

  handleDuplicate({ peer }: Link, { boots }: MessageOf<"duplicate">): void {
    const { bootId, outbox, now } = this.#state;
    const isAboutUs = boots.includes(bootId) && boots.some((boot) => boot !== bootId);
    if (!isAboutUs || now.monotonic < this.#reportedAt + LIMITS.duplicateReportedEveryMs) return;
    this.#reportedAt = now.monotonic;
    outbox.notify({ type: "duplicate_identity", reportedBy: peer });
  }
}

function bootOf({ boot, heartbeat }: Link): string | undefined {
  return boot ?? heartbeat?.boot;
}
