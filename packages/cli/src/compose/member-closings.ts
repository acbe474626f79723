/** Finds the closings of services and peers that a plan would undo. No change set carries those, so no agent checks them together. */

import type { UndoneChange } from "@arctic/client";
import { closingsUndoneBy, serviceClosings, undoneFrom } from "@arctic/controlplane";
import { Access } from "@arctic/core/access";
import { readHistory } from "../history/configuration.ts";
import { authorOf } from "../history/undo.ts";
import { type Observed, plannerStepOf, type Step } from "./plan.ts";
import type { Hub } from "./prepare.ts";

export async function memberClosings(hub: Hub, steps: readonly Step[], observed: Observed): Promise<UndoneChange[]> {
  const writes = steps
    .flatMap((step) => plannerStepOf(step, observed) ?? [])
    .filter(({ type, wanted }) => ["service", "peer"].includes(type) && wanted !== undefined);
  if (writes.length === 0) return [];
  const { changes } = await readHistory(hub.client, () => false);
  const requester = { client: authorOf(hub.auth), command: "compose apply" };
  const deletedIds = steps.flatMap((step) => (step.type === "delete_service" ? step.id : []));
  return writes.flatMap((step) => {
    if (step.type === "service") return serviceClosings(step, changes, requester, deletedIds);
    const history = changes.filter(({ type, subject_id }) => type === "peer" && subject_id === step.present?.id);
    return closingsUndoneBy(step, history, requester, () => new Access([], [])).map(undoneFrom);
  });
}
