import * as nodeCrypto from "node:crypto";
import {
  type ClientId,
  type CustomerId,
  cryptoFromNode,
  type Decider,
  type OperatorKey,
  operatorKeyFrom,
  type PeerId,
} from "@arctic/core";
import { systemClock } from "../base/clock.ts";
import { signerChangeFor } from "../stored/hashed-secrets.ts";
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
  #hasStandIn = false;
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
    const oldSecret = this.#hasStandIn ? this.#secret : undefined;
    return signToken(this.#crypto, this.#operator, { ...terms, oldSecret }, this.#now());
  }

  decider(customerId: CustomerId): Decider {
    return { crypto: this.#crypto, operator: this.#operator, customerId, now: this.#now(), batch: this.#batch };
  }

  /** True once an agent has proven that it knows this credential only through a stand-in. */
  get hasStandIn(): boolean {
    return this.#hasStandIn;
  }

  /** Adjusts to the agent's clock. Returns false if that changes nothing. */
  adjustClock(date: string | undefined): boolean {
    const at = Date.parse(date ?? "");
    const skewMs = Number.isNaN(at) ? this.#skewMs : at - systemClock.now();
    const hasChanged = Math.abs(skewMs - this.#skewMs) > 10_000;
    if (hasChanged) this.#skewMs = skewMs;
    return hasChanged;
  }

  /** Adapts to the details of a refused token. Returns false if they do not apply. */
  adjustToUpgrade(details: unknown): boolean {
    const change = signerChangeFor(this.#crypto, this.#operator, this.#secret, details);
    if (change === undefined) return false;
    if (change.type === "new_id") this.#operator = change.operator;
    else this.#hasStandIn = true;
    return true;
  }

  #now(): number {
    return systemClock.now() + this.#skewMs;
  }
}
