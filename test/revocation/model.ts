/**
 * The model: which devices, rules and networks may be in force at a peer, given the writes that the peer knows about.
 * The model imports nothing from the product and reads no clock. If concurrent edits change one field, it accepts either value.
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
  /** Present if the values were saved earlier, and not typed. */
  readonly tool?: "file" | "program" | undefined;
}

export interface Write {
  readonly origin: Origin;
  /** True once a recovery has undone the value. The keys that the write revoked stay revoked. */
  isUndone?: boolean;
  readonly subject: Subject;
  /** `undefined` for a deletion. */
  readonly value: Value | undefined;
  /** The value that was in force for the operator. */
  readonly before: Value | undefined;
  readonly revokedKeys: readonly string[];
  /** The writes that the operator's peer knew about. */
  readonly seen: Knowledge;
}

export type Knowledge = ReadonlySet<Write>;

/** Adds a write. The write revokes the keys of all versions that it replaces, except for the key that it keeps. */
export function withWrite(
  known: Knowledge,
  subject: Subject,
  value: Value | undefined,
  origin: Origin,
  before?: Value,
): Knowledge {
  const replacedKeys = latestWrites(known, subject).flatMap((write) => write.value?.key ?? []);
  const revokedKeys = replacedKeys.filter((key) => key !== value?.key);
  return new Set([...known, { origin, subject, value, before, revokedKeys, seen: known }]);
}

/** Undoes the values that an operator wrote from a step on. The operator's deletions stay. */
export function undoWrites(known: Knowledge, { operator, step }: Origin): void {
  for (const write of known)
    if (write.origin.operator === operator && write.origin.step >= step && write.value !== undefined)
      write.isUndone = true;
}

/**
 * A value counts only if its author had seen every deletion of the subject and every revocation of the value's key.
 * Concurrent edits of different fields all count, even those of a device that has got a new key meanwhile.
 */
export function outcomesOf(known: Knowledge, subject: Subject): Outcomes {
  const isAware = ({ value, seen }: Write) =>
    value !== undefined && deletionsOf(known, subject).every((deletion) => seen.has(deletion));
  const heads = latestWrites(known, subject).filter(isAware);
  const values = heads.flatMap(({ value, seen }) =>
    revocationsOf(known, value?.key).every((revocation) => seen.has(revocation)) ? (value ?? []) : [],
  );
  if (values.length === 0) return [undefined];
  if (heads.length === 1) return values;
  const writes = [...known].filter((write) => write.subject === subject && isAware(write));
  // A recovery breaks the chain from the edits to their common base.
  const isBroken = writes.some(({ isUndone }) => isUndone);
  const candidatesFor = (field: "setting" | "expiresAt"): Value[] => {
    const changing = writes.filter(({ value, before }) => before === undefined || value?.[field] !== before[field]);
    const latest = changing.filter((write) => !changing.some(({ seen }) => seen.has(write)));
    return (isBroken ? writes : latest).flatMap(({ value }) => value ?? []);
  };
  return values.flatMap(({ key }) =>
    candidatesFor("setting").flatMap(({ setting }) =>
      candidatesFor("expiresAt").flatMap(({ expiresAt, keptExpiry }) =>
        // A suspension keeps the expiry only for the key that it names.
        [keptExpiry, expiresAt === SUSPENDED ? SUSPENDED : undefined, undefined].map((kept) => ({
          key,
          setting,
          expiresAt,
          keptExpiry: kept,
        })),
      ),
    ),
  );
}

/**
 * Whether a file or a program would open what somebody else has closed: a deleted rule or network, a rule's earlier port,
 * or a device's time after its expiry. The model demands this only if the same tool has never written the subject itself.
 */
export function undoesClosing(
  known: Knowledge,
  subject: Subject,
  present: Value | undefined,
  wanted: Value | undefined,
  { operator, tool }: Origin,
): boolean {
  const writes = [...known].filter((write) => write.subject === subject);
  if (wanted === undefined || writes.some(({ origin }) => origin.operator === operator && origin.tool === tool))
    return false;
  if (!writes.some(({ value }) => isSame(value, wanted))) return false;
  if (!subject.startsWith("device "))
    return present === undefined || (subject.startsWith("rule ") && present.setting !== wanted.setting);
  const endOf = ({ expiresAt, keptExpiry }: Value) => (expiresAt === SUSPENDED ? keptExpiry : expiresAt) ?? Infinity;
  return present !== undefined && present.key === wanted.key && endOf(present) < endOf(wanted);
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
