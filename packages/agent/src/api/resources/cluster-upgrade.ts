/** Serves clusters of 0.1: the API's side of `arctic cluster upgrade`. */
import type { BodyOf, OperationName, ReplyOf } from "@arctic/client/schema";
import { oldHashOf, proofOfOldHash } from "@arctic/client/signing";
import { Refusal } from "@arctic/controlplane/agent";
import { type Crypto, founderOf, type Millis, operatorKeyFrom, recordKey, type SignedRecord } from "@arctic/core";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { awaitsUpgrade, confirmedDecisions, oldAdminHashes, oldPeersOf } from "../../stored/peer-decisions.ts";
import { throwIfRejected } from "../http/refusals.ts";

/** The operations that a peer answers between an upgrade from 0.1 and `arctic cluster upgrade`. */
const BEFORE_UPGRADE: ReadonlySet<OperationName> = new Set([
  "getLive",
  "getReady",
  "getIdentity",
  // A restored host is released first.
  "dismissConflict",
  "surveyUpgrade",
  "upgradeCluster",
]);

/** Throws Refusal if the operation has to wait for the upgrade, or if it is an upgrade that this host does not need. */
export function checkUpgradeState(peer: LocalPeer | undefined, name: OperationName): void {
  const isWaiting = peer !== undefined && awaitsUpgrade(peer.metadata);
  if (isWaiting && !BEFORE_UPGRADE.has(name))
    throw new Refusal("CONFLICT", "this host was upgraded from 0.1: run arctic cluster upgrade once, then try again");
  if (!isWaiting && name === "upgradeCluster")
    throw new Refusal("CONFLICT", "this host needs no upgrade: its cluster already has operators");
}

/** Returns the peers that this peer knew under 0.1. Throws Refusal unless the caller proves that it was an admin. */
export function surveyUpgrade(
  { metadata, node }: LocalPeer,
  body: BodyOf<"surveyUpgrade">,
  now: Millis,
): ReplyOf<"surveyUpgrade"> {
  const isUpgraded = !awaitsUpgrade(metadata);
  const hashes = oldAdminHashes(metadata, now);
  if (isUpgraded && metadata.before_0_2 === undefined) return { peers: [], cluster_id: node.cluster.id };
  // The secrets have 256 random bits and are hashed, so the timing of a comparison reveals nothing useful.
  if (!hashes.some((hash) => proofOfOldHash("client", hash) === body.proof)) throw notAnOldAdmin();
  return { peers: oldPeersOf(metadata), ...(isUpgraded ? { cluster_id: node.cluster.id } : {}) };
}

/** Founds the cluster again, with the key that follows from an admin's secret. Throws Refusal and StoreError. */
export function upgradeCluster(crypto: Crypto, peer: LocalPeer, body: BodyOf<"upgradeCluster">, now: Millis): void {
  const { metadata } = peer;
  if (!oldAdminHashes(metadata, now).includes(oldHashOf(body.client_secret))) throw notAnOldAdmin();
  const operator = operatorKeyFrom(crypto, body.client_secret, { clientId: founderOf(body.cluster_id) });
  if (operator.keyId !== operator.clientId)
    throw new Refusal("INVALID_REQUEST", "body.cluster_id: not the cluster that this secret founds");
  const own = confirmedDecisions(
    { crypto, operator, customerId: metadata.customer_id, now },
    body.client_secret,
    metadata,
  );
  const ownKeys = new Set(own.map(recordKey));
  const given = (body.records as unknown as readonly SignedRecord[]).filter((one) => !ownKeys.has(recordKey(one)));
  // Apply admissions last, so that a peer that is both admitted and revoked is never briefly a member.
  const records = [...given, ...own].sort((a, b) => Number(a.kind === "admission") - Number(b.kind === "admission"));
  throwIfRejected(peer.upgrade(body.cluster_id, records));
}

function notAnOldAdmin(): Refusal {
  return new Refusal("UNAUTHORIZED", "this is not the secret of an admin credential from before the upgrade");
}
