/** What `arctic status` shows, from the answers of one peer. Pure. */

import type { Network, Peer, Report, Rule, Service } from "@arctic/agent/client";
import { isEnded } from "../session/pick.ts";
import { agoText, countText } from "../view/format.ts";
import { HIGH_LOSS } from "./diagnose.ts";

export interface Answers {
  readonly report: Report;
  readonly peers: readonly Peer[];
  readonly services: readonly Service[];
  readonly networks: readonly Network[];
  readonly rules?: readonly Rule[];
  readonly now: number;
}

export interface Problem {
  /** `failing`: some traffic or some change does not work. */
  readonly severity: "failing" | "warning";
  readonly text: string;
}

export interface Site {
  readonly id: string;
  readonly name: string;
  readonly state: "up" | "down";
  /** How the answering peer reaches it. */
  readonly line: string;
  readonly rtt_ms: number | undefined;
  readonly loss: number | undefined;
  /** What the repair of that loss costs, in bits per second. Undefined while nothing is repaired. */
  readonly repair_bps: number | undefined;
}

export interface Overview {
  /** The name of the answering peer. */
  readonly seen_from: string;
  /** The worst first. */
  readonly problems: readonly Problem[];
  /** Those that are down come first. So it is with networks and services. */
  readonly sites: readonly Site[];
  readonly networks: readonly (Pick<Network, "name" | "cidr" | "state"> & { readonly gateways: readonly string[] })[];
  readonly services: readonly (Pick<Service, "id" | "name" | "state"> & {
    readonly from: string;
    readonly to: string;
  })[];
}

/** Each finds one kind of problem. */
const FINDERS: readonly ((answers: Answers) => Problem[])[] = [
  sitesDown,
  ownChecks,
  siteProblems,
  lossyLines,
  networkProblems,
  ruleProblems,
  serviceProblems,
  namesakes,
];

export function overviewOf(answers: Answers): Overview {
  const { report, peers, services, networks } = answers;
  const nameOf = namesIn(peers);
  const problems = FINDERS.flatMap((find) => find(answers));
  return {
    seen_from: report.name,
    problems: problems.toSorted((a, b) => Number(a.severity === "warning") - Number(b.severity === "warning")),
    sites: worstFirst(membersOf(peers).map((peer) => siteOf(peer, answers))),
    networks: worstFirst(
      networks.map((network) => ({
        name: network.name,
        cidr: network.as ?? network.cidr,
        gateways: network.peer_ids.map(nameOf),
        state: isCutOff(network, peers) ? "inactive" : network.state,
      })),
    ),
    services: worstFirst(
      services.map(({ id, name, state, source_peer_id, target_peer_id }) => ({
        id,
        name,
        from: nameOf(source_peer_id),
        to: nameOf(target_peer_id),
        state,
      })),
    ),
  };
}

function siteOf(peer: Peer, { report, peers }: Answers): Site {
  const { id, name, is_down } = peer;
  const { rtt_ms, loss, repair_bps } = (is_down !== true && report.links.find(({ peer_id }) => peer_id === id)) || {};
  return { id, name, state: is_down === true ? "down" : "up", line: lineTo(peer, peers), rtt_ms, loss, repair_bps };
}

function lineTo({ is_local, is_down, state, path, relay_id, udp_over_tcp }: Peer, peers: readonly Peer[]): string {
  if (is_local) return "this host";
  if (is_down === true) return "none";
  const way = relay_id === undefined ? path : `via ${namesIn(peers)(relay_id)}`;
  if (way === undefined) return state === "unreachable" ? "none from here" : "unused";
  return udp_over_tcp === true ? `${way}, UDP over TCP` : way;
}

function sitesDown({ peers, services, networks, now }: Answers): Problem[] {
  const others = membersOf(peers).filter(({ is_local }) => !is_local);
  const down = others.filter(({ is_down }) => is_down === true);
  if (down.length > 1 && down.length === others.length)
    return [failing("no other site answers, so check the line of this site first")];
  return down.map(({ id, name, last_seen_at }) => {
    const hit = [
      [networks.filter((network) => network.peer_ids.includes(id) && isCutOff(network, peers)), "network"] as const,
      [services.filter((service) => endsAt(service, id)), "service"] as const,
    ].flatMap(([all, noun]) => (all.length === 0 ? [] : countText(all.length, noun)));
    const seen = last_seen_at === undefined ? "" : `, last seen ${agoText(last_seen_at, now)}`;
    const effect = hit.length === 0 ? "" : `. It affects ${hit.join(" and ")}`;
    return failing(`${name} is down${seen}${effect}. If it is lost: arctic peers replace ${name}`);
  });
}

