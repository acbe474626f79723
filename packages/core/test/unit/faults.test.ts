import { readdirSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { type Fault, fault, faultKey, faultText } from "../../src/faults.ts";

test("a fault is a code and its facts, and its table writes the sentence", () => {
  const found = fault("link_down", { cause: "no_carrier", link: "lan0" });
  expect(found).toEqual({ code: "link_down", facts: { cause: "no_carrier", link: "lan0" } });
  expect(faultText(found)).toBe("lan0, the interface to its network, has no carrier: check its cable or switch");
  expect(fault("no_bbr")).toEqual({ code: "no_bbr", facts: {} });
});

test("wrong facts do not compile", () => {
  // @ts-expect-error: the code is unknown.
  fault("disk_high", { free_mib: "3" });
  // @ts-expect-error: the facts are missing.
  fault("disk_low");
  // @ts-expect-error: the fact is misspelt.
  fault("disk_low", { free_mb: "3" });
  // @ts-expect-error: the code has no such fact.
  fault("disk_low", { free_mib: "3", link: "lan0" });
  // @ts-expect-error: the code has no facts.
  fault("no_bbr", { link: "lan0" });
  // @ts-expect-error: facts are strings.
  fault("disk_low", { free_mib: 3 });
  // @ts-expect-error: the cause is missing.
  fault("link_down", { link: "lan0" });
  // @ts-expect-error: the cause is unknown.
  fault("link_down", { cause: "flooded", link: "lan0" });
  // @ts-expect-error: this cause also needs `error`.
  fault("no_link", { cause: "dial_failed", peer_name: "b" });
  // @ts-expect-error: `error` belongs to another cause.
  fault("no_link", { cause: "no_answer", peer_name: "b", error: "refused" });
});

describe("a fault from another release", () => {
  test.each<[string, string, Fault["facts"]]>([
    ["an unknown code", "disk_on_fire", {}],
    ["a code that every object inherits", "constructor", {}],
    ["no cause", "link_down", { link: "lan0" }],
    ["an unknown cause", "link_down", { cause: "flooded", link: "lan0" }],
    ["a cause that every object inherits", "link_down", { cause: "toString" }],
    ["no facts", "disk_low", {}],
    ["a missing fact", "no_link", { cause: "dial_failed", peer_name: "b" }],
    ["a missing fact that the sentence transforms", "firewall_drops", { cause: "service" }],
    ["an unknown value", "capability_missing", { capability: "CAP_BPF" }],
  ])("with %s is rendered as its detail, or else as its code", (_, code, facts) => {
    expect(faultText({ code, facts: { ...facts, detail: "its own sentence" } })).toBe("its own sentence");
    expect(faultText({ code, facts })).toBe(code);
  });

  test("with all the facts is rendered from the table, whatever else it has", () => {
    const facts = { cause: "no_answer", peer_name: "b", attempts: "3", detail: "its own sentence" };
    expect(faultText({ code: "no_link", facts })).toBe("no link to b: no answer yet");
  });
});

test("a fault's key depends on its code and its facts, but not on their order", () => {
  const key = faultKey(fault("link_down", { cause: "disabled", link: "lan0" }));
  expect(faultKey(fault("link_down", { link: "lan0", cause: "disabled" }))).toBe(key);
  expect(faultKey(fault("link_down", { cause: "disabled", link: "lan1" }))).not.toBe(key);
  expect(faultKey(fault("uplink_unusable", { cause: "disabled", link: "lan0" }))).not.toBe(key);
});

test("no code is in two tables", async () => {
  const folder = new URL("../../src/faults/", import.meta.url);
  const modules: object[] = await Promise.all(readdirSync(folder).map((file) => import(new URL(file, folder).href)));
  const tables = modules.flatMap(Object.entries).filter(([name]) => name.endsWith("_FAULTS"));
  const codes = tables.flatMap(([, table]) => Object.keys(table));
  expect(codes).toContain("no_link");
  expect(codes.filter((code, at) => codes.indexOf(code) !== at)).toEqual([]);
});
