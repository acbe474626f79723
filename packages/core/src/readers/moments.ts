/** Reads a moment as people type it: a span such as `24h`, a day such as `yesterday` or `2027-03-31`, or a time. */

import { DAY_MS, HOUR_MS, MINUTE_MS, type Millis, msFromRfc3339, rfc3339FromMs, SECOND_MS } from "../base/time.ts";
import { accepted, ambiguous, plainText, type Reader, type Reading, refused } from "./reader.ts";
import { readTime } from "./words.ts";

/**
 * The purpose of a moment. Spans and weekdays point ahead for `expiry`, and otherwise back. A day without a time is included:
 * `since` takes its start, and `until` and `expiry` take its end. An `instant`, such as the target of a rollback, needs a time.
 */
export type MomentUse = "since" | "until" | "expiry" | "instant";

export interface MomentContext {
  /** The current time. If it is absent, as in a file that is read many times, relative moments are refused. */
  readonly now?: Millis | undefined;
  /**
   * Returns the time zone's offset in minutes east of UTC at an instant. If absent, days are in UTC and a time needs an
   * offset.
   */
  readonly offsetMinutesAt?: ((at: Millis) => number) | undefined;
}

/**
 * Returns a reader whose result is RFC 3339 in UTC, with milliseconds.
 *
 * @example
 * momentReader("since", { now: Date.now() })("24h");
 * momentReader("expiry", {})("2027-03-31"); // { ok: true, value: "2027-03-31T23:59:59.999Z" }
 */
export function momentReader(use: MomentUse, context: MomentContext): Reader<string> {
  return (given) => {
    const text = plainText(given).toLowerCase();
    const exact = readTime(text);
    if (exact.ok) return exact;
    const months = countOfCapitalM(plainText(given));
    if (months !== undefined)
      return refused(`can mean minutes or months: write ${months}min, or days, such as ${Math.round(months * 30)}d`);
    const moment = momentOfSpan(text, use, context) ?? momentOfDay(withIsoDate(text), use, context);
    if (!moment.ok) return moment;
    return moment.value >= 0 && moment.value < YEAR_10000
      ? accepted(rfc3339FromMs(moment.value))
      : refused("is not between the years 1970 and 9999");
  };
}

const YEAR_10000 = 253_402_300_800_000;
const RELATIVE = "depends on the day on which it is read: write a date, such as 2027-03-31";

const SPAN = /^(in |\+|-|last )?((?:\d{1,9}(?:\.\d{1,2})? ?[a-z]{1,7} ?){1,5}?)( ago)?$/;
const UNITS: readonly (readonly [RegExp, Millis])[] = [
  [/^(s|secs?|seconds?)$/, SECOND_MS],
  [/^(m|mins?|minutes?)$/, MINUTE_MS],
  [/^(h|hrs?|hours?)$/, HOUR_MS],
  [/^(d|days?)$/, DAY_MS],
  [/^(w|weeks?)$/, 7 * DAY_MS],
];

/** Returns the count in a span such as `6M`, which systemd and Grafana read as months. After hours, `M` is minutes. */
function countOfCapitalM(text: string): number | undefined {
  const [, earlier = "", count] = /^(.*?)(\d+(?:\.\d+)?) ?M(?![a-zA-Z])/.exec(text) ?? [];
  const isSpan = count !== undefined && SPAN.test(text.toLowerCase());
  return isSpan && !/\d ?h/i.test(earlier) ? Number(count) : undefined;
}

/** Reads `now`, `24h`, `1h30m`, `2 days ago` or `in 30d`. Returns `undefined` if the text is not a span. */
function momentOfSpan(text: string, use: MomentUse, { now }: MomentContext): Reading<Millis> | undefined {
  const [, prefix, parts, ago] = SPAN.exec(text === "now" ? "0s" : text) ?? [];
  if (parts === undefined) return undefined;
  let spanMs = 0;
  for (const [, count, unit = ""] of parts.matchAll(/([\d.]+) ?([a-z]+)/g)) {
    if (/^(mo|months?|y|yrs?|years?)$/.test(unit)) return refused("has no fixed length: write days, such as 90d");
    const unitMs = UNITS.find(([names]) => names.test(unit))?.[1];
    if (unitMs === undefined) return undefined;
    spanMs += Math.round(Number(count) * unitMs);
  }
  const saysAhead = prefix === "in " || prefix === "+";
  const saysBack = ago !== undefined || (prefix !== undefined && !saysAhead);
  if (saysAhead && saysBack) return undefined;
  if (now === undefined) return refused(RELATIVE);
  return accepted(saysAhead || (use === "expiry" && !saysBack) ? now + spanMs : now - spanMs);
}

const MONTHS = "january february march april may june july august september october november december";
/** The spellings of a date in which day and month cannot be confused. */
const DATES = [
  /^(?<year>\d{4})[./-](?<month>\d\d?)[./-](?<day>\d\d?)(?!\d)/,
  /^(?<day>\d\d?)\.?[ -](?<month>[a-z]{3,9})\.?[ -](?<year>\d{4})(?!\d)/,
  /^(?<month>[a-z]{3,9})\.? (?<day>\d\d?),? (?<year>\d{4})(?!\d)/,
  // A number above 12 is the day, and two equal numbers have one reading.
  /^(?<day>1[3-9]|[23]\d)[./-](?<month>\d\d?)[./-](?<year>\d{4})(?!\d)/,
  /^(?<month>\d\d?)[./-](?<day>1[3-9]|[23]\d|\k<month>)[./-](?<year>\d{4})(?!\d)/,
];

