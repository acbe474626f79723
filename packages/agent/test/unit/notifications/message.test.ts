import { expect, it } from "vitest";
import type { WebhookFormat } from "../../../src/base/config/settings.ts";
import type { ProblemEvent } from "../../../src/monitoring/notifications/events.ts";
import { formatOf, postOf } from "../../../src/monitoring/notifications/formats.ts";
import type { Batch } from "../../../src/monitoring/notifications/machine.ts";
import { eventsMessage, type Sender } from "../../../src/monitoring/notifications/message.ts";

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

const url = "https://chat.example/hook?thread_id=1";
const jsonOf = (site: Sender, batch: Batch, format: WebhookFormat = "json") =>
  JSON.parse(postOf({ url, format }, eventsMessage(site, batch)).body);

it("has a line and the data of each event", () => {
  const message = jsonOf(HQ, { events: [started, ended], dropped: 0 });
  expect(message.text.split("\n")).toEqual([
    "Arctic, as seen from `hq`:",
    "Failing since 2027-01-05 10:00 UTC: `north is down`",
    "Resolved at 2027-01-05 10:20 UTC. The problem was: `north is down`",
  ]);
  expect(message).toMatchObject({ site: HQ, is_test: false, events: [started, ended] });
});

it("keeps markup and mentions in names as text", () => {
  const name = "`<!channel>` @here\n*a* <https://example.com|b> &lt;";
  const { text, events } = jsonOf({ ...HQ, name }, { events: [{ ...started, text: name }], dropped: 0 });
  const shown = "`'&lt;!channel&gt;' @\u200bhere *a* &lt;https://example.com|b&gt; &amp;lt;`";
  expect(text).toBe(`Arctic, as seen from ${shown}:\nFailing since 2027-01-05 10:00 UTC: ${shown}`);
  expect(events[0]?.text).toBe(name);
});

it.each([1, 40, 640, 5000])(
  "has at most 2,000 characters of text with problems of %i, and counts the rest",
  (length) => {
    const events = Array.from({ length: 200 }, () => ({ ...started, text: "<".repeat(length) }));
    const batch = { events, dropped: 100_000, refused: 100_000, cut_off_at: started.started_at };
    const { text } = jsonOf({ ...HQ, name: "&".repeat(200) }, batch);
    expect(text.length).toBeLessThanOrEqual(2000);
    expect(text).toContain(`More problems: ${200 - (text.match(/^Failing/gm)?.length ?? 0)} started, 0 ended.`);
    expect(text).toContain("probably cut off itself");
  },
);

it.each([
  ["https://hooks.slack.com/services/T0/B0/abc", "slack"],
  ["https://discord.com/api/webhooks/12/abc/slack", "slack"],
  ["https://discord.com/api/v10/webhooks/12/abc?thread_id=3", "discord"],
  [`https://example.com/chat/hooks/${"a1".repeat(13)}`, "mattermost"],
  [
    "https://example.com:443/powerautomate/automations/direct/workflows/ab/triggers/manual/paths/invoke/?sig=c",
    "teams",
  ],
  ["https://chat.googleapis.com/v1/spaces/AAAA/messages?key=a&token=b", "google-chat"],
  ["https://ntfy.sh/my-topic", "ntfy"],
  ["https://example.com/hooks/arctic", "json"],
])("recognises %s as %s", (address, format) => expect(formatOf(address)).toBe(format));

it("gives each service its own fields, and keeps mentions as text", () => {
  const text = "`<users/all>` @all [a](b)";
  const batch = { events: [{ ...started, text }], dropped: 0 };
  const heading = "Failing since 2027-01-05 10:00 UTC: ";
  const inCode = (quoted: string) => `Arctic, as seen from \`hq\`:\n${heading}\`${quoted}\``;
  expect(jsonOf(HQ, batch, "slack")).toEqual({
    text: inCode("'&lt;users/all&gt;' @\u200ball [a](b)"),
    unfurl_links: false,
  });
  for (const format of ["mattermost", "google-chat"] as const)
    expect(jsonOf(HQ, batch, format)).toEqual({ text: inCode("'‹users/all›' @\u200ball [a](b)") });
  expect(jsonOf(HQ, batch, "discord")).toEqual({
    content: inCode("'<users/all>' @all [a](b)"),
    allowed_mentions: { parse: [] },
    flags: 4,
  });
  const lines = ["Arctic, as seen from hq:", heading + text];
  const body = lines.map((line) => ({ type: "RichTextBlock", inlines: [{ type: "TextRun", text: line }] }));
  expect(jsonOf(HQ, batch, "teams")).toMatchObject({
    ...jsonOf(HQ, batch),
    type: "message",
    attachments: [{ contentType: "application/vnd.microsoft.card.adaptive", content: { type: "AdaptiveCard", body } }],
  });
  const message = eventsMessage(HQ, batch);
  expect(postOf({ url, format: "discord" }, message).url).toBe(`${url}&wait=true`);
  expect(postOf({ url, format: "ntfy" }, message)).toMatchObject({
    headers: { "x-priority": "high" },
    body: lines.join("\n"),
  });
});

it.each([1, 300, 420, 600])("stays within ntfy's 4,096 bytes with problems of %i wide characters", (length) => {
  const events = Array.from({ length: 200 }, () => ({ ...started, text: "東".repeat(length) }));
  const batch = { events, dropped: 100_000, refused: 100_000, cut_off_at: started.started_at };
  const { body } = postOf({ url, format: "ntfy" }, eventsMessage({ ...HQ, name: "東".repeat(200) }, batch));
  expect(body).toContain("Failing");
  expect(Buffer.byteLength(body)).toBeLessThanOrEqual(4096);
});
