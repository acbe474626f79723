import * as LIMITS from "../../base/limits.ts";
import { type Rejection, rejectionOf } from "../../base/rejection.ts";
import { utf8Length } from "../../encoding/utf8.ts";
import { encodeMessage, type MessageOf } from "../../gossip/message.ts";
import type { PeerId } from "../../identity/id.ts";
import type { CallId } from "../contract/input.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";

interface WaitingCall {
  readonly call: CallId;
  readonly body: string;
}

/** Relays operators' calls between members over their links. Core does not interpret the calls. */
export class RelayedCalls {
  readonly #state: NodeState;
  /** Calls to members without a link. They wait for a dial to end. */
  readonly #waitingByPeer = new Map<PeerId, readonly WaitingCall[]>();
  /** Calls that were sent and not answered yet. */
  readonly #unanswered = new PerLink(() => new Set<CallId>());

  constructor(state: NodeState) {
    this.#state = state;
  }

  /** Sends a call to a member. Returns `dial` if the call has to wait for a link. */
  call(peer: PeerId, call: CallId, body: string): Rejection | "sent" | "dial" {
    const refused = this.#state.isMember(peer)
      ? checkSendable({ type: "call", call, body })
      : rejectionOf("peer_unreachable", `${peer} is not a member`);
    if (refused !== undefined) return this.#fail(peer, call, refused);
    const link = this.#state.links.to(peer);
    if (link !== undefined) {
      this.#send(link, { call, body });
      return "sent";
    }
    const waiting = this.#waitingByPeer.get(peer) ?? [];
    if (waiting.length >= LIMITS.waitingCalls)
      return this.#fail(peer, call, rejectionOf("peer_unreachable", `${peer}: too many calls wait for a link`));
    this.#waitingByPeer.set(peer, [...waiting, { call, body }]);
    return "dial";
  }

  /** Sends the calls that waited for a link to this member. */
  linked(link: Link): void {
    for (const waiting of this.#waitingByPeer.get(link.peer) ?? []) this.#send(link, waiting);
    this.#waitingByPeer.delete(link.peer);
  }

  /** Fails the calls that waited for a dial of this peer. */
  unreachable(peer: PeerId): void {
    for (const { call } of this.#waitingByPeer.get(peer) ?? [])
      this.#state.outbox.notify({ type: "call_failed", peer, call, wasSent: false });
    this.#waitingByPeer.delete(peer);
  }

  answer(peer: PeerId, call: CallId, body: string): Rejection | undefined {
    const link = this.#state.isMember(peer) ? this.#state.links.to(peer) : undefined;
    if (link === undefined) return rejectionOf("peer_unreachable", peer);
    const refused = checkSendable({ type: "answer", call, body });
    if (refused === undefined) this.#state.outbox.send(link.id, { type: "answer", call, body });
    return refused;
  }

  handleCall({ peer }: Link, { call, body }: MessageOf<"call">): void {
    this.#state.outbox.notify({ type: "called", peer, call, body });
  }

  handleAnswer(link: Link, { call, body }: MessageOf<"answer">): void {
    if (this.#unanswered.of(link).delete(call))
      this.#state.outbox.notify({ type: "answered", peer: link.peer, call, body });
  }

  isWaitingFor(link: Link): boolean {
    return this.#unanswered.of(link).size > 0;
  }

  unlinked(link: Link): void {
    for (const call of this.#unanswered.of(link))
      this.#state.outbox.notify({ type: "call_failed", peer: link.peer, call, wasSent: true });
  }

  #send(link: Link, { call, body }: WaitingCall): void {
    this.#unanswered.of(link).add(call);
    this.#state.outbox.send(link.id, { type: "call", call, body });
  }

  #fail(peer: PeerId, call: CallId, rejection: Rejection): Rejection {
    this.#state.outbox.notify({ type: "call_failed", peer, call, wasSent: false });
    return rejection;
  }
}

/** Refuses a message for which the other side would close the link. */
function checkSendable(message: MessageOf<"call"> | MessageOf<"answer">): Rejection | undefined {
  if (!message.body.isWellFormed()) return rejectionOf("write_refused", "the body holds a lone surrogate");
  const length = utf8Length(encodeMessage(message));
  return length > LIMITS.frameBytes ? rejectionOf("frame_too_large", `${length} bytes`) : undefined;
}
