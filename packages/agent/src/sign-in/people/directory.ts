import type { JsonObject, LiveRecord, Millis, PeerId } from "@arctic/core";
import type { Delegation } from "@arctic/core/access";
import type { Fault } from "@arctic/core/faults";
import { COMMON_LEASE_ID, DELEGATION_LIMITS, ENROLMENTS, peopleIn } from "@arctic/core/internal";
import type { Log } from "../../base/host/log.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { Identity } from "../provider/claims.ts";
import { SignInRefusal } from "../refusal.ts";
import { DeviceLog } from "./device-log.ts";
import { ageEndOf, isRefused, isRenewed, planLeases, RETRY_REFUSED_MS, type Renewal } from "./leases.ts";
import { lockOutFaults } from "./lock-outs.ts";
import { type Entry, LATEST_TIME, layOut, type Roster, rosterFrom } from "./roster.ts";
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
  for (const { id, body } of recordsOf(peer, peer.identity.peerId))
    if (Object.keys(body).length > 0) write(peer, id, {});
}

/**
 * This gateway's people and their leases. It keeps no copy: the records are the truth, and the store adds the renewals.
 * A method that writes throws if the disk fails, and throws SignInRefusal if the records are full.
 */
export class Directory {
  readonly deviceLog: DeviceLog;
  readonly #parts: DirectoryParts;
  /** The overruled people whom the provider has renewed since the last {@link publish}. */
  readonly #reconfirmed = new Set<string>();
  readonly #cachedByGateway = new Map<PeerId, { readonly records: readonly LiveRecord[]; readonly roster: Roster }>();

  constructor(parts: DirectoryParts) {
    this.#parts = parts;
    this.deviceLog = new DeviceLog(parts.peer);
  }

  get roster(): Roster {
    return this.#rosterOf(this.#parts.peer.identity.peerId);
  }

