import { NOW, versionOf } from "@arctic/testkit/core/fixtures.ts";
import { expect, it } from "vitest";
import { memberLink } from "../../support/member-link.ts";

it("an offered decision is wanted if its version is lower, and then replaces the stored one", () => {
  const { alice, link, operator } = memberLink();
  const offer = (version: number) => {
    const before = link.heard.length;
    link.say({ type: "offer", entries: [["admission", operator.keyId, alice.peerId, version]] });
    return link.heard.slice(before).filter(({ type }) => type === "want");
  };
  expect(offer(versionOf(NOW))).toEqual([]);
  expect(offer(1)).toEqual([{ type: "want", keys: [["admission", operator.keyId, alice.peerId]] }]);
});
