/**
 * The one check that keeps closed access closed. A change set may undo a closing only if it names the closing, and an
 * omitted field may widen nothing.
 */

import type { Settings } from "@arctic/client/portable";
import {
  type Change,
  GROUP_WITHOUT_MEMBERS,
  type PolicyChange,
  type RevokedKey,
  type UndoneChange,
} from "@arctic/client/schema";
import {
  type ClientId,
  canonicalJson,
  isId,
  type LiveRecord,
  type OperatorKeyId,
  rfc3339FromMs,
  versionAt,
} from "@arctic/core";
import { type Access, basisOf, policySubjectOf } from "@arctic/core/access";
import { isShadow } from "@arctic/core/internal";
import { memoized } from "@arctic/core/internal/base";
import { Refusal } from "../base/refusal.ts";
import { inheritedNames } from "../checks/address-reuse.ts";
import { batchFrom } from "../history/batch.ts";
import {
  ALL_CHANGES,
  closingsUndoneBy,
  idsOf,
  isKnownTo,
  mayBeStale,
  opens,
  type Requester,
  undoneFrom,
  undoneText,
  unnamed,
} from "../history/closings.ts";
import { namesChangedBy, renamingSteps } from "../history/copies.ts";
import { changeIdOf } from "../history/entries.ts";
import { NAMING_TYPES, Pasts } from "../history/pasts.ts";
import { apply, type Step } from "../plan/planner.ts";
import { clientNames } from "../records/client-names.ts";
import { isDown } from "../records/state-report.ts";
import type { RecordView } from "../records/view.ts";
import { accessIn } from "../resources/access.ts";
import { grantsAccess } from "../resources/grants.ts";
import { keyOf, subjectOf } from "../resources/state.ts";
import { recordSubjectOf, resourceOf } from "../resources/table.ts";
import { stateOfPolicy, stepsOfPlan } from "./effects.ts";
import type { ChangePlan, ChangeScene } from "./planned.ts";

/** The value with which a request removes a restricting field. */
const KEYWORDS: Readonly<Record<string, string>> = { expires_at: '"never"', ports: '["all"]', groups: "[]" };

export interface Reopenings {
  /** The closings that the request names, and undoes. */
  readonly undoes: UndoneChange[];
  /** True if the plan renames an item, which needs every site. */
  readonly isRename: boolean;
}

