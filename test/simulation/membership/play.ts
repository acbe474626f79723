import { admitPeer, includesScope } from "@arctic/core";
import { NO_FAULTS } from "../faults.ts";
import type { SimPeer } from "../sim-peer.ts";
import { World } from "../world.ts";
import { add, EVENT_KINDS, nameOf, type RunState } from "./events.ts";
import type { History } from "./history.ts";
import { cutOff, violationsOf } from "./invariants.ts";
import { Operators } from "./operators.ts";

/** The result of a history. */
export interface Outcome {
  readonly violations: readonly string[];
  /** A log of the events. */
  readonly lines: readonly string[];
}

const HEARTBEAT_MS = 60_000;
/** Core retries an unreachable peer after 90 minutes at the latest. */
const CONVERGENCE_LIMIT_MS = 3 * 3_600_000;
/** After this long without faults, an operator readmits a peer that cannot prove its membership. */
const CUT_OFF_MS = 5 * 60_000;
/** How long to observe a converged cluster, and how many events each host may cause in that time. */
const QUIET_MS = 20_000;
const QUIET_EVENTS = 500;
/** The maximum number of events in one pause. More events indicate an infinite loop. */
const EVENTS = 60_000;

export function play(history: History): Outcome {
  const world = new World(history.seed);
  const operators = new Operators(world);
  const state: RunState = { world, operators, left: new Set() };
  const lines: string[] = [];
  const startedAt = world.now;
  const say = (text: string) => lines.push(`${((world.now - startedAt) / 1000).toFixed(3).padStart(8)} s  ${text}`);
  for (let index = 0; index < history.hosts; index += 1) {
    const peer = world.addPeer(HEARTBEAT_MS);
    operators.add(peer.founder);
    // The hostile hosts come last.
    if (index >= history.hosts - history.hostile) world.hostile.add(peer);
    world.runFor(Math.ceil(world.random.between(1, 500)));
  }
  say(`${history.hosts} hosts, hostile: ${[...world.hostile].map(nameOf).join() || "none"}`);
  try {
    for (const { act, numbers, pauseMs } of history.steps) {
      const description = EVENT_KINDS[act].run(state, numbers);
      if (description !== undefined) say(description);
      world.runFor(pauseMs, EVENTS);
    }
    world.plan = NO_FAULTS;
    world.cuts.clear();
    say("all partitions heal");
    settle(state);
    for (let adds = 0; adds < history.hosts; adds += 1) {
      const [pair] = cutOff(state);
      const description = pair && admitAgain(state, ...pair);
      if (description === undefined) break;
      say(`a peer could not prove its membership: ${description}`);
      settle(state);
    }
    say("the end");
    return { violations: violationsOf(state), lines };
  } catch (error) {
    return { violations: [error instanceof Error ? error.message : String(error)], lines };
  }
}

/** Readmits `stranger` through an operator at `peer`. Returns undefined if no operator there has permission. */
function admitAgain(state: RunState, peer: SimPeer, stranger: SimPeer): string | undefined {
  const { operators } = state;
  for (const operator of operators.at(peer)) {
    const key = operators.keyAt(operator, peer);
    const scopes = peer.node.cluster.clients.get(operator.clientId)?.scopes ?? [];
    if (key === undefined || !includesScope(scopes, "peers.write")) continue;
    if (peer !== stranger) return add(state, { operator, peer, key }, stranger);
    operators.decide(peer, admitPeer(state.world.decider(key), peer.identity.peerId));
    return `admitted at ${nameOf(peer)} itself`;
  }
  return undefined;
}

/**
 * Runs until there are no violations, and none appear during a further quiet period in which old connections may
 * deliver late frames. Throws if a peer wakes in a busy loop.
 */
function settle(state: RunState): void {
  const { world } = state;
  const endsAt = world.now + CONVERGENCE_LIMIT_MS;
  for (let lookMs = 1000; world.now < endsAt; lookMs = Math.ceil(lookMs * 1.5)) {
    world.runFor(lookMs, EVENTS);
    if (violationsOf(state).length > 0) {
      if (world.now > endsAt - CONVERGENCE_LIMIT_MS + CUT_OFF_MS && cutOff(state).length > 0) return;
      continue;
    }
    world.runFor(QUIET_MS, world.peers.length * QUIET_EVENTS);
    if (violationsOf(state).length === 0) return;
  }
}
