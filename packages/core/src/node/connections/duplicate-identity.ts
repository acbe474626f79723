import { MINUTE_MS, type Millis, SECOND_MS } from "../../base/time.ts";
import type { MessageOf } from "../../gossip/message.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";

const REPORTED_AT_MOST_EVERY_MS = 10 * MINUTE_MS;
/** A newer link replaces an older one after a restart, too. Then the older one does not answer any more. */
const PING_AFTER_MS = 2 * SECOND_MS;

/**
 * Detects two running hosts with one key. A peer with links to both tells both, and each tells its owner. Nothing else
 * follows, because any peer can claim a duplicate, and a thief of the key can, too.
 */
export class DuplicateIdentity {
  readonly #state: NodeState;
  /** The ping that was sent on a link after a newer one replaced it. */
  readonly #pings = new PerLink((): { nonce?: string } => ({}));
  #reportedAt: Millis = Number.NEGATIVE_INFINITY;

  constructor(state: NodeState) {
    this.#state = state;
  }

  /** A newer link to the same peer is in use. Checks whether the other side of the older one is still running. */
  replaced(older: Link): void {
    this.#state.timers.set(`${older.id} duplicate`, PING_AFTER_MS, () => {
      const nonce = this.#state.randomText();
      this.#pings.of(older).nonce = nonce;
      this.#state.outbox.send(older.id, { type: "ping", nonce });
    });
  }

  /**
   * Handles the answer to a ping. If it is the one on the older link, the older host is still running. Other messages on
   * the older link prove nothing, because they may have been on their way for long.
   */
  handlePong(older: Link, { nonce }: MessageOf<"pong">): void {
    const newer = this.#state.links.to(older.peer);
    if (nonce !== this.#pings.of(older).nonce || newer === undefined) return;
    const [olderBoot, newerBoot] = [older.heartbeat?.boot, newer.heartbeat?.boot];
    if (olderBoot === undefined || newerBoot === undefined || olderBoot === newerBoot) return;
    for (const { id } of [older, newer])
      this.#state.outbox.send(id, { type: "duplicate", boots: [olderBoot, newerBoot] });
  }

  handleDuplicate({ peer }: Link, { boots }: MessageOf<"duplicate">): void {
    const { bootId, outbox, now } = this.#state;
    const isAboutUs = boots.includes(bootId) && boots.some((boot) => boot !== bootId);
    if (!isAboutUs || now.monotonic < this.#reportedAt + REPORTED_AT_MOST_EVERY_MS) return;
    this.#reportedAt = now.monotonic;
    outbox.notify({ type: "duplicate_identity", reportedBy: peer });
  }
}
