import { setTimeout as sleep } from "node:timers/promises";
import { until } from "@arctic/testkit/agents/agents.ts";
import { startOffice } from "@arctic/testkit/cli/office.ts";
import { expect, onTestFinished, test } from "vitest";

/** A branch counts a host that has just joined as down for about this long. */
const SUSPECTED_MS = 2_000;

test("a host that stays down cannot take over, but a host that is down only for a moment can", async () => {
  const { cluster, client, founder, remove } = await startOffice(3);
  onTestFinished(remove);
  const heir = cluster.at(2);
  for (const { agent, made } of [cluster.at(1), heir]) {
    await agent.agent.stop();
    await until("the host counts as down", async () => (await client.getPeer(made.peer_id)).is_down);
  }
  const line = "peers replace peer-1 --with peer-2 --yes";
  expect(await founder.run(line)).toMatchObject({ code: 2, stderr: expect.stringContaining("it is down") });

  const replacing = founder.json(line);
  await sleep(SUSPECTED_MS);
  await heir.agent.restart();
  expect(await replacing).toMatchObject({ peer_id: heir.made.peer_id });
});
