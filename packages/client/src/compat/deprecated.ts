/** The client's types of version 0.1. */
import type { Token } from "../schema/credential.ts";
import type { ReplyOf } from "../schema/operations.ts";

/** @deprecated Use `Peer`. A peer admits no peers and creates no clients, so both lists are empty. */
export type DeletedPeer = Pick<ReplyOf<"deletePeer">, "peer_id" | "introduced" | "credentials">;

/** @deprecated The client signs each request and keeps no token. */
export interface KeptToken {
  readonly value: Token;
  readonly renewAt: number;
}

/** @deprecated The client signs each request, so it neither reads nor writes the store. */
export interface TokenStore {
  read(): KeptToken | undefined;
  keep(token: KeptToken): void;
}
