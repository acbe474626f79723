import {
  base64urlFromBytes,
  type ClusterId,
  createClusterNode,
  type Identity,
  type License,
  type LicenseRoot,
  type SignedRecord,
} from "@arctic/core";
import { Driver, type DriverOptions } from "@arctic/core/host";
import { crypto, foundedFor, newOperator } from "@arctic/testkit/agents/records.ts";
import { silentLog } from "@arctic/testkit/doubles/silent-log.ts";
import { systemClock } from "../../src/base/host/clock.ts";
import type { Snapshot, Store } from "../../src/storage/store/store.ts";

export interface BareDriverParts
  extends Pick<DriverOptions, "transport">,
    Partial<Pick<DriverOptions, "clock" | "log" | "onNotice">> {
  readonly store: Store;
  readonly identity: Identity;
  readonly roots: readonly LicenseRoot[];
  readonly license: License;
  /** The peer's cluster and the admission records of the members. Defaults to a new cluster. */
  readonly cluster?: { readonly clusterId: ClusterId; readonly records: readonly SignedRecord[] };
  /** How long after startup any cluster may add the peer. */
  readonly openMs?: number;
}

/** Creates a driver and its node without an agent. The caller must start the driver. */
export function bareDriver({
  identity,
  roots,
  license,
  cluster,
  openMs,
  ...options
}: BareDriverParts): Driver<Snapshot> {
  const { clusterId, records } = cluster ?? foundedFor(identity.peerId, newOperator(), license.customer_id);
  options.store.commit({ records });
  return new Driver({
    self: identity.peerId,
    clock: systemClock,
    log: silentLog,
    onNotice: () => undefined,
    createNode: (stored, startedAt) =>
      createClusterNode({
        crypto,
        identity,
        roots,
        license,
        cluster: clusterId,
        bootId: base64urlFromBytes(crypto.randomBytes(8)),
        stored,
        heartbeatEveryMs: 1000,
        startedAt,
        ...(openMs === undefined ? {} : { open: { until: startedAt.wall + openMs } }),
      }),
    ...options,
  });
}
