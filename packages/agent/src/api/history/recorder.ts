/** Writes the history: compares the cluster's configuration with the last one whenever records arrive. */

import { createHash } from "node:crypto";
import {
  isId,
  isOperatorKeyId,
  isTombstone,
  type Millis,
  type PeerId,
  rfc3339FromMs,
  type SignedRecord,
  subjectOf,
  versionAt,
} from "@arctic/core";
import { differencesOf, type Settings, settingsText } from "../../history/describe.ts";
import type { HistoryStore } from "../../history/history-store.ts";
import type { Clock } from "../../host/clock.ts";
import { type Log, messageOf } from "../../host/log.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { STATE_REPORT } from "../../peer/state-report.ts";
import type { Change } from "../schema/event.ts";
import { clientNames, type Subject, subjectsOf } from "./subjects.ts";

const RETRY_MS = 10_000;
/** Smaller differences between clocks are noise of the measurement. */
const SKEW_NOTABLE_MS = 1_000;

/** Records the changes that the peer sees, until it stops. Those from while it was off are recorded when it learns of them. */
export function recordHistory(
  peer: LocalPeer,
  store: HistoryStore,
  { clock, log }: { readonly clock: Clock; readonly log: Log },
): void {
  let known: { cluster: string; settingsByKey: Map<string, string>; since: Millis } | undefined;
  let cancelRetry: (() => void) | undefined;

  const compare = (arrived: readonly SignedRecord[]) => {
    // The space that is left on a full disk belongs to the records.
    if (peer.storageError !== undefined) throw peer.storageError;
    const now = clock.now();
    const cluster = peer.node.cluster.id;
    const subjectByKey = new Map(subjectsOf(peer).map((subject) => [keyOf(subject), subject]));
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
    for (const key of before.keys()) if (!subjectByKey.has(key)) settingsByKey.set(key, undefined);
    if (settingsByKey.size === 0) return;
    const scene = { peer, arrived, now, since, before, clientName: clientNames(peer) };
    const changes = [...settingsByKey.keys()].flatMap((key) => changeOf(key, subjectByKey.get(key), scene) ?? []);
    // Peers give changes of the same instant the same order.
    changes.sort((a, b) => (`${b.type}${b.subject_id}` < `${a.type}${a.subject_id}` ? -1 : 1));
    store.add({ settingsByKey, changes });
    for (const [key, settings] of settingsByKey) {
      if (settings === undefined) before.delete(key);
      else before.set(key, settings);
    }
  };

  const record = (arrived: readonly SignedRecord[]) => {
    try {
      compare(arrived);
    } catch (error) {
      if (cancelRetry === undefined) log.warn("history.not_written", { reason: messageOf(error) });
      cancelRetry?.();
      cancelRetry = clock.after(RETRY_MS, () => record([]));
      return;
    }
    cancelRetry?.();
    cancelRetry = undefined;
  };

  const unsubscribe = peer.subscribe((notice) => {
    if (notice.type === "license_changed" || notice.type === "cluster_changed") record([]);
    if (notice.type === "applied" && (notice.dropped.length > 0 || notice.records.some(isSetting)))
      record(notice.records);
    if (notice.type !== "stopped") return;
    unsubscribe();
    cancelRetry?.();
  });
  record([]);
}

function isSetting({ kind }: SignedRecord): boolean {
  return kind !== STATE_REPORT;
}

/** Two peers may use the same id for a service. */
function keyOf({ type, id, record }: Subject): string {
  return `${type} ${id} ${type === "service" ? record?.owner : ""}`;
}

interface Scene {
  readonly peer: LocalPeer;
  readonly arrived: readonly SignedRecord[];
  readonly now: Millis;
  readonly since: Millis;
  readonly before: ReadonlyMap<string, string>;
  readonly clientName: (id: string) => string | undefined;
}

