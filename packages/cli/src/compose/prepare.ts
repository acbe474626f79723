import { EXIT, Failure } from "../host/failure.ts";
import { type Access, findHub, type Hub, observe, type Probe, probePeers } from "./observe.ts";
import { composePlan, type Observed, type Plan } from "./plan.ts";
import type { Compose } from "./schema.ts";

/** The plan, with the state that it is based on. */
export interface Prepared {
  readonly compose: Compose;
  readonly probes: ReadonlyMap<string, Probe>;
  readonly hub: Hub | undefined;
  readonly observed: Observed;
  readonly plan: Plan;
}

/** Reads the state of all hosts and makes a plan. */
export async function prepare(
  compose: Compose,
  access: Access,
  options: { readonly isPruning: boolean; readonly isIgnoringUnreachable: boolean },
): Promise<Prepared> {
  const probes = await probePeers(compose, access.timeoutMs);
  const hub = findHub(compose, probes, access);
  const observed = await observe(compose, probes, hub);
  const plan = composePlan(compose, observed, { isPruning: options.isPruning });
  if (plan.unreachable.length > 0 && !options.isIgnoringUnreachable) throw unreachable(plan);
  if (plan.unreachable.length === compose.peers.length) throw unreachable(plan);
  return { compose, probes, hub, observed, plan };
}

function unreachable({ unreachable: peers }: Plan): Failure {
  const lines = peers.map(({ peer, reason }) => `\n  ${peer}: ${reason}`);
  return new Failure(EXIT.connection, "PEER_UNREACHABLE", `these peers cannot be reached:${lines.join("")}`, {
    next: "Nothing was changed. Start their agents, or skip them with --ignore-unreachable.",
    details: peers,
  });
}
