/** Decides which version of each subject is in force, which versions were discarded, and which device keys are revoked. */
import { groupBy } from "../../base/collections.ts";
import { type Millis, rfc3339FromMs } from "../../base/time.ts";
import { canonicalJson } from "../../encoding/canonical-json.ts";
import { isJsonObject, type JsonObject } from "../../encoding/json.ts";
import { type ClientId, isId } from "../../identity/id.ts";
import { versionAt } from "../../registry/record.ts";
import { type Basis, deviceKeyOf, type Edit, isDeletion, versionIdOf } from "./basis.ts";
import { findHeads } from "./heads.ts";
import { settersByKey } from "./key-setters.ts";
import { type MergeRules, mergeHeads } from "./merge.ts";
import { isRemoval, keyTarget, Removals } from "./removals.ts";

/** One operator's version of a subject. */
export interface SubjectVersion {
  /** Absent in a deletion. */
  readonly value?: JsonObject | undefined;
  readonly changed_at: string;
  readonly changed_by: ClientId;
}

/**
 * Operators changed a subject without knowing of each other's change, and a change or a part of it is lost. The next write
 * of the subject ends the conflict.
 */
export interface Conflict {
  readonly subject: string;
  readonly kept: SubjectVersion;
  readonly discarded: readonly SubjectVersion[];
}

/** The key of a deleted device, or a key that was replaced. */
export interface RevokedKey {
  readonly public_key: string;
  /** The name of the device that had the key. */
  readonly device: string;
  readonly revoked_at: string;
  readonly revoked_by: ClientId;
}

/** The clients that added a device, and that gave it its present key. */
export interface DeviceOrigin {
  readonly added_by: ClientId;
  readonly key_set_by: ClientId;
}

interface Resolved {
  /** In ascending order of precedence, like `heads`. */
  readonly edits: readonly Edit[];
  /** The edits that no other edit replaces. Several heads are concurrent. */
  readonly heads: readonly Edit[];
  /** The latest head that is not void. If all heads are void, this is the removal that voids them. */
  readonly winner: Edit;
  /** The winner, with the fields of the heads that are merged into it. Absent if the subject is deleted. */
  readonly inForce: Edit | undefined;
  /** The heads that contribute to `inForce`. */
  readonly merged: readonly Edit[];
  /** The heads with a change that `inForce` lacks. */
  readonly losers: readonly Edit[];
}

const NEVER_MERGED: MergeRules = { byField: {}, isValid: () => false };

/** The versions of all subjects. The result depends only on the set of records. */
export class Versions {
  readonly removals: Removals;
  readonly #bySubject = new Map<string, Resolved>();
  readonly #keysInUse = new Set<string | undefined>();
  readonly #edits: readonly Edit[];
  #settersByKey: ReadonlyMap<string, ReadonlySet<ClientId>> | undefined;

  /** @param edits in ascending order of precedence */
  constructor(edits: readonly Edit[], rules: MergeRules = NEVER_MERGED) {
    this.#edits = edits;
    this.removals = new Removals(edits);
    this.removals.inferFrom(edits.filter((edit) => !isRemoval(edit)));
    for (const [subject, ofSubject] of groupBy(edits, (edit) => edit.subject)) {
      this.#bySubject.set(subject, this.#resolve(ofSubject, rules));
      const present = this.inForce(subject);
      this.#keysInUse.add(present && deviceKeyOf(present));
    }
  }

  /** The edit that gives the subject its value. Undefined if the subject is deleted or unknown. */
  inForce(subject: string): Edit | undefined {
    return this.#bySubject.get(subject)?.inForce;
  }

  /** The concurrent edits whose fields the subject has. Empty unless there are several. */
  mergedInto(subject: string): readonly Edit[] {
    return this.#bySubject.get(subject)?.merged ?? [];
  }

  /** The edit that gave the subject its value, or that deleted it. */
  winnerOf(subject: string): Edit | undefined {
    return this.#bySubject.get(subject)?.winner ?? this.removals.latestOf(subject);
  }

  editsOf(subject: string): readonly Edit[] {
    return this.#bySubject.get(subject)?.edits ?? [];
  }

  changedAt(subject: string): Millis {
    return versionAt(this.editsOf(subject).at(-1)?.record.version ?? 0);
  }

  /** The basis of the subject's next version. `key` is that version's device key; `reinstates` accepts it although it is revoked. */
  basisFor(subject: string, key: string | undefined, reinstates: boolean): Basis {
    const present = this.inForce(subject);
    const keepsKey = present !== undefined && key === deviceKeyOf(present);
    const origin = key === undefined ? undefined : this.originOf(subject);
    const knownKeyRemovals = keepsKey ? present.basis?.key_removals : undefined;
    const acceptsKey = key !== undefined && (keepsKey || reinstates);
    return {
      replaces: this.headsOf(subject).map(({ record }) => versionIdOf(record)),
      removals: this.removals.vectorOf(subject, present?.basis?.removals),
      key_removals: acceptsKey ? this.removals.vectorOf(keyTarget(key), knownKeyRemovals) : undefined,
      added_by: origin?.added_by,
      key_set_by: key === undefined ? undefined : this.settersOf(key)[0],
    };
  }

