import type { Peer, Report, Route, Service } from "@arctic/agent/client";
import type { MemberReply } from "./ask-members.ts";

/** Something that is wrong in the cluster, and what to do. */
export interface Diagnosis {
  /** The name of the affected peer. Absent if it concerns several. */
  readonly peer?: string;
  /** `failing`: some traffic or some change does not work. `note`: nothing has to be done now. */
  readonly severity: "failing" | "warning" | "note";
  readonly text: string;
}

const SEVERITIES = ["failing", "warning", "note"] as const;
/** TCP slows down considerably beyond this share. */
export const HIGH_LOSS = 0.02;

/** Finds what is wrong from the reports of all peers. `others` were found elsewhere. Pure. The worst comes first. */
export function diagnose(
  answers: readonly MemberReply<Report>[],
  services: readonly Service[],
  others: readonly Diagnosis[] = [],
): Diagnosis[] {
  const reports = answers.flatMap((answer) => (answer.type === "answer" ? [answer.value] : []));
  const found = [
    ...answers.flatMap(noAnswerFaults),
    ...reports.flatMap(ownFaults),
    ...reports.flatMap((report) => linkFaults(report, reports)),
    ...versionFaults(reports),
    ...others,
    ...shadowedRoutes(
      services,
      answers.map(({ peer }) => peer),
    ),
  ];
  return SEVERITIES.flatMap((severity) => found.filter((one) => one.severity === severity));
}

function noAnswerFaults(answer: MemberReply<Report>): Diagnosis[] {
  if (answer.type === "answer") return [];
  if (answer.needsOperator === true)
    return [
      {
        peer: answer.peer.name,
        severity: "note",
        text: "it was not asked: this host has no operator's secret. Run this command where arctic init ran",
      },
    ];
  const next = "check that the host is up and that arctic-agent runs there: systemctl status arctic-agent";
  return [{ peer: answer.peer.name, severity: "failing", text: `it did not answer (${answer.reason}): ${next}` }];
}

function ownFaults({ name: peer, checks, findings = [], faults }: Report): Diagnosis[] {
  const known = findings.map(({ text }) => text);
  return [
    ...checks.flatMap(({ name, status, reason }): Diagnosis[] =>
      status === "ok" ? [] : [{ peer, severity: status, text: `${name}: ${reason ?? status}` }],
    ),
    ...findings.map(
      ({ part, text }): Diagnosis => ({
        peer,
        severity: part === "nothing" ? "note" : part === "speed" ? "warning" : "failing",
        text,
      }),
    ),
    ...faults
      // The reason of a service repeats what was found on its host.
      .filter(({ reason = "" }) => !known.some((text) => reason.includes(text.replace(/^service \S+: /, ""))))
      .map(
        ({ name, state, reason }): Diagnosis => ({
          peer,
          severity: state === "inactive" ? "failing" : "warning",
          text: `the service ${name} is ${state}${reason === undefined ? "" : `: ${reason}`}`,
        }),
      ),
  ];
}

function linkFaults({ name: peer, peer_id, links }: Report, reports: readonly Report[]): Diagnosis[] {
  return links.flatMap((link): Diagnosis[] => {
    const other = reports.find((report) => report.peer_id === link.peer_id);
    if (other === undefined) return [];
    const back = other.links.find((one) => one.peer_id === peer_id);
    const isOneWay = link.state === "unreachable" && back !== undefined && back.state !== "unreachable";
    const loss = link.loss ?? 0;
    return [
      ...(isOneWay
        ? [
            {
              peer,
              severity: "warning" as const,
              text: `it does not reach ${other.name}, which reaches it: a firewall or a wrong address blocks one direction. arctic peers update ${other.name} --address HOST:PORT sets the address`,
            },
          ]
        : []),
      ...(loss > HIGH_LOSS
        ? [
            {
              peer,
              severity: "warning" as const,
              text: `${(loss * 100).toFixed(1)} % of the segments to ${other.name} are lost: check the line between the two sites`,
            },
          ]
        : []),
    ];
  });
}

/** Peers of different minor versions may lack each other's features. */
function versionFaults(reports: readonly Report[]): Diagnosis[] {
  const byVersion = Map.groupBy(reports, ({ agent_version }) => agent_version.split(".").slice(0, 2).join("."));
  if (byVersion.size < 2) return [];
  const versions = [...byVersion].map(
    ([version, peers]) => `${version} on ${peers.map(({ name }) => name).join(", ")}`,
  );
  return [
    { severity: "warning", text: `the peers run different versions (${versions.join("; ")}): upgrade the older ones` },
  ];
}

/** Of equal routes to one peer, only that of the older service gets traffic. Those to other peers replace it if it fails. */
function shadowedRoutes(services: readonly Service[], peers: readonly Peer[]): Diagnosis[] {
  const firstByRoute = new Map<string, Service>();
  const nameOf = (id: string) => peers.find((peer) => peer.id === id)?.name ?? id;
  return [...services]
    .sort((a, b) => (a.id < b.id ? -1 : 1))
    .flatMap((service) =>
      service.routes.flatMap((route): Diagnosis[] => {
        const key = `${service.source_peer_id} ${service.target_peer_id} ${textOf(route)}`;
        const first = firstByRoute.get(key) ?? service;
        firstByRoute.set(key, first);
        if (first === service) return [];
        const text = `the service ${service.name} gets no traffic for ${textOf(route)}, because ${first.name} has the same route to the same peer: delete one`;
        return [{ peer: nameOf(service.source_peer_id), severity: "warning", text }];
      }),
    );
}

function textOf({ source_cidr = "any", dest_cidr = "any" }: Route): string {
  return `${source_cidr} → ${dest_cidr}`;
}
