/**
 * Gives faults the fact `detail`, which holds their sentence. A reader that does not know a fault's code displays that
 * fact, and so may the receiver of a webhook.
 */
import { type Fault, type FaultCode, faultText } from "@arctic/core/faults";

/** For these codes, `detail` is the fault's sentence. The data plane adds `detail` to its own faults. */
const SENTENCE_IS_DETAIL: ReadonlySet<string> = new Set<FaultCode>([
  "dataplane_down",
  "plan_refused",
  "uplink_down",
  "webhook_failed",
  "reported",
  "network_conflict",
  "network_without_gateway",
  "network_refused",
  "network_degraded",
  "device_conflict",
  "device_without_gateway",
  "device_without_failover",
  "rule_matches_nothing",
  "rule_network_unusable",
  "rule_target_hidden",
  "rule_diverted",
  "rule_ipv6_bypass",
]);

/** For these codes, `detail` is the fact `error`. */
const ERROR_IS_DETAIL: ReadonlySet<string> = new Set<FaultCode>(["storage_failed", "peer_silent"]);

/** The facts that a report always has beside `detail`. */
const BESIDE_DETAIL = ["detail", "peer_id", "others", "uplink", "state"];

/** Adds `detail` to a fault that is about to leave this agent, if its code has that fact. */
export function withDetail({ code, facts }: Fault): Fault {
  if (SENTENCE_IS_DETAIL.has(code)) return { code, facts: { ...facts, detail: faultText({ code, facts }) } };
  const { error } = facts;
  return { code, facts: ERROR_IS_DETAIL.has(code) && error !== undefined ? { ...facts, detail: error } : facts };
}

/** Returns a host's fault without the facts that its `detail` repeats. This is the shortest form that all peers display. */
export function withDetailOnly({ code, facts }: Fault): Fault {
  if (facts.detail === undefined) return { code, facts };
  return { code, facts: Object.fromEntries(Object.entries(facts).filter(([name]) => BESIDE_DETAIL.includes(name))) };
}
