/**
 * A token bucket that limits the duplicates on a path. During a download, duplicates take less than a tenth of the
 * path's traffic. Otherwise they may double the small flows, until queueing delay builds up. Pure.
 */
import { TokenBucket } from "@arctic/core/internal/base";
import { DUPLICATE_BUDGET_TIMING } from "../../base/timing/repair.ts";

const SHARE_BESIDE_DOWNLOAD = 0.08;
const LEAST_SHARE = 0.05;
const SHARE_STEP = 0.1;
const LEAST_DEPTH_BYTES = 3_000;
/** Larger packets leave half of the bucket to smaller packets, whose duplicates cost less for the same gain. */
const SMALL_BYTES = 600;

export interface PathLoad {
  /** The rate of the links that have more to send than the path accepts. */
  readonly downloadBytesPerMs: number;
  readonly standingQueueMs: number;
}

export class DuplicateBudget {
  /** The fraction of the packets' bytes that may be duplicated while no download runs. */
  #share = 1;
  #downloadBytesPerMs = 0;
  readonly #bucket = new TokenBucket(0);

  /** Adjusts the rate: additive increase, multiplicative decrease. Call it twice a second. */
  adapt({ downloadBytesPerMs, standingQueueMs }: PathLoad): void {
    this.#downloadBytesPerMs = downloadBytesPerMs;
    const isFull = standingQueueMs > DUPLICATE_BUDGET_TIMING.fullQueueMs;
    this.#share = isFull ? Math.max(LEAST_SHARE, this.#share / 2) : Math.min(1, this.#share + SHARE_STEP);
  }

  /** Accounts for a sent packet of this size. Returns whether to duplicate the packet. */
  admit(bytes: number, now: number): boolean {
    const download = this.#downloadBytesPerMs * SHARE_BESIDE_DOWNLOAD;
    const depth = Math.max(LEAST_DEPTH_BYTES, 2 * bytes, download * DUPLICATE_BUDGET_TIMING.depthMs);
    this.#bucket.resize(depth, download, now);
    this.#bucket.add(bytes * (download > 0 ? SHARE_BESIDE_DOWNLOAD : this.#share));
    const reserve = download > 0 && bytes > SMALL_BYTES ? depth / 2 : 0;
    return this.#bucket.tokens - bytes >= reserve && this.#bucket.take(bytes, now);
  }
}
