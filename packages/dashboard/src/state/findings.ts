import type { Network, Peer, Report, Service } from "@arctic/agent/client";
import { type ClusterProblem, problemsOf } from "@arctic/agent/client/portable";
import type { ReportPair, State } from "./store.ts";

/** Derives findings from the reports of all peers. Pure. */

/** `down`: no member reaches the peer. One that is only `unreachable` is up, but has no link to this one. */
export function peerState({ state, is_down }: Peer): Peer["state"] | "down" {
  return is_down === true ? "down" : state;
}

/** Whether it works only in part, or not at all. */
export function isFaulty({ state }: Service | Network): boolean {
  return state === "inactive" || state === "degraded";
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

const DEAD_PATH = { state: "unreachable", rttMs: undefined, loss: undefined, bitsPerSecond: 0, flowsOpen: 0 } as const;

type Link = Report["links"][number];

export function pathsBetween({ peers, reportByPeer }: State): Path[] {
  const down = new Set(peers.flatMap(({ id, is_down }) => (is_down === true ? [id] : [])));
  const paths = new Map<string, Path>();
  for (const { report, previous } of reportByPeer.values()) {
    for (const link of report.links) {
      const [a = "", b = ""] = [report.peer_id, link.peer_id].sort();
      const before = paths.get(`${a} ${b}`);
      // The report may be older than the news that the peer is down.
      if (down.has(link.peer_id)) {
        paths.set(`${a} ${b}`, { a, b, ...DEAD_PATH });
        continue;
      }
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

/** The list of `arctic status`, each problem with the page that shows more. */
export function problemsIn(state: State): (ClusterProblem & { readonly href: string })[] {
  const reports = [...state.reportByPeer.values()].map(({ report }) => report);
  const hrefOf = ({ type, id }: ClusterProblem["subject"]): string =>
    ({
      cluster: "#/peers",
      peer: `#/peers/${id}`,
      service: `#/services/${id}`,
      device: "#/devices",
      network: "#/access",
      rule: "#/access",
    })[type];
  return problemsOf({ ...state, reports })
    .filter(({ severity }) => severity !== "note")
    .map((problem) => ({ ...problem, href: hrefOf(problem.subject) }));
}

export function nameOf(peers: readonly Peer[], id: string): string {
  const peer = peers.find((one) => one.id === id);
  return peer === undefined || peer.name === "" ? id : peer.name;
}
