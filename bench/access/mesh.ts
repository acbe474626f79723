import { setTimeout as sleep } from "node:timers/promises";
import type { World } from "@arctic/testkit/hosts/world.ts";
import { probe } from "@arctic/testkit/probes/probes.ts";
import { limited, median, type Row } from "../support/report.ts";
import { PORTS, type Site, withSites } from "./sites.ts";

/**
 * Runs real sites, each with an agent, a data plane and a machine in its LAN. One compose file joins them in a mesh.
 */

const CHANGES = 5;

export async function meshRows(count: number): Promise<Row[]> {
  return withSites(count, [], async ({ world, sites, arctic, found }) => {
    const numbers = sites.map((_, at) => at + 1);
    const lines = composeLines(numbers);
    await found(lines);
    let silent = await wrongDirections(world, numbers, 7000);
    for (let tries = 0; silent > 0 && tries < 10; tries += 1) silent = await wrongDirections(world, numbers, 7000);
    const changedMs: number[] = [];
    for (let change = 1; change <= CHANGES; change += 1) {
      const port = 7000 + (change % 2);
      const command = () => arctic("access", "update", "mesh", "--ports", `tcp/${port},udp/${port}`);
      changedMs.push((await Promise.all([untilInForce(sites), command()]))[0]);
    }
    silent += await wrongDirections(world, numbers, 7000 + (CHANGES % 2));
    return [
      limited(`the compose file for a mesh of ${count} sites`, "lines", lines.length, 59),
      limited(`directions that do not behave as the rule says, out of ${count * (count - 1)}`, "", silent, 0),
      limited("a changed rule is in force everywhere", "ms", median(changedMs), 2000),
    ];
  });
}

function composeLines(numbers: readonly number[]): string[] {
  return [
    "version: v1",
    "peers:",
    ...numbers.map((number) => `  - { name: site${number}, address: 10.70.0.${number} }`),
    "networks:",
    ...numbers.map((number) => `  - { name: lan${number}, cidr: 10.71.${number}.0/24, peer: site${number} }`),
    "access:",
    "  - { name: mesh, from: all, to: all, ports: [tcp/7000, udp/7000] }",
  ];
}

/** Finds the directions in which TCP or UDP fails to reach the allowed port, or reaches a different port. */
async function wrongDirections(world: World<string>, numbers: readonly number[], open: number): Promise<number> {
  let wrong = 0;
  for (const from of numbers) {
    const directions = numbers.filter((to) => to !== from).map((to) => `10.71.${from}.2 10.71.${to}.2`);
    const tried = (ends: string, ports: readonly number[]) =>
      ports.flatMap((port) => [`${ends} tcp/${port}`, `${ends} udp/${port}`]);
    const [all, expected] = [PORTS, [open]].map((ports) => directions.flatMap((ends) => tried(ends, ports)));
    const seen = await probe(world, `lan${from}`, all ?? [], expected ?? []);
    wrong += directions.filter(
      (ends) =>
        tried(ends, PORTS)
          .filter((one) => one in seen)
          .join() !== tried(ends, [open]).join(),
    ).length;
  }
  return wrong;
}

/** The time from the moment an agent has stored the next rule until every data plane has applied a new plan. */
async function untilInForce(sites: readonly Site[]): Promise<number> {
  const marks = sites.map(({ agent }) => ({ agent, from: agent.output().length }));
  const hasLogged =
    (event: string) =>
    ({ agent, from }: (typeof marks)[number]) =>
      agent.output().includes(event, from);
  const until = async (isDone: () => boolean): Promise<number> => {
    for (const endsAt = performance.now() + 60_000; !isDone(); await sleep(10))
      if (performance.now() > endsAt) throw new Error("the changed rule did not arrive within a minute");
    return performance.now();
  };
  const storedAt = await until(() => marks.some(hasLogged("audit.put_rule")));
  return (await until(() => marks.every(hasLogged("dataplane.plan_applied")))) - storedAt;
}
