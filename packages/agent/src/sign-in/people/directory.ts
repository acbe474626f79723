import type { JsonObject, LiveRecord } from "@arctic/core";
import type { Delegation } from "@arctic/core/access";
import type { Fault } from "@arctic/core/faults";
import { COMMON_LEASE_ID, ENROLMENTS } from "@arctic/core/internal";
import type { Log } from "../../host/log.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { Identity } from "../provider/claims.ts";
import { Refusal } from "../refusal.ts";
import { isRefused, isRenewed, planLeases, RETRY_REFUSED_MS, type Renewal } from "./leases.ts";
import { lockOutFaults } from "./lock-outs.ts";
import { type Entry, layOut, type Roster, rosterFrom } from "./roster.ts";
import type { SecretStore } from "./secret-store.ts";

export interface DirectoryParts {
  readonly peer: LocalPeer;
  readonly store: SecretStore;
  readonly log: Log;
  readonly delegation: () => Delegation;
  /** Whether a person is signed in to the page. */
  readonly hasSession: (id: string) => boolean;
}

/** Empties this gateway's records. Throws if they cannot be written. */
export function withdrawEverybody(peer: LocalPeer): void {
  for (const { id, body } of ownRecords(peer)) if (Object.keys(body).length > 0) write(peer, id, {});
}

/**
 * This gateway's people and their leases. It keeps no copy: the records are the truth, and the store adds the renewals.
 * A method that writes throws if the disk fails, and throws Refusal if the records are full.
 */
export class Directory {
  readonly #parts: DirectoryParts;
  #cached: { readonly records: readonly LiveRecord[]; readonly roster: Roster } | undefined;

  constructor(parts: DirectoryParts) {
    this.#parts = parts;
  }