/** Throws Refusal unless the request names each closing that the plan undoes. */
export function checkReopenings(scene: ChangeScene, { planned, draft }: ChangePlan): Reopenings {
  const { peer, policy, requester } = scene;
  const changes = planned.map(({ change }) => change);
  const reinstated = new Set(changes.flatMap((one) => (one.type === "device" && one.reinstate ? one.name : [])));
  for (const change of changes) {
    if (change.type === "device" && !reinstated.has(change.name)) refuseIfRevoked(scene, change);
    if (change.type === "delegation" && requester.command === undefined) refuseOpenGroups(peer, change);
  }
  const deleted = [...policy.revokedKeys.values()].map(({ device }) => device);
  for (const { code, message } of inheritedNames(draft, deleted, reinstated)) throw new Refusal(code, message);
  const isCopied = mayBeStale(requester) && planned.some(({ facts }) => facts !== undefined);
  const before = isCopied ? stateOfPolicy(policy) : undefined;
  const steps = before === undefined ? [] : stepsOfPlan(before, planned);
  const renaming = renamingSteps(steps);
  const isRename =
    requester.command === "groups rename" ||
    planned.some(({ renames }) => renames) ||
    renaming.some(({ type }) => type === "rule");
  if (isRename) refuseIfSiteIsDown(scene);
  if (before === undefined) return { undoes: [], isRename };

  const access = memoized(() => accessIn(apply(before, steps)));
  // The commands and the dashboard send whole items.
  if (requester.command === undefined) refuseOmissions(changes, [...steps, ...renaming], access);
  const records = Map.groupBy(
    peer.node.registry.live("policy").filter((record) => !isShadow(record)),
    ({ id }) => policySubjectOf(id),
  );
  const pasts = memoized(
    () => new Pasts(scene.historyOfTypes(NAMING_TYPES), namesChangedBy(steps, accessIn(before), access())),
  );
  const subjects = memoized(() => new Map(before.subjects.map((subject) => [keyOf(subject), subject])));
  const closingsOfOriginals = (type: string, ownId: string, wanted: Settings) =>
    pasts()
      .originalsOf(type, wanted)
      .filter((id) => id !== ownId)
      .flatMap((id) => {
        const step = { type, present: subjects().get(keyOf({ type, id })), wanted };
        return closingsUndoneBy(step, pasts().of({ type, id }), requester, access);
      });
  const found = [...steps, ...renaming].flatMap((step) => {
    const { type, present, wanted } = step;
    // A new device has no past: a deleted device is guarded by its key and its name.
    if (wanted === undefined || resourceOf(type)?.isLock || (type === "device" && present === undefined)) return [];
    if (present !== undefined && !opens(type, present.settings, wanted, access())) return [];
    const id = present?.id ?? subjectOf(type as "rule", wanted).id;
    const history = scene.historyOf(type, id);
    const isNamed = NAMING_TYPES.includes(type);
    const past = isNamed ? pasts().of({ type, id }) : history;
    const ofOriginals = isNamed && present === undefined ? closingsOfOriginals(type, id, wanted) : [];
    const seen = [...closingsUndoneBy(step, past, requester, access), ...ofOriginals];
    const unseen = unseenEdit(peer, records.get(recordSubjectOf(type, id)) ?? [], history, requester);
    return seen.length > 0 || unseen === undefined ? seen.map(undoneFrom) : undoneEdit(peer, unseen, step, id);
  });
  const undone = [...new Map(found.map((one) => [one.id, one])).values()];
  const [first, ...others] = unnamed(undone, scene.undo);
  if (first === undefined) return { undoes: undone, isRename };
  const more = others.length === 0 ? "" : `, and ${others.length} more`;
  const ids = JSON.stringify(idsOf([first, ...others]).slice(0, 10));
  throw new Refusal(
    "UNDOES_CHANGES",
    `this would undo ${undoneText(first)}${more}. Keep that change, or send a change set with "undo": ${ids} (in the CLI: --undo)`,
    { undoes: [first, ...others] },
  );
}

/** A restriction that somebody makes at a site that is cut off would use the former name, and so have no effect. */
function refuseIfSiteIsDown({ peer, silent, undo }: ChangeScene): void {
  const down = peer
    .otherAgents()
    .filter((view) => isDown(view) || silent.includes(view.peerId))
    .map(({ peerId }) => peer.nameOf(peerId));
  const named = undo.map((id) => id.toLowerCase());
  const [site] = down.filter((name) => !named.includes(name.toLowerCase()));
  if (site === undefined || named.includes(ALL_CHANGES)) return;
  throw new Refusal(
    "CONFLICT",
    `the site ${site} is down, and this rename would undo what an operator restricts there under the former name: ` +
      `rename when it is back. If nobody works there, add --undo ${down.join(",")} (in the API: undo)`,
  );
}

/** Returns the revocation of a key, if the key is revoked. */
export function revocationOf({ policy, node }: RecordView, publicKey: string): RevokedKey | undefined {
  const found = policy.revokedKeys.get(publicKey);
  return found && { ...found, revoked_by_name: clientNames(node).get(found.revoked_by) };
}

/** A stolen credential's key ends when its decisions are undone. No record revokes that key, so only the history tells. */
function undoingOf({ policy, historyOf }: ChangeScene, device: string, key: string): RevokedKey | undefined {
  const undoing = historyOf("device", device).find(
    ({ before, revoked }) => before?.public_key === key && revoked !== undefined && !isId("peer", revoked),
  );
  if (undoing === undefined || policy.devices.some(({ public_key }) => public_key === key)) return undefined;
  const { at, by, by_name } = undoing;
  return { public_key: key, device, revoked_at: at, revoked_by: by as ClientId, revoked_by_name: by_name };
}

