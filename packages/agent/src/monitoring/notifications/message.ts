/** A message about problems, and its text for people. Pure. */
import type { ProblemEvent } from "./events.ts";
import type { Batch } from "./machine.ts";

/** The peer that posts. */
export interface Sender {
  readonly id: string;
  readonly name: string;
}

export interface Message extends Batch {
  readonly site: Sender;
  readonly is_test: boolean;
}

/** How a format keeps names and problems from being read as markup or mentions. */
export interface Quoting {
  readonly delimiter: string;
  readonly escapes: Readonly<Record<string, string>>;
}

/** With the header and the notes, the text stays within the smallest limits: Discord's 2,000 characters and ntfy's 4,096 bytes. */
const EVENT_LINES_CHARS = 1_400;
const EVENT_LINES_BYTES = 3_200;
const PROBLEM_CHARS = 600;
const NAME_CHARS = 100;

export function eventsMessage(site: Sender, batch: Batch): Message {
  return { site, is_test: false, ...batch };
}

export function testMessage(site: Sender): Message {
  return { site, is_test: true, events: [], dropped: 0 };
}

export function textOf(message: Message, quoting: Quoting): string {
  const { site, is_test, events, dropped, refused = 0, cut_off_at } = message;
  const name = literal(site.name, NAME_CHARS, quoting);
  if (is_test) return `Arctic: this is a test message from ${name}.`;
  const lines = [`Arctic, as seen from ${name}:`];
  if (cut_off_at !== undefined)
    lines.push(
      `This message is late. At ${timeText(cut_off_at)}, this site could reach neither another site nor this webhook. It was probably cut off itself, and the others may have been up.`,
    );
  const shown = eventLines(events, quoting);
  lines.push(...shown);
  const rest = events.slice(shown.length);
  const ended = rest.filter(({ status }) => status === "ended").length;
  if (rest.length > 0)
    lines.push(`More problems: ${rest.length - ended} started, ${ended} ended. See the current ones: arctic status`);
  if (dropped > 0) lines.push(`Omitted, because they were resolved while the webhook was down: ${dropped}.`);
  if (refused > 0) lines.push(`Earlier events that this webhook refused: ${refused}. See arctic status.`);
  return lines.join("\n");
}

/** Returns the lines of as many events as fit. */
function eventLines(events: readonly ProblemEvent[], quoting: Quoting): string[] {
  const lines: string[] = [];
  let chars = 0;
  let bytes = 0;
  for (const event of events) {
    const line = `${headingOf(event)}: ${literal(event.text, PROBLEM_CHARS, quoting)}`;
    chars += line.length + 1;
    bytes += Buffer.byteLength(line) + 1;
    if (chars > EVENT_LINES_CHARS || bytes > EVENT_LINES_BYTES) break;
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

/** Quotes the text as one line of at most about `maxChars`. */
function literal(text: string, maxChars: number, { delimiter, escapes }: Quoting): string {
  let escaped = "";
  for (const character of text.replace(/[\p{Cc}\p{Cf}\s]+/gu, " ").trim()) {
    if (escaped.length >= maxChars) return `${delimiter}${escaped}…${delimiter}`;
    escaped += escapes[character] ?? character;
  }
  return `${delimiter}${escaped}${delimiter}`;
}
