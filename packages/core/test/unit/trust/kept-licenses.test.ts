import { admissionOf, licenseOf, NOW, operatorOf } from "@arctic/testkit/core/fixtures.ts";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { DAY_MS, rfc3339FromMs } from "../../../src/base/time.ts";
import { base64urlFromBytes } from "../../../src/encoding/base64url.ts";
import { keptBeside, predecessorsAfter, withKept } from "../../../src/license/kept-licenses.ts";
import { type License, operatorsOf } from "../../../src/license/license.ts";
import { clusterOf, worldOf } from "../../support/world.ts";

const OPERATORS = ["first", "second", "third"].map((name) => operatorOf(name));
const [FIRST, SECOND] = OPERATORS as [(typeof OPERATORS)[0], (typeof OPERATORS)[0]];
const minute = (number: number) => rfc3339FromMs(NOW - DAY_MS + 60_000 * number);
const ORIGINAL = licenseOf({ issued_at: minute(0) });

function renewal(old: License, number: number, { clientId, publicKey }: typeof FIRST, more = {}): License {
  return licenseOf({
    issued_at: minute(number),
    renews: predecessorsAfter(old),
    operator: { client_id: clientId, public_key: base64urlFromBytes(publicKey) },
    former_operators: operatorsOf(old),
    ...more,
  });
}

it("every member obeys the operator of a license that a later renewal has missed, even after a restart", () => {
  const { network, alice, bob, carol } = clusterOf({ alice: {}, bob: {}, carol: {} });
  network.feed(alice, { type: "license", document: renewal(ORIGINAL, 1, FIRST) });
  network.feed(alice, { type: "license", document: renewal(ORIGINAL, 2, SECOND) });
  carol.restart(network.now);
  for (const { node } of [alice, bob, carol]) {
    expect(node.cluster.license.issued_at).toBe(minute(2));
    expect(node.cluster.clients.get(FIRST.clientId)?.madeBy).toBe(SECOND.clientId);
  }
});

it("the kept licenses do not depend on the order of their arrival", async () => {
  const first = renewal(ORIGINAL, 1, FIRST);
  const others = [ORIGINAL, first, renewal(first, 3, OPERATORS[2] ?? FIRST), renewal(ORIGINAL, 2, FIRST)];
  const current = renewal(ORIGINAL, 4, SECOND);
  await fc.assert(
    fc.property(fc.shuffledSubarray(others, { minLength: others.length }), (order) => {
      let kept: License[] = [];
      for (const one of order) kept = keptBeside(current, [...kept, one]);
      expect(kept).toEqual([others[2]]);
    }),
  );
});

it("the earlier of two revocations counts, unless the later license has renewed the other", () => {
  const endsAt = (number: number) => ({ ends: [{ id: FIRST.clientId, decisions_until: minute(number) }] });
  const strict = renewal(ORIGINAL, 5, SECOND, endsAt(1));
  expect(withKept(renewal(ORIGINAL, 6, SECOND, endsAt(4)), [strict]).ends).toEqual(endsAt(1).ends);
  expect(withKept(renewal(strict, 6, SECOND, endsAt(4)), [strict]).ends).toEqual(endsAt(4).ends);
});

it("an old license brings back no operator that a license without predecessors has dropped", () => {
  const stolen = renewal(ORIGINAL, 1, FIRST);
  const dropping = licenseOf({ issued_at: minute(2) });
  expect([keptBeside(dropping, [stolen]), keptBeside(renewal(dropping, 3, SECOND), [stolen])]).toEqual([[], []]);
});

it("a successor's admission counts even if a member sees it days later", () => {
  const { network, alice, bob } = worldOf({ alice: {}, bob: {} });
  const records = [admissionOf(FIRST, bob.id, network.now - 3 * DAY_MS)];
  network.feed(alice, { type: "shown", licenses: [], records });
  expect(alice.node.peers.isMember(bob.id)).toBe(false);
  network.feed(alice, { type: "shown", licenses: [renewal(ORIGINAL, 1, FIRST)], records });
  expect(alice.node.peers.isMember(bob.id)).toBe(true);
});
