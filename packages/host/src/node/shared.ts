/**
 * Shared values. They are collections, as in a team, but an admin's key signs their records instead of a node's key. So they
 * outlive their writers, and all holders of one secret replace the same record.
 */

import type { LiveRecord, OperatorKeyId, SignedRecord } from "@arctic/core";
import { isId, issueRecord, nextVersion } from "@arctic/core";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { clock } from "../base/clock.ts";
import { HostError, withSubject } from "../base/host-error.ts";
import type { Collection, CollectionHost } from "../collections/collection.ts";
import { openCollection } from "../collections/collection.ts";
import { compareRanks } from "../collections/item-record.ts";
import { membersWithout, SHARED_FEATURE } from "../compat/fleets.ts";
import type { Device } from "../device/device.ts";
import { deciderOf, isAdmin, isValid } from "../membership/keys.ts";
import type { OpenRecords } from "./records.ts";

const MAX_VALUE_BYTES = 60_000;

const isShared = ({ kind, owner }: SignedRecord): boolean => kind.startsWith("app.") && !isId("peer", owner);

/** Every node orders shared records in this way, even if it does not list their collection. */
export function compareShared(a: LiveRecord, b: LiveRecord): number {
  return isShared(a) ? compareRanks(a, b) : 0;
}

export function openShared(
  name: string,
  schema: StandardSchemaV1,
  device: Device,
): OpenRecords<Collection<unknown, unknown>> {
  const options = { schema, writers: "admins", maxBytes: MAX_VALUE_BYTES } as const;
  const { collection, apply, review, reload, close } = openCollection(name, options, hostOf(device));
  device.onStop(close);
  return {
    records: collection,
    apply: (records) =>
      apply(
        records.filter((record): record is LiveRecord => isShared(record) && "body" in record && device.holds(record)),
      ),
    drop: review,
    reload,
  };
}

function hostOf(device: Device): CollectionHost {
  const me = device.profile.member.clientId;
  const { crypto, operator, customerId } = deciderOf(device.signer(), me);
  const keyOf = (id: string) => device.node.cluster.clients.key(id as OperatorKeyId);
  return {
    me,
    team: "node",
    device: operator.keyId,
    errorOf: withSubject,
    now: () => clock.now(),
    catchingUpSince: () => undefined,
    memberOf: (owner) => keyOf(owner)?.clientId ?? owner,
    isAdmin: (member) => isAdmin(device.node, member),
    records: (kind) => device.node.registry.live(kind).filter(isShared),
    isHeld: (record) => device.holds(record),
    saved: () => device.writes.saved(),
    sign(kind, id, body) {
      device.engine.checkRunning();
      const [old] = membersWithout(SHARED_FEATURE, device.node, false);
      if (old !== undefined)
        throw new HostError(
          "write_refused",
          `the node ${old} cannot keep shared values: upgrade @arctic/host there, or remove that node`,
        );
      const key = keyOf(operator.keyId);
      if (key === undefined || !isValid(key))
        throw new HostError(
          "write_refused",
          "this node's secret or invite was withdrawn: start it with the present one",
        );
      const version = nextVersion(
        device.node.registry.get(kind, operator.keyId, id)?.version,
        clock.now(),
        Number.POSITIVE_INFINITY,
      );
      const record = issueRecord(crypto, operator, { kind, id, version, customerId }, { body });
      device.engine.feed({ type: "merge", records: [record] });
      if (!device.holds(record))
        throw new HostError("record_quota", "the cluster has no room for this value: delete or shorten others");
      return record as LiveRecord;
    },
  };
}
