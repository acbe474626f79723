import { hasShape } from "../encoding/shape.ts";
import { type ClientId, fingerprintOf, founderOf, isId, type OwnerId, type PeerId } from "../identity/id.ts";
import { admissionShape, ownAdmissionShape } from "../kinds/admission.ts";
import type { SignedRecord } from "../registry/record.ts";
import {
  type Client,
  Clients,
  type ClientsInput,
  type Ending,
  earlierEnding,
  endedByLicense,
  endingOf,
  isInTime,
} from "./clients.ts";
import type { OwnAdmission, Revocation } from "./decision.ts";

const ADMITTING_SCOPES = ["admin", "peers.write", "peers.own"] as const;

/** A peer's membership status. */
export type Standing = "member" | "left" | "revoked";

/** The signed records from which a peer computes its members and operators. Their order does not matter. */
export interface AuthorityInput extends ClientsInput {
  /** Peers whose own record is a tombstone. */
  readonly left: Iterable<PeerId>;
}

/**
 * The members of a cluster, and the operators that manage them. The license overrides operators, and operators override
 * peers. A peer has no authority over other peers.
 */
export class Authority {
  readonly clients: Clients;
  readonly #admitted = new Set<PeerId>();
  /** The first admission of each peer that agreed to belong to a client. */
  readonly #ownAdmissionByPeer = new Map<PeerId, OwnAdmission>();
  /** By the fingerprint of the peer's key, because an ending applies to all ids of a key. */
  readonly #endingByFingerprint = new Map<string, Ending | "left">();
  /** Saves cutting a fingerprint from the id at each question. The endings never change. */
  readonly #knownMembers = new Set<PeerId>();
  readonly #founder: ClientId;
  #members: readonly PeerId[] | undefined;

  constructor(input: AuthorityInput) {
    const { license, decisions, left } = input;
    this.#founder = founderOf(input.cluster);
    this.clients = new Clients(input);
    for (const admission of decisions.admissions) {
      if (isOwnAdmission(admission)) this.#admitOwn(admission, input);
      else this.admit(admission);
    }
    for (const revocation of decisions.revocationsOfPeers) {
      const revoker = this.#revokerOf(revocation);
      if (revoker === undefined) continue;
      const fingerprint = fingerprintOf(revocation.id);
      const before = this.#endingByFingerprint.get(fingerprint) as Ending | undefined;
      this.#endingByFingerprint.set(fingerprint, earlierEnding(before, endingOf(revocation, revoker.clientId)));
    }
    for (const { id } of license.ends ?? [])
      if (isId("peer", id)) this.#endingByFingerprint.set(fingerprintOf(id), endedByLicense);
    for (const peer of left) {
      const fingerprint = fingerprintOf(peer);
      if (!this.#endingByFingerprint.has(fingerprint)) this.#endingByFingerprint.set(fingerprint, "left");
    }
  }

  /** A peer's standing. `undefined` for a stranger. */
  standingOf(peer: PeerId): Standing | undefined {
    if (this.#knownMembers.has(peer)) return "member";
    const ending = this.#endingByFingerprint.get(fingerprintOf(peer));
    if (ending !== undefined) return ending === "left" ? "left" : "revoked";
    if (!this.#admitted.has(peer)) return undefined;
    this.#knownMembers.add(peer);
    return "member";
  }

  /** The signer, time and reason of a peer's revocation. */
  endingOf(peer: PeerId): Ending | undefined {
    const ending = this.#endingByFingerprint.get(fingerprintOf(peer));
    return ending === "left" ? undefined : ending;
  }

  /** Every peer that was ever admitted, including peers that have left or were revoked. */
  admitted(): ReadonlySet<PeerId> {
    return this.#admitted;
  }

  /** Members in the order of their ids. Returns the same list until it changes. */
  members(): readonly PeerId[] {
    this.#members ??= [...this.#admitted].filter((peer) => this.standingOf(peer) === "member").sort();
    return this.#members;
  }

  /**
   * Whether a peer should hold a record, given its owner's standing. Returns `undefined` if the owner is unknown. A
   * peer holds the decisions that an operator's key made before the key ended, and the durable records of former
   * members.
   */
  isHeld(record: SignedRecord, isDurable: boolean): boolean | undefined {
    const { kind, id, owner } = record;
    // This record grants nothing. Without it no peer could tell which decisions are the founder's.
    if (kind === "credential" && id === owner && owner === this.#founder) return true;
    if (!isId("peer", owner)) {
      const key = this.clients.key(owner);
      return key === undefined ? undefined : isInTime(key, record);
    }
    return this.#admitted.has(owner) ? isDurable || this.standingOf(owner) === "member" : undefined;
  }

  /** True if all records of an owner are held: it is a member, or a key without an end. */
  isUnbounded(owner: OwnerId): boolean {
    if (isId("peer", owner)) return this.standingOf(owner) === "member";
    return this.clients.key(owner)?.decidesUntil === Number.POSITIVE_INFINITY;
  }

  /** Returns the client that a peer has agreed to belong to, if any, even after the peer's membership has ended. */
  ownerOf(peer: PeerId): ClientId | undefined {
    return this.#ownAdmissionByPeer.get(peer)?.body.client_id;
  }

  /** Adds an admission without consent. It affects nothing else, so nothing has to be computed again. */
  admit(record: Pick<SignedRecord, "id" | "owner" | "version"> & { readonly body?: unknown }): void {
    if (!isId("peer", record.id) || this.#admitted.has(record.id) || !hasShape(admissionShape, record.body)) return;
    if (this.clients.deciderOf(record, "peers.write") === undefined) return;
    this.#add(record.id);
  }

  /** Admissions come in the order of their versions, so a peer belongs to the first client that it agreed to. */
  #admitOwn(admission: OwnAdmission, { isConsented }: ClientsInput): void {
    const { id, body } = admission;
    const decider = this.clients.deciderOf(admission);
    const mayAdmit = decider?.invite ?? ADMITTING_SCOPES.some((scope) => decider?.scopes.includes(scope));
    if (!mayAdmit || decider?.clientId !== body.client_id || !isConsented(admission)) return;
    if (!this.#ownAdmissionByPeer.has(id)) this.#ownAdmissionByPeer.set(id, admission);
    this.#add(id);
  }

  #add(peer: PeerId): void {
    this.#admitted.add(peer);
    this.#members = undefined;
  }

  /**
   * Returns the client that signed a revocation, if that client may revoke any peer, or owns this peer and may revoke
   * its own peers.
   */
  #revokerOf(revocation: Revocation<PeerId>): Client | undefined {
    const owner = this.clients.deciderOf(revocation, "peers.own");
    if (owner !== undefined && owner.clientId === this.ownerOf(revocation.id)) return owner;
    return this.clients.deciderOf(revocation, "peers.write");
  }
}

/** True for an admission in which the peer agrees to belong to a client. Does not check the consent. */
export function isOwnAdmission(record: Pick<SignedRecord, "id"> & { readonly body?: unknown }): record is OwnAdmission {
  return isId("peer", record.id) && hasShape(ownAdmissionShape, record.body);
}