  /** The keys that a device's next version must revoke: the present key unless it stays, and the keys of discarded versions. */
  keysEndedBy(subject: string, nextKey: string | undefined): string[] {
    const present = this.inForce(subject);
    const presentKey = present && deviceKeyOf(present);
    const discarded = this.headsOf(subject)
      .flatMap((head) => deviceKeyOf(head) ?? [])
      .filter((key) => !this.#keysInUse.has(key));
    return [...new Set([presentKey ?? [], discarded].flat())].filter((key) => key !== nextKey);
  }

  /** The revoked keys that have not been reinstated. The key of a discarded version counts as revoked by the version that won. */
  revokedKeys(): Map<string, RevokedKey> {
    const revoked = new Map<string, RevokedKey>();
    for (const [subject, { heads, winner }] of this.#bySubject) {
      for (const key of heads.flatMap((head) => deviceKeyOf(head) ?? [])) {
        revoked.set(key, revokedKey(key, deviceNameIn(subject), winner));
      }
    }
    for (const key of this.removals.keys()) {
      const removal = this.removals.latestOf(keyTarget(key));
      if (removal === undefined) continue;
      const { device } = removal.record.body;
      revoked.set(key, revokedKey(key, typeof device === "string" ? device : deviceNameIn(removal.subject), removal));
    }
    return new Map([...revoked].filter(([key]) => !this.#keysInUse.has(key)));
  }

  /**
   * Returns who added the device and who set its key. A record without a basis names neither, so the author of the
   * earliest record that is still held is used instead.
   */
  originOf(subject: string): DeviceOrigin | undefined {
    const present = this.inForce(subject);
    if (present === undefined) return undefined;
    const edits = this.editsOf(subject);
    const newestFirst = edits.slice(0, edits.indexOf(this.winnerOf(subject) as Edit) + 1).reverse();
    const firstAuthor = (field: keyof DeviceOrigin, continues: (edit: Edit) => boolean): ClientId => {
      let author = present.author;
      for (const edit of newestFirst) {
        if (!continues(edit)) break;
        const named = edit.basis?.[field];
        author = isId("cli", named) ? named : edit.author;
        if (edit.basis !== undefined) break;
      }
      return author;
    };
    return {
      added_by: firstAuthor("added_by", ({ record }) => !isDeletion(record)),
      key_set_by: firstAuthor("key_set_by", (edit) => deviceKeyOf(edit) === deviceKeyOf(present)),
    };
  }

  /** The clients that have set the key, starting with the first. Each later record with the key names the first. */
  settersOf(key: string): ClientId[] {
    this.#settersByKey ??= settersByKey(this.#edits);
    return [...(this.#settersByKey.get(key) ?? [])];
  }

  /** Returns the open conflicts. `detailsOf` adds the fields of a value that other records hold. */
  conflicts(detailsOf: (edit: Edit) => JsonObject): Conflict[] {
    const versionFrom = (edit: Edit): SubjectVersion => {
      const { value } = edit.record.body;
      return { value: { ...(isJsonObject(value) ? value : {}), ...detailsOf(edit) }, ...authorship(edit) };
    };
    return [...this.#bySubject].flatMap(([subject, { winner, inForce, losers }]) => {
      if (losers.length === 0) return [];
      const kept: SubjectVersion = inForce === undefined ? authorship(winner) : versionFrom(inForce);
      const differs = ({ value }: SubjectVersion): boolean =>
        canonicalJson(value ?? null) !== canonicalJson(kept.value ?? null);
      const discarded = losers.map(versionFrom).filter(differs);
      return discarded.length === 0 ? [] : [{ subject, kept, discarded }];
    });
  }

  #resolve(edits: readonly Edit[], rules: MergeRules): Resolved {
    const { removals } = this;
    const heads = findHeads(edits, (edit) => removals.voids(edit));
    // A deletion loses only if it has no removal, which is how an unused ticket ends its network.
    const values = heads.filter(({ record }) => !isDeletion(record));
    const winner = heads.findLast((head) => !removals.voids(head));
    const deleted = { edits, heads, inForce: undefined, merged: [], losers: values };
    if (winner === undefined) {
      const latest = edits.at(-1) as Edit;
      const removal = removals.latestOf(keyTarget(deviceKeyOf(latest) ?? "")) ?? removals.latestOf(latest.subject);
      return { ...deleted, winner: removal ?? latest };
    }
    if (isDeletion(winner.record)) return { ...deleted, winner };
    const losers = values.filter((head) => head !== winner);
    const unmerged = { edits, heads, winner, inForce: winner, merged: [], losers };
    const others = removals.mergeable(losers);
    if (others.length === 0) return unmerged;

    const merged = [...others, winner];
    const { body, overridden } = mergeHeads(removals.mergeable(edits), merged, rules);
    const inForce = { ...winner, record: { ...winner.record, body } };
    if (rules.isValid(winner.subject, body.value) && deviceKeyOf(inForce) === deviceKeyOf(winner)) {
      const lost = values.filter((head) => overridden.includes(head) || !merged.includes(head));
      return { edits, heads, winner, inForce, merged, losers: lost };
    }
    // If each edit has removed what the other has kept, the rule allows nothing.
    const isEmptyRule = winner.subject.startsWith("rule:") && rules.isValid(winner.subject, winner.record.body.value);
    return isEmptyRule ? { ...deleted, winner } : unmerged;
  }

  /** The edits of a subject that no other edit replaces. */
  headsOf(subject: string): readonly Edit[] {
    return this.#bySubject.get(subject)?.heads ?? [];
  }
}

export function authorship({ record, author }: Edit): Omit<SubjectVersion, "value"> {
  return { changed_at: rfc3339FromMs(versionAt(record.version)), changed_by: author };
}

function revokedKey(publicKey: string, device: string, cause: Edit): RevokedKey {
  const { changed_at, changed_by } = authorship(cause);
  return { public_key: publicKey, device, revoked_at: changed_at, revoked_by: changed_by };
}

function deviceNameIn(subject: string): string {
  return subject.slice("device:".length);
}
