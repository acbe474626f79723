/**
 * Checkpoints. An operator's key lists which of the plain members that it created still matter. Peers then drop the
 * credentials of the others, with all decisions that depend on them, and refuse them if they come back.
 */
import type { JsonObject } from "../../encoding/json.ts";
import { hasShape, integer, listOf, object } from "../../encoding/shape.ts";
import { idOf } from "../../identity/fields.ts";
import type { ClientId } from "../../identity/id.ts";
import { decisionKind } from "../../kinds/define.ts";
import { issueRecord, type SignedRecord, VERSION_PER_MS } from "../../registry/record.ts";
import { scopeName } from "../../trust/scope.ts";
import type { Decider } from "../../trust/sign-decision.ts";

/** The number of ids that fit into a checkpoint. */
export const MOST_KEPT = 1_500;

const checkpointShape = object({
  /** The checkpoint covers the signer's credentials up to this version. */
  until: integer(1),
  keeps: listOf(idOf("cli"), MOST_KEPT),
});

/** The name ends in `!`, so that a peer that does not know the kind keeps the record. */
export const checkpointKind = {
  ...decisionKind({ name: "checkpoint!", checkId: () => undefined, shape: checkpointShape }),
  recordBytes: 64 * 1024,
};

/** The contents of a checkpoint. Of its credentials up to the version `until`, the key keeps only the listed ones. */
export interface Checkpoint {
  readonly until: number;
  readonly keeps: readonly ClientId[];
}

/** Returns the contents of a checkpoint, or `undefined` for any other record. Checks no signature. */
export function checkpointIn(record: SignedRecord): Checkpoint | undefined {
  const isCheckpoint = record.kind === checkpointKind.name && "body" in record;
  return isCheckpoint && hasShape(checkpointShape, record.body) ? record.body : undefined;
}

/** Signs a checkpoint. It replaces the key's earlier checkpoints, so `until` must not be lower than theirs. */
export function signCheckpoint({ crypto, operator, customerId, now }: Decider, content: Checkpoint): SignedRecord {
  const head = { kind: checkpointKind.name, id: `${now}`, version: now * VERSION_PER_MS, customerId };
  return issueRecord(crypto, operator, head, { body: { ...content } as unknown as JsonObject });
}

/** True for the credential of a client that can decide only about its own devices, and is no invite for many peers. */
export function isPlainCredential(record: SignedRecord): boolean {
  if (record.kind !== "credential" || !("body" in record)) return false;
  return `${record.body.scopes}` === scopeName("peers.own") && record.body.invite === undefined;
}

/** True if a checkpoint ends a record: a credential that it omits, or an earlier checkpoint of the same key. */
export function isVoidedBy(checkpoint: SignedRecord, record: SignedRecord): boolean {
  const content = checkpointIn(checkpoint);
  if (content === undefined || record.owner !== checkpoint.owner) return false;
  if (record.kind === checkpointKind.name) return record.version < checkpoint.version;
  return isPlainCredential(record) && record.version <= content.until && !content.keeps.includes(record.id as ClientId);
}