function refuseIfRevoked(scene: ChangeScene, { name, value }: Extract<PolicyChange, { type: "device" }>): void {
  if (value === null) return;
  const { peer } = scene;
  const revoked = revocationOf(peer, value.public_key) ?? undoingOf(scene, name, value.public_key);
  if (revoked === undefined) return;
  const verb = peer.policy.devices.some((device) => device.name === name) ? "update" : "add";
  throw new Refusal(
    "KEY_REVOKED",
    `this key of the device ${revoked.device} was revoked at ${revoked.revoked_at} by ${revoked.revoked_by_name ?? revoked.revoked_by}: ` +
      `use a new key, or admit this key again with arctic devices ${verb} ${name} --public-key KEY --reinstate (in the API: reinstate)`,
    revoked,
  );
}

/** A group without a claim admits every account. A request may repeat such a group as it was read, but not create one by omission. */
function refuseOpenGroups({ policy }: RecordView, change: Extract<PolicyChange, { type: "delegation" }>): void {
  const open = new Set(policy.delegation?.groups.flatMap(({ group, claim }) => (claim === undefined ? group : [])));
  const omitted = change.value?.groups.find(({ group, value }) => value === undefined && !open.has(group));
  if (omitted !== undefined)
    throw new Refusal("INVALID_REQUEST", `the group ${omitted.group} ${GROUP_WITHOUT_MEMBERS}`);
}

/** A write replaces the whole item, so a program that does not know a restricting field would remove it. */
function refuseOmissions(changes: readonly PolicyChange[], steps: readonly Step[], access: () => Access): void {
  const valueByTitle = new Map(changes.map((one) => [`${one.type} ${"name" in one ? one.name : ""}`, one.value]));
  for (const { type, present, wanted } of steps) {
    const resource = resourceOf(type);
    if (present === undefined || wanted === undefined || resource === undefined) continue;
    const named = (name: unknown) => valueByTitle.get(`${resource.change} ${resource.settingId ? "" : name}`);
    const value = named(wanted.name) ?? named(present.settings.name) ?? {};
    const { settings } = present;
    const field = Object.keys(resource.changeValueOf?.(settings) ?? settings).find(
      (one) =>
        !Object.hasOwn(value, one) &&
        String(settings[one]) !== String(wanted[one]) &&
        grantsAccess(type, settings, { ...settings, [one]: wanted[one] }, access()),
    );
    if (field === undefined) continue;
    throw new Refusal(
      "CONFLICT",
      `the ${type} ${settings.name} has the field ${field}, which this request omits: repeat the field, or set it to ${KEYWORDS[field] ?? "its new value"}`,
    );
  }
}

/**
 * Returns the item's latest edit since the requester's own that the history lacks, because this peer was off, has joined
 * later, or has lost its history. Such an edit may be a closing.
 */
function unseenEdit(
  peer: RecordView,
  records: readonly LiveRecord[],
  history: readonly Change[],
  requester: Requester,
): LiveRecord | undefined {
  const seen = new Set(history.map(({ at, signed_at = at }) => Date.parse(signed_at)));
  const versions = records.filter((record) => authorOf(peer, record).by).sort((a, b) => a.version - b.version);
  const own = versions.findLastIndex((record) => isKnownTo(requester, authorOf(peer, record)));
  return versions.findLast((record, at) => {
    const isCreation = basisOf(record)?.replaces.length === 0 && record.body.deleted !== true;
    const isRepetition = canonicalJson(record.body) === canonicalJson(versions[at - 1]?.body ?? null);
    return at > own && !isCreation && !isRepetition && !seen.has(versionAt(record.version));
  });
}

function undoneEdit(peer: RecordView, record: LiveRecord, { type, present, wanted }: Step, id: string): UndoneChange {
  const author = authorOf(peer, record);
  const name = String((present?.settings ?? wanted)?.name);
  const action = record.body.deleted === true ? "deleted" : "changed";
  return undoneFrom({
    ...author,
    id: changeIdOf(`${type} ${id} `, record.signature),
    at: rfc3339FromMs(versionAt(record.version)),
    by_name: clientNames(peer.node).get(author.by ?? "") ?? String(author.by),
    type,
    name,
    action,
    summary: `${action} ${type} ${name}, in a way that this peer's history does not show`,
  });
}

function authorOf({ node }: RecordView, record: LiveRecord): Pick<Change, "by" | "batch"> {
  const by = node.cluster.clients.key(record.owner as OperatorKeyId)?.clientId;
  return { by, batch: batchFrom((record as { readonly batch?: unknown }).batch) };
}
