/** Finds the deletions and restrictions that a change set would undo, and that its author may not know of. */

import type { Settings } from "@arctic/client/portable";
import type { UndoneChange } from "@arctic/client/schema";
import {
  isJsonObject,
  type LiveRecord,
  msFromRfc3339,
  type OperatorKeyId,
  rfc3339FromMs,
  versionAt,
} from "@arctic/core";
import type { Rule } from "@arctic/core/access";
import { policySubjectOf, SUSPENDED_EXPIRY, withNames } from "@arctic/core/access";
import { selectorOfPeer } from "@arctic/core/internal";
import { memoized } from "@arctic/core/internal/base";
import { batchFrom } from "../history/batch.ts";
import type { Step } from "../plan/planner.ts";
import { clientNames } from "../records/client-names.ts";
import type { RecordView } from "../records/view.ts";
import { accessIn } from "../resources/access.ts";
import { settingsOfDelegation } from "../resources/delegation.ts";
import { grantsAccess } from "../resources/grants.ts";
import type { State } from "../resources/state.ts";
import { recordSubjectOf, resourceOf } from "../resources/table.ts";

/** A deletion stays on record for good, but after this time it is no news to the author of a file. */
const RECENT_MS = 30 * 86_400_000;

interface Author {
  readonly client: string | undefined;
  /** The revision from which the author's file was exported. */
  readonly revision: string | undefined;
  readonly now: number;
}

export function undoneBy(
  { policy, node }: RecordView,
  steps: readonly Step[],
  after: State,
  author: Author,
): UndoneChange[] {
  const records = node.registry.live("policy").filter(({ body }) => body.for_device !== true);
  const clientOf = ({ owner }: LiveRecord) => node.cluster.clients.key(owner as OperatorKeyId)?.clientId;
  const applied = records.filter(isOfComposeApply);
  // A pipeline knows what it has applied itself. It knows of a colleague's apply only through a later export.
  const knownUntil = Math.max(
    author.now - RECENT_MS,
    latestOf(applied.filter((record) => clientOf(record) === author.client)),
    Math.min(latestOf(applied), msFromRfc3339(author.revision ?? "") ?? 0),
  );
  const bySubject = Map.groupBy(records, ({ id }) => policySubjectOf(id));
  const authors = clientNames(node);
  const presentNames = new Map(policy.networks.map(({ name, first_name = name }) => [first_name, name]));
  for (const { peer_id, name } of policy.access.hosts) presentNames.set(selectorOfPeer(peer_id), `${name}.gateway`);
  const access = memoized((state: State) => accessIn(state));

  return steps.flatMap(({ type, present, wanted }): UndoneChange[] => {
    if (wanted === undefined || resourceOf(type)?.isLock) return [];
    const name = String(wanted.name);
    const subject = recordSubjectOf(type, present?.id ?? name);
    const latest = policy.recordOf(subject);
    if (latest === undefined || versionAt(latest.version) <= knownUntil) return [];
    const grants = (from: Settings | undefined, to: Settings | undefined) =>
      to && grantsAccess(type, from, to, access(after));
    if (!grants(present?.settings, wanted) && (present !== undefined || resourceOf(type)?.settingId)) return [];

    const settingsIn = (record: LiveRecord | undefined): Settings | undefined => {
      const value = record?.body.value;
      if (!isJsonObject(value) || !isSameShape(value, latest)) return undefined;
      if (type === "delegation") return settingsOfDelegation(value as never);
      // No change set ends a suspension by accident, so a suspension does not count here.
      const expires_at = value.expires_at === SUSPENDED_EXPIRY ? present?.settings.expires_at : value.expires_at;
      return { ...(type === "rule" ? withNames(value as never as Rule, presentNames) : value), name, expires_at };
    };
    const versions = (bySubject.get(subject) ?? []).sort((a, b) => a.version - b.version);
    const isRestriction = (record: LiveRecord, at: number) => {
      const own = settingsIn(record);
      return own && versionAt(record.version) > knownUntil && grants(own, settingsIn(versions[at - 1]));
    };
    const record = present === undefined ? latest : versions.findLast(isRestriction);
    const changed_by = record && clientOf(record);
    if (record === undefined || changed_by === undefined) return [];
    const changed_at = rfc3339FromMs(versionAt(record.version));
    const action = present === undefined ? "deleted" : "restricted";
    return [{ type, name, action, changed_at, changed_by, changed_by_name: authors.get(changed_by) }];
  });
}

/** Returns the date of the latest record, or 0. */
export function latestOf(records: readonly LiveRecord[]): number {
  return records.reduce((latest, { version }) => Math.max(latest, versionAt(version)), 0);
}

function isOfComposeApply(record: LiveRecord): boolean {
  return batchFrom((record as { readonly batch?: unknown }).batch)?.command === "compose apply";
}

/** A record's body is not validated when it is stored, so an earlier version may lack a list. */
function isSameShape(value: Readonly<Record<string, unknown>>, { body }: LiveRecord): boolean {
  const lists = ["from", "to", "groups", "peer_ids", "addresses", "gateways"].filter(
    (field) => isJsonObject(body.value) && field in body.value,
  );
  return lists.every((field) => Array.isArray(value[field])) && Array.isArray(value.except ?? []);
}
