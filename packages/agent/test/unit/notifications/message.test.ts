import { expect, it } from "vitest";
import type { ProblemEvent } from "../../../src/notifications/events.ts";
import { eventsMessage } from "../../../src/notifications/message.ts";

const HQ = { id: "peer_1", name: "hq" };
const started: ProblemEvent = {
  status: "started",
  id: "reachability/peer/peer_2",
  code: "peer_down",
  severity: "failing",
  subject: { type: "peer", id: "peer_2", name: "north" },
  facts: { affects: "1 network" },
  text: "north is down",
  started_at: "2027-01-05T10:00:05.000Z",
};
const ended: ProblemEvent = { ...started, status: "ended", ended_at: "2027-01-05T10:20:00.000Z" };

it("has a line and the data of each event", () => {
  const message = eventsMessage(HQ, { events: [started, ended], dropped: 0 });
  expect(message.text.split("\n")).toEqual([
    "Arctic, as seen from `hq`:",
    "Failing since 2027-01-05 10:00 UTC: `north is down`",
    "Resolved at 2027-01-05 10:20 UTC. The problem was: `north is down`",
  ]);
  expect(message).toMatchObject({ site: HQ, is_test: false, events: [started, ended] });
});

it("keeps markup and mentions in names as text", () => {
  const name = "`<!channel>` @here\n*a* <https://example.com|b> &lt;";
  const { text, events } = eventsMessage({ ...HQ, name }, { events: [{ ...started, text: name }], dropped: 0 });
  const shown = "`'&lt;!channel&gt;' @\u200bhere *a* &lt;https://example.com|b&gt; &amp;lt;`";
  expect(text).toBe(`Arctic, as seen from ${shown}:\nFailing since 2027-01-05 10:00 UTC: ${shown}`);
  expect(events[0]?.text).toBe(name);
});

it.each([1, 40, 640, 5000])(
  "has at most 2,000 characters of text with problems of %i, and counts the rest",
  (length) => {
    const events = Array.from({ length: 200 }, () => ({ ...started, text: "<".repeat(length) }));
    const batch = { events, dropped: 100_000, cut_off_at: started.started_at };
    const { text } = eventsMessage({ ...HQ, name: "&".repeat(200) }, batch);
    expect(text.length).toBeLessThanOrEqual(2000);
    expect(text).toContain(`More problems: ${200 - (text.match(/^Failing/gm)?.length ?? 0)} started, 0 ended.`);
    expect(text).toContain("probably cut off itself");
  },
);
