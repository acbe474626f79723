import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { problemsOf } from "@arctic/controlplane";
import type { Notice } from "@arctic/core";
import { bootstrapped, clientOf, startTestAgent, until } from "@arctic/testkit/agents/agents.ts";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { startLoopbackCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { runArctic } from "@arctic/testkit/cli/arctic.ts";
import { createMovedClock } from "@arctic/testkit/doubles/moved-clock.ts";
import { expect, it, onTestFinished } from "vitest";
import { STATE_REPORT } from "../../../../controlplane/src/records/state-report.ts";
import { notificationsPath } from "../../../src/storage/state/agent-files.ts";
import { startReceiver, WEBHOOK_SECRET } from "../../helpers/network/webhook-receiver.ts";

/**
 * Starts a real agent on a clock that the test advances. The agent has no data plane, and reports that as a problem.
 */
async function startSite(webhookUrl: string) {
  const authority = createAuthority();
  // The client signs its requests with the real time, so the agent's clock must not get far ahead.
  const clock = createMovedClock(Date.now() - 120_000);
  const changedKinds: string[] = [];
  const onNotice = (notice: Notice): void => {
    if (notice.type === "applied") changedKinds.push(...notice.records.map(({ kind }) => kind));
  };
  const test = await startTestAgent(
    authority.rootsPath,
    { webhookUrl, heartbeatEveryMs: 3_600_000 },
    { clock, onNotice },
  );
  const client = clientOf(test, await bootstrapped(test, authority.issue(), "hq"));
  onTestFinished(async () => {
    client.close();
    await test.remove();
    authority.remove();
  });
  const logged = (event: string, count = 1) =>
    until(event, () => test.logLines.filter((line) => line.includes(`"${event}"`)).length >= count);
  return { test, clock, client, logged, changedKinds };
}

it("posts a problem once, even across a restart", async () => {
  const receiver = await startReceiver();
  const { test, clock, client, logged } = await startSite(receiver.url);
  clock.pass(75_000);
  await logged("webhook.delivered");
  expect(receiver.messages).toMatchObject([{ site: { name: "hq" }, text: expect.stringContaining("no data plane") }]);
  expect(receiver.messages[0]?.events).toContainEqual(
    expect.objectContaining({ status: "started", code: "no_dataplane" }),
  );
  await test.restart();
  clock.pass(80_000);
  await client.testWebhook();
  expect(receiver.messages.map(({ is_test }) => is_test)).toEqual([false, true]);
});

it("repeats a message after a restart if its answer had not arrived", async () => {
  const receiver = await startReceiver();
  const { test, clock, logged } = await startSite(receiver.url);
  receiver.answer = () => undefined;
  clock.pass(75_000);
  await until("the message has arrived", () => receiver.messages.length === 1);
  // Simulate kill -9, which leaves the file as it was during the post.
  const path = notificationsPath(test.config.stateDir);
  const duringPost = readFileSync(path);
  receiver.answer = (response) => response.end();
  await test.restart(() => writeFileSync(path, duringPost));
  await logged("webhook.delivered");
  expect(receiver.messages[1]).toEqual(receiver.messages[0]);
});

it("notifies although its state file is damaged and cannot be written", async () => {
  const receiver = await startReceiver();
  const { test, clock, logged } = await startSite(receiver.url);
  const path = notificationsPath(test.config.stateDir);
  await test.restart(() => {
    writeFileSync(path, '{"format":1,"op', { mode: 0o600 });
    mkdirSync(`${path}.new`);
  });
  clock.pass(75_000);
  for (const event of ["storage.file_damaged", "webhook.state_not_saved", "webhook.delivered"]) await logged(event);
  expect(receiver.messages).toHaveLength(1);
});

it("reports a failing webhook without its URL, and delivers to the URL of a reload", async () => {
  const broken = await startReceiver();
  broken.answer = (response, request) => response.writeHead(404).end(`Cannot POST ${request.url}`);
  const { test, clock, client, logged, changedKinds } = await startSite(broken.url);
  const texts = async () =>
    problemsOf({ peers: await client.allPeers(), networks: [], rules: [], services: [] }).map(({ text }) => text);
  clock.pass(75_000);
  await logged("webhook.failed");
  clock.pass(5_000);
  await logged("webhook.failed", 2);
  expect(await texts()).toContainEqual(expect.stringMatching(/^hq: .*webhook.*404 Not Found/));
  // The other peers learn of it from this peer's state report.
  changedKinds.length = 0;
  clock.pass(1_000);
  expect(changedKinds).toContain(STATE_REPORT);

  const { stateDir } = test.config;
  const visible = [
    await client.testWebhook(),
    await client.getReport("texts"),
    await client.getMetrics(),
    test.logLines,
    readdirSync(stateDir).map((name) => readFileSync(join(stateDir, name), "latin1")),
  ];
  expect(JSON.stringify(visible).includes(WEBHOOK_SECRET)).toBe(false);

  const working = await startReceiver();
  test.agent.reload({ ...test.config, webhookUrl: working.url });
  await logged("webhook.delivered");
  expect(working.messages).toEqual([broken.messages[0]]);
  expect((await texts()).join()).not.toContain("webhook");
});

it("arctic notifications test reports the answer of any peer's receiver", async () => {
  const receiver = await startReceiver();
  const cluster = await startLoopbackCluster(2, undefined, (index) =>
    index === 1 ? { webhookUrl: receiver.url } : {},
  );
  onTestFinished(cluster.remove);
  const { agent, made, client } = cluster.at(0);
  const { cluster_id } = await client.getIdentity();
  const { customer_id } = cluster.license;
  const { peer_id, client_id, client_secret } = made;
  const tls_fingerprint = agent.agent.status().tlsFingerprint;
  const peers = [{ peer_id, name: "peer-0", endpoints: [`https://${agent.address()}`], tls_fingerprint }];
  const clusters = { test: { cluster_id, customer_id, client_id, client_secret, peers } };
  const config = join(agent.config.stateDir, "cli.yaml");
  writeFileSync(config, JSON.stringify({ current_cluster: "test", clusters }), { mode: 0o600 });
  const run = (...args: string[]) =>
    runArctic(["notifications", "test", "--config", config, "--timeout", "45", ...args]);

  expect(await run()).toMatchObject({ code: 1, stderr: expect.stringContaining("peer-0 has no webhook") });
  expect(await run("--peer", "peer-1")).toMatchObject({
    code: 0,
    stdout: "peer-1 delivered a test message: the receiver answered 200.\nAnswer: ok\n",
  });
  expect(receiver.messages).toContainEqual(expect.objectContaining({ is_test: true, events: [] }));
  receiver.answer = (response) => response.writeHead(403).end("invalid_token");
  expect(await run("--peer", "peer-1")).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/could not deliver.*403 Forbidden.*\nAnswer: invalid_token/),
  });
});
