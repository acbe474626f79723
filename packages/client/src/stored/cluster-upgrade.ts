/** Builds the requests that upgrade a 0.1 cluster. */
import * as nodeCrypto from "node:crypto";
import {
  admitPeer,
  type ClientId,
  type CustomerId,
  cryptoFromNode,
  foundCluster,
  mintedAt,
  operatorKeyFrom,
  type PeerId,
  revoke,
} from "@arctic/core";
import { systemClock } from "../base/clock.ts";
import type { OldPeer } from "../schema/cluster.ts";

const crypto = cryptoFromNode(nodeCrypto);

/** An operator's credential from before 0.2, or the credential that replaced it in the upgrade. */
export interface UpgradedClient {
  readonly clientId: string;
  readonly clientSecret: string;
  readonly customerId: string;
}

/** Returns the id of the credential that founds the new cluster. It depends only on the old id and secret. */
export function upgradedClientId({ clientId, clientSecret }: UpgradedClient): ClientId {
  return operatorKeyFrom(crypto, clientSecret, { now: mintedAt(clientId) }).clientId;
}

/** Builds the request that founds a 0.1 agent's cluster again, with a key derived from its operator's secret. */
export function refounded(
  { clientId, clientSecret, customerId }: UpgradedClient,
  [first, ...others]: readonly string[],
  ended: readonly OldPeer[],
) {
  if (first === undefined) throw new TypeError("a cluster has at least one peer");
  const operator = operatorKeyFrom(crypto, clientSecret, { now: mintedAt(clientId) });
  const by = { crypto, operator, customerId: customerId as CustomerId, now: systemClock.now() };
  const { clusterId, records } = foundCluster(by, first as PeerId);
  const admissions = others.map((peer) => admitPeer(by, peer as PeerId));
  const revocations = ended.map((peer) => revoke(by, peer.peer_id, peer.ended ?? ""));
  return {
    client_secret: clientSecret,
    cluster_id: clusterId,
    records: [...records, ...revocations, ...admissions] as unknown as Record<string, unknown>[],
  };
}
