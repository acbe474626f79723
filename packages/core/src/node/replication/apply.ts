import { keepLatest } from "../../base/collections.ts";
import * as LIMITS from "../../base/limits.ts";
import { type Rejection, rejectionOf } from "../../base/rejection.ts";
import { err, ok, type Result } from "../../base/result.ts";
import { frozenCopy } from "../../base/snapshot.ts";
import { isSignedBy } from "../../crypto/signed.ts";
import { isAcceptableKey } from "../../crypto/strict-ed25519.ts";
import { bytesFromBase64url } from "../../encoding/base64url.ts";
import type { JsonObject } from "../../encoding/json.ts";
import { inGossipOrder } from "../../gossip/pages.ts";
import { doesIdCommitToKey, isOperatorKeyId } from "../../identity/id.ts";
import { compareRecords, compareWithoutHash, isEquivocation, mergeRecords } from "../../registry/merge.ts";
import { checkRecordShape, isTombstone, type RecordKey, recordKey, type SignedRecord } from "../../registry/record.ts";
import type { RegistryEntry } from "../../registry/registry.ts";
import { isAhead, isDurable, isExpired } from "../../registry/retention.ts";
import { checkKindRules } from "../../registry/validation.ts";
import type { Authority } from "../../trust/authority.ts";
import type { LinkId } from "../contract/input.ts";
import type { ClusterView, Equivocation } from "../contract/view.ts";
import { isGatekeeperOn, isInviteClosed } from "../membership/admission-policy.ts";
import { PerLink } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";
import { dropCovered, isCovered } from "../state/summaries.ts";
import { checkQuota, type QuotaResult } from "./quota.ts";

interface ApplyEvents {
  /** A record became current. `from` is the link on which it arrived, or undefined for a local write. */
  onApplied(entry: RegistryEntry, from: LinkId | undefined): void;
  /** A link brought a record that is already held. */
  onHeld(key: RecordKey, from: LinkId): void;
  /** Checks a valid record in this peer's name that came over a link and beats the held record. */
  onOwnReceived(record: SignedRecord): Rejection | undefined;
  /**
   * A link delivered a record in this peer's name that loses to the held record. Its signature has not been checked.
   */
  onOwnSuperseded(record: SignedRecord): void;
}

/** Checks every record, local or remote, before it enters the registry: cheap checks first, the signature last. */
export class Apply {
  readonly #state: NodeState;
  readonly #events: ApplyEvents;
  /** The latest pairs of records that an owner signed under one version. */
  readonly #equivocationByKey = new Map<RecordKey, Equivocation>();
  /** The keys that this peer has learned on a link. */
  readonly #shownKeys = new PerLink(() => new Set<string>());
  #equivocations = 0;
  /** The time against which the records of the current frame are checked for expiry. */
  #expiresBy = 0;
  #verified: ReadonlySet<SignedRecord> | undefined;

  constructor(state: NodeState, events: ApplyEvents) {
    this.#state = state;
    this.#events = events;
    const { registry, summaries } = state;
    // Tabs share a store, so a summary may have been saved without the removal of its records.
    if (summaries !== undefined && registry.live(summaries.kind).length > 0)
      dropCovered(
        registry,
        summaries,
        Array.from(registry.all(), ({ key }) => key),
      );
  }

