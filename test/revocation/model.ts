/**
 * The model: which devices, rules and networks may be in force at a peer, given the writes that the peer knows about.
 * The model imports nothing from the product and reads no clock. If concurrent edits conflict, it accepts any of them.
 */

export type Kind =
  | "device"
  | "rule"
  | "network"
  | "person"
  | "suspension"
  | "enrolment"
  | "key"
  | "delegation"
  | "credential"
  | "replacement";
export type Subject = `${Kind} ${string}`;

export interface Value {
  /** The field that edits change: a device's resolver, a rule's port, or a network's group. */
  readonly setting: string;
  readonly key?: string | undefined;
  readonly expiresAt?: number | undefined;
  /** The expiry that a suspended device gets back. */
  readonly keptExpiry?: number | undefined;
}

/** A suspended device shows this expiry. */
export const SUSPENDED = 1_000;

/** The subjects that are in force. */
export type State = ReadonlyMap<Subject, Value>;

/** The acceptable values of a subject. `undefined` means that the subject is absent. */
export type Outcomes = readonly (Value | undefined)[];

/** The operator and the number of the step that made a write. */
export interface Origin {
  readonly operator: string;
  readonly step: number;
}

export interface Write {
  readonly origin: Origin;
  /** True once a recovery has undone the value. The keys that the write revoked stay revoked. */
  isUndone?: boolean;
  readonly subject: Subject;
  /** `undefined` for a deletion. */
  readonly value: Value | undefined;
  readonly revokedKeys: readonly string[];
  /** The writes that the operator's peer knew about. */
  readonly seen: Knowledge;
}

export type Knowledge = ReadonlySet<Write>;

/** Adds a write. The write revokes the keys of all versions that it replaces, except for the key that it keeps. */
export function withWrite(known: Knowledge, subject: Subject, value: Value | undefined, origin: Origin): Knowledge {
  const replacedKeys = latestWrites(known, subject).flatMap((write) => write.value?.key ?? []);
  const revokedKeys = replacedKeys.filter((key) => key !== value?.key);
  return new Set([...known, { origin, subject, value, revokedKeys, seen: known }]);
}

/** Undoes the values that an operator wrote from a step on. The operator's deletions stay. */
export function undoWrites(known: Knowledge, { operator, step }: Origin): void {
  for (const write of known)
    if (write.origin.operator === operator && write.origin.step >= step && write.value !== undefined)
      write.isUndone = true;
}

/**
 * A value counts only if its author had seen every deletion of the subject and every revocation of the value's key.
 */
export function outcomesOf(known: Knowledge, subject: Subject): Outcomes {
  const values = latestWrites(known, subject).flatMap(({ value, seen }) => {
    const removals = [...deletionsOf(known, subject), ...revocationsOf(known, value?.key)];
    return value !== undefined && removals.every((removal) => seen.has(removal)) ? [value] : [];
  });
  return values.length === 0 ? [undefined] : values;
}

/**
 * Returns the acceptable values of a subject after `compose apply` or `rollback`. Both commands skip a revoked key,
 * but may apply the device's other fields.
 */
export function bulkOutcomes(known: Knowledge, present: Value | undefined, wanted: Value | undefined): Outcomes {
  if (wanted?.key === undefined || wanted.key === present?.key) return [wanted];
  // If a known key is not in force, it was revoked or it lost to a concurrent edit.
  if (![...known].some(({ value }) => value?.key === wanted.key)) return [wanted];
  return present === undefined ? [undefined] : [present, { ...wanted, key: present.key }];
}

/** Records the suspension or the resumption of a key. */
export function withSuspension(
  known: Knowledge,
  key: string | undefined,
  isSuspended: boolean,
  origin: Origin,
): Knowledge {
  return withWrite(known, `suspension ${key}`, { setting: String(isSuspended) }, origin);
}

/** A key is suspended until a resumption has seen each of its suspensions. Nothing else ends a suspension. */
export function isSuspended(known: Knowledge, key: string | undefined): boolean {
  return latestWrites(known, `suspension ${key}`).some(({ value }) => value?.setting === "true");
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
  return (
    a?.setting === b?.setting && a?.key === b?.key && a?.expiresAt === b?.expiresAt && a?.keptExpiry === b?.keptExpiry
  );
}

/** The writes to a subject that no other write has replaced. */
function latestWrites(known: Knowledge, subject: Subject): Write[] {
  const writes = [...known].filter((write) => write.subject === subject && write.isUndone !== true);
  return writes.filter((write) => !writes.some(({ seen }) => seen.has(write)));
}
