import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { createLog } from "../../../src/base/linux/log.ts";
import { duplicationRules } from "../../../src/paths/repair/duplicates.ts";
import { QuickTable } from "../../../src/paths/uplinks/quick-table.ts";
import { steeringRules } from "../../../src/paths/uplinks/tunnel-steering.ts";
import { allowedRules, allowedTable } from "../../../src/plan/gateway/allowed-rules.ts";
import { STEERING_HOOK } from "../../../src/plan/gateway/ruleset/stages.ts";
import { createMemoryRunner } from "../../support/memory-runner.ts";
import { everyTableOf, GATEWAYS_AND_RELAY } from "./every-table.ts";

const IN_CONTAINER = { isInUserNamespace: true };

/**
 * Finds the rules that set anything except metadata and the MSS. The data plane lists the statements that the kernel
 * refuses, and this test lists those that it allows, so a new kind of statement fails here until someone has tried it.
 */
function headerWritesIn(text: string): string[] {
  const allowed = /\b(meta (mark|priority)|ct (mark|label|timeout|(original )?zone)|tcp option maxseg size) set /g;
  return text.split("\n").filter((line) => /\S set /.test(line.replace(allowed, "")));
}

describe.each(Object.entries(GATEWAYS_AND_RELAY))("the gateway %s in a user namespace", (_, gateway) => {
  test("writes no header field in any table", async () => {
    expect(headerWritesIn((await everyTableOf(gateway, IN_CONTAINER)).join("\n"))).toEqual([]);
  });

  test("keeps every rule that drops, refuses, translates, marks or labels a packet", async () => {
    const essential = (tables: string[]): string[] =>
      tables
        .flatMap((table) => table.split("\n"))
        .filter((line) => /drop|reject|nat ip|masq|(mark|label) set/.test(line));
    const onHost = await everyTableOf(gateway, {});
    expect(headerWritesIn(onHost.join("\n"))).not.toEqual([]);
    expect(essential(await everyTableOf(gateway, IN_CONTAINER))).toEqual(essential(onHost));
  });
});

describe("the tables of uplinks and of loss repair in a user namespace", () => {
  const steering = steeringRules({
    tunnelPort: 51_840,
    uplinks: ["wan0", "wan1"],
    sources: [{ to: { address: "198.51.100.7", port: 51_840 }, from: "203.0.113.2" }],
    evictions: [{ address: "2001:db8:1::2", to: "2001:db8:2::2" }],
  });
  const repair = duplicationRules(["198.51.100.7", "2001:db8::7"], 51_840, 1);

  test("get only the rules that write no header field", async () => {
    const runner = createMemoryRunner(() => ({}));
    const generation = { read: () => undefined, hasTable: () => undefined };
    const log = createLog({ format: "json", level: "error" });
    const table = new QuickTable({ runner, generation, log, host: IN_CONTAINER }, "quick", STEERING_HOOK);
    await new Promise<void>((resolve) => table.set([...steering, ...repair], resolve));
    const text = runner.recorded.map(({ stdin }) => stdin).join("\n");
    expect(headerWritesIn(steering.join("\n"))).toHaveLength(2);
    expect(headerWritesIn(text)).toEqual([]);
    for (const rule of repair) expect(text).toContain(rule);
  });
});

test("only known files give nft a table, so a new table cannot bypass these tests", () => {
  const cwd = join(import.meta.dirname, "../../../src");
  const loading = globSync("**/*.ts", { cwd }).filter((file) =>
    /"nft",[^\]]*"-[fi]"/.test(readFileSync(join(cwd, file), "utf8")),
  );
  expect(loading.sort()).toEqual([
    // These two only try which modules and objects the kernel has.
    "kernel/reconcile/return-path-keeper.ts",
    "kernel/reconcile/table-writer.ts",
    "monitoring/diagnose/kernel-modules.ts",
    "paths/uplinks/quick-table.ts",
    "plan/nftables/udp-timeouts.ts",
  ]);
});

test.each([
  "ip dscp set cs1",
  "tcp dport 80 ip6 flowlabel set 1",
  "meta l4proto udp th dport set 53 accept",
  "ether daddr set 02:00:00:00:00:01",
  "@nh,64,8 set 9",
])("a new rule such as `%s` is left out in a user namespace", (rule) => {
  expect(allowedRules([rule, "drop"], IN_CONTAINER)).toEqual(["drop"]);
  expect(allowedRules([rule, "drop"], {})).toEqual([rule, "drop"]);
});

test("a chain goes with its last effective rule, and so do the rules that lead to it", () => {
  const chains = [
    { name: "first", rules: ["jump choice", "jump guard", "jump counting", "jump empty"] },
    { name: "choice", rules: ["ip ttl > 1 return", "ip ttl vmap { 1 : goto write }"] },
    { name: "write", rules: ["ip ttl set 2"] },
    { name: "guard", rules: ["ip ttl set 2", "drop"] },
    { name: "counting", rules: ["ip ttl set 2", "update @seen { ip saddr } return"] },
    { name: "empty", rules: [] },
  ];
  expect(allowedTable({ sets: [], chains }, IN_CONTAINER).chains).toEqual([
    { name: "first", rules: ["jump guard", "jump counting", "jump empty"] },
    { name: "guard", rules: ["drop"] },
    { name: "counting", rules: ["update @seen { ip saddr } return"] },
    { name: "empty", rules: [] },
  ]);
});