/** Respells a leading date such as `2027/3/31` or `31 march 2027` as `2027-03-31`. */
function withIsoDate(text: string): string {
  const match = DATES.map((date) => date.exec(text)).find((found) => found !== null);
  if (match?.groups === undefined) return text;
  const { year, month = "", day = "" } = match.groups;
  const monthNumber = Number(month) || MONTHS.split(" ").findIndex((name) => name.startsWith(month)) + 1;
  return `${year}-${String(monthNumber).padStart(2, "0")}-${day.padStart(2, "0")}${text.slice(match[0].length)}`;
}

const DAY_AND_TIME =
  /^(\d{4}-\d\d-\d\d|(?:last |next )?[a-z]+)?(?:(?:^|t| | at )(\d?\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(.*))?$/;
const WEEKDAYS = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];
const DAYS_FROM_TODAY = new Map([
  ["yesterday", -1],
  ["today", 0],
  ["tomorrow", 1],
]);

/** Reads a day, a day with a time, or a time of today. */
function momentOfDay(text: string, use: MomentUse, context: MomentContext): Reading<Millis> {
  if (/^\d\d?[./-]\d\d?[./-]\d{2,4}\b/.test(text))
    return refused(
      "is ambiguous, because the order of day and month differs between countries: write the year first, as in 2027-03-31",
    );
  const [, dayText, time, zone = ""] = DAY_AND_TIME.exec(text) ?? [];
  if (dayText === undefined && time === undefined) return notAMoment(use, context);
  const day = readDay(dayText ?? "today", use, context);
  if (!day.ok) return day;
  if (time === undefined && use === "instant")
    return ambiguous(`${dateOf(day.value)}T00:00`, `${dateOf(day.value)}T23:59:59`);
  if (time === undefined)
    return accepted(use === "since" ? startOfDay(day.value, context) : startOfDay(day.value + DAY_MS, context) - 1);

  const moment = momentOnDay(day.value, time, zone, context);
  const isAhead = moment.ok && dayText === undefined && moment.value > (context.now ?? Infinity);
  // A period cannot begin in the future, so the writer probably means the last time that the clock showed this.
  if (isAhead && (use === "since" || use === "instant"))
    return refused(`is later today: for the last time it was ${time}, write "yesterday ${text}"`);
  return moment;
}

/** Reads a time of day. Without a zone, the time is local. */
function momentOnDay(day: Millis, time: string, zone: string, context: MomentContext): Reading<Millis> {
  const written = `${dateOf(day)}T${time.replace(/^\d:/, "0$&")}`;
  const isLocal = zone === "" && context.offsetMinutesAt !== undefined;
  const read = readTime(written + (isLocal ? "Z" : zone));
  if (!read.ok) return read;
  const clockTime = Date.parse(read.value);
  if (!isLocal) return accepted(clockTime);
  const [first, second] = instantsShowing(clockTime, context);
  if (first === undefined) return refused("does not exist in your time zone, because the clocks go forward then");
  return second === undefined ? accepted(first) : ambiguous(rfc3339FromMs(first), rfc3339FromMs(second));
}

/** Returns the calendar day as the instant at which it starts in UTC. */
function readDay(text: string, use: MomentUse, context: MomentContext): Reading<Millis> {
  if (/^\d/.test(text)) {
    const day = msFromRfc3339(`${text}T00:00:00Z`);
    return day === undefined ? refused("is not a valid date") : accepted(day);
  }
  const [, qualifier, name = ""] = /^(?:(last|next) )?(.*)$/.exec(text) ?? [];
  const weekday = WEEKDAYS.findIndex((known) => name.length >= 3 && known.startsWith(name));
  const days = DAYS_FROM_TODAY.get(text);
  if (weekday === -1 && days === undefined) return notAMoment(use, context);
  const { now, offsetMinutesAt } = context;
  if (now === undefined) return refused(RELATIVE);
  const today = Math.floor((now + (offsetMinutesAt?.(now) ?? 0) * MINUTE_MS) / DAY_MS) * DAY_MS;
  if (days !== undefined) return accepted(today + days * DAY_MS);

  const direction = qualifier === "next" || (qualifier === undefined && use === "expiry") ? 1 : -1;
  const distance = (direction * (weekday - new Date(today).getUTCDay()) + 7) % 7;
  const day = today + direction * (distance || 7) * DAY_MS;
  return distance === 0 && qualifier === undefined ? ambiguous("today", dateOf(day)) : accepted(day);
}

/** If the clocks skip midnight, the day starts when they jump. */
function startOfDay(day: Millis, context: MomentContext): Millis {
  return instantsShowing(day, context)[0] ?? day - (context.offsetMinutesAt?.(day - DAY_MS) ?? 0) * MINUTE_MS;
}

/**
 * Returns the instants at which local clocks show this time, in order. Around a change of the UTC offset there may be
 * none, or two.
 */
function instantsShowing(clockTime: Millis, { offsetMinutesAt = () => 0 }: MomentContext): Millis[] {
  const offsets = new Set([offsetMinutesAt(clockTime - DAY_MS), offsetMinutesAt(clockTime + DAY_MS)]);
  return [...offsets].flatMap((offset) => {
    const at = clockTime - Math.round(offset * MINUTE_MS);
    return offsetMinutesAt(at) === offset ? [at] : [];
  });
}

function dateOf(day: Millis): string {
  return rfc3339FromMs(day).slice(0, 10);
}

function notAMoment(use: MomentUse, { now }: MomentContext): Reading<never> {
  if (use === "instant") return refused('is not a time, such as 2h, "yesterday 18:00" or 2027-03-31T14:00+01:00');
  const relative = use === "expiry" ? "12h, 30d, friday, " : "24h, 7d, yesterday, tuesday, ";
  return refused(`is not a time, such as ${now === undefined ? "" : relative}2027-03-31 or 2027-03-31T14:00+01:00`);
}
