/** Finds the closings of services and peers that a plan would undo. No change set carries those, so no agent checks them together. */

import type { Change, UndoneChange } from "@arctic/client";
import { closingsUndoneBy, type Step as PlannerStep, subjectOf, undoneFrom } from "@arctic/controlplane";
import { Access } from "@arctic/core/access";
import { readHistory } from "../history/configuration.ts";
import { authorOf } from "../history/undo.ts";
import { type Observed, type Step, termsOf } from "./plan.ts";
import type { Hub } from "./prepare.ts";

export async function memberClosings(hub: Hub, steps: readonly Step[], observed: Observed): Promise<UndoneChange[]> {
  const writes = steps.flatMap((step) => writeOf(step, observed) ?? []);
  if (writes.length === 0) return [];
  const { changes } = await readHistory(hub.client, () => false);
  // A service that has ended with its peer was not closed on purpose.
  const historyByKey = Map.groupBy(
    changes.filter(({ revoked }) => revoked === undefined),
    keyOf,
  );
  const requester = { client: authorOf(hub.auth), command: "compose apply" };
  const noNetworks = new Access([], []);
  return writes.flatMap((step) => {
    const key = keyOf({ type: step.type, subject_id: step.present?.id ?? "", name: String(step.wanted?.name) });
    return closingsUndoneBy(step, historyByKey.get(key) ?? [], requester, () => noNetworks).map(undoneFrom);
  });
}

/** A service that is created again has a new id. */
function keyOf({ type, subject_id, name }: Pick<Change, "type" | "subject_id" | "name">): string {
  return `${type} ${type === "service" ? name : subject_id}`;
}

function writeOf(step: Step, observed: Observed): PlannerStep | undefined {
  if (step.type === "create_service" || step.type === "update_service") {
    const present = step.type === "update_service" ? subjectOf("service", step.current) : undefined;
    return { type: "service", present, wanted: subjectOf("service", termsOf(step.service, observed)).settings };
  }
  if (step.type !== "update_peer") return undefined;
  const seen = observed.peerByName.get(step.peer);
  if (seen?.type !== "member") return undefined;
  const present = subjectOf("peer", seen.peer);
  return { type: "peer", present, wanted: { ...present.settings, ...step.change } };
}
