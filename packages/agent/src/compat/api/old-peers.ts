/** Serves peers of 0.3 and 0.4: the sentences that a 0.3 peer reads, and the policy that a 0.4 peer follows. */

import { accessFrom } from "@arctic/core/access";
import { faultText } from "@arctic/core/faults";
import type { PlanSource } from "../../network/plan-from-registry.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";

/** Returns this site's faults as plain sentences, for 0.3 peers and programs. */
export function ownProblems(peer: LocalPeer): string[] {
  const { status, uplinks = [] } = peer.dataplane;
  // If the host never had a data plane, its record already says so, and no fault is needed.
  const lost = status.type === "absent" && peer.ownBody()?.pegasus !== undefined ? faultText(status.fault) : undefined;
  const lines = uplinks
    .filter(({ state }) => state !== "up" && state !== "unknown")
    .map(
      ({ name, state, reason }) =>
        `the uplink ${name} is ${state.replace("tcp_", "TCP ")}${reason ? `: ${reason}` : ""}`,
    );
  return [status.type === "connected" ? status.refusal : lost, ...lines].filter((text) => text !== undefined);
}

/** The policy as a 0.4 peer sees it: each device is at the gateway that it names, wherever its session is. */
export function withoutFailovers({ policy }: LocalPeer): PlanSource["policy"] {
  if (policy.failovers.length === 0) return policy;
  const { networks, rules, devices, deviceRange, requiresApproval } = policy;
  const inForce = new Set(policy.access.networks.map(({ device }) => device));
  const access = accessFrom(
    networks,
    rules,
    devices.filter(({ name }) => inForce.has(name)),
  );
  return { access, devices, deviceRange, requiresApproval, approvalOf: (id) => policy.approvalOf(id) };
}
