/** Turns the steps of a rollback that change networks, devices and rules into the changes of a change set. Pure. */

import type { PolicyChange } from "@arctic/client/schema";
import { clusterDomainIn } from "../resources/configuration.ts";
import { requestOf, type Step } from "./steps.ts";

/** Services and peer settings belong to their peers, so they are not part of a change set. */
export function isPolicyStep({ type }: Step): boolean {
  return type !== "peer" && type !== "service";
}

export function changeOfStep(step: Step): PolicyChange {
  const { type, present, reinstates } = step;
  if (type === "cluster_domain")
    return { type, value: { domain: clusterDomainIn(step.wanted) }, if_match: present?.etag };
  const { id: name, body } = requestOf(step);
  const condition = present === undefined ? { if_new: true } : { if_match: present.etag };
  if (type === "defaults") return { type: "device_defaults", value: body ?? {}, ...condition };
  const reinstate = type === "device" && body !== undefined ? { reinstate: reinstates === true } : {};
  return { type, name, value: body ?? null, ...condition, ...reinstate } as PolicyChange;
}

/** Joins the deletion and the creation of one name, because a change set has only one change for each item. */
export function withReplacementsJoined(changes: readonly PolicyChange[]): PolicyChange[] {
  const groups = Map.groupBy(changes, (change) =>
    // A network is a different item if it only takes over a name.
    change.type !== "network" && "name" in change ? `${change.type} ${change.name}` : change,
  );
  return [...groups.values()].flatMap((group) => {
    const deletion = group.find(({ value }) => value === null);
    if (deletion === undefined || !("if_match" in deletion) || group.length === 1) return group;
    const others = group.filter((change) => change !== deletion);
    return others.map((change) => ({ ...change, if_new: undefined, if_match: deletion.if_match }));
  });
}
