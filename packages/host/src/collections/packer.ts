/** Packs the deletions that a device of a team holds as its own records. */
import { base64urlFromBytes, type LiveRecord } from "@arctic/core";
import type { Device } from "../device/device.ts";
import { isDeletion, kindsOf } from "./item-record.ts";
import { PACKED, pageKind, pagesFor } from "./packed-deletions.ts";

export interface Packer {
  /** Takes the records that become current. */
  note(records: readonly LiveRecord[]): void;
  /** Counts the held deletions again, after the node has dropped its unsaved records. */
  recount(): void;
}

export function packerOf(device: Device, collection: string): Packer {
  const kinds = kindsOf(collection).map(({ name }) => name);
  const isOwnDeletion = (record: LiveRecord) =>
    record.owner === device.id && kinds.includes(record.kind) && isDeletion(record);
  const held = () => kinds.flatMap((kind) => device.node.registry.live(kind).filter(isOwnDeletion));
  let count = held().length;

  function pack(): void {
    const deletions = held();
    // An id that is deleted again and again has one record.
    const isFew = deletions.length < PACKED.from / 2;
    for (const body of isFew ? [] : pagesFor(kinds[0] as string, deletions)) {
      const id = base64urlFromBytes(device.signer().crypto.randomBytes(12));
      device.writes.feed({ type: "write", kind: pageKind.name, id, body });
    }
    count = isFew ? deletions.length : 0;
  }

  return {
    note(records) {
      count += records.filter(isOwnDeletion).length;
      if (count >= PACKED.from && !device.engine.isStoreFailing) device.engine.aside(pack);
    },
    recount() {
      count = held().length;
    },
  };
}
