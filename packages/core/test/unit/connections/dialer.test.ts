import { admissionOf, identityOf, NOW, peerBody, recordOf } from "@arctic/testkit/core/fixtures.ts";
import { expect, it } from "vitest";
import type { Effect } from "../../../src/index.ts";
import { memberLink } from "../../support/member-link.ts";

const ADDRESSES = ["192.0.2.1:8080", "198.51.100.1:8080"];

it("tries the other address of a peer although the host asks for new dials all the time", () => {
  const { bob, link, operator } = memberLink({});
  const carol = identityOf("carol");
  const { effects } = link.push(
    admissionOf(operator, carol.peerId),
    recordOf(carol, "peer", carol.peerId, { body: peerBody("carol", { addresses: ADDRESSES }) }),
  );
  const dials = (some: readonly Effect[]) => some.filter((effect) => effect.type === "dial");
  const seen = dials(effects);
  for (let at = NOW, failed = 0; at < NOW + 20_000; at += 1000) {
    for (; failed < seen.length; failed += 1)
      seen.push(...dials(bob.handle({ type: "dial_failed", dial: seen[failed]?.dial ?? "", reason: "" }, at).effects));
    seen.push(...dials(bob.handle({ type: "sync" }, at).effects), ...dials(bob.handle({ type: "wake" }, at).effects));
  }
  expect(new Set(seen.map(({ address }) => address))).toEqual(new Set(ADDRESSES));
});
