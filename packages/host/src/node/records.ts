import type { OwnerId, RecordKey, SignedRecord } from "@arctic/core";
import { clock } from "../base/clock.ts";
import { HostError, withSubject } from "../base/host-error.ts";
import { Listeners } from "../base/listeners.ts";
import { checkedText } from "../base/schema.ts";
import type { Device } from "../device/device.ts";
import { isGreeted } from "../device/engine.ts";
import type { Write } from "../device/writes.ts";
import type { Change, Operation, Records } from "./contract.ts";
import { definitionOf, type Kind } from "./kind.ts";
import { RecordIndex } from "./record-index.ts";
import { Slots, VACANT } from "./slots.ts";
import { subscribeTo } from "./subscribe.ts";
import type { WriteQueue } from "./write-queue.ts";

/** The records of a kind, with the methods by which the node updates them. */
export interface OpenRecords<Api = Records<unknown, unknown>> {
  readonly records: Api;
  /** Applies changed records. Ignores records of other kinds. */
  apply(records: readonly SignedRecord[]): void;
  /** Removes the records that have left the registry. Ignores records of other kinds. */
  drop(keys: readonly RecordKey[]): void;
  reload(): void;
}

/** Each change costs a subscriber a new list. Above this many entries, the changes of a burst share one list. */
const LONG_LIST = 1_000;

/** Opens the records of a kind on a device. The caller applies the records that the node already holds. */
export function openRecords(kind: Kind, device: Device, queue: WriteQueue): OpenRecords {
  const { name } = definitionOf(kind);
  const index = new RecordIndex(kind.schema);
  const subscribers = new Listeners();
  const changeListeners = new Listeners<[Change<unknown>]>();
  const undelivered: Change<unknown>[] = [];
  const slots = new Slots();
  let isInBurst = false;

  /** Tells the application how the index has changed. */
  function publish(): void {
    const changes = index.takeChanges();
    if (changes.length === 0) return;
    const isDelivering = undelivered.length > 0;
    for (const change of changes) undelivered.push(change);
    // A listener may write. The outer call then delivers that change, so that all listeners see the same order.
    if (isDelivering) return;
    for (const change of undelivered) changeListeners.call(change);
    undelivered.length = 0;
    callSubscribers();
  }

  function callSubscribers(): void {
    const isLong = index.size > LONG_LIST;
    if (isLong && isInBurst) return;
    if (isLong) {
      isInBurst = true;
      clock.afterTurn(() => {
        isInBurst = false;
        subscribers.call();
      });
    }
    subscribers.call();
  }

  /** Indexes what the registry holds now, because a record's notice may arrive after its successor's. */
  function refresh(owner: OwnerId, id: string): void {
    const record = device.node.registry.get(name, owner, id);
    if (owner === device.id) slots.note(id, record);
    if (record === undefined) index.drop(owner, id);
    else index.apply(record);
  }

  function apply(records: readonly SignedRecord[]): void {
    for (const record of records) if (record.kind === name) refresh(record.owner, record.id);
    publish();
  }

  function drop(keys: readonly RecordKey[]): void {
    for (const key of keys) {
      const [kindName, owner, id] = key.split("|") as [string, OwnerId, string];
      if (kindName === name) refresh(owner, id);
    }
    publish();
  }

  function reload(): void {
    slots.clear();
    index.reload(device.node.registry.live(name));
    publish();
  }

  /** The writes that give an id this content, or delete it. */
  function writesFor(id: string, json: string | undefined): readonly Write[] {
    const held = index.recordsOf(device.id, id).map((record) => record.id);
    const deletion = (recordId: string): Write =>
      slots.mayVacate(recordId) && !device.engine.isStoreFailing
        ? { type: "write", kind: name, id: recordId, body: { json: VACANT } }
        : { type: "delete", kind: name, id: recordId };
    // Delete the newest record last, so that an older value does not become visible.
    if (json === undefined) return held.toReversed().map(deletion);
    const [latest = slots.next(() => isGreeted(device)), ...older] = held;
    return [{ type: "write", kind: name, id: latest, body: { json } }, ...older.map(deletion)];
  }

  /** Returns the content that an operation stores, or `undefined` for a deletion. Throws HostError. */
  function contentOf(operation: Operation<unknown>): string | undefined {
    const { type, id } = operation;
    if (typeof id !== "string" || id === "") throw new HostError("value_refused", "an id must be a non-empty string");
    if (type === "delete") return undefined;
    if (type !== "put") throw new HostError("value_refused", 'the type must be "put" or "delete"');
    return `{"id":${JSON.stringify(id)},"value":${checkedText(kind.schema, operation.value)}}`;
  }

  async function batch(operations: Iterable<Operation<unknown>>): Promise<void> {
    if (typeof operations?.[Symbol.iterator] !== "function")
      throw new HostError("value_refused", `${kind.name}: pass a list of operations to batch`);
    /** The id that an error names. */
    let current: string | undefined;
    try {
      const checked = Array.from(operations, (operation) => {
        current = operation?.id;
        return { id: current, json: contentOf(operation ?? {}) };
      });
      await queue.write(checked, ({ id, json }) => {
        current = id;
        device.engine.checkRunning();
        apply(writesFor(id, json).flatMap((write) => device.writes.feed(write) ?? []));
      });
      if (isInBurst) subscribers.call();
    } catch (error) {
      throw withSubject(error, `${kind.name} ${current}`);
    }
  }

  const list = () => index.list();
  const records: Records<unknown, unknown> = {
    put: (id, value) => batch([{ type: "put", id, value }]),
    delete: (id) => batch([{ type: "delete", id }]),
    batch,
    get: (id, owner = device.id) => index.get(owner, id)?.value,
    list,
    subscribe: (listener) => subscribeTo(subscribers, list, listener),
    onChange: (listener) => changeListeners.add(listener),
  };
  return { records, apply, drop, reload };
}
