import { statementsOf } from "@arctic/client/internal";
import { LEVEL, Policy, type Rule } from "@arctic/core/access";
import { newClusterId, newIdentity } from "@arctic/testkit/agents/records.ts";
import { expect, it } from "vitest";
import { planRules } from "../../src/changes/networks.ts";
import type { ChangeScene } from "../../src/changes/planned.ts";
import { effects } from "../../src/plan/effects.ts";
import { stateOf } from "../../src/resources/state.ts";

const { peerId } = newIdentity();
const hq = { name: "hq", cidr: "10.1.0.0/24", peer_ids: [peerId], groups: [], masquerade: false };

it("a rule gets no exception while a member runs 0.8", () => {
  const policy = new Policy({ registry: { live: () => [] }, cluster: { id: newClusterId(), clients: {} as never } });
  const plan = (body: object, except: string[]) => {
    const peer = { policy, otherAgents: () => [{ peerId }], bodyOf: () => body, nameOf: () => "lyon" };
    const change = {
      type: "rule",
      name: "most",
      value: { from: ["all"], to: ["all"], except },
      conditions: {},
    } as const;
    return planRules({ peer, policy } as unknown as ChangeScene, [change as never], [], [])[0]?.after?.except;
  };
  const released = { features: ["host-ids"] };
  expect(() => plan(released, ["hq"])).toThrow("which 0.8 cannot enforce: first upgrade lyon");
  expect(plan(released, [])).toBeUndefined();
  expect(plan({ ...released, level: LEVEL }, ["hq"])).toEqual(["hq"]);
});

// A 0.8 peer ignores an unknown note, and keeps a rule's previous version if it cannot verify the note `typed`.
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
