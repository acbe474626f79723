import { err, ok, type Result } from "../../base/result.ts";
import { isJsonObject } from "../../encoding/json.ts";
import type { MessageOf } from "../../gossip/message.ts";
import { pagesOf } from "../../gossip/pages.ts";
import { type ClientId, isId, type OperatorKeyId, type OwnerId, type PeerId } from "../../identity/id.ts";
import type { OperatorKey } from "../../identity/identity.ts";
import { subjectOf } from "../../kinds/revocation.ts";
import { checkRecordProof, isTombstone, type SignedRecord } from "../../registry/record.ts";
import type { RegistryEntry } from "../../registry/registry.ts";
import { isAhead } from "../../registry/retention.ts";
import type { Authority } from "../../trust/authority.ts";
import { isInTime } from "../../trust/clients.ts";
import { endOfInvite } from "../../trust/invites.ts";
import type { Dialer } from "../connections/dialer.ts";
import type { JoinRefusal } from "../contract/effect.ts";
import { isGatekeeperOn } from "../membership/admission-policy.ts";
import { introductionOf, keyChain } from "../membership/introduction.ts";
import type { Apply } from "../replication/apply.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { SerializedRecord } from "../state/outbox.ts";
import type { FleetRules, NodeState } from "../state/state.ts";
import { checkpointKind, isVoidedBy } from "./checkpoint.ts";
import { forgottenKind, isForgottenBy } from "./forgotten.ts";
import { FormerPeers } from "./former-peers.ts";
import { type Lease, leaseIn, leaseKind } from "./lease.ts";
import { Leases } from "./leases.ts";
import { isObsolete, obsoleteKind, scheduleSweep } from "./obsolete-writes.ts";
import { Receipts } from "./receipts.ts";
import { deletionCheckpointKind, dropExpiredDeletions, isExpiredDeletion } from "./stored/deletion-checkpoints.ts";

const REFUSALS: readonly JoinRefusal[] = ["withdrawn", "expired", "used", "removed", "clock"];

/** The kinds that forget former members, each with its test of whether it ends a record. */
const ENDS_BY_KIND: ReadonlyMap<string, typeof isForgottenBy> = new Map([
  [checkpointKind.name, isVoidedBy],
  [forgottenKind.name, isForgottenBy],
]);

const ENDED_KINDS = ["credential", "admission", leaseKind.name, ...ENDS_BY_KIND.keys()];

/**
 * The rules of a cluster whose members come and go: it forgets former members, and members that have never heard of
 * each other introduce themselves.
 */
export class Fleet implements FleetRules {
  readonly #state: NodeState;
  readonly #former: FormerPeers;
  readonly #leases: Leases;
  readonly #receipts: Receipts;
  /** The ages of the leases in the latest message, by their peers. */
  #ages: Readonly<Record<string, unknown>> = {};
  /** The age of the lease that was checked last, until that lease is applied. */
  #checked: { readonly signature: string; readonly ageMs: number } | undefined;
  /** What has happened on a link to a stranger. Each answer is sent once. */
  readonly #steps = new PerLink(() => new Set<"asked" | "introduced" | "refused" | "checkpoint">());

  constructor(state: NodeState, apply: Apply, dialer: () => Dialer, confirmsWith: OperatorKey | undefined) {
    this.#receipts = new Receipts(state, confirmsWith);
    this.#state = state;
    this.#former = new FormerPeers(state, dialer);
    this.#leases = new Leases(state, apply, this.#former);
    // The last run may have ended between a list and its sweep.
    scheduleSweep(state);
  }

  check(record: SignedRecord, link: Link | undefined): Result<SignedRecord> | undefined {
    const state = this.#state;
    if (record.kind === leaseKind.name && leaseIn(record) === undefined)
      return err("record_malformed", "the body of a lease");
    if (isObsolete(state, record) || isExpiredDeletion(state, record)) return err("record_superseded");
    const isConfirmed = link !== undefined && this.#receipts.confirms(link, record);
    if (
      !isConfirmed &&
      record.kind === "admission" &&
      link?.peer === record.id &&
      !state.authority.admitted().has(link.peer)
    )
      this.#gate(record, link);
    const checkpoint = this.#checkpointAgainst(record);
    if (checkpoint !== undefined) {
      if (link !== undefined && !state.isMember(link.peer)) this.#showCheckpoint(link, checkpoint, record);
      if (record.kind === leaseKind.name && link?.peer === record.id) this.#refuse(link, "removed");
      return err("record_superseded");
    }
    if (isConfirmed) return ok(record);
    if (record.kind === leaseKind.name) return this.#checkLease(record, link);
    const isPointless = isAboutUnknown(state.latestAuthority, record) && isAboutUnknown(state.authority, record);
    return isPointless ? err("record_owner_unknown", record.id) : undefined;
  }

