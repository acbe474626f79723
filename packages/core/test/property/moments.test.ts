import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type MomentContext, type MomentUse, momentReader } from "../../src/readers.ts";

/** Berlin in 2027: summer time lasts from 28 March to 31 October. */
const offsetMinutesAt = (at: number): number =>
  at >= Date.parse("2027-03-28T01:00Z") && at < Date.parse("2027-10-31T01:00Z") ? 120 : 60;
/** Monday, 29 March, 00:30 in Berlin. In UTC it is still Sunday, which had only 23 hours in Berlin. */
const BERLIN: MomentContext = { now: Date.parse("2027-03-28T22:30Z"), offsetMinutesAt };
const USES: readonly MomentUse[] = ["since", "until", "expiry", "instant"];

test.each<[MomentUse, string, string]>([
  ["since", "24h", "2027-03-27T22:30Z"],
  ["since", "1h30m", "2027-03-28T21:00Z"],
  ["since", "1.5 hours ago", "2027-03-28T21:00Z"],
  ["since", "1H30M", "2027-03-28T21:00Z"],
  ["since", "90 MIN", "2027-03-28T21:00Z"],
  ["until", "22:00", "2027-03-29T20:00Z"],
  ["since", "-7d", "2027-03-21T22:30Z"],
  ["since", "Today", "2027-03-28T22:00Z"],
  ["since", "yesterday", "2027-03-27T23:00Z"],
  ["until", "yesterday", "2027-03-28T21:59:59.999Z"],
  ["until", "now", "2027-03-28T22:30Z"],
  ["since", "tuesday", "2027-03-22T23:00Z"],
  ["since", "last monday", "2027-03-21T23:00Z"],
  ["since", "sat 9:00", "2027-03-27T08:00Z"],
  ["since", "0:15", "2027-03-28T22:15Z"],
  ["since", "2027-01-15", "2027-01-14T23:00Z"],
  ["since", "2027/1/15", "2027-01-14T23:00Z"],
  ["since", "15 January 2027", "2027-01-14T23:00Z"],
  ["since", "Jan 15, 2027 14:00", "2027-01-15T13:00Z"],
  ["instant", "yesterday 18:00", "2027-03-28T16:00Z"],
  ["instant", "2027-01-15 14:00", "2027-01-15T13:00Z"],
  ["instant", "2027-01-15T14:00:07.25-03:30", "2027-01-15T17:30:07.250Z"],
  ["instant", "2027-01-15 9:00 UTC", "2027-01-15T09:00Z"],
  ["expiry", "30d", "2027-04-27T22:30Z"],
  ["expiry", "in 2 weeks", "2027-04-11T22:30Z"],
  ["expiry", "friday", "2027-04-02T21:59:59.999Z"],
  ["expiry", "2027-03-31", "2027-03-31T21:59:59.999Z"],
])("as %s, %s is %s", (use, text, time) => {
  expect(momentReader(use, BERLIN)(text)).toEqual({ ok: true, value: new Date(time).toISOString() });
});

test.each<[MomentUse, string, string]>([
  ["since", "monday", "can mean today or 2027-03-22"],
  ["since", "2027-10-31 02:30", "can mean 2027-10-31T00:30:00.000Z or 2027-10-31T01:30:00.000Z"],
  ["since", "2027-03-28 02:30", "does not exist"],
  ["since", "01/02/2027", "write the year first"],
  ["since", "15 Smarch 2027", "not a valid date"],
  ["since", "2027-02-30", "not a valid date"],
  ["since", "2027-03-01 25:00", "not a time"],
  ["since", "2027-03-01 08:00 CET", "not a time"],
  ["since", "24", "not a time"],
  ["since", "", "not a time"],
  ["expiry", "6M", "can mean minutes or months: write 6min, or days, such as 180d"],
  ["since", "1 M ago", "minutes or months"],
  ["since", "22:00", 'write "yesterday 22:00"'],
  ["instant", "0:31", "is later today"],
  ["expiry", "6 months", "write days"],
  ["expiry", "999999999w", "9999"],
  ["instant", "yesterday", "can mean 2027-03-28T00:00 or 2027-03-28T23:59:59"],
])("as %s, %j is refused: %s", (use, text, problem) => {
  expect(momentReader(use, BERLIN)(text)).toEqual({ ok: false, problem: expect.stringContaining(problem) });
});

test("without a clock and a time zone, only moments that always mean the same are read", () => {
  const read = momentReader("expiry", {});
  expect(read("2027-03-31")).toEqual({ ok: true, value: "2027-03-31T23:59:59.999Z" });
  for (const text of ["30d", "now", "tomorrow", "friday", "14:00Z", "2027-03-31 14:00"])
    expect(read(text).ok).toBe(false);
});

test("no text makes a reader throw, and each result reads as itself", async () => {
  const piece = fc.constantFrom(
    ..."2027-03-31|T| |14:00|9|99999999|.|d|w|-|+|01:00|Z|last |in | ago|tue|now".split("|"),
  );
  const text = fc.oneof(
    fc.string(),
    fc.array(piece, { maxLength: 6 }).map((pieces) => pieces.join("")),
  );
  await fc.assert(
    fc.property(fc.constantFrom(...USES), text, (use, given) => {
      const read = momentReader(use, BERLIN)(given);
      if (read.ok) expect(momentReader(use, {})(read.value)).toEqual(read);
    }),
    { numRuns: 2000 },
  );
});
