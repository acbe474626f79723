/**
 * The model: which devices, rules and networks may be in force at a peer, given the writes that the peer knows. It imports nothing
 * from the product and reads no clock. If concurrent edits compete, it accepts each of them.
 */

export type Kind = "device" | "rule" | "network";
export type Subject = `${Kind} ${string}`;

export interface Value {
  /** The field that edits change: a device's resolver, a rule's port, or a network's group. */
  readonly setting: string;
  readonly key?: string | undefined;
  readonly expiresAt?: number | undefined;
}

/** The subjects that are in force. */
export type State = ReadonlyMap<Subject, Value>;

/** The acceptable values of a subject. `undefined` stands for its absence. */
export type Outcomes = readonly (Value | undefined)[];

export interface Write {
  readonly subject: Subject;
  /** `undefined` for a deletion. */
  readonly value: Value | undefined;
  readonly revokedKeys: readonly string[];
  /** The writes that the operator's peer knew. */
  readonly seen: Knowledge;
}

export type Knowledge = ReadonlySet<Write>;

/** Adds a write. It revokes the keys of all versions that it replaces, except for the key that it keeps. */
export function withWrite(known: Knowledge, subject: Subject, value: Value | undefined): Knowledge {
  const replacedKeys = latestWrites(known, subject).flatMap((write) => write.value?.key ?? []);
  const revokedKeys = replacedKeys.filter((key) => key !== value?.key);
  return new Set([...known, { subject, value, revokedKeys, seen: known }]);
}

/** A value counts only if its author had seen each deletion of its subject and each revocation of its key. */
export function outcomesOf(known: Knowledge, subject: Subject): Outcomes {
  const values = latestWrites(known, subject).flatMap(({ value, seen }) => {
    const removals = [...deletionsOf(known, subject), ...revocationsOf(known, value?.key)];
    return value !== undefined && removals.every((removal) => seen.has(removal)) ? [value] : [];
  });
  return values.length === 0 ? [undefined] : values;
}

/** What `compose apply` or `rollback` may make of a subject. It skips a revoked key, but may apply the device's other fields. */
export function bulkOutcomes(known: Knowledge, present: Value | undefined, wanted: Value | undefined): Outcomes {
  if (wanted?.key === undefined || wanted.key === present?.key) return [wanted];
  // A known key that is not in force was revoked, or has lost against a concurrent edit.
  if (![...known].some(({ value }) => value?.key === wanted.key)) return [wanted];
  return present === undefined ? [undefined] : [present, { ...wanted, key: present.key }];
}

export function revocationsOf(known: Knowledge, key: string | undefined): Write[] {
  return [...known].filter(({ revokedKeys }) => key !== undefined && revokedKeys.includes(key));
}

export function deletionsOf(known: Knowledge, subject: Subject): Write[] {
  return [...known].filter((write) => write.subject === subject && write.value === undefined);
}

export function isExpired(value: Value | undefined, now: number): boolean {
  return value?.expiresAt !== undefined && value.expiresAt <= now;
}

export function isSame(a: Value | undefined, b: Value | undefined): boolean {
  return a?.setting === b?.setting && a?.key === b?.key && a?.expiresAt === b?.expiresAt;
}

/** The writes of a subject that no other write replaces. */
function latestWrites(known: Knowledge, subject: Subject): Write[] {
  const writes = [...known].filter((write) => write.subject === subject);
  return writes.filter((write) => !writes.some(({ seen }) => seen.has(write)));
}
