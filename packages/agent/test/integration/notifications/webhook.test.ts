import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { faultText } from "@arctic/core/faults";
import { createTlsIdentity } from "@arctic/dataplane";
import { until } from "@arctic/testkit/agents/agents.ts";
import { createMovedClock } from "@arctic/testkit/doubles/moved-clock.ts";
import { expect, it, onTestFinished } from "vitest";
import { type Outcome, sendPost } from "../../../src/monitoring/notifications/webhook.ts";
import { startReceiver, WEBHOOK_SECRET } from "../../helpers/network/webhook-receiver.ts";

const reasonOf = ({ failure }: Outcome) => failure && faultText(failure.fault);
const post = (url: string, clock = createMovedClock(Date.parse("2027-01-05T10:00:00Z"))) =>
  sendPost(
    { url, headers: { "content-type": "application/json" }, body: '{"text":"Köln"}' },
    10_000,
    clock,
    new AbortController().signal,
  );

it("posts JSON with its length, and with the credentials of the URL", async () => {
  const receiver = await startReceiver();
  let headers = {};
  receiver.answer = (response, request) => {
    headers = request.headers;
    response.end("ok");
  };
  expect(await post(receiver.url.replace("//", "//me:p%40ss@"))).toEqual({ answer: { status: 200, text: "ok" } });
  expect(receiver.messages).toEqual([{ text: "Köln" }]);
  expect(headers).toMatchObject({
    "content-type": "application/json",
    "content-length": "16",
    authorization: `Basic ${btoa("me:p@ss")}`,
  });
});

it("posts over HTTPS only to a receiver whose certificate is trusted and names its host", async () => {
  const trusted = createTlsIdentity(["127.0.0.1"]);
  const misnamed = createTlsIdentity(["127.0.0.9"]);
  const unknown = createTlsIdentity(["127.0.0.1"]);
  const usual = getCACertificates();
  onTestFinished(() => setDefaultCACertificates(usual));
  for (const [identity, authority] of [
    [misnamed, misnamed],
    [unknown, trusted],
  ] as const) {
    setDefaultCACertificates([authority.certificate]);
    const impostor = await startReceiver(identity);
    expect(reasonOf(await post(impostor.url))).toContain("the receiver's certificate is not trusted");
    expect(impostor.messages).toEqual([]);
  }
  const receiver = await startReceiver(trusted);
  expect(await post(receiver.url)).toEqual({ answer: { status: 200, text: "ok" } });
  expect(receiver.messages).toEqual([{ text: "Köln" }]);
});

it.each([
  ["30", 30_000],
  ["Tue, 05 Jan 2027 10:02:00 GMT", 120_000],
  ["soon", undefined],
])("reads Retry-After: %s", async (header, retryAfterMs) => {
  const receiver = await startReceiver();
  receiver.answer = (response) => response.writeHead(429, { "retry-after": header }).end();
  const reason = "the receiver answered 429 Too Many Requests";
  const outcome = await post(receiver.url);
  expect(reasonOf(outcome)).toBe(reason);
  expect(outcome.failure).toMatchObject({ wasAnswered: true, retryAfterMs });
});

it("follows no redirect", async () => {
  const receiver = await startReceiver();
  const other = await startReceiver();
  receiver.answer = (response) => response.writeHead(307, { location: other.url }).end();
  expect(reasonOf(await post(receiver.url))).toContain("follows no redirects");
  expect(other.messages).toEqual([]);
});

it("gives up on a receiver that hangs, and closes the connection", async () => {
  const receiver = await startReceiver();
  let closed: Promise<unknown> | undefined;
  receiver.answer = (response) => {
    closed = once(response, "close");
  };
  const clock = createMovedClock();
  const outcome = post(receiver.url, clock);
  await until("the message has arrived", () => closed !== undefined);
  clock.pass(10_000);
  const reason = "the receiver did not answer within 10 seconds";
  expect(await outcome).toEqual({ failure: { fault: expect.anything(), wasAnswered: false } });
  expect(reasonOf(await outcome)).toBe(reason);
  await closed;
});

it("reads only the start of an endless answer, and closes the connection", async () => {
  const receiver = await startReceiver();
  let closed: Promise<unknown> | undefined;
  const pour = (response: ServerResponse): void => {
    response.write("more ".repeat(1000), (error) => error || setImmediate(pour, response));
  };
  receiver.answer = (response) => {
    closed = once(response, "close");
    pour(response);
  };
  expect(await post(receiver.url)).toEqual({ answer: { status: 200, text: "more ".repeat(40) } });
  await closed;
});

it.each<[string, (path: string) => string]>([
  ["as it is", (path) => path],
  ["percent-encoded", encodeURIComponent],
  ["in JSON", (path) => path.replaceAll("/", "\\/")],
  ["in lower case", (path) => path.toLowerCase()],
  ["shortened", (path) => path.slice(0, 20)],
])("hides the URL if the receiver quotes it %s", async (_, quote) => {
  const receiver = await startReceiver();
  receiver.answer = (response, request) =>
    response.writeHead(404, request.url).end(`Cannot POST ${quote(request.url ?? "")}`);
  const outcome = await post(`${receiver.url}?key=k3yk3y`);
  expect(outcome.answer?.text).toMatch(/^Cannot POST .*\[hidden\]/);
  expect(JSON.stringify(outcome)).not.toMatch(new RegExp(`${WEBHOOK_SECRET.slice(0, 6)}|k3yk3y`, "i"));
});

it("names no part of the URL if the connection fails", async () => {
  const receiver = await startReceiver();
  const outcomes = [
    await post(receiver.url.replace("http:", "https:")),
    await post(receiver.url.replace("//", "//%@")),
  ];
  receiver.answer = (response) => response.destroy();
  outcomes.push(await post(receiver.url));
  for (const outcome of outcomes) expect(outcome).toMatchObject({ failure: { wasAnswered: false } });
  expect(JSON.stringify(outcomes)).not.toMatch(new RegExp(`127|${WEBHOOK_SECRET}`));
});
