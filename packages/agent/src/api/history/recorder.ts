/** Writes the history. Whenever records arrive, it compares the cluster's configuration with the previous one. */

import {
  approvalsIn,
  changeOf,
  clientNames,
  ENROLMENT_TYPES,
  gapsRevealedBy,
  type HistoryScene,
  hasPeople,
  historyKeyOf,
  isReport,
  serviceSubjectsOf,
  subjectsOf,
} from "@arctic/controlplane/agent";
import type { Millis, SignedRecord } from "@arctic/core";
import { messageOf } from "@arctic/core/internal/base";
import type { Clock } from "../../base/host/clock.ts";
import type { Log } from "../../base/host/log.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { HistoryStore } from "../../storage/history/history-store.ts";

const RETRY_MS = 10_000;
/**
 * Records the changes that the peer sees, until it stops. Changes made while the peer was down are recorded when it
 * learns of them.
 */
export function recordHistory(
  peer: LocalPeer,
  store: HistoryStore,
  { clock, log }: { readonly clock: Clock; readonly log: Log },
): void {
  let known: { cluster: string; settingsByKey: Map<string, string>; since: Millis } | undefined;
  let cancelRetry: (() => void) | undefined;

  /**
   * @param services set if only service records have arrived. They affect no other subject and may arrive by the
   * thousand, so only those services are compared.
   */
  const compare = (arrived: HistoryScene["arrived"], services: readonly SignedRecord[] | undefined) => {
    // Leave the remaining space on a full disk to the records.
    if (peer.storageError !== undefined) throw peer.storageError;
    const now = clock.now();
    const cluster = peer.node.cluster.id;
    const only = known?.cluster === cluster && cancelRetry === undefined ? services : undefined;
    const subjects = only === undefined ? subjectsOf(peer) : serviceSubjectsOf(peer, only);
    const subjectByKey = new Map(subjects.map((subject) => [historyKeyOf(subject), subject]));
    if (known?.cluster !== cluster) {
      const stored = store.baseline(cluster);
      const present = new Map([...subjectByKey].map(([key, { settings }]) => [key, settings]));
      const baseline = stored ?? { settingsByKey: present, since: now };
      if (stored === undefined) store.begin(cluster, baseline);
      known = { cluster, settingsByKey: new Map(baseline.settingsByKey), since: baseline.since };
    }
    const { settingsByKey: before, since } = known;
    const settingsByKey = new Map<string, string | undefined>();
    for (const [key, { settings }] of subjectByKey) if (before.get(key) !== settings) settingsByKey.set(key, settings);
    for (const key of only?.map((record) => historyKeyOf({ type: "service", id: record.id, record })) ?? before.keys())
      if (before.has(key) && !subjectByKey.has(key)) settingsByKey.set(key, undefined);
    const { failingSince } = store;
    const hasPolicy = arrived?.some(({ kind }) => kind === "policy") === true;
    if (settingsByKey.size === 0 && !hasPolicy && failingSince === undefined) return;
    const scene = { peer, arrived, now, since, before, clientNames: clientNames(peer.node) };
    const changes = [...settingsByKey.keys()].flatMap((key) => changeOf(key, subjectByKey.get(key), scene) ?? []);
    // Sort so that all peers list simultaneous changes in the same order.
    changes.sort((a, b) => (`${b.type}${b.subject_id}` < `${a.type}${a.subject_id}` ? -1 : 1));
    changes.push(...approvalsIn(scene));
    const gaps = hasPolicy ? gapsRevealedBy(arrived, peer.policy, now) : [];
    if (failingSince !== undefined) {
      const from = changes.reduce((first, { at }) => Math.min(first, Date.parse(at)), failingSince) - 1;
      gaps.push({ from, until: now });
    } else if (
      arrived === undefined &&
      changes.some(({ type }) => type !== "license" && !ENROLMENT_TYPES.includes(type))
    ) {
      // The history does not match the records at startup. Either file may be older, so the gap has no start.
      gaps.push({ from: 0, until: now });
    }
    if (settingsByKey.size + changes.length + gaps.length > 0) store.add({ settingsByKey, changes, gaps });
    for (const [key, settings] of settingsByKey) {
      if (settings === undefined) before.delete(key);
      else before.set(key, settings);
    }
  };

  const record = (arrived: HistoryScene["arrived"], services?: readonly SignedRecord[]) => {
    try {
      compare(arrived, services);
    } catch (error) {
      if (cancelRetry === undefined) log.warn("history.not_written", { reason: messageOf(error) });
      store.failingSince ??= clock.now();
      cancelRetry?.();
      cancelRetry = clock.after(RETRY_MS, () => record(undefined));
      return;
    }
    cancelRetry?.();
    cancelRetry = undefined;
    store.failingSince = undefined;
  };

  const unsubscribe = peer.subscribe((notice) => {
    if (notice.type === "license_changed" || notice.type === "cluster_changed") record([]);
    if (notice.type === "applied") {
      const written = notice.records.filter((one) => !isReport(one.kind) || hasPeople(one));
      if (notice.dropped.length > 0 || written.some(({ kind }) => kind !== "service")) record(notice.records);
      else if (written.length > 0) record(notice.records, written);
    }
    if (notice.type !== "stopped") return;
    unsubscribe();
    cancelRetry?.();
  });
  record(undefined);
}
