/** Validates change sets, and stores each of them in one transaction. */

import type { ChangeSetOutcome, PolicyChange } from "@arctic/client/schema";
import { ALL_CHANGES, apply, resourceOf } from "@arctic/controlplane";
import {
  effectsAt,
  type Requested,
  stateOfPolicy,
  stepsOfPlan,
  type Unsigned,
  unsignedSetOf,
  type ValidPlan,
} from "@arctic/controlplane/agent";
import { REQUIRED_BY_LAST_RELEASE } from "@arctic/core/internal";
import { decisionsInBody } from "../access/decision.ts";
import { checkLicense } from "../access/license-state.ts";
import { throwIfRejected } from "../http/refusals.ts";
import { type Call, type Handlers, reply } from "../resources/context.ts";
import { announcementsFor, type Extras, planChanges, silentMembers } from "./plan.ts";
import { signedSetOf } from "./signed-set.ts";

export const changeSetHandlers: Pick<Handlers, "applyChanges" | "checkChanges"> = {
  checkChanges: async (call) => {
    await announcementsFor(call, call.body.changes);
    const { outcome, planned } = validated(call, { undo: [ALL_CHANGES], services: call.body.services });
    const before = stateOfPolicy(call.peer().policy);
    const after = apply(before, stepsOfPlan(before, planned));
    const effects = effectsAt(call.peer(), before, after, call.context.clock.now(), call.body.services);
    return reply({ ...outcome, effects: { ...effects, ...REQUIRED_BY_LAST_RELEASE.effectsReply } });
  },
  applyChanges: async (call) => {
    await announcementsFor(call, call.body.changes);
    const attached = decisionsInBody(call.peer(), call.caller, call.body.records);
    const extras = { undo: call.body.undo, signed: () => attached ?? [] };
    const first = validated(call, extras);
    const { outcome, unsigned } = first.isRename
      ? validated(call, { ...extras, silent: await silentMembers(call) })
      : first;
    if (outcome.changed > 0)
      throwIfRejected(call.peer().feed({ type: "decide", records: signedSetOf(call, unsigned, attached) }));
    return reply(outcome, { changed: outcome.changed });
  },
};

/** Runs every check that does not depend on signatures. Throws Refusal. */
function validated(
  call: Call<"applyChanges"> | Call<"checkChanges">,
  extras: Extras,
): ValidPlan & { outcome: ChangeSetOutcome; unsigned: Unsigned } {
  const peer = call.peer();
  const changes = call.body.changes.map((change): Requested => {
    const { if_match, if_new } = change as { readonly if_match?: string; readonly if_new?: boolean };
    return { ...change, conditions: { if_match, if_none_match: if_new === true ? "*" : undefined } };
  });
  const plan = planChanges(call, changes, { ...extras, joining: call.body.joining });
  const changed = plan.planned.filter(({ facts }) => facts !== undefined);
  if (changed.some(({ change }) => !removesAccess(change)))
    checkLicense(peer, { license: "needed", effect: "write" }, call.caller);
  const outcome = { changed: changed.length, undoes: plan.undoes };
  return { ...plan, outcome, unsigned: unsignedSetOf(peer, plan) };
}

function removesAccess({ type, value }: PolicyChange): boolean {
  return resourceOf(type)?.isLock ? value !== null : value === null;
}
