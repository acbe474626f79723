/**
 * Finds out through the linked members whether members without a link hold this peer's records. That costs far less than a link to
 * each of them. Only equal hashes show it, so the answer may never come while members keep writing.
 */

import { hasShape, listOf, object, text } from "../../encoding/shape.ts";
import { hashesShape, type MessageOf } from "../../gossip/message.ts";
import type { PeerId } from "../../identity/id.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";

const MOST_NAMED = 32;
const peersShape = listOf(text(1, 64), MOST_NAMED);
const questionShape = object({ ask_about: peersShape, hashes: hashesShape });
const answerShape = object({ holders: peersShape });

/** The unanswered ping on a link, and the set that takes its answer. */
interface Pending {
  question?: { readonly nonce: string; readonly holders: Set<string> } | undefined;
}

export class DistantHolders {
  readonly #state: NodeState;
  readonly #pending = new PerLink((): Pending => ({}));

  constructor(state: NodeState) {
    this.#state = state;
  }

  /** Asks a linked member at the next `wake`. Its answer adds to `holders`. */
  ask(link: Link, peers: readonly PeerId[], holders: Set<string>): void {
    const { timers, outbox, registry } = this.#state;
    const pending = this.#pending.of(link);
    if (pending.question !== undefined || peers.length === 0) return;
    timers.set(`${link.id} holders`, 0, () => {
      const nonce = this.#state.randomText();
      pending.question = { nonce, holders };
      const ping = { type: "ping" as const, nonce, ask_about: peers.slice(0, MOST_NAMED), hashes: registry.hashes };
      outbox.send(link.id, ping);
    });
  }

  /** Names the peers whose latest hash equals the asker's. Pings the others, whose pongs bring their hashes for the next question. */
  answer(ping: unknown): { readonly holders: readonly string[] } | undefined {
    if (!hasShape(questionShape, ping)) return undefined;
    const { links, outbox } = this.#state;
    const holders: string[] = [];
    for (const link of links.inUse()) {
      if (link.heartbeat === undefined || !ping.ask_about.includes(link.peer)) continue;
      if (link.heartbeat.hashes.others === ping.hashes.others) holders.push(link.peer);
      else outbox.send(link.id, { type: "ping", nonce: this.#state.randomText() });
    }
    return { holders };
  }

  handlePong(link: Link, pong: MessageOf<"pong">): void {
    const pending = this.#pending.of(link);
    if (pending.question?.nonce !== pong.nonce) return;
    if (hasShape(answerShape, pong)) for (const peer of pong.holders) pending.question.holders.add(peer);
    pending.question = undefined;
  }
}
