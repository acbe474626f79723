/**
 * Keeps a restored peer closed. Its backup may contain devices, rules, services and credentials that were removed since,
 * so the peer admits none of them until the members have returned the later changes, or root on the host has accepted the backup.
 * The state that the restore has replaced returns its changes too, because no member may have received them.
 */
import { isDown, isReport } from "@arctic/controlplane/agent";
import type { ClusterNode, Input, PeerId, PeerView } from "@arctic/core";
import { type Fault, fault } from "@arctic/core/faults";
import { DEVICE_LOG } from "@arctic/core/internal";
import { messageOf } from "@arctic/core/internal/base";
import type { Clock } from "../base/host/clock.ts";
import type { Log } from "../base/host/log.ts";
import { readReplacedStates } from "../storage/state/replaced-states.ts";
import {
  type RestoreMark,
  readRestoreMark,
  removeRestoreMark,
  writeRestoreMark,
} from "../storage/state/restore-mark.ts";
import type { LocalMetadata } from "../storage/store/store.ts";
import type { PeerNotice } from "./peer-notice.ts";
import type { CallOutcome } from "./pending.ts";

interface HeldPeer {
  readonly node: ClusterNode;
  readonly metadata: LocalMetadata;
  storeMetadata(metadata: LocalMetadata): void;
  feed(input: Input): unknown;
  otherAgents(): PeerView[];
  call(peer: PeerId, body: string): Promise<CallOutcome>;
  subscribe(listener: (notice: PeerNotice) => void): () => void;
}

const CHECK_MS = 250;
const ASK_AGAIN_MS = 10_000;
/** The records of a member are complete once none has arrived for `QUIET_MS`, and at the latest after `LATEST_MS`. */
const QUIET_MS = 3_000;
const LATEST_MS = 60_000;
/** A request that arrives this soon after the start waits for the members, instead of being refused. */
const PATIENCE_MS = 15_000;
/** A call between members. Every other answer means that the member is not held. */
const QUESTION = '{"question":"is_restored"}';
const IS_RESTORED = '{"is_restored":true}';

export class RestoreHold {
  readonly #stateDir: string;
  readonly #clock: Clock;
  readonly #log: Log;
  #mark: RestoreMark | undefined;
  #patientUntilMs = 0;
  /** Called when the hold has ended. */
  onRelease: () => void = () => undefined;

  constructor(stateDir: string, clock: Clock, log: Log) {
    this.#stateDir = stateDir;
    this.#clock = clock;
    this.#log = log;
    this.#mark = readRestoreMark(stateDir);
  }

  /** Present while the peer is held. */
  get fault(): Fault | undefined {
    return this.#mark && fault("removals_lost", { at: this.#mark.made_at ?? "an unknown date" });
  }

  get isHolding(): boolean {
    return this.#mark !== undefined;
  }

