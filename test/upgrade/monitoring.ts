/** Checks that the monitoring commands work in a mixed cluster, and name the gateways that are too old to answer. */

import { arcticOn } from "@arctic/testkit/cluster/operator.ts";
import type { MixedCluster } from "./device.ts";
import type { Host } from "./released-cluster.ts";

const PARTIAL_RESULT = 6;

export async function expectMonitoringBesideRelease({ world, old, upgraded }: MixedCluster): Promise<undefined> {
  const arctic = arcticOn(world, "backbone");
  const expectAnswer = async (agent: Host, line: string, code: number, wanted: RegExp): Promise<void> => {
    const result = await arctic.finish(...line.split(" "), "--url", `https://${agent.address}`);
    const output = result.stdout + result.stderr;
    if (result.code !== code || !wanted.test(output))
      throw new Error(
        `arctic ${line} at ${agent.name}: expected exit ${code} and ${wanted}, got ${result.code}\n${output}`,
      );
  };
  const isOutdated = new RegExp(`${old.name}.*older release`);
  for (const agent of [upgraded, old]) {
    await expectAnswer(agent, "top", PARTIAL_RESULT, isOutdated);
    await expectAnswer(agent, "flows --since 1h", PARTIAL_RESULT, isOutdated);
    await expectAnswer(agent, `peers get ${old.name} --since 1h`, 0, new RegExp(`${old.name}.*upgrade`));
    await expectAnswer(agent, "status", 0, new RegExp(`${old.name} +up`));
  }
  await expectAnswer(upgraded, `top --peer ${upgraded.name} --json`, 0, /"state": "answered"/);
}
