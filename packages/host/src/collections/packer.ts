/** Packs the deletions that a device of a team holds as its own records. */
import { base64urlFromBytes, type LiveRecord } from "@arctic/core";
import type { Device } from "../device/device.ts";
import { featuresOf } from "../membership/features.ts";
import { isDeletion, kindsOf } from "./item-record.ts";
import { PACKED, pageKind, pagesFor, READS_PAGES } from "./packed-deletions.ts";

/** Returns a function that takes the records that become current. It also counts those that the device holds now. */
export function packerOf(device: Device, collection: string): (records: readonly LiveRecord[]) => void {
  const kinds = kindsOf(collection).map(({ name }) => name);
  const isOwnDeletion = (record: LiveRecord) =>
    record.owner === device.id && kinds.includes(record.kind) && isDeletion(record);
  const held = () => kinds.flatMap((kind) => device.node.registry.live(kind).filter(isOwnDeletion));
  let count = held().length;

  function pack(): void {
    // A device of 0.8 would take no notice of a page, and show the deleted items again.
    const isOutdated = device.node.peers
      .list()
      .some(({ peerId }) => featuresOf(device.node, peerId)?.includes(READS_PAGES) === false);
    const deletions = isOutdated ? [] : held();
    // An id that is deleted again and again has one record.
    count = deletions.length < PACKED.from / 2 ? deletions.length : 0;
    for (const body of count === 0 ? pagesFor(kinds[0] as string, deletions) : []) {
      const id = base64urlFromBytes(device.signer().crypto.randomBytes(12));
      device.writes.feed({ type: "write", kind: pageKind.name, id, body });
    }
  }

  return (records) => {
    count += records.filter(isOwnDeletion).length;
    if (count >= PACKED.from) device.engine.aside(pack);
  };
}