  /** Call this before the peer sends its first plan. Throws if the disk fails. */
  start(peer: HeldPeer): void {
    this.#adoptMarkOf0_8(peer);
    if (this.#mark === undefined) return;
    this.#log.warn("peer.held_after_restore", { made_at: this.#mark.made_at });
    this.#mergeReplacedStates(peer);
    if (this.#witnessesOf(peer).length > 0) this.#patientUntilMs = this.#clock.elapsedMs() + PATIENCE_MS;
    this.#awaitWitness(peer);
  }

  /** Resolves once the hold has ended, or is unlikely to end within seconds. */
  async settled(): Promise<void> {
    while (this.isHolding && this.#clock.elapsedMs() < this.#patientUntilMs)
      await new Promise<void>((resolve) => void this.#clock.after(CHECK_MS, resolve));
  }

  /** Ends the hold for good. Throws if the disk fails. */
  release(by: PeerId | "root"): void {
    removeRestoreMark(this.#stateDir);
    this.#mark = undefined;
    this.#log.warn("peer.released_after_restore", { by });
    this.onRelease();
  }

  /** Returns `undefined` unless the call asks for a hold, and this peer is held. */
  answer(text: string): string | undefined {
    return text === QUESTION && this.isHolding ? IS_RESTORED : undefined;
  }

  /**
   * Merges the licenses and records of the replaced states, as if a member had sent them. This does not end the hold,
   * because a replaced state may itself be old. It can be repeated.
   */
  #mergeReplacedStates(peer: HeldPeer): void {
    const states = readReplacedStates(this.#stateDir, peer.metadata.peer_id, peer.node.cluster.id, this.#log);
    for (const { license, flags, records, metadata } of states) {
      peer.feed({ type: "shown", licenses: [license ?? [], flags.keptLicenses ?? []].flat(), records: [] });
      peer.feed({ type: "merge", records });
      // This setting has no version, so it is off if either state says so.
      if (metadata?.resolver?.is_off) peer.storeMetadata({ ...peer.metadata, resolver: metadata.resolver });
    }
  }

  /**
   * Releases the peer once a member of the backup that is not held itself has answered, and its records have arrived. Every
   * other member must be running too, because it may be the only one that has received a removal.
   */
  #awaitWitness(peer: HeldPeer): void {
    const clock = this.#clock;
    const askedLinks = new Map<string, number>();
    let witness: { readonly id: PeerId; readonly sinceMs: number } | undefined;
    let heardAtMs = 0;
    const ask = async (id: PeerId, link: string): Promise<void> => {
      if (clock.elapsedMs() < (askedLinks.get(link) ?? 0)) return;
      askedLinks.set(link, clock.elapsedMs() + ASK_AGAIN_MS);
      const outcome = await peer.call(id, QUESTION);
      if (outcome.type === "answered" && outcome.body !== IS_RESTORED) witness ??= { id, sinceMs: clock.elapsedMs() };
    };
    const check = (): void => {
      if (!this.isHolding) {
        stop();
        return;
      }
      const members = this.#witnessesOf(peer);
      const linked = members.filter(({ link }) => link !== undefined);
      const areAllRunning = members.every((view) => view.link !== undefined || (view.reachedBy > 0 && !isDown(view)));
      if (!areAllRunning || !linked.some(({ peerId }) => peerId === witness?.id)) witness = undefined;
      if (!areAllRunning) {
        askedLinks.clear();
        return;
      }
      if (witness === undefined) {
        for (const { peerId, link } of linked) ask(peerId, String(link)).catch(() => undefined);
        return;
      }
      const quietAtMs = Math.max(heardAtMs, witness.sinceMs) + QUIET_MS;
      const dueAtMs = Math.min(quietAtMs, witness.sinceMs + LATEST_MS);
      if (clock.elapsedMs() < dueAtMs || peer.node.cluster.hasSynced !== true) return;
      try {
        this.release(witness.id);
      } catch (error) {
        witness = undefined;
        this.#log.error("peer.release_not_stored", { reason: messageOf(error) });
      }
    };
    const cancel = clock.every(CHECK_MS, check);
    const unsubscribe = peer.subscribe((notice) => {
      if (notice.type === "stopped") stop();
      if (notice.type === "applied" && notice.records.some(({ kind }) => kind === DEVICE_LOG || !isReport(kind)))
        heardAtMs = clock.elapsedMs();
    });
    const stop = (): void => {
      cancel();
      unsubscribe();
      this.#patientUntilMs = 0;
    };
  }

  #witnessesOf(peer: HeldPeer): PeerView[] {
    return peer.otherAgents().filter(({ peerId }) => this.#mark?.peers.includes(peerId));
  }

  /** A restore by 0.8 left its mark in the metadata. */
  #adoptMarkOf0_8(peer: HeldPeer): void {
    const { removals_lost_since, awaits_member, ...rest } = peer.metadata;
    if (removals_lost_since === undefined && awaits_member === undefined) return;
    this.#mark ??= { made_at: removals_lost_since, peers: peer.otherAgents().map(({ peerId }) => peerId) };
    writeRestoreMark(this.#stateDir, this.#mark);
    peer.storeMetadata(rest);
  }
}
