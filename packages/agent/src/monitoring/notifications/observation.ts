/**
 * Gives each problem of the cluster a stable id, and distinguishes a problem that has ended from a problem that is only
 * hidden. Pure.
 */
import type { Fault, Peer } from "@arctic/client/schema";
import { type ClusterView, entryOf, problemsOf } from "@arctic/controlplane";
import type { DatedProblem } from "./events.ts";

export type ListedProblem = Omit<DatedProblem, "started_at">;
type Subject = Pick<DatedProblem["subject"], "type" | "id">;

/** The cluster as this peer sees it at one instant. */
export interface Observation {
  /** The problems that `arctic status` lists, by id. */
  readonly problems: ReadonlyMap<string, ListedProblem>;
  /** True if the cluster has other sites, and this peer is connected to none of them. */
  readonly isAlone: boolean;
  /**
   * Whether an unlisted problem may still exist: its cause hides it, it was merged with an equal problem, or its host
   * cannot report.
   */
  mayPersist(problem: DatedProblem): boolean;
}

/** Codes that are stages of one problem, by the name of that problem. */
const STAGES: Readonly<Record<string, readonly string[]>> = {
  reachability: ["peer_down", "agent_down", "peer_never_seen"],
  dataplane: ["no_dataplane", "dataplane_down", "plan_refused"],
  license: ["license_expires", "license_in_grace", "license_read_only", "license_suspended"],
  versions: ["peers_outdated", "versions_differ"],
  network_state: ["network_degraded", "network_refused", "network_without_gateway"],
  service_state: ["service_degraded", "service_inactive"],
};
const KIND_BY_CODE = new Map(Object.entries(STAGES).flatMap(([kind, codes]) => codes.map((code) => [code, kind])));

/** The facts that distinguish problems with the same code and subject. All other facts are wording and figures. */
const IDENTIFYING_FACTS = ["peer_id", "uplink", "network", "route", "subject", "what", "shared"];

export function observe(view: ClusterView): Observation {
  const members = view.peers.filter(
    ({ state, is_follower }) => state !== "left" && state !== "revoked" && !is_follower,
  );
  const memberById = new Map<string, Peer>(members.map((peer) => [peer.id, peer]));
  const others = members.filter(({ is_local }) => !is_local);
  const self = view.peers.find(({ is_local }) => is_local);
  const hasNoLink = others.length > 0 && others.every(({ state }) => state !== "connected");
  const isAlone = hasNoLink || self?.is_cut_off === true;
  const problems = new Map<string, ListedProblem>();
  for (const { code, severity, subject, facts, text } of problemsOf(view)) {
    // Skip this host's own webhook failure: its report could arrive only once it is no longer true.
    if (severity === "note" || (code === "webhook_failed" && subject.id === self?.id)) continue;
    const id = problemId(subject, { code, facts });
    if (!problems.has(id)) problems.set(id, { id, code, severity, subject, facts, text });
  }
  const underlyingIds = new Set(underlyingFaults(view, members));

  const mayPersist = ({ id, code, subject, facts, started_at }: DatedProblem): boolean => {
    if (code === "site_cut_off") return isAlone;
    // While this peer is cut off, it cannot tell whether a problem of a network or a service has ended.
    if (self?.is_cut_off === true && subject.type !== "peer" && subject.type !== "cluster") return true;
    const hosts = [subject.id, facts.peer_id ?? ""].flatMap((peerId) => memberById.get(peerId) ?? []);
    if (underlyingIds.has(id) || hosts.some(({ is_down, is_unknown }) => is_down || is_unknown)) return true;
    // After a restart, this peer needs some time to find out that a host is still down.
    if (kindOf(code) === "reachability") return hosts.some((host) => !wasSeenSince(host, started_at));
    return kindOf(code) !== "dataplane" && hosts.some(hasBlindDataplane);
  };
  return { problems, isAlone, mayPersist };
}

function kindOf(code: string): string {
  return KIND_BY_CODE.get(code) ?? code;
}

function problemId({ type, id }: Subject, { code, facts }: Fault): string {
  const parts = [id, ...IDENTIFYING_FACTS.map((name) => facts[name] ?? "")].filter((part) => part !== "");
  // Either end may report a path's fault, so sort the parts to get the same id.
  const isPath = type === "peer" && facts.peer_id !== undefined && !entryOf(code).isOneWay;
  return [kindOf(code), type, ...(isPath ? parts.toSorted() : parts)].map(encodePart).join("/");
}

function encodePart(part: string): string {
  return part.replaceAll("%", "%25").replaceAll("/", "%2F");
}

/** Returns the ids of the faults in the view, before causes hide their consequences and equal faults are merged. */
function underlyingFaults(
  { networks, rules, devices = [], services }: ClusterView,
  members: readonly Peer[],
): string[] {
  const idsOf = (type: string, id: string, faults: readonly Fault[] = []): string[] =>
    faults.map((fault) => problemId({ type, id }, fault));
  return [
    ...members.flatMap(({ id, faults }) => idsOf("peer", id, faults)),
    ...networks.flatMap(({ name, faults }) => idsOf("network", name, faults)),
    ...rules.flatMap(({ name, faults }) => idsOf("rule", name, faults)),
    ...devices.flatMap(({ name, faults }) => idsOf("device", name, faults)),
    ...services
      .filter(({ state }) => state === "inactive" || state === "degraded")
      .flatMap(({ id, state }) => idsOf("service", id, [{ code: `service_${state}`, facts: {} }])),
  ];
}

function wasSeenSince({ state, last_seen_at }: Peer, instant: string): boolean {
  return state === "connected" || (last_seen_at !== undefined && Date.parse(last_seen_at) > Date.parse(instant));
}

/** A host reports none of its data plane's other faults while the data plane is down or refuses its plan. */
function hasBlindDataplane({ faults = [] }: Peer): boolean {
  return faults.some(({ code }) => code === "dataplane_down" || code === "plan_refused");
}
