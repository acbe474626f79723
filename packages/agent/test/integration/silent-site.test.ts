import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loopbackEnvironment, startAgentProcess } from "@arctic/testkit/agents/agent-process.ts";
import { until } from "@arctic/testkit/agents/agents.ts";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { expect, onTestFinished, test } from "vitest";

test("a rename is refused in the seconds before a silent site counts as down", async () => {
  const directory = mkdtempSync(join(tmpdir(), "arctic-silent-"));
  const authority = createAuthority();
  onTestFinished(() => {
    authority.remove();
    rmSync(directory, { recursive: true, force: true });
  });
  const license = authority.issue();
  const start = async (name: string) => {
    const environment = loopbackEnvironment(join(directory, name), authority.rootsPath, 0);
    const agent = await startAgentProcess({ environment });
    onTestFinished(async () => void (await agent.end("SIGKILL")));
    const addresses = [`127.0.0.1:${agent.port}`];
    return { ...agent, made: await agent.client().bootstrap({ license, name, addresses, accept_anybody: true }) };
  };
  const [hq, north] = await Promise.all([start("hq"), start("north")]);
  const client = hq.client({ type: "credentials", clientId: hq.made.client_id, clientSecret: hq.made.client_secret });
  onTestFinished(() => client.close());
  await client.addPeer({ address: `127.0.0.1:${north.port}` });
  await until("north is a member", async () => (await client.allPeers()).length === 2);
  await client.putNetwork("office", { cidr: "10.1.0.0/24", peer_ids: [hq.made.peer_id] });
  await client.putNetwork("lab", { cidr: "10.2.0.0/24", peer_ids: [north.made.peer_id] });
  const value = { from: ["office"], to: ["lab"] };
  await client.putRule("first", value);
  const rename = (former: string, name: string) =>
    client.applyChanges([
      { type: "rule", name: former, value: null },
      { type: "rule", name, value },
    ]);

  await rename("first", "second");
  north.child.kill("SIGSTOP");
  await expect(rename("second", "third")).rejects.toThrow("the site north is down");
  expect(await client.allRules()).toMatchObject([{ name: "second" }]);
});
