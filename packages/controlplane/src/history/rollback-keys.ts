/** Keeps a rollback from restoring revoked keys, unless the operator undoes the deletion that revoked them. Pure. */

import type { Settings } from "@arctic/client/portable";
import type { Change } from "@arctic/client/schema";
import { lanNameOf, type Rule } from "@arctic/core/access";
import type { Step } from "../plan/planner.ts";
import { apply, isChanging } from "../plan/planner.ts";
import {
  narrowedRuleText,
  type Revocation,
  revocationText,
  skippedDeviceText,
  withoutAbsentDevices,
} from "../plan/revoked-keys.ts";
import type { Plan } from "../plan/steps.ts";
import { accessIn } from "../resources/access.ts";
import { idleText, isIdle } from "../resources/exceptions.ts";
import { narrowedRule, selectsAny } from "../resources/rule.ts";
import type { State } from "../resources/state.ts";
import { entriesOf } from "./batch.ts";

export interface KeyFacts {
  readonly revokedKeys: readonly Revocation[];
  /** The id of the entry or step that the operator undoes. Absent if the operator named a time. */
  readonly target?: string | undefined;
}

export interface RollbackPlan extends Plan {
  /** One warning for each revoked key that the steps reinstate. */
  readonly warnings: readonly string[];
}

/**
 * Removes revoked keys from the steps that undo `changes`. A deleted device stays deleted, and a device that has replaced it
 * stays as it is. A device with a new key keeps that key.
 * @param changes newest first
 */
export function withoutRevokedKeys(
  steps: readonly Step[],
  changes: readonly Change[],
  present: State,
  { revokedKeys, target }: KeyFacts,
): RollbackPlan {
  const named = namedDeletions(changes, target);
  const notes: string[] = [];
  const warnings: string[] = [];
  const skipped: Step[] = [];
  const deletionByName = new Map(
    steps.flatMap((step) => (step.type === "device" && !step.wanted ? [[step.present?.settings.name, step]] : [])),
  );

  const kept = steps.flatMap((step): Step[] => {
    const { type, present, wanted } = step;
    if (type !== "device" || wanted === undefined || wanted.public_key === present?.settings.public_key) return [step];
    const key = String(wanted.public_key);
    const name = String(wanted.name);
    if (step.reinstates) return [step];
    const removal = changes.find(({ before, after }) => before?.public_key === key && after?.public_key !== key);
    if (removal === undefined) return [step];
    // Not every agent or CLI signs a revocation, so a removal in the history also counts as a revocation.
    const seen = { public_key: key, device: name, revoked_at: signedAt(removal), revoked_by: removal.by_name };
    const another = revokedKeys.find(
      ({ public_key, revoked_at }) => public_key === key && Date.parse(revoked_at) !== Date.parse(seen.revoked_at),
    );
    const revocation = another ?? seen;
    if (another === undefined && named.includes(removal)) {
      warnings.push(`the key of the device ${name} ${revocationText(revocation)}. This rollback lets it in again.`);
      return [{ ...step, reinstates: true }];
    }
    if (present === undefined) {
      notes.push(
        deletionByName.has(name)
          ? `the device ${name} stays as it is: the key of the earlier device with this name ${revocationText(revocation)}`
          : `the device ${name} is not restored: ${skippedDeviceText(name, revocation)}`,
      );
      skipped.push(step);
      return [];
    }
    notes.push(
      `the device ${name} keeps its new key: the old key ${revocationText(revocation)}, and stays locked out. ` +
        `For another file, run: arctic devices update ${name} --new-key`,
    );
    return [{ ...step, wanted: { ...wanted, public_key: present.settings.public_key } }];
  });

  const access = accessIn(apply(present, kept));
  const absent = accessIn(apply({ subjects: [] }, skipped));
  const revokedNames = new Set(revokedKeys.flatMap(({ device }) => [device, lanNameOf(device)]));
  const isAbsent = (selector: string) =>
    selectsAny(absent, selector) || (revokedNames.has(selector) && access.select(selector).networks.length === 0);
  const spared = new Set(skipped.map(({ wanted }) => deletionByName.get(wanted?.name)));
  const narrowed = kept
    .filter((step) => !spared.has(step))
    .map((step) => {
      if (step.type !== "rule" || step.wanted === undefined || !isChanging(step)) return step;
      const rule = step.wanted as Settings & Rule;
      const wanted = withoutAbsentDevices(rule, access, isAbsent);
      if (wanted !== rule) notes.push(`the rule ${rule.name}: ${narrowedRuleText(rule, wanted)}`);
      // An agent accepts no new exception that lies in neither side.
      const kept = (step.present?.settings as Partial<Rule> | undefined)?.except;
      const idle = wanted?.except?.filter((one) => !kept?.includes(one) && isIdle(one, wanted, access)) ?? [];
      if (idle.length > 0) notes.push(`the rule ${rule.name}: ${idleText(idle)}`);
      return { ...step, wanted: wanted && narrowedRule(wanted, (one) => !idle.includes(one)) };
    });
  return { steps: narrowed, notes, warnings };
}

function signedAt({ at, signed_at = at }: Change): string {
  return signed_at;
}

/**
 * Returns the target's steps if all of them are deletions. A command that did more than delete may be undone for
 * another reason, so it yields none.
 */
function namedDeletions(changes: readonly Change[], target: string | undefined): readonly Change[] {
  if (target === undefined) return [];
  const steps = entriesOf(changes).find(({ id }) => id === target)?.steps ?? changes.filter(({ id }) => id === target);
  const isDeletion = ({ action, revoked, batch }: Change) =>
    (action === "deleted" && revoked === undefined) || batch?.command === "devices delete";
  return steps.every(isDeletion) ? steps : [];
}
