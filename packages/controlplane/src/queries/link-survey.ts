/** Collects the history of one site's links from both ends, and formats it for the CLI and the dashboard. */

import type { LinkHistory, LinkHistoryQuery, LinkOutage, LinkRecord, Peer } from "@arctic/client";
import { isAgent } from "../resources/configuration.ts";

type Named = Pick<Peer, "id" | "name">;

/** Queries one gateway. If the API refuses, the rejection's error has the API's `code`. */
export type AskLinkHistory = (gateway: Peer["id"], query: LinkHistoryQuery) => Promise<LinkHistory>;

export interface SurveyedLink extends LinkRecord, Pick<LinkHistory, "since" | "until" | "step_seconds"> {
  /** The gateway that measured the link. */
  readonly gateway: Named;
  /** Such as `hq → lyon` or `lyon uplink wan0`. */
  readonly name: string;
}

/** Why a gateway's data is missing or incomplete. */
export interface SurveyWarning {
  readonly gateway: Named;
  readonly code: "down" | "no_answer" | "not_recording";
  readonly text: string;
}

export interface LinkSurvey {
  /** The site's uplinks, and then both directions of its path to each gateway. */
  readonly links: readonly SurveyedLink[];
  readonly warnings: readonly SurveyWarning[];
  /** The number of gateways that were skipped because of the limit. */
  readonly not_asked: number;
}

/** Limits the gateways that are queried: a hub has hundreds of peers, and each query costs traffic. */
export const SURVEYED_GATEWAYS = 8;

/** Asks the site, and up to `limit` other gateways, about the links between them. It never rejects. */
export async function surveyLinks(
  site: Peer,
  peers: readonly Peer[],
  period: Pick<LinkHistoryQuery, "since" | "until">,
  ask: AskLinkHistory,
  limit: number = SURVEYED_GATEWAYS,
): Promise<LinkSurvey> {
  const candidates = peers.filter((peer) => isAgent(peer) && peer.id !== site.id).sort(byRelevance);
  const others = candidates.slice(0, limit);
  const warningByGateway = new Map<string, SurveyWarning>();

  const linksAt = async (peer: Peer, other?: Peer): Promise<SurveyedLink[]> => {
    const gateway = { id: peer.id, name: peer.name };
    const warn = (code: SurveyWarning["code"], text: string): [] => {
      warningByGateway.set(peer.id, { gateway, code, text });
      return [];
    };
    const earlier = warningByGateway.get(peer.id);
    if (!isAgent(peer) || (earlier !== undefined && earlier.code !== "not_recording")) return [];
    const absence = peer.is_unknown === true ? "cannot be reached from here" : "is down";
    if (peer.is_down === true) return warn("down", `${peer.name} ${absence}, so its own measurements are missing.`);
    try {
      const { links, recording_error, ...range } = await ask(peer.id, { ...period, peer_id: other?.id });
      if (recording_error !== undefined) warn("not_recording", `${peer.name} is not recording: ${recording_error}`);
      return links.map((link) => {
        const name = other === undefined ? `${peer.name} uplink ${link.uplink}` : `${peer.name} → ${other.name}`;
        return { name, gateway, ...range, ...link };
      });
    } catch (error) {
      const { message } = error as Error;
      return warn("no_answer", `${peer.name} could not be asked: ${message}`);
    }
  };

  // If the site does not answer this first query, it is not asked again for each path.
  const links = await linksAt(site);
  for (let at = 0; at < others.length; at += SURVEYED_GATEWAYS) {
    const group = others.slice(at, at + SURVEYED_GATEWAYS);
    const answers = await Promise.all(group.flatMap((other) => [linksAt(other, site), linksAt(site, other)]));
    links.push(...answers.flat());
  }
  const warnings = [site, ...others].flatMap(({ id }) => warningByGateway.get(id) ?? []);
  return { links, warnings, not_asked: candidates.length - others.length };
}

/** Sorts the answering peer first, and then the peers that exchange traffic with it (at a branch, the hubs). */
function byRelevance(a: Peer, b: Peer): number {
  const rankOf = (peer: Peer): number => (peer.is_local ? 0 : peer.path !== undefined ? 1 : peer.is_down ? 3 : 2);
  return rankOf(a) - rankOf(b) || a.name.localeCompare(b.name);
}

/** An outage or a gap of one link, formatted for display. */
export interface LinkEvent {
  readonly link: string;
  readonly type: "outage" | "gap";
  readonly start: string;
  /** Absent while an outage lasts. */
  readonly end: string | undefined;
  /** Such as `12 min`, or `at least 12 min` if an outage's start or end is unknown. */
  readonly length: string;
}

/** The listed outages and gaps of the links, the latest first. */
export function linkEventsOf(links: readonly SurveyedLink[]): LinkEvent[] {
  const lengthOf = ({ start, end }: Pick<LinkOutage, "start" | "end">): string =>
    secondsText((Date.parse(end) - Date.parse(start)) / 1000);
  const events = links.flatMap(({ name: link, outages, gaps }): LinkEvent[] => [
    ...outages.map((outage) => ({
      link,
      type: "outage" as const,
      start: outage.start,
      end: outage.outcome === "ongoing" ? undefined : outage.end,
      length: `${outage.is_start_known && outage.outcome !== "unknown" ? "" : "at least "}${lengthOf(outage)}`,
    })),
    ...gaps.map((gap) => ({ link, type: "gap" as const, ...gap, length: lengthOf(gap) })),
  ]);
  return events.sort((a, b) => Date.parse(b.start) - Date.parse(a.start));
}

/** A duration in up to two units: `45 s`, `2 min 10 s`, `3 h 5 min`, `2 d`. */
export function secondsText(exact: number): string {
  const seconds = Math.ceil(exact);
  const parts = [
    { count: Math.floor(seconds / 86_400), unit: "d" },
    { count: Math.floor(seconds / 3_600) % 24, unit: "h" },
    { count: Math.floor(seconds / 60) % 60, unit: "min" },
    { count: seconds % 60, unit: "s" },
  ];
  const first = parts.findIndex(({ count }) => count > 0);
  if (first === -1) return "0 s";
  const shown = parts.slice(first, first + 2).filter(({ count }) => count > 0);
  return shown.map(({ count, unit }) => `${count} ${unit}`).join(" ");
}
