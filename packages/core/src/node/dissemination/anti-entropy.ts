import * as LIMITS from "../../base/limits.ts";
import type { Millis } from "../../base/time.ts";
import { bucketHashes, entriesInDifferingBuckets } from "../../gossip/differences.ts";
import type { MessageOf } from "../../gossip/message.ts";
import { DIGEST_GROUPS, type DigestGroup } from "../../registry/kind.ts";
import type { FlowControl } from "../connections/flow-control.ts";
import { type Link, PerLink, type ReceivedHeartbeat } from "../state/link.ts";
import { type Attempts, tryAgain } from "../state/retry.ts";
import type { NodeState } from "../state/state.ts";

/** The last comparison of a group on a link: the hashes of both sides at that time, and its attempts. */
interface Comparison {
  readonly hashes: string;
  readonly attempts: Attempts;
}

/**
 * Repairs differences between two registries after a heartbeat showed different hashes. Both sides send the hashes of
 * their buckets, and then the records in the buckets that differ.
 */
export class AntiEntropy {
  readonly #state: NodeState;
  readonly #flowControl: FlowControl;
  readonly #compareSoon: (link: Link) => void;
  readonly #comparisons = new PerLink(() => new Map<DigestGroup, Comparison>());
  readonly #answeredAt = new PerLink(() => new Map<DigestGroup, Millis>());
  /** When this peer last compared with any other one. Monotonic. */
  #comparedAt: Millis = Number.NEGATIVE_INFINITY;

  /** @param compareSoon sends a heartbeat soon, so that both sides compare again */
  constructor(state: NodeState, flowControl: FlowControl, compareSoon: (link: Link) => void) {
    this.#state = state;
    this.#flowControl = flowControl;
    this.#compareSoon = compareSoon;
  }

  /** Compares each group whose hash differs from the one in a heartbeat. */
  handleHeartbeat(link: Link, { hashes }: MessageOf<"heartbeat">): void {
    const own = this.#state.registry.hashes;
    const now = this.#state.now.monotonic;
    const differing = DIGEST_GROUPS.filter((group) => own[group] !== hashes[group]);
    // While records wait for the link, the other side's hashes are out of date.
    if (differing.length === 0 || this.#flowControl.isBusy(link)) return;
    // Several neighbours would send the same records at the same time.
    if (now < this.#comparedAt + LIMITS.comparedEveryMs) {
      this.#compareSoon(link);
      return;
    }
    const comparisons = this.#comparisons.of(link);
    for (const group of differing) {
      const both = `${own[group]} ${hashes[group]}`;
      const before = comparisons.get(group);
      // If nothing has changed on either side, neither can accept the other's records.
      const attempts = tryAgain(before?.hashes === both ? before.attempts : undefined, now);
      if (attempts === undefined) continue;
      comparisons.set(group, { hashes: both, attempts });
      this.#comparedAt = now;
      this.#sendHashes(link, group, false);
      // Records may have crossed on the way.
      this.#compareSoon(link);
    }
  }

  /** Sends the records in the buckets that differ, and own hashes so that the other side does the same. */
  handleBuckets(link: Link, { group, hashes, is_answer }: MessageOf<"buckets">): void {
    if (this.#flowControl.isBusy(link)) return;
    // Hashes are cheap to send, but the answer may contain the whole registry. So answers are limited.
    const answeredAt = this.#answeredAt.of(link);
    const now = this.#state.now.monotonic;
    if (now < (answeredAt.get(group) ?? Number.NEGATIVE_INFINITY) + LIMITS.comparedEveryMs) return;
    answeredAt.set(group, now);
    this.#flowControl.pushMissing(link, entriesInDifferingBuckets(this.#state.registry, group, hashes));
    if (!is_answer) this.#sendHashes(link, group, true);
  }

  /** Compares at the next heartbeat, however often that has failed. */
  retry(link: Link): void {
    this.#comparisons.of(link).clear();
    this.#flowControl.forgetResends(link);
    this.#compareSoon(link);
  }

  /**
   * Handles what depends on the other side's time. After its first heartbeat a member gets its own records that have expired here: if its
   * disk is an old copy, it would renew what it has deleted. After its clock was set, it may accept what it has refused.
   */
  handleClock(link: Link, before: ReceivedHeartbeat | undefined): void {
    if (before === undefined) {
      const its = [...this.#state.registry.expired()].filter(({ record }) => record.owner === link.peer);
      this.#flowControl.push(link, its);
    } else if (Math.abs((link.heartbeat ?? before).clockOffsetMs - before.clockOffsetMs) > LIMITS.clockAgreesMs)
      this.retry(link);
  }

  #sendHashes(link: Link, group: DigestGroup, isAnswer: boolean): void {
    const hashes = bucketHashes(this.#state.registry, group);
    this.#state.outbox.send(link.id, { type: "buckets", group, hashes, is_answer: isAnswer });
  }
}
