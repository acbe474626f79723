/**
 * Serves 0.4, whose faults hold a sentence in the fact `detail`. Its agents, CLIs and dashboards display that fact, and
 * scripts and the receivers of webhooks read it. Also runs in a browser.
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
  "rule_keeps_proxy",
  "rule_ipv6_bypass",
]);

/** For these codes, `detail` is the fact `error`. */
const ERROR_IS_DETAIL: ReadonlySet<string> = new Set<FaultCode>(["storage_failed", "peer_silent"]);

/** The facts that 0.4 sends beside `detail`. */
const BESIDE_DETAIL = ["detail", "peer_id", "others", "uplink", "state"];

/** The facts that the callers of `CATALOG` may leave out. */
const OPTIONAL_FACTS: Readonly<Record<string, Fault["facts"]>> = {
  peer_down: { seen: "", affects: "" },
  service_inactive: { detail: "" },
  service_degraded: { detail: "" },
};

/** Adds `detail` to a fault that is about to leave this agent, if 0.4 expects that fact. */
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

/** Adds the facts that a sentence needs to a fault that may come from 0.4. */
export function withOldFactsRead({ code, facts }: Fault<FaultCode>): Fault {
  const { detail } = facts;
  const error = ERROR_IS_DETAIL.has(code) && detail !== undefined ? { error: detail } : undefined;
  return { code, facts: { ...OPTIONAL_FACTS[code], ...error, ...facts } };
}
