import * as nodeCrypto from "node:crypto";
import {
  type ClientId,
  type CustomerId,
  cryptoFromNode,
  type Decider,
  mintedAt,
  type OperatorKey,
  operatorKeyFrom,
  type PeerId,
} from "@arctic/core";
import { systemClock } from "../base/clock.ts";
import { oldHashOf, proofOfOldHash } from "./secret.ts";
import { createRequestId, REQUEST_TTL_SECONDS, requestDigest, signToken } from "./sign-token.ts";

export interface RequestToSign {
  readonly method: string;
  /** The path, including the query string. */
  readonly path: string;
  readonly body: string;
  readonly peer: PeerId | undefined;
  /** Identifies the request, so that sending it again does not repeat it. A new random id by default. */
  readonly id?: string | undefined;
  readonly ttlSeconds?: number;
}

/** Signs requests and decisions with the key that is derived from a client's secret. */
export class Signer {
  readonly #crypto = cryptoFromNode(nodeCrypto);
  readonly #secret: string;
  #operator: OperatorKey;
  #isOld = false;
  /** The agent's clock minus ours, if the difference is too large for a token. */
  #skewMs = 0;

  readonly #batch: string | undefined;

  constructor(clientId: ClientId, clientSecret: string, batch?: string) {
    this.#batch = batch;
    this.#secret = clientSecret;
    this.#operator = operatorKeyFrom(this.#crypto, clientSecret, { clientId });
  }

  /** Signs a token that is valid only for this request, and only for `peer` if it is set. */
  tokenFor({ method, path, body, peer, id, ttlSeconds = REQUEST_TTL_SECONDS }: RequestToSign): string {
    const tokenId = id ?? createRequestId(this.#crypto);
    const terms = { tokenId, ttlSeconds, request: requestDigest(method, path, body), peer, batch: this.#batch };
    const oldSecret = this.#isOld ? this.#secret : undefined;
    return signToken(this.#crypto, this.#operator, { ...terms, oldSecret }, this.#now());
  }

  decider(customerId: CustomerId): Decider {
    return { crypto: this.#crypto, operator: this.#operator, customerId, now: this.#now(), batch: this.#batch };
  }

  /** True once an agent has proven that this credential is from 0.1. */
  get isOld(): boolean {
    return this.#isOld;
  }

  /** Adjusts to the agent's clock. Returns false if that changes nothing. */
  adjustClock(date: string | undefined): boolean {
    const at = Date.parse(date ?? "");
    const skewMs = Number.isNaN(at) ? this.#skewMs : at - systemClock.now();
    const hasChanged = Math.abs(skewMs - this.#skewMs) > 10_000;
    if (hasChanged) this.#skewMs = skewMs;
    return hasChanged;
  }

  /**
   * Adapts to a 0.1 credential, based on the details of a refusal. Returns false if the details do not apply. The
   * secret is sent only to an agent that proves that it holds the secret's hash, and agents never get the hash of a
   * later secret.
   */
  adjustToUpgrade(details: unknown): boolean {
    // An id that commits to its key is from 0.2 or later.
    if (this.#operator.keyId === this.#operator.clientId) return false;
    const { client_id, old_secret_proof } = (details ?? {}) as Readonly<Record<string, unknown>>;
    const upgraded = operatorKeyFrom(this.#crypto, this.#secret, { now: mintedAt(this.#operator.clientId) });
    if (client_id === upgraded.clientId) this.#operator = upgraded;
    else if (old_secret_proof === proofOfOldHash("agent", oldHashOf(this.#secret))) this.#isOld = true;
    else return false;
    return true;
  }

  #now(): number {
    return systemClock.now() + this.#skewMs;
  }
}