/** `undefined` for a difference that nobody made: a peer has a new address, or this peer learns what existed before it joined. */
function changeOf(key: string, subject: Subject | undefined, scene: Scene): Change | undefined {
  const [type = "", id = "", owner = ""] = key.split(" ");
  const [before, after] = [scene.before.get(key), subject?.settings].map(settingsFrom);
  const cause = causeOf({ type, id, owner }, subject, before, scene);
  const at = cause === undefined ? scene.now : timeOf(cause, scene);
  if (before === undefined && at < Math.min(scene.since, scene.now)) return undefined;
  const author = authorOf(cause, scene);
  const nameOf = (text: string) => (isId("peer", text) ? peerName(text, scene) : text);
  const action = before === undefined ? "created" : after === undefined ? "deleted" : "changed";
  const details = before && after ? differencesOf(before, after, nameOf) : settingsText(after ?? before ?? {}, nameOf);
  const isAutomatic = author.by === undefined && details.every((text) => text.startsWith("addresses:"));
  if (action === "changed" && (details.length === 0 || isAutomatic)) return undefined;
  const name = String((after ?? before)?.name ?? scene.clientName(id) ?? id);
  const revoked = cause?.kind === "revocation" ? subjectOf(cause.id) : undefined;
  return {
    id: createHash("sha256")
      .update(`${key} ${cause?.signature ?? subject?.settings ?? at}`)
      .digest("hex")
      .slice(0, 8),
    at: rfc3339FromMs(at),
    ...author,
    type,
    subject_id: id,
    name,
    action,
    summary: summaryOf({ type, subject_id: id, name, action, revoked }, details, cause, nameOf),
    before,
    after,
    revoked,
  };
}

function settingsFrom(text: string | undefined): Settings | undefined {
  return text === undefined ? undefined : JSON.parse(text);
}

/** The record that made a subject appear, change or disappear. */
function causeOf(
  { type, id, owner }: { readonly type: string; readonly id: string; readonly owner: string },
  subject: Subject | undefined,
  before: Settings | undefined,
  { peer, arrived }: Scene,
): SignedRecord | undefined {
  const { registry } = peer.node;
  const decision = (kind: string, about: string) =>
    registry.live(kind).find((record) => subjectOf(record.id) === about || record.body.client_id === about);
  if (subject !== undefined) {
    if (type === "peer" && before === undefined) return decision("admission", id) ?? subject.record;
    if (type === "client" && before !== undefined) return arrived.findLast(({ kind }) => kind === "rotation");
    return subject.record;
  }
  const host = (type === "peer" ? id : owner) as PeerId;
  const tombstones = [registry.get(type, host, id), registry.get("peer", host, host)];
  return (
    tombstones.find((record) => record !== undefined && isTombstone(record)) ??
    decision("revocation", owner || id) ??
    arrived.findLast((record) => isOperatorKeyId(record.owner))
  );
}

/** The record's time by this peer's clock. */
function timeOf({ owner, version }: SignedRecord, { peer, now }: Scene): Millis {
  const skewMs = (isId("peer", owner) ? peer.node.peers.get(owner)?.skewMs : undefined) ?? 0;
  return Math.min(now, versionAt(version) - (Math.abs(skewMs) > SKEW_NOTABLE_MS ? Math.round(skewMs) : 0));
}

/** An operator's signature proves the author. A peer's record only has the peer's word for it. */
function authorOf(cause: SignedRecord | undefined, scene: Scene): Pick<Change, "by" | "by_name"> {
  if (cause === undefined) return { by_name: "unknown" };
  const { owner, by: claimed } = cause as SignedRecord & { readonly by?: unknown };
  const by = isOperatorKeyId(owner) ? scene.peer.node.cluster.clients.key(owner)?.clientId : claimed;
  if (isId("cli", by)) return { by, by_name: scene.clientName(by) ?? by };
  const host = peerName(owner, scene);
  return by === "root" ? { by, by_name: `root on ${host}` } : { by_name: `unknown on ${host}` };
}

function peerName(id: string, { peer, before }: Scene): string {
  return peer.nameOf(id as PeerId) || String(settingsFrom(before.get(`peer ${id} `))?.name ?? id);
}

function summaryOf(
  { type, subject_id, name, action, revoked }: Pick<Change, "type" | "subject_id" | "name" | "action" | "revoked">,
  details: readonly string[],
  cause: SignedRecord | undefined,
  nameOf: (id: string) => string,
): string {
  if (revoked === subject_id && cause !== undefined && !isTombstone(cause))
    return `revoked ${type} ${name}: ${cause.body.reason}`;
  if (revoked !== undefined) return `deleted ${type} ${name}, because ${nameOf(revoked)} was revoked`;
  if (type === "peer" && action !== "changed") return `${action === "created" ? "added" : "removed"} peer ${name}`;
  return `${action} ${type} ${name}: ${details.join(", ")}`;
}
