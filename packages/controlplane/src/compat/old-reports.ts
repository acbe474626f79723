/** Reads the replies of 0.3 agents, whose faults have no codes, and the links of 0.4 agents. Also runs in a browser. */
import type { Fault, Network, Peer, Report, Rule } from "@arctic/client/schema";

/** Returns the faults of a 0.3 peer, which reports sentences. */
export function uncodedFaultsOfPeer(peer: Peer, report: Report | undefined) {
  const skipped = ["peers", "writes", ...(peer.has_dataplane ? [] : ["dataplane"])];
  const texts = [
    ...(peer.problems ?? []),
    ...(report?.checks ?? []).flatMap(({ name, reason }) => (skipped.includes(name) ? [] : (reason ?? []))),
    ...(report?.findings ?? []).flatMap(({ part, text }) => (part === "nothing" ? [] : text)),
  ];
  return [...new Set(texts)].map((detail) => faultFrom("reported", detail));
}

/** Returns a network's faults. A 0.3 agent gives only `problem` and its own view of the state. */
export function uncodedFaultsOfNetwork({
  problem,
  state,
  reason = state,
}: Pick<Network, "problem" | "state" | "reason">) {
  const isBroken = state === "inactive" || state === "degraded";
  const detail = problem ?? (isBroken ? reason : undefined);
  const code = problem === undefined && state === "degraded" ? "network_degraded" : "network_refused";
  return detail === undefined ? [] : [faultFrom(code, detail)];
}

/** Returns a rule's faults. A 0.3 agent gives only `problem`. */
export function uncodedFaultsOfRule({ problem }: Pick<Rule, "problem">) {
  return problem === undefined ? [] : [faultFrom("rule_matches_nothing", problem)];
}

/** True if a link has carried traffic, but its 0.4 agent does not say whether the counters still grow. */
export function hasUnknownUse(link: Report["links"][number] | undefined): boolean {
  const { condition, bytes_sent = 0, bytes_received = 0 } = link ?? {};
  return condition === undefined && bytes_sent + bytes_received > 0;
}

function faultFrom(code: string, detail: string): Fault {
  return { code, facts: { detail } };
}

/** Up to 0.5, an agent has no `is_cut_off`. It is cut off if several other peers exist, and all of them are down. */
export function isUnflaggedCutOff(peers: readonly Peer[]): boolean {
  const others = peers.filter(({ is_local }) => !is_local);
  return (
    others.length > 1 &&
    others.every(({ is_down, is_agent_down, is_unknown }) => is_down && !is_agent_down && !is_unknown)
  );
}
