import { statementsOf } from "@arctic/client/internal";
import type { Rule } from "@arctic/core/access";
import { newIdentity } from "@arctic/testkit/agents/records.ts";
import { expect, it } from "vitest";
import { effects } from "../../src/plan/effects.ts";
import { stateOf } from "../../src/resources/state.ts";

const { peerId } = newIdentity();
const hq = { name: "hq", cidr: "10.1.0.0/24", peer_ids: [peerId], groups: [], masquerade: false };

it("the exceptions are in a record's value, and in no note", () => {
  const value = { from: ["north"], to: ["hq"], except: ["accounting", "anna"] };
  expect(statementsOf({ type: "rule", name: "most", value }, { excepted_servers: ["accounting"] })).toEqual([
    { subject: "rule:most", value: { ...value, except: ["server:accounting", "anna"] }, notes: undefined },
  ]);
});

it.each([
  ["contractors", "people in staff and contractors"],
  [`ann-${"a".repeat(24)}.person`, `ann-${"a".repeat(24)}.person`],
])("a preview lists the people who gain access if a rule loses the exception %s", (exception, who) => {
  const state = (except?: Rule["except"]) =>
    stateOf(
      { networks: [hq], rules: [{ name: "work", from: ["staff"], to: ["hq"], except }] },
      { delegated_groups: ["staff", "contractors"] },
    );
  expect(effects(state([exception]), state(), { now: 0 }).opens).toEqual([`${who} → hq (10.1.0.0/24): all ports`]);
});
