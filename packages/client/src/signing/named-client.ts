/** Stores a credential's name as an extra field in the record that creates the credential. Core ignores the field. */
import {
  createClient,
  type Decider,
  issueRecord,
  type LiveRecord,
  type OperatorKey,
  type Scope,
  type SignedRecord,
} from "@arctic/core";

/** Like core's `createClient`, but with a name. */
export function createNamedClient(
  by: Decider,
  key: OperatorKey,
  scopes: readonly Scope[],
  name: string | undefined,
): SignedRecord {
  const record = createClient(by, key, scopes) as LiveRecord;
  if (name === undefined) return record;
  const head = { kind: record.kind, id: record.id, version: record.version, customerId: by.customerId };
  return issueRecord(by.crypto, by.operator, head, { body: { ...record.body, name } });
}
