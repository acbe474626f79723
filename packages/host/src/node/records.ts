import { base64urlFromBytes, type Input, type SignedRecord } from "@arctic/core";
import { HostError } from "../base/host-error.ts";
import { Listeners } from "../base/listeners.ts";
import { checkedJson } from "../base/schema.ts";
import type { Device } from "../device/device.ts";
import type { Records } from "./contract.ts";
import { definitionOf, type Kind } from "./kind.ts";
import { RecordIndex } from "./record-index.ts";
import { subscribeTo } from "./subscribe.ts";

/** The records of a kind, with the methods by which the node updates them. */
export interface OpenRecords {
  readonly records: Records<unknown, unknown>;
  /** Applies changed records. Ignores records of other kinds. */
  apply(records: readonly SignedRecord[]): void;
  reload(): void;
}

/**
 * Opens the records of a kind on a device.
 * @param whenWritable returns `undefined` if the node accepts writes now. Otherwise it returns a promise that all
 * waiting writes share, which keeps them in order
 */
export function openRecords(kind: Kind, device: Device, whenWritable: () => Promise<void> | undefined): OpenRecords {
  const { name } = definitionOf(kind);
  const index = new RecordIndex(kind.schema);
  const listeners = new Listeners();

  function apply(records: readonly SignedRecord[]): void {
    // Read the current version from the registry, because a record's notice may arrive after its successor's.
    const current = records.flatMap(
      ({ kind, owner, id }) => (kind === name && device.node.registry.get(kind, owner, id)) || [],
    );
    for (const record of current) index.apply(record);
    if (current.length > 0) listeners.call();
  }

  function reload(): void {
    index.reload(device.node.registry.live(name));
    listeners.call();
  }

  /** The inputs that give an id this content, or delete it. */
  function inputsFor(id: string, json: string | undefined): readonly Input[] {
    const held = index.recordsOf(device.id, id).map((record) => record.id);
    const deletion = (recordId: string): Input => ({ type: "delete", kind: name, id: recordId });
    // Delete the newest record last, so that an older value does not become visible.
    if (json === undefined) return held.toReversed().map(deletion);
    const [latest = base64urlFromBytes(crypto.getRandomValues(new Uint8Array(12))), ...older] = held;
    return [{ type: "write", kind: name, id: latest, body: { json } }, ...older.map(deletion)];
  }

  async function change(id: string, contentOf: () => string | undefined): Promise<void> {
    try {
      if (typeof id !== "string" || id === "") throw new HostError("value_refused", "an id must be a non-empty string");
      const json = contentOf();
      const waiting = whenWritable();
      if (waiting !== undefined) await waiting;
      device.engine.checkRunning();
      apply(inputsFor(id, json).flatMap((input) => device.engine.feed(input) ?? []));
      await device.engine.saved();
    } catch (error) {
      throw error instanceof HostError ? new HostError(error.code, `${kind.name} ${id}: ${error.message}`) : error;
    }
  }

  reload();
  const list = () => index.list();
  const records: Records<unknown, unknown> = {
    put: (id, value) => change(id, () => JSON.stringify({ id, value: checkedJson(kind.schema, value) })),
    delete: (id) => change(id, () => undefined),
    get: (id, owner = device.id) => index.get(owner, id)?.value,
    list,
    subscribe: (listener) => subscribeTo(listeners, list, listener),
  };
  return { records, apply, reload };
}
