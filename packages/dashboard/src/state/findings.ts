import type { Peer, Report, Service } from "@arctic/agent/client";
import type { ReportPair, State } from "./store.ts";

/** Derives findings from the reports of all peers. Pure. */

type Reports = State["reportByPeer"];

/** The state of a service: the worse of its two ends. */
export interface ServiceState {
  readonly state: Service["state"];
  readonly reason: string | undefined;
}

const WORST_FIRST: readonly Service["state"][] = ["inactive", "degraded", "unknown", "active"];

/** The answering agent knows its own ends of services. Other peers list their failing ends in their reports. */
export function serviceState(service: Service, reports: Reports): ServiceState {
  const ends = [service.source_peer_id, service.target_peer_id].map((peer): ServiceState => {
    const report = reports.get(peer)?.report;
    if (report === undefined) return { state: "unknown", reason: undefined };
    const fault = report.faults.find(({ service_id }) => service_id === service.id);
    return {
      state: fault?.state ?? "active",
      reason: fault === undefined ? undefined : `${report.name}: ${fault.reason}`,
    };
  });
  if (service.local_role !== "none") ends.push({ state: service.state, reason: service.reason });
  for (const state of WORST_FIRST) {
    const found = ends.find((end) => end.state === state);
    if (found !== undefined) return found;
  }
  return { state: "unknown", reason: undefined };
}

/** A path between two peers, from what both report about it. */
export interface Path {
  readonly a: string;
  readonly b: string;
  readonly state: "connected" | "idle" | "unreachable";
  readonly rttMs: number | undefined;
  /** The share of segments that were sent again. */
  readonly loss: number | undefined;
  /** In both directions together. */
  readonly bitsPerSecond: number;
  readonly flowsOpen: number;
}

type Link = Report["links"][number];

export function pathsBetween(reports: Reports): Path[] {
  const paths = new Map<string, Path>();
  for (const { report, previous } of reports.values()) {
    for (const link of report.links) {
      const [a = "", b = ""] = [report.peer_id, link.peer_id].sort();
      const before = paths.get(`${a} ${b}`);
      const rate = sum(rateOf({ report, previous }, link));
      paths.set(`${a} ${b}`, {
        a,
        b,
        state: pathState(before?.state, link.state),
        rttMs: before?.rttMs ?? link.rtt_ms,
        loss: Math.max(before?.loss ?? 0, link.loss ?? 0) || (before?.loss ?? link.loss),
        bitsPerSecond: Math.max(before?.bitsPerSecond ?? 0, rate),
        flowsOpen: Math.max(before?.flowsOpen ?? 0, link.flows_open),
      });
    }
  }
  return [...paths.values()];
}

/** The better of the states that the two ends report. */
function pathState(before: Path["state"] | undefined, state: Link["state"]): Path["state"] {
  if (state === "left" || state === "revoked") return before ?? "unreachable";
  if (before === "connected" || state === "connected") return "connected";
  return before === "idle" || state === "idle" ? "idle" : "unreachable";
}

/** Bits per second that a peer sends over a link and receives from it, since its previous report. */
export function rateOf(
  { report, previous }: ReportPair,
  link: Link,
): { readonly sent: number; readonly received: number } {
  const before = previous?.links.find(({ peer_id }) => peer_id === link.peer_id);
  const seconds = previous === undefined ? 0 : (Date.parse(report.at) - Date.parse(previous.at)) / 1000;
  if (before === undefined || seconds <= 0) return { sent: 0, received: 0 };
  // Counters begin again when a data plane is restarted.
  const rate = (now: number, then: number) => Math.max(0, ((now - then) * 8) / seconds);
  return {
    sent: rate(link.bytes_sent, before.bytes_sent),
    received: rate(link.bytes_received, before.bytes_received),
  };
}

const sum = ({ sent, received }: ReturnType<typeof rateOf>): number => sent + received;

/** Something that an operator should look at. */
export interface Problem {
  readonly severity: "failing" | "warning";
  readonly where: string;
  readonly href: string;
  readonly text: string;
}

export function problemsIn({ peers, reportByPeer }: Pick<State, "peers" | "reportByPeer">): Problem[] {
  const unreachable = peers
    .filter(({ state }) => state === "unreachable")
    .map(
      (peer): Problem => ({
        severity: "failing",
        where: peer.name,
        href: `#/peers/${peer.id}`,
        text: "it cannot be reached: check that the host is up and that arctic-agent runs there",
      }),
    );
  const reported = [...reportByPeer.values()].flatMap(({ report }) => [
    ...report.checks.flatMap(({ name, status, reason }): Problem[] =>
      // Each peer would name the same peers that are unreachable.
      status === "ok" || name === "peers"
        ? []
        : [
            {
              severity: status,
              where: report.name,
              href: `#/peers/${report.peer_id}`,
              text: reason ?? `${name}: ${status}`,
            },
          ],
    ),
    ...report.faults.map(
      ({ service_id, name, state, reason }): Problem => ({
        severity: state === "inactive" ? "failing" : "warning",
        where: name,
        href: `#/services/${service_id}`,
        text: `${state} at ${report.name}${reason === undefined ? "" : `: ${reason}`}`,
      }),
    ),
  ]);
  const all = [...unreachable, ...reported];
  return [
    ...all.filter(({ severity }) => severity === "failing"),
    ...all.filter(({ severity }) => severity === "warning"),
  ];
}

export function nameOf(peers: readonly Peer[], id: string): string {
  const peer = peers.find((one) => one.id === id);
  return peer === undefined || peer.name === "" ? id : peer.name;
}
