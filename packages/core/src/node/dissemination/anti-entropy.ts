import * as LIMITS from "../../base/limits.ts";
import type { Millis } from "../../base/time.ts";
import { base64urlFromBytes } from "../../encoding/base64url.ts";
import type { MessageOf } from "../../gossip/message.ts";
import type { Range } from "../../gossip/ranges.ts";
import { partsOfRange, Ranges, rangeOfBucket, shortHashOf } from "../../gossip/ranges.ts";
import { DIGEST_GROUPS, type DigestGroup } from "../../registry/kind.ts";
import type { Registry, RegistryEntry } from "../../registry/registry.ts";
import type { FlowControl } from "../connections/flow-control.ts";
import { type Link, PerLink, type ReceivedHeartbeat } from "../state/link.ts";
import { type Attempts, tryAgain } from "../state/retry.ts";
import type { NodeState } from "../state/state.ts";

type HashedRange = [range: Range, hashes: string];

const hashesIn = (text: string): string[] => text.match(/.{11}/g) ?? [];

/** The last comparison of a group on a link: the hashes of both sides at that time, and its attempts. */
interface Comparison {
  readonly hashes: string;
  readonly attempts: Attempts;
}

/**
 * Repairs differences between two registries after a heartbeat showed different hashes. Both sides send the hashes of
 * their buckets, narrow the differences down to small ranges, and send the records that the other side lacks there.
 */
export class AntiEntropy {
  readonly #state: NodeState;
  readonly #flowControl: FlowControl;
  readonly #compareSoon: (link: Link) => void;
  readonly #comparisons = new PerLink(() => new Map<DigestGroup, Comparison>());
  readonly #answeredAt = new PerLink(() => new Map<DigestGroup, Millis>());
  /** When this peer last compared hashes with any peer. Monotonic. */
  #comparedAt: Millis = Number.NEGATIVE_INFINITY;

  /** @param compareSoon sends a heartbeat soon, so that both sides compare again */
  constructor(state: NodeState, flowControl: FlowControl, compareSoon: (link: Link) => void) {
    this.#state = state;
    this.#flowControl = flowControl;
    this.#compareSoon = compareSoon;
  }

