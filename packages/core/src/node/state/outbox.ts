import type { Rejection } from "../../base/rejection.ts";
import { encodeMessage, encodeWithRecords, type Message, type RecordsHead } from "../../gossip/message.ts";
import type { License } from "../../license/license.ts";
import type { RecordKey, SignedRecord } from "../../registry/record.ts";
import type { PeerBookEntry } from "../../trust/peer-book.ts";
import type { Effect, NodeFlags, Notice } from "../contract/effect.ts";
import type { LinkId } from "../contract/input.ts";

/** A record in its serialized form. */
export interface SerializedRecord {
  readonly text: string;
  readonly record?: SignedRecord;
}

/**
 * Collects the effects of one input. All disk writes form one `persist`, which comes before every effect that leaves
 * the host.
 */
export class Outbox {
  readonly #recordByKey = new Map<RecordKey, SignedRecord>();
  /** Records to remove from the disk (`#erased`), and records that have left the registry (`#hidden`). */
  readonly #erased = new Set<RecordKey>();
  readonly #hidden = new Set<RecordKey>();
  readonly #bookByPeer = new Map<string, PeerBookEntry>();
  #license: License | undefined;
  #flags: NodeFlags | undefined;
  #rest: Effect[] = [];

  readonly #notesFor: (records: readonly SerializedRecord[]) => object | undefined;

  /** @param notesFor returns further fields for a message with these records */
  constructor(notesFor: (records: readonly SerializedRecord[]) => object | undefined = () => undefined) {
    this.#notesFor = notesFor;
  }

  keep(key: RecordKey, record: SignedRecord): void {
    this.#erased.delete(key);
    this.#hidden.delete(key);
    this.#recordByKey.set(key, record);
  }

  drop(key: RecordKey): void {
    this.erase(key);
    this.hide(key);
  }

  erase(key: RecordKey): void {
    this.#recordByKey.delete(key);
    this.#erased.add(key);
  }

  hide(key: RecordKey): void {
    this.#hidden.add(key);
  }

  note(entry: PeerBookEntry): void {
    this.#bookByPeer.set(entry.peer, entry);
  }

  keepLicense(license: License): void {
    this.#license = license;
  }

  keepFlags(flags: NodeFlags): void {
    this.#flags = flags;
  }

  send(link: LinkId, message: Message): void {
    this.#rest.push({ type: "send", link, text: encodeMessage(message) });
  }

  /** Sends records in a `push`, or after the other fields of a heartbeat. */
  sendRecords(link: LinkId, records: readonly SerializedRecord[], head: RecordsHead = { type: "push" }): void {
    const texts = records.map(({ text }) => text);
    this.#rest.push({ type: "send", link, text: encodeWithRecords({ ...head, ...this.#notesFor(records) }, texts) });
  }

  close(link: LinkId, rejection: Rejection): void {
    this.#rest.push({ type: "close", link, rejection });
  }

  notify(notice: Notice): void {
    this.#rest.push({ type: "notify", notice });
  }

  dial(effect: Extract<Effect, { type: "dial" }>): void {
    this.#rest.push(effect);
  }

  /** Returns the effects in the order to perform them, and empties the outbox. */
  take(): Effect[] {
    if (this.#hidden.size > 0) this.notify({ type: "applied", records: [], dropped: [...this.#hidden] });
    const effects = this.#needsDisk() ? [this.#persist(), ...this.#rest] : this.#rest;
    this.#recordByKey.clear();
    this.#erased.clear();
    this.#hidden.clear();
    this.#bookByPeer.clear();
    this.#license = undefined;
    this.#flags = undefined;
    this.#rest = [];
    return effects;
  }

  #needsDisk(): boolean {
    const lists = this.#recordByKey.size + this.#erased.size + this.#bookByPeer.size;
    return lists > 0 || this.#license !== undefined || this.#flags !== undefined;
  }

  #persist(): Effect {
    return {
      type: "persist",
      records: [...this.#recordByKey.values()],
      drop: [...this.#erased],
      book: [...this.#bookByPeer.values()],
      ...(this.#license && { license: this.#license }),
      ...(this.#flags && { flags: this.#flags }),
    };
  }
}
