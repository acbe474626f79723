/** The texts about traffic and flows that the CLI and the dashboard share. */
import type { FlowLog } from "../../schema/monitoring/flows.ts";
import type { Machine } from "../../schema/monitoring/top.ts";
import { type GatewayStatus, isMissing } from "./gateway-poll.ts";
import type { FlowsView, MergedFlow } from "./merge-flows.ts";
import type { TopView } from "./merge-top.ts";

/** A sentence about the completeness of a result. A warning means that the result is or may be incomplete. */
export interface TrafficNote {
  readonly isWarning: boolean;
  readonly text: string;
  /** The gateways that the text only counts. */
  readonly unnamed?: readonly string[];
}

/** The machine's address, followed in parentheses by its address at its own site if that differs. */
export function machineAddressText({ address, local_address }: Machine): string {
  return local_address === undefined ? address : `${address} (${local_address})`;
}

export function machineNameText({ name, network, device, person }: Machine): string {
  return person === undefined ? (name ?? network ?? device ?? "") : `${device} (${person})`;
}

/** `open`, `no reply`, or the duration in its largest unit. */
export function flowDurationText({ started_at, ended_at, is_answered }: MergedFlow): string {
  if (!is_answered) return "no reply";
  if (ended_at === undefined) return "open";
  const seconds = (Date.parse(ended_at) - Date.parse(started_at)) / 1000;
  if (seconds < 1) return "<1 s";
  if (seconds < 120) return `${Math.round(seconds)} s`;
  return seconds < 7_200 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3_600)} h`;
}

export function topNotes({ scope, gateways }: TopView): TrafficNote[] {
  const lack = scope === "cluster" ? "Connections that begin there are not counted" : "Its traffic is unknown";
  return notesOf(gateways, (gateway) => {
    if (gateway.state !== "answered") return [silenceNote(gateway, lack)];
    const { is_complete, uncounted_flows = 0 } = gateway;
    const notes: TrafficNote[] = [];
    if (is_complete === false) notes.push(warning("flows ended too fast to count them all, so the rates are too low."));
    if (uncounted_flows > 0)
      notes.push(warning(`open flows that began before the accounting are not counted (${uncounted_flows}).`));
    return notes;
  });
}

/**
 * Describes for each gateway since when its log is complete, and what is missing. `timeText` formats an RFC 3339 time.
 */
export function flowNotes({ gateways }: FlowsView, timeText: (at: string) => string): TrafficNote[] {
  return notesOf(gateways, (gateway) =>
    gateway.log === undefined ? [silenceNote(gateway, "Its log was not searched")] : logNotes(gateway.log, timeText),
  );
}

const GAP_CAUSES: Readonly<Record<FlowLog["gaps"][number]["reason"], string>> = {
  off: "the log or the data plane was off",
  overload: "flows ended too fast",
  disk: "the disk could not be written",
};
const GAPS_SHOWN = 3;

function logNotes(log: FlowLog, timeText: (at: string) => string): TrafficNote[] {
  const { state, problem, complete_since, gaps, dropped } = log;
  const notes: TrafficNote[] = [];
  if (state === "off") notes.push(warning("the flow log is off. Start the data plane with ARCTIC_FLOW_LOG=on."));
  if (state === "failing") notes.push(warning(`the flow log is failing: ${problem?.replace(/\.$/, "") ?? "unknown"}.`));
  if (complete_since === undefined) return notes;
  const since = timeText(complete_since);
  if (state === "on" && gaps.length === 0 && dropped === 0)
    return [{ isWarning: false, text: `the log is complete since ${since}.` }];

  const latest = gaps.slice(-GAPS_SHOWN);
  const periods = latest.map(({ from, to, reason }) => `${timeText(from)} to ${timeText(to)} (${GAP_CAUSES[reason]})`);
  const older = gaps.length > latest.length ? ", and earlier gaps" : "";
  const lacks = gaps.length === 0 ? "" : ` It lacks ${periods.join(", ")}${older}.`;
  const isExact = gaps.every((gap) => gap.reason !== "overload");
  const bound = isExact ? "" : "about ";
  const losses = dropped === 0 ? "" : ` It dropped ${bound}${dropped} ${dropped === 1 ? "flow" : "flows"}.`;
  return [...notes, warning(`the log begins at ${since}.${lacks}${losses}`)];
}

function silenceNote(gateway: GatewayStatus, lack: string): TrafficNote {
  if (isMissing(gateway)) return warning(`${gateway.reason}. ${lack}.`);
  return { isWarning: false, text: `${gateway.reason}.` };
}

function warning(text: string): TrafficNote {
  return { isWarning: true, text };
}

const NAMES_SHOWN = 5;

/** Puts the gateways' names before each note. Gateways with the same note share it, and warnings come first. */
function notesOf<G extends GatewayStatus>(gateways: readonly G[], about: (gateway: G) => TrafficNote[]): TrafficNote[] {
  const all = gateways.flatMap((gateway) => about(gateway).map((note) => ({ ...note, name: gateway.name })));
  const notes = [...Map.groupBy(all, ({ text }) => text)].map(([text, group]) => {
    const names = group.map(({ name }) => name);
    const unnamed = names.splice(NAMES_SHOWN);
    const note = { isWarning: group.some(({ isWarning }) => isWarning), text: `${names.join(", ")}: ${text}` };
    if (unnamed.length === 0) return note;
    return { ...note, text: `${names.join(", ")} and ${unnamed.length} more: ${text}`, unnamed };
  });
  return notes.sort((a, b) => Number(b.isWarning) - Number(a.isWarning));
}
