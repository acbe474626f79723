import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { HOST_MARK, HOST_MARK_BIT, LABEL, markText, VETH_ZONE } from "../../../src/plan/desired/mark.ts";
import {
  KEPT_STAGES,
  REPAIR_HOOK,
  STAGES,
  STEERING_HOOK,
  type Stage,
} from "../../../src/plan/gateway/ruleset/stages.ts";
import type { Chain } from "../../../src/plan/nftables/nft-objects.ts";
import { GATEWAYS, stateOfGateway } from "./gateways.ts";

const PAGE = readFileSync(new URL("../../../../../docs/reference/host-ruleset.md", import.meta.url), "utf8");
const STEPS = new Set<string>([...STAGES, ...KEPT_STAGES].flatMap(({ steps }) => steps));

/** The cells of each row in the tables below a heading, without backticks. */
function rowsBelow(heading: string): string[][] {
  const section = PAGE.split(/^## /m).find((text) => text.startsWith(`${heading}\n`)) ?? "";
  const rows = section.split("\n").filter((line) => line.startsWith("| `"));
  return rows.map((row) =>
    row
      .split("|")
      .slice(1, -1)
      .map((cell) => cell.replaceAll("`", "").trim()),
  );
}

/** The chain and every chain that it jumps to. */
function reachedFrom(name: string, chains: readonly Chain[]): Chain[] {
  const names = new Set([name]);
  const chainNamed = (wanted: string) => chains.find((chain) => chain.name === wanted);
  for (const reached of names)
    for (const rule of chainNamed(reached)?.rules ?? [])
      for (const [, target = ""] of rule.matchAll(/(?:jump|goto) (\w+)/g)) names.add(target);
  return [...names].flatMap((one) => chainNamed(one) ?? []);
}

test("the chains of each hook have rising priorities, so their order is defined", () => {
  for (const stages of [STAGES, KEPT_STAGES].flatMap((all) => [
    ...Map.groupBy<string, Stage>(all, ({ hook }) => hook).values(),
  ])) {
    const priorities = stages.map(({ priority }) => priority);
    expect(priorities).toEqual([...new Set(priorities)].sort((a, b) => a - b));
  }
  const places = [...STAGES, STEERING_HOOK, REPAIR_HOOK].map(({ hook, priority }) => `${hook} ${priority}`);
  expect(places).toEqual([...new Set(places)]);
});

test("all marks have the bit by which other packets skip Arctic's rules", () => {
  expect(Object.values(HOST_MARK).filter((mark) => (mark & HOST_MARK_BIT) === 0)).toEqual([]);
});

test("a router's own traffic passes six base chains and five routing rules of a gateway with networks and rules", () => {
  const { host, returnPath } = stateOfGateway(GATEWAYS["networks-and-rules"]);
  const passed = [...(host.table?.().chains ?? []), ...(returnPath?.chains ?? [])].filter(
    ({ hook }) => hook?.type === "filter" && ["prerouting", "forward", "postrouting"].includes(hook.hook),
  );
  expect(passed).toHaveLength(6);
  const skipped = ({ priority }: { priority: number }) => (priority > 898 && priority < 902) || priority > 32766;
  expect(host.rules.filter((rule) => rule.family === 4 && !skipped(rule))).toHaveLength(5);
});

test("no two marks or labels have the same number", () => {
  for (const numbers of [Object.values(HOST_MARK), Object.values(LABEL)])
    expect(numbers).toEqual([...new Set<number>(numbers)]);
});

const tables = Object.entries(GATEWAYS).flatMap(([name, gateway]) => {
  const { host, inner, returnPath } = stateOfGateway(gateway);
  // Without an inner namespace, the host's table also has the inner chains.
  const own = inner === undefined ? [] : [{ name, chains: host.table?.().chains ?? [] }];
  return returnPath === undefined ? own : [...own, { name: `${name}, kept`, chains: returnPath.chains }];
});

describe.each(tables)("in the table of the gateway $name", ({ chains }) => {
  const stages = chains.filter(({ hook }) => hook !== undefined);

  test("each base chain is a stage, and no two features declare the same chain", () => {
    expect([...STAGES, ...KEPT_STAGES].map(({ name }) => name)).toEqual(
      expect.arrayContaining(stages.map(({ name }) => name)),
    );
    const names = chains.map(({ name }) => name);
    expect(names).toEqual([...new Set(names)]);
  });

  test("only the last step of a stage accepts, so no step is skipped", () => {
    const earlySteps = STAGES.flatMap(({ steps }) => steps.slice(0, -1));
    const accepting = earlySteps.filter((name) =>
      reachedFrom(name, chains).some(({ rules }) => rules.some((rule) => /\baccept\b/.test(rule))),
    );
    expect(accepting).toEqual([]);
  });
});

describe("docs/reference/host-ruleset.md", () => {
  test("lists each stage with its hook, priority and steps, in their order", () => {
    expect(rowsBelow("Stages")).toEqual(
      STAGES.map(({ name, type, priority, steps }) => [name, type, `${priority}`, steps.join(", ")]),
    );
  });

  test("explains each step", () => {
    expect(
      rowsBelow("Steps")
        .flatMap(([names = ""]) => names.split(", "))
        .sort(),
    ).toEqual([...STEPS].sort());
  });

  test("lists each mark, label and zone", () => {
    const expected = [
      ...Object.entries(HOST_MARK).map(([name, mark]) => [markText(mark), name]),
      ...Object.entries(LABEL).map(([name, bit]) => [`${bit}`, name]),
    ];
    expect(rowsBelow("Marks, labels and zones").map((row) => row.slice(0, 2))).toEqual(expected);
    expect(PAGE).toContain(`zone ${VETH_ZONE}`);
  });
});