  applied(record: SignedRecord): void {
    const state = this.#state;
    if (record.kind === leaseKind.name) {
      this.#former.delete(record.owner as PeerId);
      this.#leases.watch(record, this.#checked?.signature === record.signature ? this.#checked.ageMs : undefined);
      if (!state.latestAuthority.admitted().has(record.owner as PeerId)) state.trustChanged();
    } else if (ENDS_BY_KIND.has(record.kind)) {
      const { registry, authority, self } = state;
      const ended = ENDED_KINDS.flatMap((kind) => [...registry.ofKind(kind)]).filter((held) =>
        isEndedBy(record, held.record, authority),
      );
      // A removed peer keeps its own lease, and with it the reason for its removal.
      for (const { key, record: held } of ended)
        if (held.owner !== self || !authority.endingOf(self)) registry.drop(key);
      state.trustChanged();
    } else if (record.kind === obsoleteKind.name) scheduleSweep(state);
    else if (record.kind === deletionCheckpointKind.name) dropExpiredDeletions(state, record);
    else if (record.kind === "peer" && record.owner === state.self && isTombstone(record)) this.#leases.sayFarewell();
  }

  notesFor(records: readonly SerializedRecord[]): object {
    const { flags, self } = this.#state;
    const ages = records.flatMap(({ record }) =>
      record?.kind === leaseKind.name ? [[record.id, this.#leases.ageMsOf(record)]] : [],
    );
    const isIntroduction = records.some(({ record }) => record?.kind === "admission" && record.id === self);
    return {
      ...(ages.length > 0 && { lease_ages: Object.fromEntries(ages) }),
      ...(isIntroduction && { receipt: flags.receipt }),
    };
  }

  handleNotes(
    link: Link,
    { lease_ages, receipt }: { readonly lease_ages?: unknown; readonly receipt?: unknown },
  ): void {
    this.#ages = isJsonObject(lease_ages) ? lease_ages : {};
    if (receipt !== undefined) this.#receipts.receive(link, receipt);
  }

  forgetStrangers(): void {
    const { registry, authority, book, keyByOwner, links, self } = this.#state;
    const decisions = [...registry.ofKind("revocation"), ...registry.ofKind("rotation")];
    for (const { key, record } of decisions) if (isAboutUnknown(authority, record)) registry.drop(key);
    const isKnown = (owner: OwnerId) =>
      isId("peer", owner)
        ? owner === self || authority.admitted().has(owner) || links.to(owner) !== undefined
        : authority.clients.key(owner) !== undefined;
    for (const owner of new Set([...keyByOwner.keys(), ...book.keys()]))
      if (!isKnown(owner)) this.#forget(owner as PeerId);
  }

  #forget(peer: PeerId): void {
    const { book, byPeer, outbox } = this.#state;
    // A blank entry tells the store to delete its entry.
    if (book.has(peer)) outbox.note({ peer, provenAddresses: [], reachability: "idle" });
    for (const collection of byPeer) collection.delete(peer);
  }

  handleGuest(link: Link, message: MessageOf<"guest">): void {
    const { refusal } = message as { readonly refusal?: JoinRefusal };
    if (refusal !== undefined) {
      if (REFUSALS.includes(refusal)) this.#state.outbox.notify({ type: "not_admitted", peer: link.peer, refusal });
      return;
    }
    if (this.#state.authority.admitted().has(link.peer)) return;
    // The side that dialled speaks first. The other side reveals nothing before it knows the guest as a member.
    this.#steps.of(link).add("asked");
    if (link.direction === "out") this.#introduce(link);
  }

  hasLapsed(peer: PeerId): boolean {
    return this.#former.get(peer) !== undefined;
  }

  greet(link: Link): void {
    this.#introduce(link);
    this.#receipts.give(link);
  }

  #introduce(link: Link): void {
    if (this.#steps.of(link).has("asked") && this.#isFirst(link, "introduced"))
      this.#send(link, introductionOf(this.#state));
  }

  #checkLease(record: SignedRecord, link: Link | undefined): Result<SignedRecord> | undefined {
    const { registry, now, self } = this.#state;
    const lease = leaseIn(record) as Lease;
    const peer = record.owner as PeerId;
    if (peer === self) return undefined;
    const ageMs = link && this.#ages[peer];
    const hasAge = typeof ageMs === "number";
    this.#checked = hasAge ? { signature: record.signature, ageMs } : undefined;
    if (hasAge && ageMs >= lease.durationMs) return err("record_too_old");
    if (!hasAge && (lease.endsAt <= now.wall || isAhead(record, now.wall))) {
      if (link?.peer === peer && !this.#state.isMember(peer)) this.#refuseForClock(link);
      return err("record_too_old");
    }
    // A stored lease may have lapsed only by a wrong clock, so a young copy gets a second chance. An old copy does not:
    // ages omit the time in transit, so members could pass it around for ever.
    const isYoung = hasAge && ageMs < lease.durationMs / 2;
    if (record.version + Number(isYoung) <= (this.#former.get(peer)?.version ?? 0)) return err("record_too_old");
    const held = leaseIn(registry.get(leaseKind.name, peer, peer));
    if (held !== undefined)
      return JSON.stringify(held.admission) === JSON.stringify(lease.admission)
        ? undefined
        : err("record_superseded", "the lease has another admission");
    return this.#checkFirstLease(record, lease, link);
  }

  #checkFirstLease(record: SignedRecord, { admission }: Lease, link: Link | undefined): Result<SignedRecord> {
    const state = this.#state;
    const keyId = admission.owner as OperatorKeyId;
    const { clients } = state.latestAuthority.clients.key(keyId) ? state.latestAuthority : state.authority;
    const key = clients.key(keyId);
    if (key === undefined || clients.get(key.clientId)?.invite === undefined)
      return err("record_owner_unknown", admission.owner);
    const proven = checkRecordProof(state.crypto, admission);
    if (!proven.ok) return proven;
    const isRefused = link !== undefined && this.#gate(admission, link) !== undefined;
    return isRefused || !isInTime(key, admission) ? err("record_owner_ended", record.owner) : ok(record);
  }

  /** Returns why a guest may not bring in this admission, and tells the guest if the admission is its own. */
  #gate(admission: SignedRecord, link: Link): JoinRefusal | undefined {
    const state = this.#state;
    const standing = this.#former.get(admission.id as PeerId)?.standing;
    if (standing === "member" || !isGatekeeperOn(state, link)) return undefined;
    const refusal = standing === undefined ? endOfInvite(state.authority, admission.owner, state.now.wall) : "removed";
    if (refusal !== undefined && link.peer === admission.id) this.#refuse(link, refusal);
    return refusal;
  }

  /** Tells both sides, because either may be the side that tries to join. */
  #refuseForClock(link: Link): void {
    if (this.#refuse(link, "clock"))
      this.#state.outbox.notify({ type: "not_admitted", peer: link.peer, refusal: "clock" });
  }

  #refuse(link: Link, refusal: JoinRefusal): boolean {
    if (!this.#isFirst(link, "refused")) return false;
    const message = { type: "guest", standing: "unknown", refusal } as const;
    this.#state.outbox.send(link.id, message);
    return true;
  }

  #checkpointAgainst(record: SignedRecord): RegistryEntry | undefined {
    if (!ENDED_KINDS.includes(record.kind)) return undefined;
    const checkpoints = [...ENDS_BY_KIND.keys()].flatMap((kind) => [...this.#state.registry.ofKind(kind)]);
    return checkpoints.find((entry) => isEndedBy(entry.record, record, this.#state.latestAuthority));
  }

  /** Lets a forgotten member learn that its credential or admission has ended. */
  #showCheckpoint(link: Link, checkpoint: RegistryEntry, ended: SignedRecord): void {
    const { crypto, registry } = this.#state;
    if (this.#isFirst(link, "checkpoint") && checkRecordProof(crypto, ended).ok)
      this.#send(link, [...keyChain(registry, checkpoint.record.owner), checkpoint]);
  }

  #isFirst(link: Link, step: "introduced" | "refused" | "checkpoint"): boolean {
    const steps = this.#steps.of(link);
    return steps.size < steps.add(step).size;
  }

  #send(link: Link, entries: readonly RegistryEntry[]): void {
    for (const page of pagesOf(entries)) this.#state.outbox.sendRecords(link.id, page);
  }
}

function isEndedBy(checkpoint: SignedRecord, record: SignedRecord, authority: Authority): boolean {
  return ENDS_BY_KIND.get(checkpoint.kind)?.(checkpoint, record, authority) === true;
}

/** True for the revocation of a peer or client that is not known, and for a new key of such a client. */
function isAboutUnknown(authority: Authority, record: SignedRecord): boolean {
  if (isTombstone(record)) return false;
  if (record.kind === "rotation") return authority.clients.get(record.body.client_id as ClientId) === undefined;
  if (record.kind !== "revocation") return false;
  const subject = subjectOf(record.id);
  return isId("peer", subject)
    ? !authority.admitted().has(subject)
    : authority.clients.get(subject as ClientId) === undefined;
}
