import { keepLatest } from "../../base/collections.ts";
import * as LIMITS from "../../base/limits.ts";
import { err, ok, type Result } from "../../base/result.ts";
import { type Millis, msFromRfc3339 } from "../../base/time.ts";
import type { JsonValue } from "../../encoding/json.ts";
import type { MessageOf } from "../../gossip/message.ts";
import type { PeerId } from "../../identity/id.ts";
import { keptBeside } from "../../license/kept-licenses.ts";
import { checkLicense, isSuccessor, type License, licenseHash } from "../../license/license.ts";
import { advanceLicense, type LicenseProgress, licenseStateAt, renewedLicense } from "../../license/license-state.ts";
import { isTombstone } from "../../registry/record.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";

/**
 * An unknown license hash from a heartbeat: when this peer asked for it, which peers it asked, and whether it has an
 * answer.
 */
interface Asked {
  readonly at: Millis;
  readonly peers: Set<PeerId>;
  readonly tries: number;
  isSettled: boolean;
}

const TRIES = 8;
const HASHES_REMEMBERED = 64;

/** Updates the license's state according to its dates, and exchanges licenses with neighbours. */
export class Licensing {
  readonly #state: NodeState;
  readonly #askedByHash = new Map<string, Asked>();
  /** The signatures of the kept licenses that each link has carried. */
  readonly #sent = new PerLink(() => new Set<string>());

  constructor(state: NodeState) {
    this.#state = state;
    this.#checkLater();
    this.#relaxLater();
  }

