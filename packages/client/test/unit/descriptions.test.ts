import { expect, test } from "vitest";
import { dismissalStatements } from "../../src/signing/statements.ts";

test.each([
  ["network", { cidr: "10.1.0.0/24", peer_ids: ["peer_1"], groups: [], masquerade: false }],
  ["device", { peer_id: "peer_1", public_key: "key", address: "10.213.0.9", groups: [] }],
  ["rule", { from: ["shop"], to: ["hq"] }],
] as const)("signing a %s again keeps its description, outside of the value", (type, value) => {
  const [statement] = dismissalStatements(`${type}:one`, { ...value, description: "Lyon" });
  expect(statement).toEqual({ subject: `${type}:one`, value, notes: { about: { description: "Lyon" } } });
});
