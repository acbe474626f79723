import { type Rejection, rejectionOf } from "../../base/rejection.ts";
import { ok } from "../../base/result.ts";
import type { JsonObject } from "../../encoding/json.ts";
import { type ClusterId, isId, type PeerId } from "../../identity/id.ts";
import { checkLicense } from "../../license/license.ts";
import {
  checkRecordProof,
  checkRecordShape,
  contentHash,
  isTombstone,
  type SignedRecord,
} from "../../registry/record.ts";
import { allDecisions, DECISION_KINDS } from "../../trust/decision.ts";
import type { Greeting } from "../../trust/handshake.ts";
import type { Input, LinkId } from "../contract/input.ts";
import { checkTakeover } from "../membership/admission-policy.ts";
import { recordsFor } from "../membership/introduction.ts";
import type { Invitation, Invitations } from "../membership/invitations.ts";
import type { NodeState } from "../state/state.ts";
import type { Apply } from "./apply.ts";
import type { OwnRecords } from "./own-records.ts";

type Transfer = NonNullable<Extract<Input, { type: "move" }>["transfer"]>;

/**
 * Invites other peers into this cluster, and moves this peer into another one, by invitation or by its owner's order. A
 * move drops all decisions of the old cluster. It happens only if the records make this peer a member of the new
 * cluster.
 */
export class Takeover implements Invitations {
  readonly #state: NodeState;
  readonly #apply: Apply;
  readonly #own: OwnRecords;

  constructor(state: NodeState, apply: Apply, own: OwnRecords) {
    this.#state = state;
    this.#apply = apply;
    this.#own = own;
  }

  /** The invitation that makes a newcomer a member of this peer's cluster, by an operator's admission. */
  invite(peer: PeerId, admission: SignedRecord): Invitation {
    const invitation = { cluster_id: this.#state.cluster, records: recordsFor(this.#state, admission) as never };
    this.#state.setFlags({ invited: [...this.#invitedBesides(peer), peer] });
    return invitation;
  }

  /** Handles a refusal by an invited peer. */
  refusedBy(peer: PeerId): void {
    this.#state.setFlags({ invited: this.#invitedBesides(peer) });
  }

  /** Applies an operator's admission after the peer has accepted its invitation. */
  acceptedBy(admission: SignedRecord): void {
    this.#close();
    this.#apply.applyDecisions([admission]);
  }

  /** Follows an invitation, if this peer is open to the inviter. */
  invited(by: Greeting, { cluster_id: cluster, records }: Invitation, from: LinkId): Rejection | undefined {
    return checkTakeover(this.#state, by, cluster) ?? this.move(cluster, records, from);
  }

  /** @param from the link on which the records arrived, or undefined if the owner supplied them */
  move(
    cluster: ClusterId,
    values: readonly unknown[],
    from: LinkId | undefined,
    transfer?: Transfer,
  ): Rejection | undefined {
    const state = this.#state;
    const license = transfer ? checkLicense(state.crypto, [transfer.root], transfer.license) : ok(state.license);
    if (!license.ok) return license.rejection;
    const records: SignedRecord[] = [];
    for (const value of values) {
      const checked = checkRecordShape(value);
      const proven = checked.ok ? checkRecordProof(state.crypto, checked.value) : checked;
      if (!proven.ok) return proven.rejection;
      if (proven.value.customer_id !== license.value.customer_id) return rejectionOf("record_foreign");
      records.push(proven.value);
    }
    const decisions = records.filter(({ kind }) => DECISION_KINDS.has(kind));
    if (!state.authorityOf(cluster, decisions, license.value).members().includes(state.self))
      return rejectionOf("peer_not_accepted", `the records do not make this peer a member of ${cluster}`);
    const own = [...state.registry.all()].filter(
      ({ record }) => record.owner === state.self && (transfer || record.kind === "peer"),
    );
    if (transfer) this.#changeCustomer(transfer);
    for (const { key } of allDecisions(state.registry)) state.registry.drop(key);
    this.#close();
    state.moveTo(cluster);
    state.outbox.notify({ type: "cluster_changed", clusterId: cluster });
    for (const record of decisions) this.#apply.apply(record, contentHash(state.crypto, record), from);
    for (const record of records) {
      const { kind, owner } = record;
      if (kind !== "peer" || owner === state.self || isTombstone(record)) continue;
      if (isId("peer", owner) && state.isMember(owner))
        this.#apply.apply(record, contentHash(state.crypto, record), from);
    }
    for (const { record } of own)
      if (!isTombstone(record)) this.#own.write(record.kind, record.id, record.body as JsonObject);
    return undefined;
  }

  /** Every record names its customer, so no record can stay. The move signs this peer's own records again. */
  #changeCustomer({ license, root }: Transfer): void {
    const state = this.#state;
    for (const { key } of [...state.registry.all()]) state.registry.drop(key);
    state.customerId = license.customer_id;
    state.roots = [...state.roots, root];
    state.setLicense(license);
    state.outbox.keepLicense(license);
    state.outbox.notify({ type: "license_changed", license });
  }

  /** Closes this peer to other clusters, once it has joined other members. */
  #close(): void {
    this.#state.open = undefined;
    if (this.#state.flags.invited !== undefined) this.#state.setFlags({ invited: [] });
  }

  #invitedBesides(peer: PeerId): PeerId[] {
    return (this.#state.flags.invited ?? []).filter((one) => one !== peer);
  }
}