  /** Periodically advances the license's state according to its dates. */
  #checkLater(): void {
    this.#state.timers.set("license", LIMITS.licenseTickMs, (lateMs) => {
      const { license, licenseProgress, now } = this.#state;
      const skewsMs = this.#state.skewsMs();
      const byDates = licenseStateAt(license, now.wall);
      const elapsedMs = LIMITS.licenseTickMs + lateMs;
      this.#setProgress(advanceLicense(licenseProgress, { byDates, elapsedMs, skewsMs }));
      this.#checkLater();
    });
  }

  /**
   * Moves the license's state back soon after a clock that ran ahead is corrected. Ignores a time before the license's
   * issue date, which means that the clock is not set yet.
   */
  #relaxLater(): void {
    this.#state.timers.set("license relaxed", LIMITS.maintainedEveryMs, () => {
      const { license, licenseProgress, time } = this.#state;
      const now = time.forWrites;
      if (now >= (msFromRfc3339(license.issued_at) ?? 0))
        this.#setProgress(renewedLicense(licenseProgress, licenseStateAt(license, now)));
      this.#relaxLater();
    });
  }

  /**
   * Asks a member for a newer license that its heartbeat named. Without an answer, asks again after two minutes, at
   * most eight times in all. After that, asks each remaining member once, so that a silent member does not block the
   * others.
   */
  pull({ id, peer }: Link, message: MessageOf<"heartbeat">): void {
    const { license, licenseHash } = this.#state;
    const now = this.#state.now.monotonic;
    if (!this.#state.isMember(peer)) return;
    const { license_hash: hash, license_issued_at: issuedAt } = message;
    if (hash === undefined || issuedAt === undefined || hash === licenseHash) return;
    if ((msFromRfc3339(issuedAt) ?? 0) <= (msFromRfc3339(license.issued_at) ?? 0)) return;
    const asked = this.#askedByHash.get(hash);
    if (asked !== undefined && (asked.isSettled || now < asked.at + LIMITS.licenseAskedAgainMs)) return;
    if (asked !== undefined && asked.tries >= TRIES && asked.peers.has(peer)) return;
    const peers = (asked?.peers ?? new Set()).add(peer);
    this.#askedByHash.set(hash, { at: now, peers, tries: (asked?.tries ?? 0) + 1, isSettled: false });
    keepLatest(this.#askedByHash, HASHES_REMEMBERED);
    this.#state.outbox.send(id, { type: "license_wanted", hash });
  }

  /** Sends the kept licenses to a member that has sent a heartbeat, and so reads them. Heartbeats do not name them. */
  sendKept(link: Link): void {
    const sent = this.#sent.of(link);
    for (const license of this.#state.flags.keptLicenses ?? []) {
      if (!sent.has(license.signature))
        this.#state.outbox.send(link.id, { type: "license", document: license as never });
      sent.add(license.signature);
    }
  }

  answer({ id }: Link, hash: string): void {
    const { license, licenseHash, outbox } = this.#state;
    if (hash === licenseHash) outbox.send(id, { type: "license", document: license as never });
  }

  /** Adopts or keeps a license from another peer. Returns true if it has an effect. */
  receive(document: JsonValue): boolean {
    const checked = checkOwnLicense(this.#state, document);
    // A document that is not a successor now will never become one.
    if (checked.ok) this.#settle(licenseHash(this.#state.crypto, checked.value));
    return checked.ok && this.consider(checked.value);
  }

  /** Adopts a verified license, or keeps it beside the current license. Returns true if it has an effect. */
  consider(license: License): boolean {
    if (this.adopt(license)) return true;
    const isKept = this.#keep(license);
    if (isKept) this.#state.outbox.notify({ type: "license_changed", license: this.#state.license });
    return isKept;
  }

  /** Returns true if the kept licenses have changed. */
  #keep(candidate: License): boolean {
    const { license, flags, links } = this.#state;
    const before = flags.keptLicenses ?? [];
    const kept = keptBeside(license, [...before, candidate]);
    if (kept.length === before.length && kept.every((one, at) => one.signature === before[at]?.signature)) return false;
    this.#state.setKeptLicenses(kept);
    for (const link of links.inUse()) if (link.heartbeat && this.#state.isMember(link.peer)) this.sendKept(link);
    return true;
  }

  /**
   * Adopts a verified license if it is a successor of the current license, and returns true if so. The license's state
   * can go back at once, but does not advance here.
   */
  adopt(license: License): boolean {
    const { license: replaced, licenseProgress, now, outbox } = this.#state;
    if (!isSuccessor(replaced, license)) return false;
    this.#state.setLicense(license);
    this.#keep(replaced);
    outbox.keepLicense(license);
    outbox.notify({ type: "license_changed", license });
    this.#setProgress(renewedLicense(licenseProgress, licenseStateAt(license, now.wall)));
    return true;
  }

  #setProgress(progress: LicenseProgress): void {
    const before = this.#state.licenseProgress;
    if (before.state === progress.state && before.behindMs === progress.behindMs) return;
    this.#state.licenseProgress = progress;
    this.#state.setFlags({ license: progress });
    if (before.state !== progress.state)
      this.#state.outbox.notify({ type: "license_state", state: progress.state, before: before.state });
  }

  #settle(hash: string): void {
    const asked = this.#askedByHash.get(hash);
    if (asked !== undefined) asked.isSettled = true;
  }
}

/** The license, if it verifies and belongs to this peer's customer. */
export function checkOwnLicense({ crypto, roots, customerId }: NodeState, document: unknown): Result<License> {
  const checked = checkLicense(crypto, roots, document);
  return checked.ok && checked.value.customer_id !== customerId ? err("license_customer_mismatch") : checked;
}

/** Refuses a write if the license no longer allows it. Every state allows the peer's own record. */
export function checkLicensed(state: NodeState, kind: string): Result<undefined> {
  const { state: name } = state.licenseProgress;
  const isClosed = name === "read_only" || name === "suspended";
  if (!isClosed || kind === "peer") return ok(undefined);
  return err("license_expired", `it expired at ${state.license.expires_at}: install its successor`);
}

/** Refuses another service if the cluster already has as many as the license allows. */
export function checkServiceLimit(state: NodeState): Result<undefined> {
  let count = 0;
  for (const { record } of state.registry.ofKind("service")) if (!isTombstone(record)) count += 1;
  const { max_services } = state.license;
  return count < max_services
    ? ok(undefined)
    : err("service_limit_exceeded", `${count} of ${max_services}: delete one, or install a larger license`);
}
