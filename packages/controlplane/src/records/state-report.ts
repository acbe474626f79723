/**
 * Defines the record in which a peer reports the state of its ends of services, and derives a service's overall state
 * from these reports.
 */

import { faults } from "@arctic/client/schema";
import type { KindDefinition, PeerId, PeerView } from "@arctic/core";
import { type Fault, fault, faultText } from "@arctic/core/faults";
import { REQUIRED_BY_LAST_RELEASE } from "@arctic/core/internal";
import * as z from "zod";
import { jsonBytesOf } from "../base/json-body.ts";

export const STATE_REPORT = "app.states";

const endStateSchema = z.object({
  state: z.enum(["active", "degraded", "inactive", "unknown"]),
  reason: z.string().optional(),
});
export type EndState = z.infer<typeof endStateSchema>;

const stateReportSchema = z.object({
  /** The report says nothing about services with a higher id. */
  newest: z.string(),
  /** The state of all services that are not among the exceptions. */
  usual: endStateSchema,
  /** Services are named by the last 8 characters of their ids. */
  exceptions: z.array(endStateSchema.extend({ services: z.array(z.string()) })),
  /** Peers whose agent is down while their data plane still answers. */
  without_agent: z.array(z.string()),
  faults: faults.optional(),
  /**
   * The best state of the paths into each of the host's networks, keyed by the network's first name.
   */
  networks: z.record(z.string(), endStateSchema.shape.state).optional(),
});
export type StateReport = z.infer<typeof stateReportSchema>;

export const stateReportKind: KindDefinition = {
  name: STATE_REPORT,
  group: "others",
  retention: "window",
  isDeletable: false,
  limitPerOwner: 1,
  checkId: (id, owner) => (id === owner ? undefined : "not the owner's peer id"),
  checkBody: (body) => stateReportSchema.safeParse(body).error?.issues[0]?.message,
};

/** One end of a service, as any peer knows it. */
export interface ServiceEnd {
  readonly id: PeerId;
  readonly name: string;
  readonly isDown: boolean;
  /** Absent if the peer has not reported on the service. */
  readonly state: EndState | undefined;
  readonly withoutAgent: readonly string[];
}

const WORST_FIRST = ["inactive", "degraded", "active"] as const;
export const MAX_REPORT_BYTES = 7500;
const MAX_REASON_CHARS = 600;
/** Enough for the commands that open a firewall. */
const MAX_FAULT_CHARS = 2000;
const MAX_WITHOUT_AGENT = 32;

/**
 * Whether no member reaches the peer. A member that does reach it refutes the others' suspicions within a second or
 * two.
 */
export function isDown({ standing, reachability, reachedBy, unreachedBy, isContradicted }: PeerView): boolean {
  if (standing !== "member" || reachability === "connected") return false;
  const isSuspected = unreachedBy.length > 0 && isContradicted !== true;
  return reachability === "unreachable" ? isSuspected || reachedBy === 0 : isSuspected && reachedBy === 0;
}

/** The state of a whole service. Its reason names the host where the fault is. */
export function stateOfEnds(entry: ServiceEnd, exit: ServiceEnd): EndState {
  const states = [seenFromOutside(entry, exit, "source"), seenFromOutside(exit, entry, "target")];
  // A host that is down explains the faults at the other end.
  if (exit.isDown && !entry.isDown) states.reverse();
  const ranked = WORST_FIRST.flatMap((state) => states.filter((one): one is EndState => one?.state === state));
  const [worst] = ranked;
  if (worst === undefined)
    return { state: "unknown", reason: `neither ${entry.name} nor ${exit.name} has reported on it` };
  // If no host is down, give both reasons: either end may have the cause, and the other end only the effect.
  const reasons = ranked.flatMap(({ reason }) => reason ?? []).slice(0, entry.isDown || exit.isDown ? 1 : 2);
  return reasons.length === 0 ? { state: worst.state } : { state: worst.state, reason: reasons.join("; ") };
}

function seenFromOutside(
  { id, name, isDown, state }: ServiceEnd,
  other: ServiceEnd,
  role: string,
): EndState | undefined {
  if (!isDown) return state?.reason === undefined ? state : { ...state, reason: `at ${name}: ${state.reason}` };
  if (!other.isDown && other.withoutAgent.includes(id))
    return { state: "degraded", reason: faultText(fault("agent_down", { name })) };
  return { state: "inactive", reason: `the ${role} peer ${name} is down: no member can reach it` };
}

/**
 * Builds a report that fits into a record. If it is too large, the reasons are left out. If it is still too large, all
 * services are reported as degraded.
 */
export function stateReportOf(
  stateById: ReadonlyMap<string, EndState>,
  withoutAgent: readonly string[],
  { faults, networks }: Pick<StateReport, "faults" | "networks"> = {},
): StateReport {
  const site = { ...(faults && { faults: fittedFaults(faults) }), ...(networks && { networks }) };
  const ids = [...stateById.keys()].sort();
  const reportWith = (stateOf: (state: EndState) => EndState): StateReport => {
    const groups = Map.groupBy(ids, (id) => JSON.stringify(stateOf(stateById.get(id) as EndState)));
    const [usual, ...others] = [...groups].sort(([, a], [, b]) => b.length - a.length);
    return {
      newest: ids.at(-1) ?? "",
      usual: usual === undefined ? { state: "unknown" } : JSON.parse(usual[0]),
      exceptions: others.map(([state, group]) => ({ ...JSON.parse(state), services: group.map(shortId) })),
      without_agent: withoutAgent.slice(0, MAX_WITHOUT_AGENT),
      ...REQUIRED_BY_LAST_RELEASE.stateReport,
      ...site,
    };
  };
  const whole = reportWith(({ state, reason }) => ({
    state,
    reason: reason?.slice(0, MAX_REASON_CHARS).toWellFormed(),
  }));
  if (fits(whole)) return whole;
  const reason = "too many services have faults: arctic doctor lists them";
  const short = reportWith(({ state }) => (state === "active" ? { state } : { state, reason }));
  return fits(short) ? short : reportWith(() => ({ state: "degraded", reason }));
}

function fits(report: StateReport): boolean {
  return jsonBytesOf(report) <= MAX_REPORT_BYTES;
}

/** Returns the faults that fit into half a record. If some are left out, a final fault says how many. */
function fittedFaults(all: readonly Fault[]): Fault[] {
  let bytes = 0;
  const short = (text: string) =>
    (text.length > MAX_FAULT_CHARS
      ? `${text.slice(0, MAX_REASON_CHARS)}… arctic doctor has the whole text`
      : text
    ).toWellFormed();
  const fitting = all
    .map(({ code, facts }) => ({
      code,
      facts: Object.fromEntries(Object.entries(facts).map(([key, text]) => [key, short(text)])),
    }))
    .filter((one) => {
      bytes += jsonBytesOf(one);
      return bytes < MAX_REPORT_BYTES / 2;
    });
  if (fitting.length === all.length) return fitting;
  const rest = fault("reported", { omitted: String(all.length - fitting.length) });
  return [...fitting, rest];
}

/** Returns the state that a peer's report gives to one of its services. */
export function stateIn({ newest, usual, exceptions }: StateReport, serviceId: string): EndState | undefined {
  if (serviceId > newest) return undefined;
  const { state, reason } = exceptions.find(({ services }) => services.includes(shortId(serviceId))) ?? usual;
  return reason === undefined ? { state } : { state, reason };
}

function shortId(serviceId: string): string {
  return serviceId.slice(-8);
}
