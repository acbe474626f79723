import { by, crypto, foundingOf, identityOf, NOW, operatorOf } from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import { HOUR_MS, rfc3339FromMs } from "../../../src/base/time.ts";
import { operatorKeyFrom } from "../../../src/identity/identity.ts";
import { endOfInvite } from "../../../src/trust/invites.ts";
import { admitPeer, createClient, revoke, rotateKey } from "../../../src/trust/sign-decision.ts";
import { authorityOf } from "../../support/authority.ts";

const founder = operatorOf("founder");
const ticket = operatorOf("ticket");
const a = identityOf("a");
const b = identityOf("b");
const c = identityOf("c");
const START = NOW - 10 * HOUR_MS;
const terms = { uses: 2, expires_at: rfc3339FromMs(NOW + HOUR_MS) };
const founding = foundingOf(founder, a.peerId);
const used = [...founding, createClient(by(founder, START), ticket, [], terms), admitPeer(by(ticket, START + 2), b)];

describe("an invite without scopes", () => {
  it("admits only peers that consent", () => {
    const records = [...used, admitPeer(by(ticket), c.peerId)];
    expect(authorityOf(founder, records).members()).toEqual([a.peerId, b.peerId].sort());
  });

  it("cannot remove the peers that it has admitted, not even by ending its own key earlier", () => {
    const otherKey = operatorKeyFrom(crypto, "other", { clientId: ticket.clientId });
    const attacks = [revoke(by(ticket), b.peerId, ""), rotateKey(by(ticket, START + 1), otherKey, [ticket.keyId], 0)];
    expect(authorityOf(founder, [...used, ...attacks]).standingOf(b.peerId)).toBe("member");
  });

  it("needs a creator that may admit peers", () => {
    const clerk = operatorOf("clerk");
    const made = [
      createClient(by(founder, START), clerk, ["credentials.write"]),
      createClient(by(clerk), ticket, [], {}),
    ];
    expect(authorityOf(founder, [...founding, ...made]).clients.get(ticket.clientId)).toBeUndefined();
  });

  it("ends with its count, its time, or its withdrawal", () => {
    const endAfter = (more: typeof used, now = NOW) =>
      endOfInvite(authorityOf(founder, [...used, ...more]), ticket.keyId, now);
    expect(endAfter([])).toBeUndefined();
    expect(endAfter([admitPeer(by(ticket), c)])).toBe("used");
    expect(endAfter([], NOW + HOUR_MS)).toBe("expired");
    expect(endAfter([revoke(by(founder), ticket.clientId, "")])).toBe("withdrawn");
  });
});
