import { expect, test } from "vitest";
import { createLog } from "../../src/base/linux/log.ts";
import { classCountsFrom } from "../../src/base/linux/netlink/htb-counters.ts";
import { messagesFrom } from "../../src/base/linux/netlink/netlink.ts";
import { generationFrom } from "../../src/base/linux/netlink/nft-generation.ts";
import { NO_TABLE } from "../../src/kernel/reconcile/observed.ts";
import { TableWriter } from "../../src/kernel/reconcile/table-writer.ts";
import type { PlanService } from "../../src/plan/contract/plan.ts";
import { desiredFromPlan } from "../../src/plan/desired/desired-from-plan.ts";
import { type Counts, type TableParts, tableParts } from "../../src/plan/nftables/nft.ts";
import { nftDifference } from "../../src/plan/nftables/nft-difference.ts";
import { createMemoryRunner } from "../support/memory-runner.ts";
import { CONFIG, hostInfoFor, onLan, plan, routed, service } from "./support/example.ts";

const rulesetFor = (...services: PlanService[]) => {
  const of = plan(services);
  return desiredFromPlan(of, hostInfoFor(of), CONFIG).ruleset;
};
const to = (destination: string): PlanService =>
  service("svc_01CX5ZZKBKACTAV9WEVGEMMVR1", "entry", {
    routes: [{ route_id: 1, priority: 0, dest_cidr: destination }],
  });

test("equal tables have no difference", () => {
  expect(nftDifference(tableParts(rulesetFor(routed("entry"))), tableParts(rulesetFor(routed("entry"))))).toBe("");
});

test("a changed service changes only its own elements, and forgets the known flows", () => {
  const [before, after] = [to("10.71.3.0/24"), to("10.71.4.0/24")].map((one) => tableParts(rulesetFor(one)));
  if (before === undefined || after === undefined) throw new Error("two were made");
  const lines = nftDifference(before, after).split("\n");
  expect(lines.filter((line) => /^delete set .* (entry|exit)_flows[46]_/.test(line))).toHaveLength(4);
  expect(lines.filter((line) => !/_flows[46]_| (known|learn)_at_/.test(line))).toEqual([
    "delete element inet arctic entry4_d24 { 10.71.3.0 }",
    "add element inet arctic entry4_d24 { 10.71.4.0 : 0x00010012 }",
  ]);
});

test("references are deleted before their targets and created after them", () => {
  const [bare, full] = [rulesetFor(to("10.71.3.0/24")), rulesetFor(to("10.71.3.0/25"), onLan("entry"))].map((ruleset) =>
    tableParts(ruleset),
  );
  if (bare === undefined || full === undefined) throw new Error("two were made");
  const place = (text: string, line: RegExp): number => text.split("\n").findIndex((one) => line.test(one));
  const added = nftDifference(bare, full);
  expect(place(added, /^add chain .* service_2/)).toBeLessThan(place(added, /^add rule .* capture .*service_2/));
  expect(place(added, /^add map .* entry4_d25/)).toBeLessThan(place(added, /^add rule .* entry_routes .*entry4_d25/));
  const removed = nftDifference(full, bare);
  expect(place(removed, /^flush chain .* capture/)).toBeLessThan(place(removed, /^delete chain .* service_2/));
  expect(place(removed, /^flush chain .* entry_routes/)).toBeLessThan(place(removed, /^delete map .* entry4_d25/));
});

/** A kernel with a generation counter. `others` simulates a change by another program. */
function kernel() {
  let generation = 5;
  let isTouched = false;
  let readings = 0;
  const runner = createMemoryRunner((argv) => {
    if (argv[1] === "-f") generation += 1;
    return {};
  });
  const keeper = new TableWriter({
    runner,
    setCounters: () => [],
    generation: { hasTable: () => false, read: () => generation },
    readTable: () => {
      readings += 1;
      return { ...NO_TABLE, digest: isTouched ? "theirs" : "ours" };
    },
    isShared: true,
    log: createLog({ format: "json", level: "error" }),
  });
  const others = (touches: boolean): void => {
    generation += 1;
    isTouched = touches;
  };
  const listings = () => readings;
  const written = () => runner.recorded.filter(({ argv }) => argv[1] === "-f").map(({ stdin }) => stdin);
  return { keeper, others, listings, written };
}

