/** Finds a client's keys from its id and its secret. */

import { isSharedTicket } from "@arctic/controlplane/agent";
import {
  type ClientId,
  type ClientKey,
  type ClusterNode,
  type Crypto,
  type OperatorKey,
  operatorKeyFrom,
} from "@arctic/core";
import { signInOldClient } from "../../stored/hashed-secrets.ts";

/** The keys that a client id and its secret unlock. */
export interface SignIn {
  /** Signs the caller's tokens. */
  readonly operator: OperatorKey;
  /** Names the client whose scopes the caller has. */
  readonly key: ClientKey;
}

/** Returns `undefined` if the id or the secret is wrong. The key may no longer be valid: see `opensUntil`. */
export function signIn(crypto: Crypto, node: ClusterNode, id: ClientId, secret: string): SignIn | undefined {
  if (isSharedTicket(node.cluster.clients.get(id))) return undefined;
  const operator = operatorKeyFrom(crypto, secret, { clientId: id });
  const key = node.cluster.clients.key(operator.keyId);
  return key?.clientId === id ? { operator, key } : signInOldClient(crypto, node, id, secret);
}