  /** Compares each group whose hash differs from the heartbeat's hash. */
  handleHeartbeat(link: Link, { hashes }: MessageOf<"heartbeat">): void {
    const own = this.#state.registry.hashes;
    const now = this.#state.now.monotonic;
    const differing = DIGEST_GROUPS.filter((group) => own[group] !== hashes[group]);
    // While records wait for the link, the other side's hashes are out of date.
    if (differing.length === 0 || this.#flowControl.isBusy(link)) return;
    // Space out comparisons. Otherwise several neighbours would send the same records at the same time.
    if (now < this.#comparedAt + LIMITS.comparedEveryMs) {
      this.#compareSoon(link);
      return;
    }
    const comparisons = this.#comparisons.of(link);
    for (const group of differing) {
      const both = `${own[group]} ${hashes[group]}`;
      const before = comparisons.get(group);
      // Back off if the hashes are the same as last time: neither side can then accept the other's records.
      const attempts = tryAgain(before?.hashes === both ? before.attempts : undefined, now);
      if (attempts === undefined) continue;
      comparisons.set(group, { hashes: both, attempts });
      this.#comparedAt = now;
      this.#sendHashes(link, group, false);
      // Compare again soon, because records may have crossed in transit.
      this.#compareSoon(link);
    }
  }

  /** Sends the records in the buckets that differ, and this peer's hashes so that the other side does the same. */
  handleBuckets(link: Link, { group, hashes, is_answer, has_ranges }: MessageOf<"buckets">): void {
    if (this.#flowControl.isBusy(link)) return;
    // Rate-limit the answers: hashes are cheap to send, but an answer may contain the whole registry.
    const answeredAt = this.#answeredAt.of(link);
    const now = this.#state.now.monotonic;
    if (now < (answeredAt.get(group) ?? Number.NEGATIVE_INFINITY) + LIMITS.comparedEveryMs) return;
    answeredAt.set(group, now);
    if (has_ranges && this.#state.registry.size >= LIMITS.rangesFromRecords) {
      // One comparison repairs both directions. If both sides have just begun one, only the higher id answers.
      const begunAt = this.#comparisons.of(link).get(group)?.attempts.lastAt ?? Number.NEGATIVE_INFINITY;
      if (!is_answer && now < begunAt + LIMITS.comparedEveryMs && this.#state.self < link.peer) return;
      this.#narrow(
        link,
        group,
        hashes.map((hash, bucket) => [rangeOfBucket(bucket), hash]),
      );
      return;
    }
    this.#flowControl.pushMissing(link, entriesInDifferingBuckets(this.#state.registry, group, hashes));
    if (!is_answer) this.#sendHashes(link, group, true);
  }

  handleRanges(link: Link, { group, split, listed, is_answer }: MessageOf<"ranges">): void {
    const ranges = new Ranges(this.#state, group);
    const answers: HashedRange[] = [];
    const missing = [...new Map(listed)].flatMap(([range, text]) => {
      const theirs = new Set(hashesIn(text));
      const lacking = ranges.entriesIn(range).filter(({ hash }) => !theirs.delete(shortHashOf(hash)));
      if (theirs.size > 0 && !is_answer)
        answers.push([
          range,
          hashesIn(text)
            .filter((hash) => !theirs.has(hash))
            .join(""),
        ]);
      return lacking;
    });
    // The records go first. They may replace the older versions that the answer would bring.
    this.#flowControl.pushMissing(link, missing);
    this.#sendRanges(link, group, [], answers, true);
    const parts = [...new Map(split)].flatMap(([range, text]) => {
      const hashes = hashesIn(text);
      return partsOfRange(range).map((part, at): HashedRange => [part, hashes[at] ?? ""]);
    });
    this.#narrow(link, group, parts);
  }

  /** Splits or lists each range whose hash differs from the other side's. */
  #narrow(link: Link, group: DigestGroup, theirs: readonly HashedRange[]): void {
    const ranges = new Ranges(this.#state, group);
    const split: HashedRange[] = [];
    const listed: HashedRange[] = [];
    const missing = theirs.flatMap(([range, hash]) => {
      if (hash === ranges.hashOf(range)) return [];
      if (hash === ranges.emptyHash) return ranges.entriesIn(range);
      if (ranges.isLarge(range))
        split.push([
          range,
          partsOfRange(range)
            .map((part) => ranges.hashOf(part))
            .join(""),
        ]);
      else
        listed.push([
          range,
          ranges
            .entriesIn(range)
            .map((entry) => shortHashOf(entry.hash))
            .join(""),
        ]);
      return [];
    });
    this.#flowControl.pushMissing(link, missing);
    this.#sendRanges(link, group, split, listed, false);
  }

  #sendRanges(link: Link, group: DigestGroup, split: HashedRange[], listed: HashedRange[], is_answer: boolean): void {
    while (split.length + listed.length > 0) {
      const page = {
        split: split.splice(0, LIMITS.rangesPerMessage),
        listed: listed.splice(0, LIMITS.rangesPerMessage),
      };
      this.#state.outbox.send(link.id, { type: "ranges", group, ...page, is_answer });
    }
  }

  /** Resets the backoff, so that the next heartbeat leads to a comparison. */
  retry(link: Link): void {
    this.#comparisons.of(link).clear();
    this.#flowControl.forgetResends(link);
    this.#compareSoon(link);
  }

  /**
   * Reacts to the time in a heartbeat. After a member's first heartbeat, sends the member its own records that have
   * expired here. If its disk is an old copy, it would otherwise renew records that it has deleted. If the member's
   * clock was set, compares again, because the member may now accept records that it refused.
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
    this.#state.outbox.send(link.id, { type: "buckets", group, hashes, is_answer: isAnswer, has_ranges: true });
  }
}

/** The first 8 bytes of the hash of each of a group's 256 buckets, base64url. */
export function bucketHashes(registry: Registry, group: DigestGroup): string[] {
  return registry.digest(group).shortHashes().map(base64urlFromBytes);
}

/** The records in the buckets whose hashes differ from the other side's. */
function entriesInDifferingBuckets(registry: Registry, group: DigestGroup, theirs: readonly string[]): RegistryEntry[] {
  return bucketHashes(registry, group).flatMap((hash, bucket) => {
    const keys = hash === theirs[bucket] ? [] : registry.digest(group).keysIn(bucket);
    return [...keys].flatMap((key) => registry.entry(key) ?? []);
  });
}
