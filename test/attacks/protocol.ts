import { createHash } from "node:crypto";
import { createIdentity, type Identity } from "@arctic/core";
import { createRandom } from "@arctic/testkit/base/random.ts";
import { createFakeCrypto } from "../simulation/fake-crypto.ts";

/** Alice and bob follow the protocol. Mallory is a member that does not. */
export type Name = "alice" | "bob" | "mallory";
export type Role = "initiator" | "responder";

export interface Message {
  readonly type: string;
  readonly fields: Readonly<Record<string, string>>;
}

/** One side of one handshake. It holds only plain data, so that the search can copy it. */
export interface Session {
  readonly id: string;
  readonly who: Name;
  readonly role: Role;
  /** The peer that an initiator dialled. */
  readonly intends: Name | undefined;
  /** The connection of this session. The attacker controls all connections. */
  readonly channel: string;
  readonly expects: string | undefined;
  readonly memory: Readonly<Record<string, Message>>;
  /** Set when the handshake is complete: the authenticated peer id, and the challenges of both sides. */
  readonly belief: { readonly peer: string; readonly challenges: readonly string[] } | undefined;
}

export interface Step {
  readonly session: Session;
  readonly send: Message | undefined;
}

/** A handshake's state machines, and the messages that the attacker can create with its own key. */
export interface Protocol {
  readonly name: string;
  open(session: Session): Step;
  /** Returns the next step, or `undefined` if the session refuses the message. */
  receive(session: Session, message: Message): Step | undefined;
  craft(session: Session, known: readonly Message[]): readonly Message[];
}

export const crypto = createFakeCrypto(createRandom(1));
export const identities: Readonly<Record<Name, Identity>> = {
  alice: createIdentity(crypto, 0),
  bob: createIdentity(crypto, 0),
  mallory: createIdentity(crypto, 0),
};

export function nameOf(peerId: string): Name | undefined {
  return (["alice", "bob", "mallory"] as const).find((name) => identities[name].peerId === peerId);
}

/** 32 bytes that depend only on the label. */
export function bytesOf(label: string): Uint8Array {
  return new Uint8Array(createHash("sha256").update(label).digest());
}

export function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64url");
}
