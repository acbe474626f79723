import { groupBy } from "../../base/collections.ts";
import * as LIMITS from "../../base/limits.ts";
import { REJECTIONS, type Rejection, type RejectionCode, rejectionOf } from "../../base/rejection.ts";
import type { Millis } from "../../base/time.ts";
import type { Message, MessageOf } from "../../gossip/message.ts";
import type { SignedRecord } from "../../registry/record.ts";
import {
  type AnsweredHandshake,
  answerHandshake,
  type Greeting,
  type HandshakeOptions,
  type StartedHandshake,
  startHandshake,
} from "../../trust/handshake.ts";
import type { Voucher } from "../../trust/voucher.ts";
import type { LinkId } from "../contract/input.ts";
import { checkAnswering } from "../membership/admission-policy.ts";
import type { Invitations } from "../membership/invitations.ts";
import { checkOwnLicense, type Licensing } from "../membership/licensing.ts";
import type { Vouching } from "../membership/vouching.ts";
import type { Dial } from "../state/dial.ts";
import type { NodeState } from "../state/state.ts";
import type { LinkLifecycle } from "./link-lifecycle.ts";

/** How a connection was opened. */
export type Origin =
  | { readonly direction: "out"; readonly dial: Dial }
  | { readonly direction: "in"; readonly remoteHost: string; readonly voucher?: Voucher };

type Phase =
  /** Inbound: waiting for `hello`. */
  | { readonly type: "waiting" }
  /** Outbound: `hello` was sent. */
  | { readonly type: "greeted"; readonly handshake: StartedHandshake }
  /** Inbound: `welcome` was sent. */
  | { readonly type: "proving"; readonly handshake: AnsweredHandshake; readonly theirs: Greeting }
  /** Outbound: `proof` was sent. */
  | { readonly type: "awaiting_license"; readonly theirs: Greeting; readonly publicKey: Uint8Array };

/** A connection whose handshake is not finished. */
interface UnprovenConnection {
  readonly id: LinkId;
  readonly origin: Origin;
  readonly binding: Uint8Array;
  readonly openedAt: Millis;
  phase: Phase;
}

/** The components that take part in a handshake. A cluster that only shares records does not have them. */
interface Participants {
  readonly licensing: Licensing;
  readonly vouching: Vouching;
  readonly takeover: Invitations;
}

interface HandshakeEvents {
  /** A dialled peer has proven its identity. Returns false if another connection to that peer was faster. */
  onAnswered(dial: Dial): boolean;
  /** A dialled peer has accepted this peer. */
  onReached(dial: Dial, peer: Greeting["peer_id"]): void;
  /** A dialled connection ended before its handshake finished. */
  onFailed(dial: Dial, rejection: Rejection): void;
}

/** Both sides of the handshake. After its three messages each side knows the other's identity. */
export class Handshakes {
  readonly #state: NodeState;
  readonly #links: LinkLifecycle;
  readonly #extras: Participants | undefined;
  readonly #events: HandshakeEvents;
  readonly #connectionById = new Map<LinkId, UnprovenConnection>();

  constructor(state: NodeState, links: LinkLifecycle, extras: Participants | undefined, events: HandshakeEvents) {
    this.#state = state;
    this.#links = links;
    this.#extras = extras;
    this.#events = events;
  }

