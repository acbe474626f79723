/** Turns the differences between two configurations into entries of the history, with their authors and times. */

import { differencesOf, type Settings } from "@arctic/client/portable";
import type { Change } from "@arctic/client/schema";
import {
  isId,
  isOperatorKeyId,
  isTombstone,
  LIMITS,
  type LiveRecord,
  type Millis,
  type PeerId,
  rfc3339FromMs,
  type SignedRecord,
  versionAt,
} from "@arctic/core";
import { type Policy, policySubjectOf } from "@arctic/core/access";
import { isEnrolledName } from "@arctic/core/internal";
import { shortHashOf } from "../base/sha256.ts";
import { isApproved } from "../host-plan/plan-from-registry.ts";
import { bodyOf, liveServices } from "../records/live-services.ts";
import { operatorOf } from "../records/shared-ticket.ts";
import type { RecordView } from "../records/view.ts";
import { batchFrom } from "./batch.ts";
import { causeOf } from "./causes.ts";
import { asSignInChange, hasPeople } from "./people.ts";
import { type Described, sentenceOf } from "./sentences.ts";
import type { HistorySubject } from "./subjects.ts";

/** Smaller clock differences are measurement noise. */
const SKEW_NOTABLE_MS = 1_000;
/** A client approves its own write within this time. */
const APPROVED_WITHIN_MS = 5_000;
const ID_CHARS = 8;

/** A service's key includes its owner, because two peers may use the same service id. */
export function historyKeyOf({
  type,
  id,
  record,
}: Pick<HistorySubject, "type" | "id"> & { record: SignedRecord | undefined }): string {
  return `${type} ${id} ${type === "service" ? record?.owner : ""}`;
}

interface Period {
  readonly from: Millis;
  readonly until: Millis;
}

/** Everything that an entry of the history is derived from. */
export interface HistoryScene {
  readonly peer: RecordView;
  /** `undefined` at startup, and after a failure. */
  readonly arrived: readonly SignedRecord[] | undefined;
  readonly now: Millis;
  readonly since: Millis;
  readonly before: ReadonlyMap<string, string>;
  readonly clientNames: ReadonlyMap<string, string>;
}

/**
 * Returns the change of one subject, or `undefined` if no operator caused the difference: a peer has a new address, or
 * this peer learns of something that existed before it joined.
 */
export function changeOf(key: string, subject: HistorySubject | undefined, scene: HistoryScene): Change | undefined {
  const [type = "", id = "", owner = ""] = key.split(" ");
  const before = settingsFrom(scene.before.get(key));
  const after = settingsFrom(subject?.settings);
  const action = before === undefined ? "created" : after === undefined ? "deleted" : "changed";
  const difference = { type, id, owner, action, record: subject?.record, settings: after ?? before ?? {} } as const;
  const { record, revoked } = causeOf(difference, scene.peer, scene.arrived);
  const changeId = changeIdOf(key, record?.signature ?? `${subject?.settings} ${scene.before.get(key)}`);
  const head = headOf(changeId, record, scene);
  if (action === "created" && Date.parse(head.at) < Math.min(scene.since, scene.now)) return undefined;
  const nameOf = (text: string) => (isId("peer", text) ? peerName(text, scene) : (scene.clientNames.get(text) ?? text));
  const isSame = before && after && differencesOf(before, after, nameOf).length === 0;
  if (type === "suspension" && !isOwnEntry(id, before, after, scene)) return undefined;
  // A suspension that follows a person's device to another key is no new decision.
  if (type === "suspension" && record === undefined && scene.arrived?.some(hasPeople)) return undefined;
  const isAutomatic =
    head.by === undefined &&
    differencesOf({ ...before, addresses: [] }, { ...after, addresses: [] }, String).length === 0;
  if (action === "changed" && (isSame || isAutomatic)) return undefined;
  const name = String((after ?? before)?.name ?? scene.clientNames.get(id) ?? id);
  // A rule shows its gateway's present name, but keeps its meaning.
  if (type === "rule" && record?.kind === "peer") return undefined;
  const change = { ...head, type, subject_id: id, name, action, before, after, revoked } as const;
  const { policy } = scene.peer;
  const isBlocked =
    type === "service" &&
    revoked === owner &&
    policy.requiresApproval &&
    !isApproved(policy, { id, owner, body: before } as unknown as LiveRecord);
  const { proxy, ...restorable } = before ?? {};
  const described = {
    ...change,
    ...(proxy === false && { before: restorable, was_unproxied: true }),
    summary: summaryOf(change, record, nameOf),
    ...(isBlocked ? { was_blocked: true } : {}),
  };
  return asSignInChange(described, record, scene.peer);
}

/**
 * Returns the approvals that count as separate changes. An approval that accompanies an operator's write of the service
 * does not.
 */
export function approvalsIn(scene: HistoryScene): Change[] {
  const { peer, arrived = [], since } = scene;
  return arrived.flatMap((approval): Change[] => {
    const [kind, id = ""] = approval.kind === "policy" ? policySubjectOf(approval.id).split(":") : [];
    const service = kind === "approval" ? liveServices(peer).find((record) => record.id === id) : undefined;
    if (service === undefined || !isApproved(peer.policy, service)) return [];
    const { by } = service as { readonly by?: unknown };
    const isLater = by === undefined && versionAt(approval.version) > versionAt(service.version) + APPROVED_WITHIN_MS;
    const head = headOf(shortHashOf(approval.signature, ID_CHARS), approval, scene);
    if ((by !== "root" && !isLater) || Date.parse(head.at) < since) return [];
    const { name } = bodyOf(service);
    return [
      { ...head, type: "approval", subject_id: id, name, action: "created", summary: `approved service ${name}` },
    ];
  });
}