  get equivocations(): ClusterView["equivocations"] {
    return { count: this.#equivocations, evidence: [...this.#equivocationByKey.values()] };
  }

  /**
   * Applies the valid records of one frame, and returns the refusals. Stops after more than `faultsLeft` faults of the
   * sender, so that invalid signatures cost no more than valid signatures.
   */
  applyAll(values: readonly unknown[], from: LinkId | undefined, faultsLeft: number): readonly Rejection[] {
    this.#expiresBy = this.#state.time.forExpiry;
    const rejections: Rejection[] = [];
    const shaped = values.flatMap((value) => {
      const checked = checkRecordShape(value);
      if (!checked.ok) rejections.push(checked.rejection);
      return checked.ok ? checked.value : [];
    });
    let faults = rejections.length;
    let queue = inGossipOrder(shaped);
    // The second pass is for the decisions that came before their subject was known. A fleet refuses those.
    for (let pass = 0; pass < 2; pass += 1) {
      const unknownByOwner = new Map<string, SignedRecord[]>();
      for (const record of queue) {
        if (faults > faultsLeft) return rejections;
        const rejection = this.#applyOne(record, from);
        if (rejection === undefined) {
          // Retry the records that waited for this owner: a decision may come after the records of the owner that it
          // names.
          queue.push(...(unknownByOwner.get(record.id) ?? []));
          unknownByOwner.delete(record.id);
        } else if (rejection.code === "record_owner_unknown")
          unknownByOwner.set(record.owner, [...(unknownByOwner.get(record.owner) ?? []), record]);
        else {
          rejections.push(rejection);
          if (rejection.fault === "sender") faults += 1;
        }
      }
      queue = [...unknownByOwner.values()].flat();
    }
    return [...rejections, ...queue.map(({ owner }) => rejectionOf("record_owner_unknown", owner))];
  }

  /** Applies decisions that were checked before. A decision that is already held is not an error. */
  applyDecisions(records: readonly SignedRecord[]): Rejection | undefined {
    const rejections = this.applyAll(records, undefined, records.length);
    return rejections.find(({ code }) => code !== "record_held" && code !== "record_superseded");
  }

  /** Like `applyDecisions`, for records whose signatures the caller has just verified. */
  applyVerified(records: readonly SignedRecord[]): Rejection | undefined {
    this.#verified = new Set(records);
    try {
      return this.applyDecisions(records);
    } finally {
      this.#verified = undefined;
    }
  }

  /** Makes a checked record current. `hash`: its content hash. */
  apply(record: SignedRecord, hash: Uint8Array, from: LinkId | undefined): void {
    const entry = this.#state.registry.put(record, hash);
    const link = from !== undefined && isOperatorKeyId(record.id) ? this.#state.links.get(from) : undefined;
    if (link !== undefined && ["credential", "rotation"].includes(record.kind)) this.#shownKeys.of(link).add(record.id);
    this.#state.keyByOwner.set(record.owner, record.key);
    this.#state.outbox.keep(entry.key, entry.record);
    this.#state.updateTrust(entry.record);
    const { registry, summaries } = this.#state;
    if (record.kind === summaries?.kind && !isTombstone(record))
      dropCovered(registry, summaries, summaries.keysIn(record));
    this.#events.onApplied(entry, from);
  }

  #applyOne(record: SignedRecord, from: LinkId | undefined): Rejection | undefined {
    const validated = this.#validate(record, from);
    if (!validated.ok) {
      if (validated.rejection.code === "record_held" && from !== undefined)
        this.#events.onHeld(recordKey(record), from);
      if (validated.rejection.code === "record_superseded" && record.owner === this.#state.self)
        this.#events.onOwnSuperseded(record);
      return validated.rejection;
    }
    const { held, hash, quota } = validated.value;
    if (held !== undefined && isEquivocation(held, { record, hash }) && !this.#isNewerOfTwo(record, held))
      return rejectionOf("record_superseded");
    const isOwn = record.owner === this.#state.self && from !== undefined;
    const rejection = isOwn ? this.#events.onOwnReceived(record) : undefined;
    if (rejection !== undefined) return rejection;
    if (quota.type === "evict") this.#state.registry.drop(quota.entry.key);
    if (quota.type === "full") {
      // There is no room for the tombstone, but it still ends the live record.
      this.#state.registry.drop(recordKey(record));
      return rejectionOf("record_quota", `${record.kind}: ${quota.limit}`);
    }
    for (const one of this.#state.hooks.policy?.release({ record, hash }) ?? [{ record, hash }])
      this.apply(one.record, one.hash, from);
    return undefined;
  }

  /**
   * Keeps two different records with the same version as evidence. Returns true if the new record beats the held
   * record.
   */
  #isNewerOfTwo(record: SignedRecord, held: RegistryEntry): boolean {
    const { crypto, kinds, unknownKinds } = this.#state;
    const isNewer = mergeRecords(crypto, held.record, record, kinds.get(record.kind) ?? unknownKinds) === record;
    const [kept, other] = frozenCopy(isNewer ? ([record, held.record] as const) : ([held.record, record] as const));
    this.#equivocations += 1;
    this.#equivocationByKey.delete(held.key);
    this.#equivocationByKey.set(held.key, { kept, other });
    keepLatest(this.#equivocationByKey, LIMITS.evidenceKept);
    this.#state.outbox.notify({ type: "equivocation", key: held.key, kept, other });
    return isNewer;
  }

  #validate(
    record: SignedRecord,
    from: LinkId | undefined,
  ): Result<{ held: RegistryEntry | undefined; hash: Uint8Array; quota: QuotaResult }> {
    const { registry, crypto, customerId, kinds, unknownKinds } = this.#state;
    const kind = kinds.get(record.kind);
    if (record.customer_id !== customerId) return err("record_foreign", record.customer_id);
    const held = registry.entry(recordKey(record));
    if (held !== undefined) {
      if (held.record.version === record.version && held.record.signature === record.signature)
        return err("record_held");
      if (compareWithoutHash(kind ?? unknownKinds, held.record, record) > 0) return err("record_superseded");
    }
    if (isCovered(registry, this.#state.summaries, record)) return err("record_superseded");
    const publicKey = bytesFromBase64url(record.key);
    const isKnownKey = this.#state.isKeyOf(record.owner, record.key);
    if (publicKey === undefined || !(isKnownKey || doesIdCommitToKey(crypto, record.owner, publicKey)))
      return err("record_key_mismatch");
    const isDurableRecord = isDurable(kind, record);
    if (isAhead(record, this.#state.now.wall, LIMITS.recordAheadMs)) return err("record_ahead");
    if (isDurableRecord ? this.#state.hooks.policy?.isObsolete(record) : this.#isTooOld(record, held))
      return err("record_too_old");
    const owner = this.#validateOwner(record, isDurableRecord, from);
    if (!owner.ok) return owner;
    const signed = checkKindRules(record, kind, (kind ?? unknownKinds).recordBytes);
    if (!signed.ok) return signed;
    const hash = crypto.sha256(signed.value);
    if (held !== undefined && compareRecords({ record, hash }, held) === 0) return err("record_held");
    const isFirstOfItsState = held === undefined || (isTombstone(record) && !isTombstone(held.record));
    const quota: QuotaResult = isFirstOfItsState ? checkQuota(this.#state, record, kind) : { type: "free" };
    if (quota.type === "full" && held === undefined) return err("record_quota", `${record.kind}: ${quota.limit}`);
    if (
      !this.#verified?.has(record) &&
      !isSignedBy(crypto, "record", publicKey, record as unknown as JsonObject, signed.value)
    )
      return err("record_signature_invalid");
    if (!isKnownKey && !isAcceptableKey(publicKey, crypto))
      return err("record_key_mismatch", "the key is not acceptable");
    return ok({ held, hash, quota });
  }

  /**
   * True for an expired record of another owner. A peer accepts its own records at any age, because its disk may be an
   * old copy, unless an erased tombstone may have deleted them.
   */
  #isTooOld(record: SignedRecord, held: RegistryEntry | undefined): boolean {
    const { registry, self, flags } = this.#state;
    if (record.version <= (registry.expiredEntry(recordKey(record))?.record.version ?? 0)) return true;
    if (record.owner !== self) return isExpired(record, this.#expiresBy);
    if (held !== undefined)
      return isTombstone(record) && record.version < held.record.version && isExpired(record, this.#expiresBy);
    return record.version <= (flags.erasedUntil ?? 0);
  }

  #validateOwner(record: SignedRecord, isDurableRecord: boolean, from: LinkId | undefined): Result<SignedRecord> {
    const { self, links, now, hooks } = this.#state;
    const { owner } = record;
    const link = from === undefined ? undefined : links.get(from);
    const decided = hooks.fleet?.check(record, link);
    if (decided !== undefined || owner === self) return decided ?? ok(record);
    if (link && isGatekeeperOn(this.#state, link) && isInviteClosed(this.#state, record, this.#shownKeys.of(link)))
      return err("record_owner_ended", owner);
    const sender = link?.peer;
    const validateWith = (authority: Authority): Result<SignedRecord> => {
      const isHeld = authority.isHeld(record, isDurableRecord);
      if (isHeld === undefined) return err("record_owner_unknown", owner);
      // The holder of a replaced key, or of a revoked peer's key, could backdate records. Accept such a key's old
      // records from members, but not from guests.
      const isGuest = sender !== undefined && sender !== self && authority.standingOf(sender) !== "member";
      const isReplaced = isOperatorKeyId(owner)
        ? (authority.clients.key(owner)?.opensUntil ?? Number.POSITIVE_INFINITY) <= now.wall
        : authority.standingOf(owner) === "revoked";
      return isHeld && !(isGuest && isReplaced) ? ok(record) : err("record_owner_ended", owner);
    };
    const validated = validateWith(this.#state.latestAuthority);
    return validated.ok ? validated : validateWith(this.#state.authority);
  }
}
