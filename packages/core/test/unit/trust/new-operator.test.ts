import { admissionOf, licenseOf, NOW, operatorOf } from "@arctic/testkit/core/fixtures.ts";
import { expect, it } from "vitest";
import { DAY_MS, rfc3339FromMs } from "../../../src/base/time.ts";
import { base64urlFromBytes } from "../../../src/encoding/base64url.ts";
import { worldOf } from "../../support/world.ts";

it("the operator that a new license names adds a peer that has the old license", () => {
  const operator = operatorOf("the license's operator");
  const license = licenseOf({
    issued_at: rfc3339FromMs(NOW - DAY_MS),
    operator: { client_id: operator.clientId, public_key: base64urlFromBytes(operator.publicKey) },
  });
  const { network, alice, bob } = worldOf({ alice: { license }, bob: {} });
  const admission = admissionOf(operator, bob.id, network.now);
  network.feed(alice, { type: "join", address: bob.address, admission });
  expect(bob.node.cluster.license).toEqual(license);
  expect(bob.node.cluster.id).toBe(alice.node.cluster.id);
  expect(alice.node.peers.isMember(bob.id)).toBe(true);
  expect(bob.node.peers.isMember(alice.id)).toBe(true);
});
