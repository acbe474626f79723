import { by } from "@arctic/testkit/core/fixtures.ts";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { Policy, type Subject, signPolicy } from "../../../src/access.ts";
import type { LiveRecord } from "../../../src/registry/record.ts";
import { clusterOf } from "../../support/world.ts";

const { network, alice, bob } = clusterOf({ alice: {}, bob: {} });
let now = network.now;
const sign = (subject: Subject, value: object, typed?: object) =>
  signPolicy(by(alice.operator, ++now), subject, value, typed && { typed }) as LiveRecord;
const lan = (cidr: string, { identity }: typeof alice) => ({
  cidr,
  peer_ids: [identity.peerId],
  groups: [],
  masquerade: false,
});
const base = [
  sign("network:hq", lan("10.1.0.0/24", alice)),
  sign("network:lab", lan("10.2.0.0/24", bob)),
  sign("rule:web", { from: ["lab"], to: ["hq"] }),
];
const policyOf = (records: readonly LiveRecord[]) =>
  new Policy({ cluster: alice.node.cluster, registry: { live: (kind) => (kind === "policy" ? records : []) } });
const waysIn = ({ access }: Policy) =>
  access
    .connections()
    .map((way) => [way.from, way.to].map((name) => access.select(name).networks[0]?.cidr).join(" → "));

it("keeps all traffic through renames, a reused name and a later change of the rule, whichever records have arrived", async () => {
  const later = [
    sign("name:hq", { names: ["office"] }),
    sign("rule:web", { from: ["lab"], to: ["hq"], ports: ["tcp/443"] }, { office: "hq" }),
    sign("name:lab", { names: ["hq"] }),
    sign("name:hq", { names: ["office", "lab"] }),
  ];
  await fc.assert(
    fc.property(fc.shuffledSubarray(later), (arrived) => {
      const policy = policyOf([...arrived, ...base]);
      expect(waysIn(policy)).toEqual(["10.2.0.0/24 → 10.1.0.0/24"]);
      expect(policy.networks.map(({ name, first_name = name }) => first_name)).toEqual(["hq", "lab"]);
    }),
  );
  expect(policyOf([...base, ...later]).rules).toMatchObject([{ from: ["hq"], to: ["lab"], ports: ["tcp/443"] }]);
});

it("ignores a rule whose agent has claimed that the typed name stands for another network", () => {
  const lie = sign("rule:print", { from: ["hq"], to: ["lab"] }, { printer: "lab" });
  expect(policyOf([...base, lie]).rules.map(({ name }) => name)).toEqual(["web"]);
});
