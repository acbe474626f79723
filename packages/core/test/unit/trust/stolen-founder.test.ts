import { expect, it } from "vitest";
import { DAY_MS, HOUR_MS, rfc3339FromMs } from "../../../src/base/time.ts";
import { nobleCrypto as crypto } from "../../../src/crypto/noble-crypto.ts";
import { createIdentity, operatorKeyFrom } from "../../../src/identity/identity.ts";
import type { License } from "../../../src/license/license.ts";
import { Authority } from "../../../src/trust/authority.ts";
import { isConsented } from "../../../src/trust/consent.ts";
import { sortedDecisions } from "../../../src/trust/decision.ts";
import { foundCluster, rotateKey } from "../../../src/trust/sign-decision.ts";

const NOW = Date.UTC(2026, 0, 2);
const founder = operatorKeyFrom(crypto, "founder", { now: NOW });
const by = (now: number) => ({ crypto, operator: founder, customerId: `cust_${"0".repeat(26)}` as const, now });

it("a thief of the founder's secret cannot undo the founder's earlier decisions, whether or not the license ends the founder", () => {
  const { peerId } = createIdentity(crypto, NOW);
  const { clusterId, records } = foundCluster(by(NOW), peerId);
  // The thief claims that the founder's key expired a day before that key admitted the peer.
  const thiefs = operatorKeyFrom(crypto, "thief", { clientId: founder.clientId });
  const rotation = rotateKey(by(NOW + 2 * HOUR_MS), thiefs, [founder.keyId], -DAY_MS);
  const standing = (license: Pick<License, "ends">) =>
    new Authority({
      cluster: clusterId,
      license,
      decisions: sortedDecisions([...records, rotation]),
      left: [],
      isConsented: (record) => isConsented(crypto, record),
    }).standingOf(peerId);

  expect(standing({})).toBe("member");
  const decisions_until = rfc3339FromMs(NOW + HOUR_MS);
  expect(standing({ ends: [{ id: founder.clientId, decisions_until }] })).toBe("member");
});
