import type { RejectionCode } from "../../../packages/core/src/base/rejection.ts";
import type { Millis } from "../../../packages/core/src/base/time.ts";
import { base64urlFromBytes } from "../../../packages/core/src/encoding/base64url.ts";
import type { Message, MessageOf } from "../../../packages/core/src/gossip/message.ts";
import type { ClusterId } from "../../../packages/core/src/identity/id.ts";
import type { Identity } from "../../../packages/core/src/identity/identity.ts";
import type { License } from "../../../packages/core/src/license/license.ts";
import type { Step } from "../../../packages/core/src/node/contract/cluster-node.ts";
import type { SignedRecord } from "../../../packages/core/src/registry/record.ts";
import {
  type Greeting,
  PROTOCOL_VERSION,
  type Role,
  signTranscript,
  transcriptHash,
} from "../../../packages/core/src/trust/handshake.ts";
import type { Voucher } from "../../../packages/core/src/trust/voucher.ts";
import { bytesOf, crypto, licenseOf, NOW } from "./fixtures.ts";
import type { TestPeer } from "./test-peer.ts";

interface ProofOptions {
  readonly license?: License;
  /** The records that invite the node into another cluster. */
  readonly invitation?: { readonly cluster_id: ClusterId; readonly records: readonly SignedRecord[] };
  readonly role?: Role;
  readonly binding?: Uint8Array;
}

let opened = 0;

/** A connection between the test and a node. The test can send messages that an honest peer would never send. */
export class RawLink {
  readonly id: string;
  readonly peer: TestPeer;
  readonly binding: Uint8Array;
  /** The messages that the node sent on this link, in order. */
  readonly heard: Message[] = [];
  closedWith: RejectionCode | undefined;
  now: Millis;

  /** An inbound connection to the node. */
  constructor(
    peer: TestPeer,
    options: {
      readonly voucher?: Voucher;
      readonly remoteHost?: string;
      readonly binding?: Uint8Array;
      readonly now?: Millis;
    } = {},
  ) {
    opened += 1;
    this.id = `raw-${opened}`;
    this.peer = peer;
    this.binding = options.binding ?? bytesOf(this.id);
    this.now = options.now ?? NOW;
    const { remoteHost = "somewhere", voucher } = options;
    this.#take(
      peer.handle(
        {
          type: "opened",
          direction: "in",
          link: this.id,
          binding: this.binding,
          remoteHost,
          ...(voucher === undefined ? {} : { voucher }),
        },
        this.now,
      ),
    );
  }

  say(message: Message): Step {
    return this.sayText(JSON.stringify(message));
  }

  sayText(text: string): Step {
    const step = this.peer.handle({ type: "received", link: this.id, text }, this.now);
    this.#take(step);
    return step;
  }

  wake(now: Millis): void {
    this.now = now;
    this.#take(this.peer.handle({ type: "wake" }, now));
  }

  last<T extends Message["type"]>(type: T): MessageOf<T> | undefined {
    return this.heard.findLast((message): message is MessageOf<T> => message.type === type);
  }

  /** Sends a hello as the initiator. The caller must answer the welcome with a proof. */
  greet(identity: Identity, options: ProofOptions = {}): MessageOf<"proof"> {
    const { license = licenseOf(), invitation, role = "initiator", binding = this.binding } = options;
    const hello = greetingOf(identity);
    this.say({ type: "hello", ...hello });
    const welcome = this.last("welcome");
    if (welcome === undefined) throw new Error("the node did not answer a valid hello");
    const signature = signed(role, identity, hello, welcome, binding);
    return {
      type: "proof",
      signature,
      license: license as never,
      ...(invitation === undefined ? {} : { invitation: invitation as never }),
    };
  }

  /**
   * Performs the handshake as the initiator. Returns false if the node closes the link. A non-member becomes a guest.
   */
  handshake(identity: Identity, license?: License, invitation?: ProofOptions["invitation"]): boolean {
    this.say(this.greet(identity, { ...(license && { license }), ...(invitation && { invitation }) }));
    return this.closedWith === undefined;
  }

  push(...records: readonly (SignedRecord | object)[]): Step {
    return this.say({ type: "push", records: [...records] });
  }

  #take(step: Step): void {
    for (const effect of step.effects) {
      if (effect.type === "send" && effect.link === this.id) this.heard.push(JSON.parse(effect.text) as Message);
      if (effect.type === "close" && effect.link === this.id) this.closedWith = effect.rejection.code;
    }
  }
}

export function greetingOf(identity: Identity, challenge = "a challenge"): Greeting {
  return {
    protocol: PROTOCOL_VERSION,
    challenge: base64urlFromBytes(bytesOf(challenge)),
    peer_id: identity.peerId,
    public_key: base64urlFromBytes(identity.publicKey),
  };
}

/** The signature of `identity` over the transcript of these two greetings. */
export function signed(
  role: Role,
  identity: Identity,
  initiator: Greeting,
  responder: Greeting,
  binding: Uint8Array,
): string {
  return signTranscript(crypto, identity, role, transcriptHash(crypto, initiator, responder, binding));
}