  /** The people with a refresh token who may have a lease, and who have a device or are about to add one. */
  renewable(): [id: string, renewal: Renewal][] {
    const { peer, store, hasSession } = this.#parts;
    const blocked = this.#blocked();
    const rosters = [this.roster, ...this.#otherRosters()];
    const now = peer.clock.now();
    return [...store.renewals]
      .filter(([id, { refreshToken }]) => refreshToken !== undefined && !blocked.has(id) && this.ageEndOf(id) > now)
      .filter(([id]) => hasDeviceIn(rosters, id) || hasSession(id));
  }

  /** The people whose leases a later refusal at another gateway has ended. That refusal may concern only its token. */
  overruled(): Set<string> {
    const { entryById } = this.roster;
    const refusals = this.#otherEntries().filter((other) => overrules(other, entryById.get(other.id)));
    return new Set(refusals.map(({ id }) => id));
  }

  get faults(): Fault[] {
    const { peer, store, delegation } = this.#parts;
    const renewedElsewhere = this.#otherEntries().flatMap(({ id, until }) => (until === undefined ? id : []));
    const ignored = new Set([...this.#blocked(), ...renewedElsewhere]);
    return lockOutFaults(this.roster, store.renewals, ignored, peer.clock.now(), delegation().max_age_seconds);
  }

  ageEndOf(id: string): Millis {
    return ageEndOf(this.renewalOf(id), this.#parts.delegation().max_age_seconds);
  }

  /** Copies another gateway's people, and returns the number of their devices. Their leases keep their ends. */
  adopt(from: PeerId): number {
    const { peer, log } = this.#parts;
    const { entryById } = this.roster;
    const endById = new Map(peer.policy.people.map(({ id, lease_ends_at }) => [id, Date.parse(lease_ends_at)]));
    const adopted = [...this.#rosterOf(from).entryById.values()];
    const entries = adopted.map((entry): Entry => {
      const own = entryById.get(entry.id);
      if (own === undefined)
        return { ...entry, until: entry.is_refused ? entry.until : Math.floor((endById.get(entry.id) ?? 0) / 1000) };
      const added = entry.devices.filter(({ label }) => !own.devices.some((device) => device.label === label));
      return { ...own, devices: [...own.devices, ...added].slice(0, DELEGATION_LIMITS.devicesPerPerson) };
    });
    this.publish(...entries);
    log.info("sign_in.people_adopted", { from, people: adopted.length });
    return adopted.flatMap(({ devices }) => devices).length;
  }

  /** Returns the devices to their people that the log has and the records lack, because a restored disk has overwritten them. */
  recover(): void {
    const { log } = this.#parts;
    for (const { person: id, device } of this.deviceLog.recent()) {
      const entry = this.roster.entryById.get(id) ?? { id, name: id, groups: [], until: 0, devices: [] };
      const hasRoom = entry.devices.length < DELEGATION_LIMITS.devicesPerPerson;
      if (!hasRoom || entry.devices.some(({ label }) => label === device.label)) continue;
      this.publish({ ...entry, devices: [...entry.devices, { ...device, file: undefined }] });
      log.info("sign_in.device_recovered", { person: id, label: device.label });
    }
  }

  renewalOf(id: string): Renewal | undefined {
    return this.#parts.store.renewals.get(id);
  }

  /** Throws SignInRefusal if an operator has blocked the person. */
  checkNotBlocked(id: string): void {
    if (this.#parts.peer.policy.blocks.some(({ name }) => name === id))
      throw new SignInRefusal("blocked", `an operator has blocked the person ${id}`);
  }

  /** Gives a lease to a person who has signed in. Throws SignInRefusal if the person may not have one. */
  admit(identity: Identity, refreshToken: string | undefined): void {
    const { id, name = id, groups } = identity;
    this.checkNotBlocked(id);
    const earlier = this.renewalOf(id);
    this.confirm(
      id,
      identity,
      refreshToken ?? (isRenewed(earlier) ? earlier.refreshToken : undefined),
      this.#parts.peer.clock.now(),
    );
    const known = this.roster.entryById.get(id);
    if (known !== undefined || groups.length > 0)
      this.publish(this.#decided(known ?? { id, name, groups, until: undefined, devices: [] }));
    if (groups.length === 0)
      throw new SignInRefusal(
        "no_group",
        `no claim of ${name} (${id}) matches a group of the delegation. The provider sent ${identity.received}`,
      );
  }

  /** Takes over the provider's answer. A changed group or an ended lease is published at once, and a longer lease by {@link publish}. */
  confirm(
    id: string,
    identity: Identity | undefined,
    refreshToken: string | undefined,
    signedInAt = this.renewalOf(id)?.signedInAt,
  ): void {
    const { peer, store, delegation } = this.#parts;
    const entry = this.roster.entryById.get(id);
    if (entry !== undefined && identity !== undefined) this.#regroup(entry, identity);
    const now = peer.clock.now();
    if (identity?.groups.length === 0)
      this.endLease(id, `the person is in no delegated group. The provider sent ${identity.received}`, refreshToken);
    else {
      store.extend(id, { refreshToken, signedInAt, renewedAt: now, endsAt: now + delegation().lease_seconds * 1000 });
      if (this.#otherRosters().some(({ entryById }) => overrules(entryById.get(id), entry))) this.#reconfirmed.add(id);
    }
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
    store.put(id, { refreshToken, signedInAt: earlier?.signedInAt ?? now, renewedAt: now, endsAt: now });
    this.publish();
  }

  /** Brings the records up to date: the given entries, the ends of leases, and the removal of what is no longer needed. */
  publish(...edited: Entry[]): void {
    const { peer, store, delegation, hasSession } = this.#parts;
    const { issuer, lease_seconds, max_age_seconds } = delegation();
    const { roster } = this;
    const { policy } = peer;
    const now = peer.clock.now();
    const entryById = new Map(roster.entryById);
    for (const entry of edited) entryById.set(entry.id, entry);
    const holders = [...entryById.values()].map(({ id, until }) => ({ id, until, renewal: store.renewals.get(id) }));
    const { common, untilById } = planLeases(holders, roster.common, lease_seconds, now, max_age_seconds);
    const others = this.#otherRosters();

    const changes = new Map<string, Entry | undefined>();
    for (const [id, entry] of entryById) {
      const until = untilById.get(id);
      const devices = entry.devices.filter(({ public_key }) => !policy.hasEnded(public_key));
      const isNeeded =
        devices.length > 0 || (until ?? common) * 1000 > now || hasSession(id) || hasDeviceIn(others, id);
      const renewal = store.renewals.get(id);
      const is_refused = renewal === undefined ? entry.is_refused : isRefused(renewal) || undefined;
      if (!isNeeded) changes.set(id, undefined);
      else if (is_refused !== entry.is_refused || this.#reconfirmed.delete(id))
        changes.set(id, this.#decided({ ...entry, until, devices, is_refused }, others));
      else if (entry !== roster.entryById.get(id) || until !== entry.until || devices.length < entry.devices.length)
        changes.set(id, { ...entry, until, devices });
    }
    const bodies = layOut(roster, changes, {
      issuer,
      ...(policy.delegationStamp && { delegation: policy.delegationStamp }),
    });
    if (bodies === undefined) throw new SignInRefusal("gateway_full", "the gateway's records are full: add a gateway");
    // People leave the common lease before it advances.
    for (const [id, body] of bodies) write(peer, id, body);
    if (common !== roster.common) write(peer, COMMON_LEASE_ID, { until: common });
    const remaining = this.roster.entryById;
    for (const id of [...store.renewals.keys()]) if (!remaining.has(id)) store.delete(id);
    store.flush();
  }

  /** Dates the entry after all known answers about its person, even if the gateways' clocks differ. */
  #decided(entry: Entry, others = this.#otherRosters()): Entry {
    const earlier = others.map(({ entryById }) => (entryById.get(entry.id)?.decided_at ?? 0) + 1);
    const now = Math.floor(this.#parts.peer.clock.now() / 1000);
    return { ...entry, decided_at: Math.min(LATEST_TIME, Math.max(now, ...earlier)) };
  }

  #rosterOf(gateway: PeerId): Roster {
    const { peer, delegation } = this.#parts;
    const { policy } = peer;
    const held = recordsOf(peer, gateway);
    const records = held.filter((record) => !policy.isInterrupted(record));
    const cached = this.#cachedByGateway.get(gateway);
    if (cached?.records.length === records.length && records.every((one, at) => one === cached.records[at]))
      return cached.roster;
    const counted = rosterFrom(records, delegation().issuer);
    // A record is written again if it was interrupted, or if it lacks the stamp that shows an interruption.
    const isStamped = (record: LiveRecord) => peopleIn(record)?.delegation?.cluster_id === peer.node.cluster.id;
    const stale = held.filter((one) => peopleIn(one) !== undefined && !(records.includes(one) && isStamped(one)));
    const roster = {
      ...counted,
      idsByRecord: new Map([...stale.map(({ id }): [string, string[]] => [id, []]), ...counted.idsByRecord]),
      outdated: [...counted.outdated, ...stale.map(({ id }) => id)],
    };
    this.#cachedByGateway.set(gateway, { records, roster });
    return roster;
  }

  #otherRosters(): Roster[] {
    const { peer, delegation } = this.#parts;
    return delegation().gateways.flatMap(({ peer_id }) =>
      peer_id === peer.identity.peerId ? [] : this.#rosterOf(peer_id),
    );
  }

  #otherEntries(): Entry[] {
    return this.#otherRosters().flatMap(({ entryById }) => [...entryById.values()]);
  }

  #blocked(): Set<string> {
    return new Set(this.#parts.peer.policy.blocks.map(({ name }) => name));
  }

  #regroup(entry: Entry, { name = entry.name, groups }: Identity): void {
    if (name === entry.name && String(groups) === String(entry.groups)) return;
    this.#parts.log.info("sign_in.person_changed", { person: entry.id, name, groups });
    try {
      this.publish(this.#decided({ ...entry, name, groups }));
    } catch (error) {
      if (!(error instanceof SignInRefusal)) throw error;
      // The loss of a group needs no room.
      this.publish(this.#decided({ ...entry, groups: entry.groups.filter((group) => groups.includes(group)) }));
    }
  }
}

function hasDeviceIn(rosters: readonly Roster[], id: string): boolean {
  return rosters.some(({ entryById }) => (entryById.get(id)?.devices.length ?? 0) > 0);
}

function overrules(other: Entry | undefined, own: Entry | undefined): boolean {
  return (
    other?.is_refused === true &&
    own !== undefined &&
    !own.is_refused &&
    (other.decided_at ?? 0) >= (own.decided_at ?? 0)
  );
}

function recordsOf({ node }: LocalPeer, gateway: PeerId): LiveRecord[] {
  return node.registry.live(ENROLMENTS).filter(({ owner }) => owner === gateway);
}

function write(peer: LocalPeer, id: string, body: JsonObject): void {
  const { rejection } = peer.write(ENROLMENTS, id, body);
  if (rejection !== undefined) throw new Error(rejection.message);
}
