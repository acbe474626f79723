/** Keeps closed access closed in the writes of services, which no change set carries. Pure. */

import type { Settings } from "@arctic/client/portable";
import type { Change, RouteInput } from "@arctic/client/schema";
import { Refusal } from "../base/refusal.ts";
import { idsOf, mayBeStale, type Requester, undoneText, unnamed } from "../history/closings.ts";
import { serviceClosings } from "../history/service-closings.ts";
import type { Step } from "../plan/planner.ts";
import { serviceGrants } from "../resources/grants.ts";

/**
 * Throws Refusal if the write widens a route by an omitted field, or undoes a closing that it does not name.
 * @param undo the ids of the changes that the write may undo
 * @param history returns the changes of all services, newest first
 */
export function checkServiceWrite(
  step: Step & { readonly wanted: Settings },
  requester: Requester,
  undo: readonly string[],
  history: () => readonly Change[],
): void {
  const { present, wanted } = step;
  if (!mayBeStale(requester) || (present !== undefined && !serviceGrants(present.settings, wanted))) return;
  // The commands and the dashboard send whole routes.
  if (present !== undefined && requester.command === undefined) refuseOmittedNetworks(present.settings, wanted);
  const undoes = unnamed(serviceClosings(step, history(), requester), undo);
  const [first, ...others] = undoes;
  if (first === undefined) return;
  const more = others.length === 0 ? "" : `, and ${others.length} more`;
  const ids = idsOf(undoes).join(",");
  throw new Refusal(
    "UNDOES_CHANGES",
    `this would undo ${undoneText(first)}${more}. Keep that change, or repeat the request with ?undo=${ids} (in the CLI: --undo ${ids})`,
    { undoes },
  );
}

/** A write replaces whole routes, and a route without a source or a destination matches every address. */
function refuseOmittedNetworks(before: Settings, after: Settings): void {
  const routesOf = ({ routes }: Settings) => routes as readonly RouteInput[];
  const replaced = routesOf(before).filter(
    (old) => !routesOf(after).some((one) => one.source_cidr === old.source_cidr && one.dest_cidr === old.dest_cidr),
  );
  const wider = routesOf(after).filter((route) => serviceGrants(before, { ...before, routes: [route] }));
  for (const field of ["source_cidr", "dest_cidr"] as const) {
    const limit = replaced.map((route) => route[field]).find((cidr) => cidr !== undefined && !cidr.endsWith("/0"));
    if (limit === undefined || wider.every((route) => route[field] !== undefined)) continue;
    throw new Refusal(
      "CONFLICT",
      `a route of the service ${before.name} has the ${field} ${limit}, which this request omits: repeat the field, or set it to ${limit.includes(":") ? "::/0" : "0.0.0.0/0"}`,
    );
  }
}
