import { countText } from "@arctic/client/portable";
import { type LinkEvent, type LinkSurvey, linkEventsOf, type SurveyedLink, secondsText } from "@arctic/controlplane";
import type { Paint } from "./color.ts";
import { timeText } from "./format.ts";
import { millisText } from "./status.ts";
import { oneLine, table } from "./table.ts";

/** The number of outages, and the number of gaps, shown without `--all`. */
const MAX_EVENTS = 10;

/** Formats a row for each link, then the outages and gaps, and then notes about missing data. */
export function linkHistoryText({ links, warnings, not_asked }: LinkSurvey, showsAll: boolean, paint: Paint): string {
  const notes = warnings.map(({ text }) => paint("yellow", oneLine(text)));
  if (not_asked > 0) notes.push(`Not asked: ${countText(not_asked, "other gateway")} (--all).`);
  const [first] = links;
  if (first === undefined) return ["No gateway that answered has link history for this period.", ...notes].join("\n");
  const heading =
    `Links from ${timeText(first.since)} to ${timeText(first.until)}, ` +
    `in steps of ${secondsText(first.step_seconds)}`;
  const sections = [heading, summaryTable(links), eventsText(links, showsAll, paint), notes.join("\n")];
  return sections.filter((section) => section !== "").join("\n\n");
}

function summaryTable(links: readonly SurveyedLink[]): string {
  const number = (head: string, cell: (link: SurveyedLink) => string) => ({ head, cell, align: "right" as const });
  return table<SurveyedLink>(
    [
      { head: "link", cell: ({ name }) => name },
      number("rtt", (link) => millisText(link.rtt_ms)),
      number("worst", (link) => millisText(link.worst_rtt_ms)),
      number("loss", (link) => lossText(link.loss)),
      number("worst", (link) => lossText(link.worst_loss)),
      number("mbit/s out/in", (link) => ratesText(link.sent_bps, link.received_bps)),
      number("peak", (link) => ratesText(link.peak_sent_bps, link.peak_received_bps)),
      number("down", (link) => (link.outage_count === 0 ? "none" : secondsText(link.down_seconds))),
      number("no data", (link) => (link.gap_count === 0 ? "" : secondsText(link.gap_seconds))),
    ],
    links,
  );
}

function eventsText(links: readonly SurveyedLink[], showsAll: boolean, paint: Paint): string {
  const events = linkEventsOf(links);
  const shown = (["outage", "gap"] as const).flatMap((type) =>
    events.filter((event) => event.type === type).slice(0, showsAll ? undefined : MAX_EVENTS),
  );
  if (shown.length === 0) return "";
  const rows = table<LinkEvent>(
    [
      {
        head: "event",
        cell: ({ type }) => (type === "gap" ? "no data" : "outage"),
        color: (cell) => (cell === "outage" ? "red" : undefined),
      },
      { head: "link", cell: ({ link }) => link },
      { head: "start", cell: ({ start }) => timeText(start) },
      { head: "end", cell: ({ end }) => (end === undefined ? "still down" : timeText(end)) },
      { head: "length", cell: ({ length }) => length },
    ],
    shown,
    paint,
  );
  const hidden = links.reduce((sum, link) => sum + link.outage_count + link.gap_count, 0) - shown.length;
  return hidden === 0 ? rows : `${rows}\nand ${hidden} earlier (${showsAll ? "--until" : "--all"})`;
}

function lossText(share: number | undefined): string {
  return share === undefined ? "-" : `${(100 * share).toFixed(1)} %`;
}

function ratesText(sentBps: number | undefined, receivedBps: number | undefined): string {
  const mbps = (bps: number): string => (bps / 1e6).toFixed(bps < 1e6 ? 2 : 1);
  return sentBps === undefined || receivedBps === undefined ? "-" : `${mbps(sentBps)} / ${mbps(receivedBps)}`;
}
