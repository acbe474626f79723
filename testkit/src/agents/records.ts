import * as nodeCrypto from "node:crypto";
import { createSecret } from "@arctic/client/signing";
import {
  admitPeer,
  base64urlFromBytes,
  type ClusterId,
  type CustomerId,
  createId,
  createIdentity,
  cryptoFromNode,
  foundCluster,
  type Identity,
  issueRecord,
  type JsonObject,
  type OperatorKey,
  operatorKeyFrom,
  type PeerId,
  type SignedRecord,
  ulidOf,
} from "@arctic/core";
import type { LocalMetadata } from "../../../packages/agent/src/storage/store/store.ts";

/** Signed records for tests that need no cluster. */
export const crypto = cryptoFromNode(nodeCrypto);
export const customerId: CustomerId = createId("cust", crypto, Date.now());

export function newIdentity(): Identity {
  return createIdentity(crypto, Date.now());
}

/** Returns the key of a new credential, in the form that its operator holds. */
export function newOperator(secret = createSecret(crypto)): OperatorKey {
  return operatorKeyFrom(crypto, secret, { now: Date.now() });
}

export function newClusterId(): ClusterId {
  return `clu_${ulidOf(newOperator().clientId)}`;
}

/** Returns a cluster that the operator founded, and the records that admit the given peers as members. */
export function foundedFor(peer: PeerId, operator: OperatorKey, customer: CustomerId, ...others: readonly PeerId[]) {
  const by = { crypto, operator, customerId: customer, now: Date.now() };
  const { clusterId, records } = foundCluster(by, peer);
  return { clusterId, records: [...records, ...others.map((other) => admitPeer(by, other))] };
}

export function recordOf(
  owner: Identity | OperatorKey,
  kind: string,
  id: string,
  body: JsonObject,
  version = Date.now() * 1024,
  customer = customerId,
): SignedRecord {
  return issueRecord(crypto, owner, { kind, id, version, customerId: customer }, { body });
}

/** The values that the bootstrap stores. */
export function metadataOf(identity: Identity): LocalMetadata {
  return {
    peer_id: identity.peerId,
    public_key: base64urlFromBytes(identity.publicKey),
    cluster_id: newClusterId(),
    customer_id: customerId,
    bootstrapped_at: 1,
    open_until: 2,
  };
}
