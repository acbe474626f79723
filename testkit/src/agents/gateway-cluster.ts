import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { GatewayReport } from "@arctic/dataplane";
import { type ScriptedDataplane, startScriptedDataplane } from "../doubles/scripted-dataplane.ts";
import { until } from "./agents.ts";
import { startLoopbackCluster, type TestCluster } from "./loopback-cluster.ts";

export interface GatewayCluster extends TestCluster {
  dataplane(index: number): ScriptedDataplane;
}

/** Starts one real agent per report, each with a scripted data plane that returns that report. */
export async function startGatewayCluster(reports: readonly GatewayReport[]): Promise<GatewayCluster> {
  const folder = mkdtempSync(join(tmpdir(), "arctic-sockets-"));
  const pathOf = (index: number) => join(folder, `${index}.sock`);
  const dataplanes = reports.map((report, index) => startScriptedDataplane(pathOf(index), report));
  const cluster = await startLoopbackCluster(reports.length, undefined, (index) => ({
    dataplaneSocket: pathOf(index),
  }));
  await until("all have a data plane", async () =>
    (await cluster.at(0).client.allPeers()).every((one) => one.has_dataplane),
  );
  return {
    ...cluster,
    dataplane: (index) => dataplanes[index] as ScriptedDataplane,
    remove: async () => {
      await cluster.remove();
      for (const dataplane of dataplanes) dataplane.close();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
