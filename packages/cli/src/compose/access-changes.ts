/** Turns a plan's access steps into a change set, and lets the agent validate it before anything changes. */
import { ApiError, type PolicyChange } from "@arctic/client";
import type { PeerId } from "@arctic/core";
import { namesUnknownTo, requireNoExpiry } from "../compat/unknown-fields.ts";
import { Failure } from "../host/failure.ts";
import { isNameStep } from "../names/compose-names.ts";
import { failureFromClient } from "../session/client-failure.ts";
import { type AccessStep, isAccessStep } from "./access-plan.ts";
import type { Plan } from "./plan.ts";
import type { Prepared } from "./prepare.ts";

export function changesOf(step: AccessStep, idOf: (peer: string) => PeerId): PolicyChange[] {
  if (isNameStep(step)) return [step.change];
  const condition = step.etag === undefined ? { if_new: true } : { if_match: step.etag };
  switch (step.type) {
    case "put_network": {
      const { name, peers, ...network } = step.network;
      const value = { ...network, peer_ids: peers.map(idOf), ...(step.formerName !== undefined && { name }) };
      return [{ type: "network", name: step.formerName ?? name, value, ...condition }];
    }
    case "put_rule": {
      const { name, ...value } = step.rule;
      return [{ type: "rule", name, value, ...condition }];
    }
    case "put_device": {
      const { name, peer, ...device } = step.device;
      const put = { type: "device", name, value: { ...device, peer_id: idOf(peer) } } as const;
      if (step.formerName === undefined) return [{ ...put, reinstate: step.isKeyMoved, ...condition }];
      return [
        { type: "device", name: step.formerName, value: null, ...condition },
        { ...put, reinstate: true, if_new: true },
      ];
    }
    case "put_failover":
      return [{ type: "failover", name: step.name, value: { peer_ids: step.peers.map(idOf) }, ...condition }];
    case "put_defaults":
      return [{ type: "device_defaults", value: step.defaults, if_match: step.etag }];
    case "put_range":
      return [{ type: "device_range", value: { cidr: step.cidr } }];
    default:
      return [{ type: DELETED_TYPES[step.type], name: step.name, value: null, ...condition }];
  }
}

const DELETED_TYPES = {
  delete_failover: "failover",
  delete_device: "device",
  delete_network: "network",
  delete_rule: "rule",
} as const;

/** Returns the plan with the manual changes that it undoes. Throws a Failure if the agent would refuse the plan. */
export async function checkedPlan({ compose, hub, observed, plan }: Prepared): Promise<Plan> {
  const steps = plan.steps.filter(isAccessStep);
  if (hub !== undefined && observed.access?.takesChangeSets === false) {
    requireNoExpiry(compose.access ?? [], hub.name);
    if (steps.some(isNameStep)) throw namesUnknownTo(hub.name);
  }
  if (hub === undefined || observed.access?.takesChangeSets !== true || steps.length === 0) return plan;
  const idByName = new Map<string, PeerId>();
  const joining: PeerId[] = [];
  for (const [at, { name }] of compose.peers.entries()) {
    const seen = observed.peerByName.get(name);
    // A host gets its id when it is bootstrapped, so until then a placeholder stands for it.
    const id = seen?.type === "member" ? seen.peer.id : (`peer_${String(at).padStart(26, "0")}` as PeerId);
    if (seen?.type !== "member") joining.push(id);
    idByName.set(name, id);
  }
  const changes = steps.flatMap((step) => changesOf(step, (name) => idByName.get(name) as PeerId));
  const { undoes } = await hub.client.checkChanges(changes, { joining }).catch(refused);
  return { ...plan, undoes };
}

function refused(error: unknown): never {
  const failure = error instanceof ApiError ? failureFromClient(error, false) : error;
  if (!(failure instanceof Failure)) throw failure;
  const next = ["Nothing was changed.", failure.next].filter(Boolean).join(" ");
  throw new Failure(failure.exitCode, failure.code, failure.message, { next, details: failure.details });
}
