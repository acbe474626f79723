/** Fits the steps about services around a plan's change set. Each is a request of its own to the source peer. Pure. */

import type { PlannedService } from "@arctic/client/schema";
import { serviceGrants } from "../resources/grants.ts";
import { dropsAddresses } from "../resources/network.ts";
import type { Step } from "./planner.ts";

/**
 * Returns the steps about services that must precede the change set. If the set takes addresses out of a network, those are the
 * steps that delete a service, restrict it, or exempt it from the rules. All other steps follow the set.
 */
export function stepsBeforePolicy(steps: readonly Step[]): Step[] {
  const isShrinking = ({ type, present, wanted }: Step) =>
    type === "network" && present !== undefined && dropsAddresses(present.settings, wanted);
  if (!steps.some(isShrinking)) return [];
  return steps.filter(({ type, present, wanted }) => {
    if (type !== "service" || present === undefined) return false;
    return wanted === undefined || !serviceGrants({ ...present.settings, follows_rules: false }, wanted);
  });
}

/** Returns the services as the change set will find them, for the set's check. */
export function plannedServices(steps: readonly Step[]): PlannedService[] {
  return stepsBeforePolicy(steps).map(
    ({ present, wanted = {} }) =>
      ({
        id: present?.id,
        follows_rules: wanted.follows_rules === true,
        requires_interface: wanted.requires_interface === true,
        routes: wanted.routes ?? [],
      }) as PlannedService,
  );
}
