/** Finds the deletions and restrictions that somebody made by hand, and that a change set would undo. */

import type { Settings } from "@arctic/client/portable";
import type { UndoneChange } from "@arctic/client/schema";
import { isJsonObject, type LiveRecord, type OperatorKeyId, rfc3339FromMs, versionAt } from "@arctic/core";
import { Access, type Network, policySubjectOf, withNames } from "@arctic/core/access";
import { delegatedGroups } from "@arctic/core/internal";
import {
  batchFrom,
  type Draft,
  delegationAfter,
  type Edit,
  grantsAccess,
  itemsAfter,
  networksToEnforce,
  placeholdersFor,
} from "@arctic/planner";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { clientNames } from "../access/client-names.ts";

/** A deletion stays on record for good, but after this time it is no news to the author of a file. */
const RECENT_MS = 30 * 86_400_000;

type Item = Pick<Network, "name" | "first_name">;

export function undoneBy({ policy, node }: LocalPeer, draft: Draft, now: number): UndoneChange[] {
  const records = node.registry.live("policy").filter(({ body }) => body.for_device !== true);
  const since = records
    .filter(isOfComposeApply)
    .reduce((latest, { version }) => Math.max(latest, versionAt(version)), now - RECENT_MS);
  const bySubject = Map.groupBy(records, ({ id }) => policySubjectOf(id));
  const authors = clientNames(node);
  const presentNames = new Map(policy.networks.map(({ name, first_name = name }) => [first_name, name]));
  let access: Access | undefined;

  const undone = (type: string, { before, after }: Edit<Item>): UndoneChange[] => {
    if (after === undefined) return [];
    const { name } = after;
    const subject = `${type}:${(before ?? after).first_name ?? (before ?? after).name}`;
    const record = policy.recordOf(subject);
    const author = record && node.cluster.clients.key(record.owner as OperatorKeyId)?.clientId;
    if (record === undefined || author === undefined || versionAt(record.version) <= since) return [];
    const grants = (settings: object) => {
      if (access === undefined) {
        const rules = itemsAfter(policy.rules, draft.rules);
        const people = placeholdersFor(delegatedGroups(delegationAfter(draft)), rules);
        access = new Access([...networksToEnforce(draft), ...people], rules, itemsAfter(policy.servers, draft.servers));
      }
      return grantsAccess(type, before as Settings, { ...settings, name }, access);
    };
    if (before !== undefined) {
      const earlier = valueBefore(record, bySubject.get(subject) ?? []);
      const wasRestricted = earlier && grants("from" in earlier ? withNames(earlier as never, presentNames) : earlier);
      if (!wasRestricted || !grants(after)) return [];
    }
    const changed_at = rfc3339FromMs(versionAt(record.version));
    const action = before === undefined ? "deleted" : "restricted";
    return [{ type, name, action, changed_at, changed_by: author, changed_by_name: authors.get(author) }];
  };
  const editsByType = {
    network: draft.networks,
    device: draft.devices,
    server: draft.servers,
    domain: draft.domains,
    rule: draft.rules,
  };
  return Object.entries(editsByType).flatMap(([type, edits]) => edits.flatMap((edit) => undone(type, edit)));
}

function isOfComposeApply(record: LiveRecord): boolean {
  return batchFrom((record as { readonly batch?: unknown }).batch)?.command === "compose apply";
}

/** Returns the value of the subject's version before this record, if this peer holds it. */
function valueBefore(record: LiveRecord, versions: readonly LiveRecord[]): object | undefined {
  const earlier = versions.filter(({ version }) => version < record.version).sort((a, b) => a.version - b.version);
  const value = earlier.at(-1)?.body.value;
  return isJsonObject(value) && isSameShape(value, record) ? value : undefined;
}

/** A record's body is not validated when it is stored, so an earlier version may lack a list. */
function isSameShape(value: Readonly<Record<string, unknown>>, { body }: LiveRecord): boolean {
  const lists = ["from", "to", "groups", "peer_ids", "addresses"].filter(
    (field) => isJsonObject(body.value) && field in body.value,
  );
  return lists.every((field) => Array.isArray(value[field]));
}
