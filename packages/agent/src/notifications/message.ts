/** The body of a post: `text` for Slack-compatible receivers, and the same events as data for programs. Pure. */
import type { ProblemEvent } from "./events.ts";
import type { Batch } from "./machine.ts";

/** The peer that posts. */
export interface Site {
  readonly id: string;
  readonly name: string;
}

export interface Message extends Batch {
  readonly text: string;
  readonly unfurl_links: false;
  readonly site: Site;
  readonly is_test: boolean;
}

/** With the header and the notes, the text stays below the 2,000 characters that Discord accepts. */
const EVENT_LINES_CHARS = 1_400;
const PROBLEM_CHARS = 600;
const NAME_CHARS = 100;

export function eventsMessage(site: Site, batch: Batch): Message {
  const { events, dropped, cut_off_at } = batch;
  const lines = [`Arctic, as seen from ${literal(site.name, NAME_CHARS)}:`];
  if (cut_off_at !== undefined)
    lines.push(
      `This message is late. At ${timeText(cut_off_at)}, this site could reach neither another site nor this webhook. It was probably cut off itself, and the others may have been up.`,
    );
  const shown = eventLines(events);
  lines.push(...shown);
  const rest = events.slice(shown.length);
  const ended = rest.filter(({ status }) => status === "ended").length;
  if (rest.length > 0)
    lines.push(`More problems: ${rest.length - ended} started, ${ended} ended. See the current ones: arctic status`);
  if (dropped > 0) lines.push(`Left out, because they ended before the webhook worked again: ${dropped}.`);
  return { text: lines.join("\n"), unfurl_links: false, site, is_test: false, ...batch };
}

export function testMessage(site: Site): Message {
  const text = `Arctic: this is a test message from ${literal(site.name, NAME_CHARS)}.`;
  return { text, unfurl_links: false, site, is_test: true, events: [], dropped: 0 };
}

/** Returns the lines of as many events as fit. */
function eventLines(events: readonly ProblemEvent[]): string[] {
  const lines: string[] = [];
  let chars = 0;
  for (const event of events) {
    const line = `${headingOf(event)}: ${literal(event.text, PROBLEM_CHARS)}`;
    chars += line.length + 1;
    if (chars > EVENT_LINES_CHARS) break;
    lines.push(line);
  }
  return lines;
}

function headingOf({ status, severity, started_at, ended_at }: ProblemEvent): string {
  if (ended_at !== undefined) return `Resolved at ${timeText(ended_at)}. The problem was`;
  if (status === "changed") return severity === "failing" ? "Now failing" : "Now a warning";
  return `${severity === "failing" ? "Failing" : "Warning"} since ${timeText(started_at)}`;
}

function timeText(instant: string): string {
  return `${instant.slice(0, 10)} ${instant.slice(11, 16)} UTC`;
}

/** Slack reads `<…>` as a mention or a link even in code. Mattermost and Discord read a bare `@name` as a mention. */
const ESCAPES: Readonly<Record<string, string>> = { "&": "&amp;", "<": "&lt;", ">": "&gt;", "`": "'", "@": "@\u200b" };

/**
 * Formats the text as inline code of at most about `maxChars`. Slack has no escape for `*`, `_` and `~`, but ignores
 * them in code.
 */
function literal(text: string, maxChars: number): string {
  let escaped = "";
  for (const character of text.replace(/[\p{Cc}\p{Cf}\s]+/gu, " ").trim()) {
    if (escaped.length >= maxChars) return `\`${escaped}…\``;
    escaped += ESCAPES[character] ?? character;
  }
  return `\`${escaped}\``;
}
