/**
 * Shared values. They are collections, as in a team, but an admin's key signs their records instead of a node's key. So they
 * outlive their writers, and all holders of one secret replace the same record.
 */

import type { LiveRecord, OperatorKeyId } from "@arctic/core";
import { issueRecord, nextVersion } from "@arctic/core";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { clock } from "../base/clock.ts";
import { frozen } from "../base/frozen.ts";
import { HostError, withSubject } from "../base/host-error.ts";
import { validateStored } from "../base/schema.ts";
import { type CollectionHost, openCollection } from "../collections/collection.ts";
import { itemIdOf, recordIdOf } from "../collections/item-id.ts";
import { compareRanks, isShared, kindNameOf, valueIn } from "../collections/item-record.ts";
import { type Entry, hasValue } from "../collections/items.ts";
import { isPageOf, type PackedDeletions, pageKind } from "../collections/packed-deletions.ts";
import type { Device } from "../device/device.ts";
import { deciderOf, isAdmin, isValid } from "../membership/keys.ts";
import type { SharedChange, SharedValues } from "./contract.ts";
import { Deletions } from "./deletions.ts";
import { RECORD_LIMITS } from "./kind.ts";
import { writesOf } from "./operations.ts";
import { Publisher } from "./publisher.ts";
import type { OpenRecords } from "./records.ts";
import type { WriteQueue } from "./write-queue.ts";

const MAX_VALUE_BYTES = 60_000;

/** The winning entries of an id, before and after a change. */
type Election = readonly [before: Entry | undefined, after: Entry | undefined];

/** Every node orders shared records in this way, even if it does not list their collection. */
export function compareShared(a: LiveRecord, b: LiveRecord): number {
  return isShared(a) ? compareRanks(a, b) : 0;
}

export function openShared(
  name: string,
  schema: StandardSchemaV1,
  device: Device,
  queue: WriteQueue,
  packed: PackedDeletions,
): OpenRecords<SharedValues<unknown, unknown>> {
  const kind = kindNameOf(name, false);
  const signer = hostOf(device);
  const deletions = new Deletions(device, kind, () => items.entriesByItem());
  const entriesOf = (recordId: string): readonly Entry[] => {
    const id = itemIdOf(recordId);
    return id === undefined ? [] : items.entriesOf(id, signer.me);
  };
  const elections: Election[] = [];
  const host: CollectionHost = {
    ...signer,
    packed,
    isOwn: (record) => deletions.isOfEarlierRun(record),
    onElect: (...election) => void elections.push(election),
    onReplace: (before, after) => deletions.noteReplaced(before, after),
    sign: (_, id, body) => signer.sign(kind, id, { ...body, ...deletions.fieldsOver(entriesOf(id)) }),
  };
  const open = openCollection(name, { schema, writers: "admins", maxBytes: MAX_VALUE_BYTES }, host);
  const { collection, items } = open;
  const publisher = new Publisher<Election, ReturnType<typeof collection.list>>(collection.list, () => items.size);
  elections.length = 0;
  collection.subscribe(() => publisher.publish(elections.splice(0)));
  device.onStop(open.close);

  function write(id: string, json: string | undefined): void {
    // The registry may hold a write whose notice has not come yet. This write must beat it.
    const held = device.node.registry.get(kind, host.device as OperatorKeyId, recordIdOf(id));
    if (held !== undefined && "body" in held) open.apply([held]);
    const limit = RECORD_LIMITS.limitPerOwner;
    if (json !== undefined && items.size >= limit && !hasValue(items.entriesOf(id, host.me)))
      throw new HostError("record_quota", `the collection has ${limit} values: delete some`);
    open.change(id, json && JSON.parse(json));
  }

  /** True while `items` shows values that have left the registry. */
  let isOutdated = false;
  function reload(): void {
    isOutdated = false;
    open.reload();
  }

  /** A list of obsolete writes may arrive before their successors. Their values stay until then, so that no id seems deleted. */
  function drop(keys: readonly string[]): void {
    const ids = keys.flatMap((key) => (key.startsWith(`${kind}|`) ? key.slice(key.lastIndexOf("|") + 1) : []));
    const isShown = ids.some((id) => hasValue(entriesOf(id)));
    if (isOutdated) return;
    isOutdated = isShown && device.linked().length > 0;
    if (!isOutdated) open.review(keys);
    // If the node stops first, nothing reads the collection again.
    else device.methods.synced().then(settle, () => undefined);
  }

  function settle(): void {
    if (isOutdated) reload();
  }

  return {
    settle,
    records: {
      ...collection,
      ...writesOf({ name, schema, checkId: recordIdOf }, queue, publisher, write),
      subscribe: (listener) => publisher.subscribe(listener),
      onChange: (listener) =>
        publisher.onChange((election) => {
          const change = changeIn(schema, election);
          if (change !== undefined) listener(change);
        }),
    },
    apply(records) {
      const own = records.filter(
        (record) => "body" in record && (record.kind === kind || isPageOf(kind, record)) && isShared(record),
      ) as LiveRecord[];
      open.apply(own.filter((record) => device.holds(record)));
      for (const record of own) if (record.kind === kind) deletions.note(record, entriesOf(record.id));
    },
    drop,
    reload,
  };
}

/** A value that the schema refuses counts as absent, as it does in `list`. */
function changeIn(schema: StandardSchemaV1, [before, after]: Election): SharedChange<unknown> | undefined {
  const read = (entry: Entry | undefined) => {
    const result = entry && validateStored(schema, valueIn(entry.record));
    return entry && result && "value" in result ? { id: entry.id, value: result.value } : undefined;
  };
  const was = read(before);
  const is = read(after);
  if (is !== undefined) return frozen({ type: "put", ...is, previous: was?.value });
  return was && frozen({ type: "delete", id: was.id, previous: was.value });
}

function hostOf(device: Device): Omit<CollectionHost, "packed" | "isOwn"> {
  const me = device.profile.member.clientId;
  const { crypto, operator } = deciderOf(device.signer(), me);
  const keyOf = (id: string) => device.node.cluster.clients.key(id as OperatorKeyId);
  return {
    me,
    team: "node",
    isShared: true,
    device: operator.keyId,
    errorOf: withSubject,
    now: () => clock.now(),
    startedAt: () => device.startedAt,
    isCatchingUp: () => device.isCatchingUp,
    pages: () => device.node.registry.live(pageKind.name),
    memberOf: (owner) => keyOf(owner)?.clientId ?? owner,
    isAdmin: (member) => isAdmin(device.node, member),
    records: (kind) => device.node.registry.live(kind).filter(isShared),
    isHeld: (record) => device.holds(record),
    saved: () => device.writes.saved(),
    sign(kind, id, body) {
      device.engine.checkRunning();
      const key = keyOf(operator.keyId);
      if (key === undefined || !isValid(key))
        throw new HostError(
          "write_refused",
          "this node's secret or invite was withdrawn: start it with the present one",
        );
      const version = nextVersion(device.node.registry.get(kind, operator.keyId, id)?.version, clock.now());
      const customerId = device.node.cluster.license.customer_id;
      const record = issueRecord(crypto, operator, { kind, id, version, customerId }, { body });
      device.engine.feed({ type: "merge", records: [record] });
      if (!device.holds(record))
        throw new HostError("record_quota", "the cluster has no room for this value: delete or shorten others");
      return record as LiveRecord;
    },
  };
}