test("an unchanged table is neither listed nor written again", async () => {
  const { keeper, listings, written } = kernel();
  await keeper.write(() => tableParts(rulesetFor(routed("entry"))));
  const before = listings();
  await keeper.write(() => tableParts(rulesetFor(routed("entry"))));
  expect(keeper.isCurrent()).toBe(true);
  expect([listings() - before, written().length]).toEqual([0, 1]);
});

test("a table that does not exist is not removed", async () => {
  const { keeper, others, written } = kernel();
  others(false);
  await keeper.remove();
  expect(written()).toEqual([]);
});

test("changes of other tables and of the data plane's own are distinguished", async () => {
  const { keeper, others, written } = kernel();
  await keeper.write(() => tableParts(rulesetFor(routed("entry"))));
  others(false);
  expect(keeper.isCurrent()).toBe(true);
  others(true);
  expect(keeper.isCurrent()).toBe(false);
  await keeper.write(() => tableParts(rulesetFor(routed("entry"))));
  expect(written().at(-1)).toContain("flush table inet arctic");
});

test("if nft refuses a change and then the whole table, the log has one refusal, even while the counters grow", async () => {
  let isRefusing = false;
  let packets = 0;
  const logged: string[] = [];
  const keeper = new TableWriter({
    runner: createMemoryRunner(() => (isRefusing ? { code: 1, stderr: "Operation not permitted" } : {})),
    setCounters: () => [],
    generation: { hasTable: () => true, read: () => undefined },
    readTable: () => ({ ...NO_TABLE, digest: "ours" }),
    isShared: true,
    log: createLog({ format: "json", level: "warn", write: (line) => logged.push(line) }),
  });
  await keeper.write(() => tableParts(rulesetFor(routed("exit"))));
  isRefusing = true;
  const growing = (counts?: Counts): TableParts => {
    packets += 1;
    return tableParts(
      rulesetFor(routed("entry")),
      counts && new Map([["original 65554", { packets, bytes: packets }]]),
    );
  };
  for (let attempt = 0; attempt < 3; attempt += 1) await expect(keeper.write(growing)).rejects.toThrow("not permitted");
  expect(logged).toHaveLength(1);
});

/** The messages follow the replies of a real Linux 6.18 kernel. */
test("the generation of nftables and the counters of HTB classes are parsed from netlink messages", () => {
  const generation = Buffer.from("24000000100a00000000000000000000000000000800010000000102", "hex");
  generation.writeUInt32LE(generation.length, 0);
  generation.writeUInt16LE((10 << 8) | 15, 4);
  expect(generationFrom(messagesFrom(generation))).toBe(258);
  const basic = Buffer.alloc(20);
  basic.set([20, 0, 1, 0], 0);
  basic.writeBigUInt64LE(12_345n, 4);
  const queue = Buffer.alloc(24);
  queue.set([24, 0, 3, 0], 0);
  queue.writeUInt32LE(17, 4 + 8);
  const statistics = Buffer.concat([Buffer.from([48, 0, 7, 0]), basic, queue]);
  const head = Buffer.alloc(36);
  head.writeUInt32LE(36 + statistics.length, 0);
  head.writeUInt16LE(40, 4);
  head.writeUInt32LE(0x1002a, 16 + 8);
  expect(classCountsFrom(messagesFrom(Buffer.concat([head, statistics])))).toEqual(
    new Map([[0x2a, { bytes: 12_345, drops: 17 }]]),
  );
  expect(classCountsFrom(messagesFrom(Buffer.from("00", "hex")))).toEqual(new Map());
});
