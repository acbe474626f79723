import { isTombstone, type OwnerId, type RecordKey, type SignedRecord } from "@arctic/core";
import { clock } from "../base/clock.ts";
import type { Device } from "../device/device.ts";
import { isGreeted } from "../device/engine.ts";
import type { Write } from "../device/writes.ts";
import type { Change, Records } from "./contract.ts";
import { EarlyDeletions } from "./early-deletions.ts";
import { definitionOf, type Kind } from "./kind.ts";
import { writesOf } from "./operations.ts";
import { Publisher } from "./publisher.ts";
import { RecordIndex } from "./record-index.ts";
import { Slots, VACANT } from "./slots.ts";
import type { WriteQueue } from "./write-queue.ts";

/** The records of a kind, with the methods by which the node updates them. */
export interface OpenRecords<Api = Records<unknown, unknown>> {
  readonly records: Api;
  /** Applies changed records. Ignores records of other kinds. */
  apply(records: readonly SignedRecord[]): void;
  /** Removes the records that have left the registry. Ignores records of other kinds. */
  drop(keys: readonly RecordKey[]): void;
  reload(): void;
  /** Called when the node has compared its records with those of the connected members. */
  settle?(): void;
}

/** Opens the records of a kind on a device. The caller applies the records that the node already holds. */
export function openRecords(kind: Kind, device: Device, queue: WriteQueue): OpenRecords {
  const { name } = definitionOf(kind);
  const index = new RecordIndex(kind.schema);
  const list = () => index.list();
  const publisher = new Publisher<Change<unknown>, ReturnType<typeof list>>(list, () => index.size);
  const slots = new Slots();
  const early = new EarlyDeletions(device, name);
  const publish = () => publisher.publish(index.takeChanges());

  /** Indexes what the registry holds now, because a record's notice may arrive after its successor's. */
  function refresh(owner: OwnerId, id: string): void {
    const record = device.node.registry.get(name, owner, id);
    if (owner === device.id) slots.note(id, record);
    const isDeleted = isDeletedEarly(record);
    if (isDeleted) clock.afterTurn(() => repeatDeletion(id));
    if (record === undefined || isDeleted) index.drop(owner, id);
    else index.apply(record);
  }

  const isDeletedEarly = (record: SignedRecord | undefined): boolean =>
    record?.owner === device.id && !isTombstone(record) && early.beats(record);

  /** If this fails, the next start finds the record again. */
  function repeatDeletion(recordId: string): void {
    const perform = (id: string) => {
      if (isDeletedEarly(device.node.registry.get(name, device.id, id)))
        device.writes.feed({ type: "delete", kind: name, id });
    };
    queue.write([recordId], perform).catch(() => undefined);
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

  const records: Records<unknown, unknown> = {
    ...writesOf(kind, queue, publisher, (id, value) => {
      device.engine.checkRunning();
      early.note(id, value === undefined);
      const json = value && `{"id":${JSON.stringify(id)},"value":${value}}`;
      apply(writesFor(id, json).flatMap((write) => device.writes.feed(write) ?? []));
    }),
    get: (id, owner = device.id) => index.get(owner, id)?.value,
    list,
    subscribe: (listener) => publisher.subscribe(listener),
    onChange: (listener) => publisher.onChange(listener),
  };
  return { records, apply, drop, reload };
}
