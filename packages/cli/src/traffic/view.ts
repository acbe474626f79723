/** The tables of `arctic top` and `arctic flows`. */
import {
  type BusyMachine,
  bytesText,
  countText,
  type FlowsView,
  flowDurationText,
  flowNotes,
  type MergedFlow,
  machineAddressText,
  machineNameText,
  rateText,
  type TopView,
  type TrafficNote,
  type TrafficRate,
  topNotes,
} from "@arctic/client/portable";
import type { Paint } from "../view/color.ts";
import { timeText } from "../view/format.ts";
import { type Column, oneLine, table } from "../view/table.ts";

const NOTES_SHOWN = 10;

const RATES: readonly Column<TrafficRate>[] = [
  { head: "download", cell: ({ download_bps }) => rateText(download_bps), align: "right" },
  { head: "upload", cell: ({ upload_bps }) => rateText(upload_bps), align: "right" },
  { head: "flows", cell: ({ flows }) => String(flows), align: "right" },
];

/** Formats the three lists, and shortens them to fit in `height` lines. Each list keeps at least one row. */
export function topText(view: TopView, paint: Paint, height: number = Infinity): string {
  const head = [oneLine(topHeadline(view)), ...noteLines(topNotes(view), paint)];
  const rows = Math.max(1, Math.floor((height - head.length) / 3) - 2);
  const section = <Row extends TrafficRate>(columns: readonly Column<Row>[], all: readonly Row[]) =>
    all.length === 0 ? [] : table(columns, all.slice(0, rows), paint);
  const machine = (title: string): Column<BusyMachine>[] => [
    { head: title, cell: machineAddressText },
    { head: "name", cell: machineNameText },
    ...RATES,
  ];
  const entry: Column<BusyMachine> = {
    head: "gateway",
    cell: ({ gateways }) => (view.scope === "cluster" ? gateways.join(", ") : ""),
  };
  return [
    head.join("\n"),
    section([...machine("client"), entry], view.clients),
    section(machine("server"), view.servers),
    section([{ head: "port", cell: ({ port }) => port }, ...RATES], view.ports),
  ]
    .flat()
    .join("\n\n");
}

function topHeadline({ scope, total, gateways }: TopView): string {
  const answered = gateways.filter(({ state }) => state === "answered");
  if (answered.length === 0) return "No gateway has measured its traffic.";
  const where = scope === "gateway" ? answered[0]?.name : countText(answered.length, "gateway");
  if (total.flows === 0) return `No traffic through ${where}.`;
  const rates = `${rateText(total.download_bps)} download, ${rateText(total.upload_bps)} upload`;
  return `${countText(total.flows, "active flow")} through ${where}: ${rates}.`;
}

export function flowsText(view: FlowsView, paint: Paint): string {
  const columns: Column<MergedFlow>[] = [
    { head: "start", cell: ({ started_at }) => timeText(started_at) },
    { head: "client", cell: ({ client }) => machineAddressText(client) },
    { head: "from", cell: ({ client }) => machineNameText(client) },
    { head: "server", cell: ({ server }) => machineAddressText(server) },
    { head: "to", cell: ({ server }) => machineNameText(server) },
    { head: "dialled", cell: ({ dialled }) => dialled ?? "" },
    { head: "port", cell: ({ port }) => port },
    { head: "duration", cell: flowDurationText, align: "right" },
    { head: "download", cell: ({ bytes_received }) => bytesText(bytes_received), align: "right" },
    { head: "upload", cell: ({ bytes_sent }) => bytesText(bytes_sent), align: "right" },
  ];
  const none = view.has_more ? "None of the most recent flows match." : "No logged flow matches.";
  const listed = view.flows.length === 0 ? none : table(columns, view.flows, paint);
  const more = view.has_more ? "\nThere are older flows: raise --limit, or narrow the search with --until." : "";
  return [listed + more, "", ...noteLines(flowNotes(view, timeText), paint)].join("\n").trimEnd();
}

function noteLines(notes: readonly TrafficNote[], paint: Paint): string[] {
  const lines = notes
    .slice(0, NOTES_SHOWN)
    .map(({ isWarning, text }) => paint(isWarning ? "yellow" : undefined, oneLine(text)));
  return notes.length > NOTES_SHOWN ? [...lines, `and ${notes.length - NOTES_SHOWN} more (--json)`] : lines;
}
