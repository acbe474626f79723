import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { wireguardPublicKey } from "@arctic/core/access";
import { startLoopbackCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { reportWith, startScriptedDataplane } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { expect, it, onTestFinished } from "vitest";

it("adds a device to a gateway whose data plane answers only after the request", async () => {
  const folder = mkdtempSync(join(tmpdir(), "arctic-sockets-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const dataplaneSocket = join(folder, "late.sock");
  const cluster = await startLoopbackCluster(1, undefined, () => ({ dataplaneSocket }));
  onTestFinished(() => cluster.remove());
  const { client, made } = cluster.at(0);

  const device = { peer_id: made.peer_id, public_key: wireguardPublicKey(Buffer.alloc(32, 7)) };
  const startLate = async () => {
    await sleep(300);
    const dataplane = startScriptedDataplane(dataplaneSocket, reportWith([]));
    dataplane.devicePort = 51_820;
    onTestFinished(() => dataplane.close());
  };
  const [added] = await Promise.all([client.putDevice("laptop", device), startLate()]);

  expect(added).toMatchObject({ name: "laptop", ...device });
});
