/** Reads the decisions of version 0.1, and signs them again with the key of the operator who upgrades the cluster. */

import type { OldPeer } from "@arctic/client/schema";
import { oldHashOf } from "@arctic/client/signing";
import {
  admitPeer,
  type ClientId,
  createClient,
  type Decider,
  includesScope,
  isId,
  issueRecord,
  LIMITS,
  type LiveRecord,
  type Millis,
  mintedAt,
  operatorKeyFrom,
  type PeerBody,
  parseScopes,
  revoke,
  type Scope,
  type SignedRecord,
  ulidOf,
} from "@arctic/core";
import type { LocalMetadata } from "../storage/store/store.ts";
import type { StandsFor } from "./hashed-secrets.ts";

/** True from the first start with the data of 0.1 until an operator has founded the cluster again. */
export function awaitsUpgrade({ old_secrets }: LocalMetadata): boolean {
  return old_secrets !== undefined;
}

/** Returns the metadata of a peer whose cluster was founded again. */
export function upgradedMetadata({ old_secrets: _, ...metadata }: LocalMetadata): LocalMetadata {
  return metadata;
}

/** Returns the peers that 0.1 knew, with a reason for each peer that left or was revoked. */
export function oldPeersOf({ before_0_2 }: LocalMetadata): OldPeer[] {
  const records = before_0_2?.records ?? [];
  const ids = new Set(records.flatMap(({ id, owner }) => [id, owner]).filter((id) => isId("peer", id)));
  const byId = Map.groupBy(records, ({ id }) => id);
  return [...ids].map((peer_id) => {
    const own = byId.get(peer_id)?.find(({ kind }) => kind === "peer");
    const revocation = byId.get(peer_id)?.find(({ kind }) => kind === "revocation");
    const { name = "", addresses = [], tls_fingerprint } = (own?.body ?? {}) as Partial<PeerBody>;
    const hasLeft = own !== undefined && own.body === undefined;
    const ended = revocation === undefined ? (hasLeft ? "it left the cluster" : undefined) : reasonOf(revocation);
    return { peer_id, name, addresses: [...addresses], tls_fingerprint, ended };
  });
}

/** Returns the hashes of the admin secrets that 0.1 would accept now. */
export function oldAdminHashes(metadata: LocalMetadata, now: Millis): readonly string[] {
  // Version 0.2.0 migrated this database, and kept only the hashes.
  if (metadata.before_0_2 === undefined) return metadata.old_secrets ?? [];
  const open = oldSecretsOf(metadata).filter((one) => one.ended === undefined && !hasExpired(one, now));
  return open.filter(({ scopes }) => includesScope(scopes, "admin")).map(({ secret_hash }) => secret_hash);
}

/**
 * Returns the decisions that carry over this peer's 0.1 state, revocations first. Every peer signs for the same ids, so
 * gossip merges the results, and a revocation that one peer knows takes effect on all.
 * @param founderSecret the secret from which `by.operator` is derived
 */
export function confirmedDecisions(by: Decider, founderSecret: string, metadata: LocalMetadata): SignedRecord[] {
  const peers = oldPeersOf(metadata);
  const others = oldSecretsOf(metadata).filter(({ secret_hash }) => secret_hash !== oldHashOf(founderSecret));
  const secrets = others.map((old) => {
    const seed = [founderSecret, old.client_id, old.secret_hash].join("\u0000");
    return { ...old, key: operatorKeyFrom(by.crypto, seed, { now: mintedAt(old.client_id) }) };
  });
  const standIns = secrets
    .filter((old) => old.isLatest && !hasExpired(old, by.now))
    .map(({ key, scopes, client_id, secret_hash, accepted_until, created_at }) => {
      const { kind, id, version, body } = createClient(by, key, scopes) as LiveRecord;
      const stands_for = { client_id, secret_hash, ...(accepted_until === undefined ? {} : { accepted_until }) };
      const head = { kind, id, version, customerId: by.customerId };
      return issueRecord(by.crypto, by.operator, head, { body: { ...body, created_at, stands_for } });
    });
  return [
    ...peers.flatMap(({ peer_id, ended }) => (ended === undefined ? [] : revoke(by, peer_id, ended))),
    ...secrets.flatMap(({ key, ended }) => (ended === undefined ? [] : revoke(by, key.clientId, ended))),
    ...standIns,
    ...peers.map(({ peer_id }) => admitPeer(by, peer_id)),
  ];
}

/** One secret that a client had. */
interface OldSecret extends StandsFor {
  readonly scopes: readonly Scope[];
  readonly created_at: string;
  readonly isLatest: boolean;
  /** Why the secret is no longer accepted. */
  readonly ended: string | undefined;
}

type OldRecord = NonNullable<LocalMetadata["before_0_2"]>["records"][number];

function oldSecretsOf({ before_0_2 }: LocalMetadata): OldSecret[] {
  const { records = [], outlived = {} } = before_0_2 ?? {};
  const ofKind = (kind: string) => records.filter((one) => one.kind === kind).sort((a, b) => a.version - b.version);
  const revocations = new Map(ofKind("revocation").map((record) => [record.id, record]));
  const rotations = Map.groupBy(ofKind("rotation"), ({ body }) => body?.client_id);
  return [...Map.groupBy(ofKind("credential"), ({ id }) => id as ClientId)].flatMap(([client_id, rivals]) => {
    // Prefer the record of an owner that is not revoked: a revoked peer may have backdated a record to take over a
    // client.
    const credential = rivals.find(({ owner }) => !revocations.has(owner)) ?? rivals[0];
    const hashes = [credential, ...(rotations.get(client_id) ?? [])].map((one) => String(one?.body?.secret_hash));
    const outlivedAt = outlived[`clu_${ulidOf(client_id)}`];
    const revocation = revocations.get(client_id);
    return hashes.map((secret_hash, at) => {
      const isLatest = at === hashes.length - 1;
      return {
        client_id,
        secret_hash,
        accepted_until: outlivedAt === undefined ? undefined : Math.floor(outlivedAt) + LIMITS.secretGraceMs,
        scopes: parseScopes((credential?.body?.scopes ?? []) as string[]),
        created_at: String(credential?.body?.created_at),
        isLatest,
        ended: revocation === undefined ? (isLatest ? undefined : "its secret was replaced") : reasonOf(revocation),
      };
    });
  });
}

function hasExpired({ accepted_until }: StandsFor, now: Millis): boolean {
  return accepted_until !== undefined && accepted_until <= now;
}

function reasonOf({ body }: OldRecord): string {
  return String(body?.reason || "revoked before the upgrade from 0.1");
}
