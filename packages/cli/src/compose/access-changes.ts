/** Turns a plan's access steps into a change set, and lets the agent validate it before anything changes. */

import { ApiError } from "@arctic/client";
import { changesOf, groupsIn, plannedServices, type Step, withPeersMapped } from "@arctic/controlplane";
import type { PeerId } from "@arctic/core";
import { isId } from "@arctic/core";
import { observedState } from "../access/observe.ts";
import { Failure } from "../host/failure.ts";
import { failureFromClient } from "../session/client-failure.ts";
import type { SessionFlags } from "../session/session.ts";
import { memberClosings } from "./member-closings.ts";
import { type Plan, plannerStepOf } from "./plan.ts";
import { type AccessStep, isAccessStep } from "./policy/plan.ts";
import type { Prepared } from "./prepare.ts";
import { accessFrom, prepare } from "./prepare.ts";
import type { Compose } from "./schema.ts";

/** Replaces the names of the peers that had no id at planning time. */
export function withPeerIds({ step }: AccessStep, idOf: (peer: string) => PeerId): Step {
  return {
    ...step,
    wanted: step.wanted && withPeersMapped(step.wanted, (peer) => (isId("peer", peer) ? peer : idOf(peer))),
  };
}

/** Returns the plan with the changes that it undoes, and all its effects. Throws a Failure if the agent would refuse the plan. */
export async function checkedPlan({ compose, hub, observed, plan }: Prepared): Promise<Plan> {
  const steps = plan.steps.filter(isAccessStep);
  if (hub === undefined) return plan;
  const ofMembers = await memberClosings(hub, plan.steps, observed);
  if (observed.access === undefined || steps.length === 0) return { ...plan, undoes: ofMembers };
  const idByName = new Map<string, PeerId>();
  const joining: PeerId[] = [];
  for (const [at, { name }] of compose.peers.entries()) {
    const seen = observed.peerByName.get(name);
    // A host gets its id when it is bootstrapped, so until then a placeholder stands for it.
    const id = seen?.type === "member" ? seen.peer.id : (`peer_${String(at).padStart(26, "0")}` as PeerId);
    if (seen?.type !== "member") joining.push(seen?.type === "stranger" ? (seen.peerId as PeerId) : id);
    idByName.set(name, id);
  }
  const changes = changesOf(steps.map((step) => withPeerIds(step, (name) => idByName.get(name) as PeerId)));
  const possible = plan.steps.filter((step) => !plan.blocked.has(step));
  const services = plannedServices(possible.flatMap((step) => plannerStepOf(step, observed) ?? []));
  const { undoes, effects } = await hub.client.checkChanges(changes, { joining, services }).catch(refused);
  // The agent cuts long lists off, and the plan has the whole access.
  const { opens, closes } = effects.is_truncated ? plan.access : effects;
  return { ...plan, undoes: [...undoes, ...ofMembers], access: { ...plan.access, ...effects, opens, closes } };
}

function refused(error: unknown): never {
  const failure = error instanceof ApiError ? failureFromClient(error, false) : error;
  if (!(failure instanceof Failure)) throw failure;
  const next = ["Nothing was changed.", failure.next].filter(Boolean).join(" ");
  throw new Failure(failure.exitCode, failure.code, failure.message, { next, details: failure.details });
}

/** Returns the groups of the cluster that a file describes. */
export async function groupsAt(
  compose: Compose,
  flags: SessionFlags & { readonly "credentials-file": string | undefined },
): Promise<string[]> {
  const access = accessFrom(flags, { isConfigSaved: false, credentialsPath: flags["credentials-file"] });
  const { observed } = await prepare(compose, access, { isPruning: true, isIgnoringUnreachable: true });
  return groupsIn(observedState(observed.access));
}