  get roster(): Roster {
    const records = ownRecords(this.#parts.peer);
    const held = this.#cached?.records;
    if (this.#cached === undefined || held?.length !== records.length || records.some((one, at) => one !== held[at]))
      this.#cached = { records, roster: rosterFrom(records, this.#parts.delegation().issuer) };
    return this.#cached.roster;
  }

  /** The people with a refresh token who need a lease: they are not blocked, and have a device or are about to add one. */
  renewable(): [id: string, renewal: Renewal][] {
    const { store, hasSession } = this.#parts;
    const blocked = this.#blocked();
    const { entryById } = this.roster;
    const needsLease = (id: string): boolean => (entryById.get(id)?.devices.length ?? 0) > 0 || hasSession(id);
    return [...store.renewals].filter(
      ([id, { refreshToken }]) => refreshToken !== undefined && !blocked.has(id) && needsLease(id),
    );
  }

  get faults(): Fault[] {
    const { peer, store } = this.#parts;
    return lockOutFaults(this.roster, store.renewals, this.#blocked(), peer.clock.now());
  }

  renewalOf(id: string): Renewal | undefined {
    return this.#parts.store.renewals.get(id);
  }

  /** Throws Refusal if an operator has blocked the person. */
  checkNotBlocked(id: string): void {
    if (this.#parts.peer.policy.blocks.some(({ name }) => name === id))
      throw new Refusal("blocked", `an operator has blocked the person ${id}`);
  }

  /** Gives a lease to a person who has signed in. Throws Refusal if the person may not have one. */
  admit(identity: Identity, refreshToken: string | undefined): void {
    const { id, name = id, groups } = identity;
    this.checkNotBlocked(id);
    const earlier = this.renewalOf(id);
    this.confirm(id, identity, refreshToken ?? (isRenewed(earlier) ? earlier.refreshToken : undefined));
    if (groups.length === 0)
      throw new Refusal(
        "no_group",
        `no claim of ${name} (${id}) matches a group of the delegation. The provider sent ${identity.received}`,
      );
    this.publish(this.roster.entryById.has(id) ? undefined : { id, name, groups, until: undefined, devices: [] });
  }

  /** Takes over the provider's answer. A changed group or an ended lease is published at once, and a longer lease by {@link publish}. */
  confirm(id: string, identity: Identity | undefined, refreshToken: string | undefined): void {
    const { peer, store, delegation } = this.#parts;
    const entry = this.roster.entryById.get(id);
    if (entry !== undefined && identity !== undefined) this.#regroup(entry, identity);
    const now = peer.clock.now();
    if (identity?.groups.length === 0)
      this.endLease(id, `the person is in no delegated group. The provider sent ${identity.received}`, refreshToken);
    else store.extend(id, { refreshToken, renewedAt: now, endsAt: now + delegation().lease_seconds * 1000 });
  }

  rotateToken(id: string, refreshToken: string): void {
    const renewal = this.renewalOf(id);
    if (renewal !== undefined) this.#parts.store.put(id, { ...renewal, refreshToken });
  }

  /** Keeps the token for a while, so that the lease returns if the provider accepts it again. */
  endLease(id: string, reason: string, refreshToken: string | undefined): void {
    const { peer, store, log } = this.#parts;
    const entry = this.roster.entryById.get(id);
    if (entry === undefined) return;
    const now = peer.clock.now();
    const earlier = this.renewalOf(id);
    if (earlier !== undefined && isRefused(earlier)) {
      store.extend(id, {
        ...earlier,
        refreshToken: now - earlier.endsAt < RETRY_REFUSED_MS ? refreshToken : undefined,
      });
      return;
    }
    log.info("sign_in.lease_ended", { person: id, name: entry.name, reason });
    store.put(id, { refreshToken, renewedAt: now, endsAt: now });
    this.publish();
  }

  /** Brings the records up to date: the given entry, the ends of leases, and the removal of what is no longer needed. */
  publish(edited?: Entry): void {
    const { peer, store, delegation, hasSession } = this.#parts;
    const { issuer, lease_seconds } = delegation();
    const { roster } = this;
    const { revokedKeys } = peer.policy;
    const now = peer.clock.now();
    const entryById = new Map(roster.entryById);
    if (edited !== undefined) entryById.set(edited.id, edited);
    const holders = [...entryById.values()].map(({ id, until }) => ({ id, until, renewal: store.renewals.get(id) }));
    const { common, untilById } = planLeases(holders, roster.common, lease_seconds, now);

    const changes = new Map<string, Entry | undefined>();
    for (const [id, entry] of entryById) {
      const until = untilById.get(id);
      const devices = entry.devices.filter(({ public_key }) => !revokedKeys.has(public_key));
      if (devices.length === 0 && (until ?? common) * 1000 <= now && !hasSession(id)) changes.set(id, undefined);
      else if (entry === edited || until !== entry.until || devices.length < entry.devices.length)
        changes.set(id, { ...entry, until, devices });
    }
    const bodies = layOut(roster, changes, issuer);
    if (bodies === undefined) throw new Refusal("gateway_full", "the gateway's records are full: add a gateway");
    // People leave the common lease before it advances.
    for (const [id, body] of bodies) write(peer, id, body);
    if (common !== roster.common) write(peer, COMMON_LEASE_ID, { until: common });
    const remaining = this.roster.entryById;
    for (const id of [...store.renewals.keys()]) if (!remaining.has(id)) store.delete(id);
    store.flush();
  }

  #blocked(): Set<string> {
    return new Set(this.#parts.peer.policy.blocks.map(({ name }) => name));
  }

  #regroup(entry: Entry, { name = entry.name, groups }: Identity): void {
    if (name === entry.name && String(groups) === String(entry.groups)) return;
    this.#parts.log.info("sign_in.person_changed", { person: entry.id, name, groups });
    try {
      this.publish({ ...entry, name, groups });
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      // The loss of a group needs no room.
      this.publish({ ...entry, groups: entry.groups.filter((group) => groups.includes(group)) });
    }
  }
}

function ownRecords({ node, identity }: LocalPeer): LiveRecord[] {
  return node.registry.live(ENROLMENTS).filter(({ owner }) => owner === identity.peerId);
}

function write(peer: LocalPeer, id: string, body: JsonObject): void {
  const { rejection } = peer.write(ENROLMENTS, id, body);
  if (rejection !== undefined) throw new Error(rejection.message);
}
