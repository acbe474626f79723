// `z.core` would keep all of zod's locales in the bundle.
import { toDotPath } from "zod/v4/core";
import { parseCidr } from "../../base/addresses/cidr.ts";
import { type NetworkPlan, networkPlanSchema } from "./plan.ts";

export type PlanCheck =
  | { readonly ok: true; readonly plan: NetworkPlan }
  /** Names the place in the plan and what is wrong there. Contains no secrets. */
  | { readonly ok: false; readonly problem: string };

/** Reads a plan from untrusted data. Checks the schema, and what a schema cannot express: unique ids, canonical networks. */
export function checkPlan(value: unknown): PlanCheck {
  const parsed = networkPlanSchema.safeParse(value);
  if (!parsed.success) {
    const issue = parsed.error.issues[0];
    const path = toDotPath(issue?.path ?? []);
    return { ok: false, problem: `${path || "plan"}: ${issue?.message ?? "malformed"}` };
  }
  const problem = planProblem(parsed.data);
  return problem === undefined ? { ok: true, plan: parsed.data } : { ok: false, problem };
}

function planProblem(plan: NetworkPlan): string | undefined {
  const serviceIds = new Set<string>();
  const peerIds = new Set<string>();
  for (const [at, peer] of plan.peers.entries()) {
    if (peerIds.has(peer.peer_id)) return `peers[${at}].peer_id: ${peer.peer_id} is listed twice`;
    if (peer.peer_id === plan.peer_id) return `peers[${at}].peer_id: ${peer.peer_id} is this host itself`;
    peerIds.add(peer.peer_id);
  }
  for (const [at, service] of plan.services.entries()) {
    const path = `services[${at}]`;
    if (serviceIds.has(service.service_id)) return `${path}.service_id: ${service.service_id} is listed twice`;
    if (service.peer_id === plan.peer_id) return `${path}.peer_id: the other end is this host itself`;
    serviceIds.add(service.service_id);
    for (const [index, route] of service.routes.entries()) {
      const isToDevices = service.is_filtered && service.role === "exit" && route.dest_cidr === undefined;
      const problem = findRouteProblem(route.source_cidr, isToDevices ? "0.0.0.0/0" : route.dest_cidr);
      if (problem !== undefined) return `${path}.routes[${index}]${problem}`;
    }
  }
  return undefined;
}

function findRouteProblem(sourceText: string | undefined, destinationText: string | undefined): string | undefined {
  const source = sourceText === undefined ? undefined : parseCidr(sourceText);
  const destination = destinationText === undefined ? undefined : parseCidr(destinationText);
  if (sourceText !== undefined && source === undefined) return `.source_cidr: ${sourceText} is not a canonical network`;
  if (destinationText !== undefined && destination === undefined) {
    return `.dest_cidr: ${destinationText} is not a canonical network`;
  }
  if (source === undefined && destination === undefined) return ": has neither source_cidr nor dest_cidr";
  if (source !== undefined && destination !== undefined && source.family !== destination.family) {
    return ": source_cidr and dest_cidr are in different address families";
  }
  return undefined;
}
