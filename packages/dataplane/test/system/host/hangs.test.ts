import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startCarryingPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

describeUnlessMissing(await missingForWorld(), "a data plane's child processes", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startCarryingPair();
  });
  afterAll(() => pair?.destroy());

  const commandOf = (pid: number): string => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, "utf8");
    } catch {
      return "";
    }
  };
  const pidsOf = (host: "a" | "b", command: RegExp): number[] =>
    execFileSync("ip", ["netns", "pids", pair.world.name(host)], { encoding: "utf8" })
      .split("\n")
      .map(Number)
      .filter((pid) => command.test(commandOf(pid)));

  test("are replaced if they hang: a worker, WireGuard, and the worker of a former data plane", async () => {
    const hung = [...pidsOf("a", /worker\.[jt]s/), ...pidsOf("b", /worker\.[jt]s|^wireguard-go/)];
    expect(hung.length).toBeGreaterThanOrEqual(2);
    for (const pid of hung) process.kill(pid, "SIGSTOP");
    pair.client("a").close();
    await pair.process("a").end("SIGKILL");
    await pair.restart("a");
    await expect.poll(() => hung.filter((pid) => commandOf(pid) !== "")).toEqual([]);
    for (const protocol of ["tcp", "udp"] as const)
      await expect.poll(() => pair.ask(protocol, "10.71.3.2", 3)).toMatchObject({ outcome: "answered" });
    expect(pair.process("b").output()).toMatch(/pegasus_worker_died.*did not respond for/);
  });

  test("keep running if the reader of the log has gone", async () => {
    const { process: child } = pair.process("b");
    child.stdout?.destroy();
    const before = pidsOf("b", /worker\.[jt]s|^wireguard-go/);
    // Each plan is logged.
    await pair.apply([routed("entry")], [routed("exit")]);
    await expect.poll(() => pair.ask("udp", "10.71.3.2", 3)).toMatchObject({ outcome: "answered" });
    expect([child.exitCode, pidsOf("b", /worker\.[jt]s|^wireguard-go/)]).toEqual([null, before]);
  });
});
