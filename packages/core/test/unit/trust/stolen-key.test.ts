import { by, clusterOf, foundingOf, identityOf, NOW, operatorOf, recordOf } from "@arctic/testkit/core/fixtures.ts";
import { expect, it } from "vitest";
import { DAY_MS } from "../../../src/base/time.ts";
import type { SignedRecord } from "../../../src/registry/record.ts";
import { Authority } from "../../../src/trust/authority.ts";
import { sortedDecisions } from "../../../src/trust/decision.ts";
import { rotateKey } from "../../../src/trust/sign-decision.ts";

const founder = operatorOf("founder");
const { peerId } = identityOf("alice");

function membersBy(...decisions: readonly SignedRecord[]) {
  const cluster = clusterOf(founder);
  const authority = new Authority({
    cluster,
    license: {},
    decisions: sortedDecisions(decisions),
    left: [],
    isConsented: () => true,
  });
  return authority.members();
}

it("a rotation that ends a key years ago does not void its earlier decisions", () => {
  const thief = operatorOf("a thief", founder.clientId);
  const rotation = rotateKey(by(founder, NOW), thief, [founder.keyId], -2000 * DAY_MS);
  expect(membersBy(...foundingOf(founder, peerId), rotation)).toEqual([peerId]);
});

it("an admission whose body is not understood has no effect", () => {
  const [founding] = foundingOf(founder);
  if (founding === undefined) throw new Error("the founder's credential is missing");
  expect(membersBy(founding, recordOf(founder, "admission", peerId, { body: { of: "tomorrow" } }))).toEqual([]);
});