/** Returns the id of a subject's change, which is the same on every peer. `cause` is the signature of its record. */
export function changeIdOf(key: string, cause: string): string {
  return shortHashOf(`${key} ${cause}`, ID_CHARS);
}

function headOf(
  id: string,
  cause: SignedRecord | undefined,
  scene: HistoryScene,
): Pick<Change, "id" | "at" | "signed_at" | "by" | "by_name" | "batch"> {
  const at = cause === undefined ? scene.now : timeOf(cause, scene);
  const signedAt = cause === undefined ? at : versionAt(cause.version);
  return {
    id,
    at: rfc3339FromMs(at),
    signed_at: signedAt === at ? undefined : rfc3339FromMs(signedAt),
    ...authorOf(cause, scene),
    batch: batchFrom((cause as { readonly batch?: unknown } | undefined)?.batch),
  };
}

function settingsFrom(text: string | undefined): Settings | undefined {
  return text === undefined ? undefined : JSON.parse(text);
}

/** Converts the record's time to this peer's clock. */
function timeOf({ owner, version }: SignedRecord, { peer, now }: HistoryScene): Millis {
  const skewMs = (isId("peer", owner) ? peer.node.peers.get(owner)?.skewMs : undefined) ?? 0;
  return Math.min(now, versionAt(version) - (Math.abs(skewMs) > SKEW_NOTABLE_MS ? Math.round(skewMs) : 0));
}

/** Returns a change's author. An operator's signature proves the author; in a peer's record it is only a claim. */
function authorOf(cause: SignedRecord | undefined, scene: HistoryScene): Pick<Change, "by" | "by_name"> {
  if (cause === undefined) return { by_name: "unknown" };
  const { owner, by: claimed } = cause as SignedRecord & { readonly by?: unknown };
  const by = isOperatorKeyId(owner) ? operatorOf(scene.peer.node.cluster.clients, owner) : claimed;
  if (isId("cli", by)) return { by, by_name: clientLabel(by, scene) };
  const host = peerName(owner, scene);
  return by === "root" ? { by, by_name: `root on ${host}` } : { by_name: `unknown on ${host}` };
}

/** Returns the client's name, with its id if the name is ambiguous. */
function clientLabel(id: string, { clientNames }: HistoryScene): string {
  const name = clientNames.get(id);
  if (name === undefined) return id;
  const isUnclear =
    /^(root on |unknown|cli_)/.test(name) || [...clientNames.values()].filter((one) => one === name).length > 1;
  return isUnclear ? `${name} (${id})` : name;
}

function peerName(id: string, { peer, before }: HistoryScene): string {
  return peer.nameOf(id as PeerId) || String(settingsFrom(before.get(`peer ${id} `))?.name ?? id);
}

/** The entry of an operator's device already says that it was suspended or resumed, and a deleted device was not resumed. */
function isOwnEntry(
  device: string,
  before: Settings | undefined,
  after: Settings | undefined,
  { peer }: HistoryScene,
): boolean {
  if (before && after) return before.expires_at !== after.expires_at;
  return isEnrolledName(device) && !peer.policy.suspensions.has(String(before?.public_key));
}

function summaryOf(
  change: Described & Pick<Change, "subject_id" | "revoked">,
  cause: SignedRecord | undefined,
  nameOf: (id: string) => string,
): string {
  const { type, subject_id, name, action, revoked } = change;
  if (revoked === subject_id && cause !== undefined && !isTombstone(cause))
    return `revoked ${type} ${name}: ${cause.body.reason}`;
  if (revoked === "license") return `${action} ${type} ${name}, because the license has revoked its author`;
  if (revoked !== undefined) return `${action} ${type} ${name}, because ${nameOf(revoked)} was revoked`;
  return sentenceOf(change, nameOf);
}

/**
 * Returns the gaps that these records reveal. A record that is already superseded when it arrives never shows as a
 * change.
 */
export function gapsRevealedBy(arrived: readonly SignedRecord[], policy: Policy, now: Millis): Period[] {
  return arrived.flatMap((record): Period[] => {
    const subject = record.kind === "policy" ? policySubjectOf(record.id) : "";
    const inForce = /^(network|name|device|rule|server|domain):/.test(subject) ? policy.recordOf(subject) : undefined;
    if (inForce === undefined) return [];
    const until = Math.min(now, versionAt(inForce.version));
    // This record is older than the retention period, so the other peers have erased the records that it replaced.
    if (versionAt(record.version) < now - LIMITS.retentionMs) return [{ from: 0, until }];
    const isSameCommand = batchOf(record) !== undefined && batchOf(record) === batchOf(inForce);
    if (record.version >= inForce.version || isSameCommand) return [];
    if (policy.mergedRecordsOf(subject).some(({ signature }) => signature === record.signature)) return [];
    // A discarded version was never part of this peer's configuration.
    const { discarded = [] } = policy.conflicts.find((conflict) => conflict.subject === subject) ?? {};
    if (discarded.some(({ changed_at }) => Date.parse(changed_at) === versionAt(record.version))) return [];
    return [{ from: Math.min(versionAt(record.version), until - 1), until }];
  });
}

function batchOf(record: SignedRecord): unknown {
  return (record as { readonly batch?: unknown }).batch;
}
