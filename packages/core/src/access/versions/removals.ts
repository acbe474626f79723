/**
 * Removals make deletions and key revocations win over edits, as in a remove-wins set. A value is void unless its author had
 * seen every removal of its subject and of its device key. A removal has a subject of its own, so no later edit replaces it.
 */
import type { PeerId } from "../../identity/id.ts";
import { deviceKeyOf, type Edit, isDeletion, type RemovalVector } from "./basis.ts";

const SEPARATOR = ":removed:";

/** The origin of the removals that follow from records without a basis. */
const INFERRED = "inferred";

/** The subject of a removal: its target, and the peer through which it was made. */
export type RemovalSubject = `${string}:removed:${string}`;

/** The target by which removals name a device's key. Other targets are subjects. */
export function keyTarget(publicKey: string): string {
  return `key:${publicKey}`;
}

/**
 * Returns the subject of a removal. Removals through one peer happen in order, so they share a subject and only the
 * latest is kept. The subject uses the end of the peer's id, which is derived from the peer's key.
 */
export function removalSubject(target: string, origin: PeerId): RemovalSubject {
  return `${target}${SEPARATOR}${origin.slice(-12)}`;
}

export function isRemoval({ subject }: Pick<Edit, "subject">): boolean {
  return subject.includes(SEPARATOR);
}

/** The latest removal of each target from each origin. */
export class Removals {
  readonly #byTarget = new Map<string, Map<string, Edit>>();

  /** Collects the signed removals among the edits, which may come in any order. */
  constructor(edits: readonly Edit[]) {
    for (const edit of edits.filter(isRemoval)) {
      const [target = "", origin = ""] = edit.subject.split(SEPARATOR);
      this.#add(target, origin, edit);
    }
  }

  /**
   * Adds the deletions and key changes of records without a basis, whose authors sign no removal. They last only as
   * long as their records do. `edits` must be in ascending order.
   */
  inferFrom(edits: readonly Edit[]): void {
    const keyBySubject = new Map<string, string | undefined>();
    for (const edit of edits.filter((one) => !this.voids(one))) {
      const formerKey = keyBySubject.get(edit.subject);
      const key = deviceKeyOf(edit);
      keyBySubject.set(edit.subject, key);
      if (edit.basis !== undefined) continue;
      if (formerKey !== undefined && formerKey !== key) this.#add(keyTarget(formerKey), INFERRED, edit);
      if (key !== undefined) this.#byTarget.get(keyTarget(key))?.delete(INFERRED);
      if (isDeletion(edit.record)) this.#add(edit.subject, INFERRED, edit);
      else this.#byTarget.get(edit.subject)?.delete(INFERRED);
    }
  }

  /** Returns true if the edit sets a value, and its author had missed a removal. */
  voids(edit: Edit): boolean {
    const key = deviceKeyOf(edit);
    if (this.voidsSubject(edit)) return true;
    if (key === undefined) return false;
    // Without a basis, it is unknown what the author had seen. The edit cannot reinstate a key.
    if (edit.basis === undefined) return this.hasSignedRemoval(key);
    return !covers(edit.basis.key_removals, this.#versionsOf(keyTarget(key)));
  }

  /** Returns true if the edit sets a value, and its author had missed a deletion of the subject. */
  voidsSubject({ subject, record, basis }: Edit): boolean {
    if (isDeletion(record)) return false;
    const removals = this.#versionsOf(subject);
    if (basis !== undefined) return !covers(basis.removals, removals);
    // An edit without a basis may use a deleted name again.
    return removals.some(([, version]) => version >= record.version);
  }

  /** Returns the heads whose fields a merge combines. An edit that has only missed a new key still has its other fields. */
  mergeable(heads: readonly Edit[]): Edit[] {
    return heads.filter((head) => !isDeletion(head.record) && !this.voidsSubject(head));
  }

  hasSignedRemoval(publicKey: string): boolean {
    return this.#versionsOf(keyTarget(publicKey)).some(([origin]) => origin !== INFERRED);
  }

  /** Returns the vector of the target's removals, or undefined if there are none. `known` is the replaced record's vector. */
  vectorOf(target: string, known: RemovalVector | undefined): RemovalVector | undefined {
    const inferred = known?.[INFERRED];
    // Another peer may still hold an inferred removal whose record this peer has erased.
    const entries = [...(inferred === undefined ? [] : [[INFERRED, inferred] as const]), ...this.#versionsOf(target)];
    return entries.length === 0 ? undefined : Object.fromEntries(entries);
  }

  latestOf(target: string): Edit | undefined {
    return [...(this.#byTarget.get(target)?.values() ?? [])].sort((a, b) => a.record.version - b.record.version).at(-1);
  }

  /** The public keys that have, or had, a removal. */
  keys(): string[] {
    const prefix = keyTarget("");
    return [...this.#byTarget.keys()]
      .filter((target) => target.startsWith(prefix))
      .map((target) => target.slice(prefix.length));
  }

  #versionsOf(target: string): OriginVersion[] {
    return [...(this.#byTarget.get(target) ?? [])].map(([origin, { record }]) => [origin, record.version]);
  }

  #add(target: string, origin: string, edit: Edit): void {
    const byOrigin = this.#byTarget.get(target) ?? new Map<string, Edit>();
    if (edit.record.version >= (byOrigin.get(origin)?.record.version ?? 0)) byOrigin.set(origin, edit);
    this.#byTarget.set(target, byOrigin);
  }
}

type OriginVersion = readonly [origin: string, version: number];

function covers(seen: RemovalVector | undefined, removals: readonly OriginVersion[]): boolean {
  return removals.every(([origin, version]) => (seen?.[origin] ?? 0) >= version);
}