function ownChecks({ report, peers }: Answers): Problem[] {
  const nameOf = namesIn(peers);
  return report.checks.flatMap(({ name, status, reason = name }) => {
    // The table of sites has what this check says about links.
    if (status === "ok" || (name === "peers" && !reason.includes("license"))) return [];
    return { severity: status, text: `${report.name}: ${reason.replace(/peer_\w{26}/g, nameOf)}` };
  });
}

function siteProblems({ peers, report }: Answers): Problem[] {
  const shown = report.checks.map(({ reason }) => reason);
  return membersOf(peers).flatMap(({ name, is_local, is_down, has_dataplane, problems = [] }) => {
    if (is_down === true) return [];
    const found = is_local || has_dataplane ? problems : ["it runs no data plane: start arctic-dataplane there"];
    return found.filter((text) => !(is_local && shown.includes(text))).map((text) => warning(`${name}: ${text}`));
  });
}

function lossyLines(answers: Answers): Problem[] {
  return membersOf(answers.peers).flatMap((peer) => {
    const { name, loss = 0 } = siteOf(peer, answers);
    return loss > HIGH_LOSS ? warning(`the line to ${name} loses ${(loss * 100).toFixed(1)} % of its packets`) : [];
  });
}

function networkProblems({ networks, peers }: Answers): Problem[] {
  return networks.flatMap((network) => {
    const { name, state, reason, problem, refused_by } = network;
    if (problem !== undefined) return (refused_by === undefined ? failing : warning)(`the network ${name}: ${problem}`);
    return isCutOff(network, peers) ? [] : faultOf(`the network ${name} is`, state, reason);
  });
}

function ruleProblems({ rules = [] }: Answers): Problem[] {
  return rules.flatMap(({ name, problem }) => (problem === undefined ? [] : warning(`the rule ${name}: ${problem}`)));
}

/** Services with the same fault share a line. */
function serviceProblems({ services, peers }: Answers): Problem[] {
  const down = peers.filter(({ is_down }) => is_down === true);
  const others = services.filter((service) => !down.some(({ id }) => endsAt(service, id)));
  return [...Map.groupBy(others, ({ state, reason }) => `${state} ${reason}`).values()].flatMap((group) => {
    const { name, state, reason } = group[0] as Service;
    const subject =
      group.length === 1 ? `the service ${name} is` : `${name} and ${countText(group.length - 1, "other service")} are`;
    return faultOf(subject, state, reason);
  });
}

function namesakes({ peers, services }: Answers): Problem[] {
  const repeated = (what: string, all: readonly { readonly name: string }[]) =>
    [...Map.groupBy(all, ({ name }) => name)]
      .filter(([name, group]) => name !== "" && group.length > 1)
      .map(([name, { length }]) => warning(`${length} ${what} are named ${name}, so commands need their ids`));
  return [...repeated("peers", membersOf(peers)), ...repeated("services", services)];
}

function faultOf(subject: string, state: string, reason: string | undefined): Problem[] {
  const text = `${subject} ${state}${reason === undefined ? "" : `: ${reason}`}`;
  return state === "inactive" ? [failing(text)] : state === "degraded" ? [warning(text)] : [];
}

function isCutOff({ peer_ids }: Network, peers: readonly Peer[]): boolean {
  return peer_ids.every((id) => peers.some((peer) => peer.id === id && peer.is_down === true));
}

function endsAt({ source_peer_id, target_peer_id }: Service, peerId: string): boolean {
  return source_peer_id === peerId || target_peer_id === peerId;
}

function worstFirst<T extends { readonly name: string; readonly state: string }>(items: readonly T[]): T[] {
  const rank = ({ state }: T) => (state === "down" || state === "inactive" ? 0 : state === "degraded" ? 1 : 2);
  return items.toSorted((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1));
}

function membersOf(peers: readonly Peer[]): Peer[] {
  return peers.filter((peer) => !isEnded(peer));
}

function namesIn(peers: readonly Peer[]): (id: string) => string {
  const names = new Map<string, string>(peers.map(({ id, name }) => [id, name]));
  return (id) => names.get(id) || id;
}

function failing(text: string): Problem {
  return { severity: "failing", text };
}

function warning(text: string): Problem {
  return { severity: "warning", text };
}
