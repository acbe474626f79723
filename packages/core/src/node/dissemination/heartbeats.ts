import * as LIMITS from "../../base/limits.ts";
import { msFromRfc3339, rfc3339FromMs, SECOND_MS } from "../../base/time.ts";
import type { MessageOf } from "../../gossip/message.ts";
import type { RegistryHashes } from "../contract/view.ts";
import type { ReachabilityReports } from "../failure-detection/reachability-reports.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";
import { sendOffer } from "./offer.ts";

/** What this peer has sent in its heartbeats on a link, and the state that determines later messages. */
interface Sent {
  count: number;
  hashes: RegistryHashes | undefined;
  /** The characters that the other side has sent since its last ping. */
  receivedChars: number;
  /** How many own records were offered after heartbeats, repetitions included. */
  offered: number;
}

/** Sends heartbeats to linked members. Their hashes show whether both sides hold the same records. */
export class Heartbeats {
  readonly #state: NodeState;
  readonly #reports: ReachabilityReports;
  readonly #sent = new PerLink((): Sent => ({ count: 0, hashes: undefined, receivedChars: 0, offered: 0 }));

  constructor(state: NodeState, reports: ReachabilityReports) {
    this.#state = state;
    this.#reports = reports;
  }

  /** True if this peer has sent a heartbeat on the link, which means that the other side was a member then. */
  hasBegun(link: Link): boolean {
    return this.#sent.of(link).count > 0;
  }

  /** Sends a heartbeat in one to two seconds, so that both sides compare. */
  sendSoon(link: Link): void {
    const delayMs = SECOND_MS * (1 + this.#state.random());
    this.#state.timers.setSooner(`${link.id} heartbeat`, delayMs, () => this.#sendRegular(link));
  }

  sendAll(): void {
    for (const link of this.#state.links.inUse()) if (this.#state.isMember(link.peer)) this.send(link);
  }

  send(link: Link): void {
    const { bootId, cluster, license, licenseHash, registry, now, outbox, timers } = this.#state;
    const sent = this.#sent.of(link);
    sent.count += 1;
    sent.hashes = registry.hashes;
    outbox.sendRecords(link.id, this.#reports.forHeartbeat(link), {
      type: "heartbeat",
      boot: bootId,
      seq: sent.count,
      time: rfc3339FromMs(now.wall),
      cluster_id: cluster,
      license_id: license.license_id,
      license_hash: licenseHash,
      license_issued_at: license.issued_at,
      ...(link.remoteHost === undefined ? {} : { observed_host: link.remoteHost }),
      hashes: sent.hashes,
    });
    const leastMs = this.#state.isMeteredLink(link) ? LIMITS.meteredHeartbeatEveryMs : 0;
    const delayMs = Math.max(leastMs, this.#state.heartbeatEveryMs) * (0.9 + 0.2 * this.#state.random());
    timers.set(`${link.id} heartbeat`, delayMs, () => this.#sendRegular(link));
  }

  /** Stores the contents of a heartbeat. Returns false for a repeated heartbeat, which refreshes nothing. */
  receive(link: Link, message: MessageOf<"heartbeat">): boolean {
    const { boot, seq, time, hashes, license_hash: licenseHash = link.heartbeat?.licenseHash } = message;
    const { observed_host: observedHost } = message;
    if (boot === link.heartbeat?.boot && seq <= link.heartbeat.seq) return false;
    const { wall, monotonic } = this.#state.now;
    const clockOffsetMs = (msFromRfc3339(time) ?? wall) - monotonic;
    link.heartbeat = { boot, seq, clockOffsetMs, hashes: Object.freeze(hashes), licenseHash, observedHost };
    // The other side wants to compare, so include this peer's hashes in the next pong even if they are unchanged.
    this.#sent.of(link).hashes = undefined;
    return true;
  }

  noteReceived(link: Link, chars: number): void {
    this.#sent.of(link).receivedChars += chars;
  }

  /**
   * Answers a ping. The pong to a member includes this peer's hashes if they have changed since they were last sent, or
   * if the member has sent a heartbeat. The pong after a full window has no hashes: more records follow, and each
   * window would cost a pass over the whole registry.
   * @param fields further fields of the pong
   */
  handlePing(link: Link, { nonce }: MessageOf<"ping">, fields?: object): void {
    const { registry, outbox } = this.#state;
    const sent = this.#sent.of(link);
    const isAmidRecords = sent.receivedChars >= LIMITS.windowChars;
    sent.receivedChars = 0;
    const hasChanged = !isAmidRecords && this.#state.isMember(link.peer) && sent.hashes !== registry.hashes;
    if (hasChanged) sent.hashes = registry.hashes;
    outbox.send(link.id, { type: "pong", nonce, ...fields, ...(hasChanged && { hashes: registry.hashes }) });
  }

  /**
   * Stores a pong's hashes for the status only. They do not start anti-entropy, because records may still be in
   * transit.
   */
  handlePong(link: Link, { hashes }: MessageOf<"pong">): void {
    if (hashes !== undefined && link.heartbeat !== undefined)
      link.heartbeat = { ...link.heartbeat, hashes: Object.freeze(hashes) };
  }

  /**
   * Sends the regular heartbeat. Every tenth is followed by an offer of this peer's own records, in case the other side
   * always reports equal hashes. The first offer on a link names many, and gossip names each later record. Further
   * offers only repeat, so they name a few records in turn: an idle link's traffic must not grow with the registry.
   */
  #sendRegular(link: Link): void {
    if (!this.#state.isMember(link.peer)) return;
    this.send(link);
    const sent = this.#sent.of(link);
    if (sent.count % LIMITS.ownRecordsOfferedEvery !== 0) return;
    const own = this.#state.registry.ofOwner(this.#state.self);
    const from = sent.offered % own.length;
    const entries = own.slice(
      from,
      from + (sent.offered === 0 ? LIMITS.ownRecordsOfferedFirst : LIMITS.ownRecordsOfferedAgain),
    );
    sent.offered += entries.length;
    sendOffer(this.#state.outbox, link, entries);
  }
}
