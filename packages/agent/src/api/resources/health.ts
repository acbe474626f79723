import type { Check, Readiness } from "@arctic/client/schema";
import { entryOf } from "@arctic/controlplane";
import { isDown } from "@arctic/controlplane/agent";
import { type Millis, rfc3339FromMs } from "@arctic/core";
import { type Fault, faultText } from "@arctic/core/faults";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { faultsByCheck, skewedClocks } from "../problems/own-faults.ts";
import { type ApiContext, type Handlers, reply } from "./context.ts";

export const healthHandlers: Pick<Handlers, "getLive" | "getReady"> = {
  getLive: ({ context }) => reply({ status: "ok" as const, timestamp: rfc3339FromMs(context.clock.now()) }),
  getReady: ({ context, caller, origin }) => {
    const peer = context.peer();
    const checks = peer === undefined ? [NOT_BOOTSTRAPPED] : checksOf(peer, context);
    const isReady = checks.every((check) => check.status !== "failing");
    // A member's reasons may name sites and paths.
    const mayRead = peer === undefined || caller !== undefined || (origin.type === "http" && origin.isLoopback);
    const body: Readiness = {
      status: isReady ? "ready" : "not_ready",
      timestamp: rfc3339FromMs(context.clock.now()),
      checks: mayRead ? checks : checks.map(({ name, status }) => ({ name, status })),
    };
    return isReady ? reply(body) : { type: "reply", status: 503, body };
  },
};

export const NOT_IN_A_CLUSTER = "this host is not bootstrapped yet: run arctic init, or arctic join with a ticket";

const NOT_BOOTSTRAPPED: Check = {
  name: "bootstrap",
  status: "failing",
  reason: NOT_IN_A_CLUSTER,
};

/**
 * Returns a peer's readiness checks. Besides its faults, they report conditions that affect only this peer's own work.
 */
export function checksOf(peer: LocalPeer, context: ApiContext): Check[] {
  const { status } = peer.dataplane;
  const faults = faultsByCheck(peer);
  const skewed = skewedClocks(peer);
  return [
    check("bootstrap", []),
    check("storage", faults.storage),
    check("identity", faults.identity),
    check("license", faults.license),
    check("peers", faults.peers, unreached(peer)),
    check("writes", [], waitingWrites(peer, context.clock.now())),
    check("clock", faults.clock, skewed && `the clocks of these peers differ from ours: ${skewed.peers}: set them`),
    check("records", faults.records),
    check("dataplane", [], status.type === "absent" ? faultText(status.fault) : status.refusal),
  ];
}

function check(name: string, faults: readonly Fault[], warning?: string): Check {
  if (faults.length === 0)
    return warning === undefined ? { name, status: "ok" } : { name, status: "warning", reason: warning };
  const status = faults.some(({ code }) => entryOf(code).severity === "failing") ? "failing" : "warning";
  return { name, status, reason: faults.map(faultText).join("; ") };
}

function unreached(peer: LocalPeer): string | undefined {
  const others = peer.otherAgents();
  if (others.length > 0 && others.every((view) => view.link === undefined))
    return "there is no link to any other member at the moment";
  // Two branches behind NAT never reach each other, and that is no fault while other members reach both.
  const away = others.filter(isDown).map(({ peerId }) => peer.nameOf(peerId) || peerId);
  return away.length === 0 ? undefined : `not reachable from here: ${away.join(", ")}`;
}

/** Returns a warning while writes wait: after a start, a peer first fetches its own records from its neighbours. */
function waitingWrites({ node }: LocalPeer, now: Millis): string | undefined {
  const { writesFrom } = node.cluster;
  if (now >= writesFrom) return undefined;
  return `just started: writes wait for an answer from a neighbour, until ${rfc3339FromMs(writesFrom)} at the latest`;
}