  opened(id: LinkId, origin: Origin, binding: Uint8Array): Rejection | undefined {
    const { now, outbox, timers } = this.#state;
    const refused = this.#state.isTakingPart() ? this.#makeRoom(origin) : rejectionOf("peer_left");
    if (refused !== undefined) {
      outbox.close(id, refused);
      return refused;
    }
    const connection: UnprovenConnection = { id, origin, binding, openedAt: now.monotonic, phase: { type: "waiting" } };
    this.#connectionById.set(id, connection);
    timers.set(`${id} handshake`, LIMITS.handshakeMs, () => this.#end(connection, rejectionOf("handshake_expired")));
    if (origin.direction === "out") {
      const handshake = startHandshake(this.#sideOf(connection));
      connection.phase = { type: "greeted", handshake };
      outbox.send(id, { type: "hello", ...handshake.hello });
    }
    return undefined;
  }

  isPending(id: LinkId): boolean {
    return this.#connectionById.has(id);
  }

  /** Handles a message on a pending connection. Closes it if the message is refused. */
  received(id: LinkId, message: Message): Rejection | undefined {
    const connection = this.#connectionById.get(id);
    if (connection === undefined) return undefined;
    const isLate = this.#state.now.monotonic >= connection.openedAt + LIMITS.handshakeMs;
    const rejection = isLate ? rejectionOf("handshake_expired") : this.#step(connection, message);
    if (rejection !== undefined) this.#end(connection, rejection);
    return rejection;
  }

  /** Closes a pending connection whose frame could not be read. */
  refuse(id: LinkId, rejection: Rejection): void {
    const connection = this.#connectionById.get(id);
    if (connection !== undefined) this.#end(connection, rejection);
  }

  /** Handles the end of a connection. */
  closed(id: LinkId): void {
    const connection = this.#connectionById.get(id);
    if (connection !== undefined) this.#forget(connection, rejectionOf("link_closed"));
  }

  /** If too many connections are pending, closes the oldest inbound connection from the address that has the most. */
  #makeRoom(origin: Origin): Rejection | undefined {
    if (origin.direction === "out" || this.#connectionById.size < LIMITS.pendingHandshakes) return undefined;
    const hostOf = ({ origin }: UnprovenConnection) => (origin.direction === "in" ? origin.remoteHost : undefined);
    const inbound = [...this.#connectionById.values()].filter((connection) => hostOf(connection) !== undefined);
    const [busiest] = [...groupBy(inbound, hostOf).values()].toSorted((a, b) => b.length - a.length);
    const [oldest] = busiest ?? [];
    if (oldest === undefined) return rejectionOf("pending_full");
    this.#end(oldest, rejectionOf("pending_full"));
    return undefined;
  }

  #step(connection: UnprovenConnection, message: Message): Rejection | undefined {
    const { phase, origin } = connection;
    if (message.type === "refusal" && origin.direction === "out") {
      if (phase.type === "awaiting_license") this.#extras?.takeover.refusedBy(phase.theirs.peer_id);
      return refusalFrom(message);
    }
    if (phase.type === "waiting" && message.type === "hello") return this.#answerHello(connection, message);
    if (phase.type === "greeted" && message.type === "welcome" && origin.direction === "out")
      return this.#answerWelcome(connection, origin.dial, phase.handshake, message);
    if (phase.type === "proving" && message.type === "proof") return this.#handleProof(connection, phase, message);
    if (phase.type === "awaiting_license" && message.type === "license" && origin.direction === "out")
      return this.#handleLicense(connection, origin.dial, phase, message);
    return rejectionOf("message_unexpected", message.type);
  }

  #sideOf({ binding }: UnprovenConnection): HandshakeOptions {
    const { crypto, identity } = this.#state;
    return { crypto, identity, binding, isKeyKnown: (peer, key) => this.#state.isKeyOf(peer, key) };
  }

  #answerHello(connection: UnprovenConnection, theirs: MessageOf<"hello">): Rejection | undefined {
    const answered = answerHandshake(this.#sideOf(connection), theirs);
    if (!answered.ok) return answered.rejection;
    connection.phase = { type: "proving", handshake: answered.value, theirs };
    this.#state.outbox.send(connection.id, { type: "welcome", ...answered.value.welcome });
    return undefined;
  }

  /** Checks the peer that answered. Sends the license only if it is the intended peer. */
  #answerWelcome(
    connection: UnprovenConnection,
    dial: Dial,
    handshake: StartedHandshake,
    theirs: MessageOf<"welcome">,
  ): Rejection | undefined {
    const { license, outbox } = this.#state;
    const finished = handshake.finish(theirs);
    if (!finished.ok) return finished.rejection;
    const rejection = checkAnswering(this.#state, theirs, dial);
    if (rejection?.code === "admission_needed") dial.found = { peer: theirs.peer_id, publicKey: theirs.public_key };
    if (rejection !== undefined) return rejection;
    if (!this.#events.onAnswered(dial)) return rejectionOf("handshake_duplicate");
    const admission = admissionOf(this.#state, dial, theirs);
    const invitation = admission && this.#extras?.takeover.invite(theirs.peer_id, admission);
    outbox.send(connection.id, {
      type: "proof",
      boot: this.#state.bootId,
      signature: finished.value.proof.signature,
      license: license as never,
      ...(invitation && { invitation }),
      ...(dial.voucher && { voucher: dial.voucher as never }),
    });
    connection.phase = { type: "awaiting_license", theirs, publicKey: finished.value.peer.publicKey };
    return undefined;
  }

  #handleProof(
    connection: UnprovenConnection,
    { handshake, theirs }: Phase & { readonly type: "proving" },
    proof: MessageOf<"proof">,
  ): Rejection | undefined {
    const proven = handshake.finish(proof);
    if (!proven.ok) return proven.rejection;
    const shown = checkOwnLicense(this.#state, proof.license);
    if (!shown.ok) return shown.rejection;
    // The license may name the operator that signed the invitation, or revoke another operator.
    this.#extras?.licensing.consider(shown.value);
    // Ignore an invitation from a member, or into this peer's own cluster. The inviter is then a member that this peer
    // may not have heard of, or a guest.
    const isAtHome = this.#state.isMember(theirs.peer_id) || proof.invitation?.cluster_id === this.#state.cluster;
    const invitation = isAtHome ? undefined : proof.invitation;
    if (invitation !== undefined) {
      const rejection = this.#extras
        ? this.#extras.takeover.invited(theirs, invitation, connection.id)
        : rejectionOf("peer_not_accepted");
      if (rejection !== undefined) return rejection;
    }
    this.#state.outbox.send(connection.id, {
      type: "license",
      document: this.#state.license as never,
      boot: this.#state.bootId,
    });
    const voucher = this.#extras?.vouching.read(proof.voucher);
    return this.#finish(connection, theirs, proven.value.publicKey, invitation !== undefined, proof.boot, voucher);
  }

  #handleLicense(
    connection: UnprovenConnection,
    dial: Dial,
    { theirs, publicKey }: Phase & { readonly type: "awaiting_license" },
    { document, boot }: MessageOf<"license">,
  ): Rejection | undefined {
    const shown = checkOwnLicense(this.#state, document);
    if (!shown.ok) return shown.rejection;
    this.#extras?.licensing.consider(shown.value);
    const isFirstContact = dial.cause.type === "join" && !this.#state.isMember(theirs.peer_id);
    const admission = admissionOf(this.#state, dial, theirs);
    if (admission !== undefined) this.#extras?.takeover.acceptedBy(admission);
    this.#events.onReached(dial, theirs.peer_id);
    return this.#finish(connection, theirs, publicKey, isFirstContact, boot);
  }

  #finish(
    connection: UnprovenConnection,
    theirs: Greeting,
    publicKey: Uint8Array,
    isFirstContact: boolean,
    boot: string | undefined,
    voucher?: Voucher,
  ): Rejection | undefined {
    const { id, origin, openedAt } = connection;
    const { now, keyByOwner } = this.#state;
    keyByOwner.set(theirs.peer_id, theirs.public_key);
    this.#remove(id);
    const link = {
      id,
      peer: theirs.peer_id,
      publicKey,
      direction: origin.direction,
      remoteHost: origin.direction === "in" ? origin.remoteHost : undefined,
      openedAt,
      handshakeMs: now.monotonic - openedAt,
      voucher: voucher ?? (origin.direction === "in" ? origin.voucher : undefined),
      boot,
      heartbeat: undefined,
    };
    return this.#links.add(link, isFirstContact);
  }

  #end(connection: UnprovenConnection, rejection: Rejection): void {
    const { outbox } = this.#state;
    // Give no reason for a refusal before the welcome: the reason would tell strangers about this peer.
    const code = connection.phase.type === "proving" ? rejection.code : "handshake_refused";
    if (connection.origin.direction === "in") outbox.send(connection.id, { type: "refusal", code });
    outbox.close(connection.id, rejection);
    this.#forget(connection, rejection);
  }

  #forget({ id, origin }: UnprovenConnection, rejection: Rejection): void {
    this.#remove(id);
    if (origin.direction === "out") this.#events.onFailed(origin.dial, rejection);
  }

  #remove(id: LinkId): void {
    this.#connectionById.delete(id);
    this.#state.timers.cancel(`${id} handshake`);
  }
}

/** The admission by which a dial invites the peer that has answered, unless that peer is a member. */
function admissionOf(state: NodeState, { cause }: Dial, theirs: Greeting): SignedRecord | undefined {
  return cause.type === "join" && !state.isMember(theirs.peer_id) ? cause.admission : undefined;
}

/**
 * Converts a `refusal` message into a rejection. The message has a reason only after the other side has sent its
 * welcome.
 */
function refusalFrom({ code }: MessageOf<"refusal">): Rejection {
  const reason = code === "handshake_refused" || !Object.hasOwn(REJECTIONS, code) ? undefined : code;
  return rejectionOf("handshake_refused", reason && REJECTIONS[reason as RejectionCode].text);
}
