import {
  admissionOf,
  by,
  crypto,
  foundingOf,
  identityOf,
  NOW,
  operatorOf,
  recordOf,
  revocationOf,
} from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../src/base/time.ts";
import { peerIdFromKey } from "../../../src/identity/id.ts";
import { createClient, revoke, rotateKey } from "../../../src/trust/sign-decision.ts";
import { authorityOf } from "../../support/authority.ts";

const founder = operatorOf("founder");
const ann = operatorOf("ann");
const a = identityOf("a");
const b = identityOf("b");
const c = identityOf("c");
const founding = foundingOf(founder, a.peerId);
const START = NOW - 10 * HOUR_MS;

describe("the members of a cluster", () => {
  it("are the peers that an operator admitted", () => {
    expect(authorityOf(founder, founding).members()).toEqual([a.peerId]);
    const records = [...founding, createClient(by(founder, START), ann, ["peers.write"]), admissionOf(ann, b.peerId)];
    const authority = authorityOf(founder, records);
    expect(authority.members()).toEqual([a.peerId, b.peerId].sort());
    expect(authority.standingOf(c.peerId)).toBeUndefined();
  });
  it("are not admitted by an unknown operator, or by one without peers.write", () => {
    expect(authorityOf(founder, [...founding, admissionOf(ann, b.peerId)]).standingOf(b.peerId)).toBeUndefined();
    const narrow = createClient(by(founder, START), ann, ["credentials.write", "services.write", "peers.read"]);
    const records = [...founding, narrow, admissionOf(ann, b.peerId), revocationOf(ann, a.peerId)];
    expect(authorityOf(founder, records).members()).toEqual([a.peerId]);
  });
  it("are never admitted or revoked by a peer", () => {
    const admitted = [...founding, admissionOf(founder, b.peerId)];
    const own = [
      recordOf(a, "admission", c.peerId, { body: { admitted_at: "2026-01-15T12:00:00Z" } }),
      recordOf(a, "revocation", b.peerId, { body: { reason: "", revoked_at: "2026-01-15T12:00:00Z" } }),
      recordOf(a, "revocation", founder.clientId, { body: { reason: "", revoked_at: "2026-01-15T12:00:00Z" } }),
    ];
    const authority = authorityOf(founder, [...admitted, ...own]);
    expect(authority.members()).toEqual([a.peerId, b.peerId].sort());
    expect(authority.clients.get(founder.clientId)?.ended).toBeUndefined();
  });
  it("are the same list until it changes, also after one admission", () => {
    const authority = authorityOf(founder, founding);
    const before = authority.members();
    authority.admit(admissionOf(founder, a.peerId));
    authority.admit(admissionOf(ann, b.peerId));
    expect(authority.members()).toBe(before);
    authority.admit(admissionOf(founder, b.peerId));
    expect(authority.members()).toEqual([a.peerId, b.peerId].sort());
  });
  it("stay members when the operator that admitted them has ended", () => {
    const client = createClient(by(founder, START), ann, ["admin"]);
    const records = [...founding, client, admissionOf(ann, b.peerId, START + HOUR_MS)];
    const revocation = revoke(by(founder, START + 2 * HOUR_MS), ann.clientId, "left the company");
    expect(authorityOf(founder, [...records, revocation]).standingOf(b.peerId)).toBe("member");
    const strict = revoke(by(founder, START + 2 * HOUR_MS), ann.clientId, "intruder", START + 30 * MINUTE_MS);
    expect(authorityOf(founder, [...records, strict]).standingOf(b.peerId)).toBeUndefined();
  });
});

describe("a peer that has ended", () => {
  const members = [...founding, admissionOf(founder, b.peerId)];

  it("was revoked or has left; a revocation takes precedence", () => {
    const revocation = revoke(by(founder, START), b.peerId, "stolen");
    expect(authorityOf(founder, members, { left: [b.peerId] }).standingOf(b.peerId)).toBe("left");
    const authority = authorityOf(founder, [...members, revocation], { left: [b.peerId] });
    expect(authority.standingOf(b.peerId)).toBe("revoked");
    expect(authority.endingOf(b.peerId)).toEqual({ by: founder.clientId, at: START, reason: "stolen" });
    expect(authority.members()).toEqual([a.peerId]);
  });
  it("cannot be admitted again, under any id of its key", () => {
    const again = peerIdFromKey(crypto, b.publicKey, NOW);
    expect(again).not.toBe(b.peerId);
    const records = [...members, admissionOf(founder, again, NOW), admissionOf(founder, b.peerId, NOW)];
    for (const authority of [
      authorityOf(founder, [...records, revocationOf(founder, b.peerId)]),
      authorityOf(founder, records, { left: [b.peerId] }),
    ])
      expect(authority.members()).toEqual([a.peerId]);
  });
  it("shows its earliest revocation, whatever the order of arrival", () => {
    const client = createClient(by(founder, START), ann, ["admin"]);
    const revocations = [
      revoke(by(founder, START + HOUR_MS), b.peerId, "second"),
      revoke(by(ann, START + MINUTE_MS), b.peerId, "first"),
    ];
    for (const order of [revocations, revocations.toReversed()])
      expect(authorityOf(founder, [...members, client, ...order]).endingOf(b.peerId)?.reason).toBe("first");
  });
  it("may have been ended by the license", () => {
    const authority = authorityOf(founder, members, { license: { ends: [{ id: b.peerId }] } });
    expect([authority.standingOf(b.peerId), authority.endingOf(b.peerId)?.by]).toEqual(["revoked", "license"]);
  });
});

describe("a decision", () => {
  it("is kept if its key signed it in time, and is undecided for an unknown key", () => {
    const second = operatorOf("second", founder.clientId);
    const rotation = rotateKey(by(founder, START), second, [founder.keyId], DAY_MS);
    const authority = authorityOf(founder, [...founding, rotation]);
    const isHeld = (key: typeof ann, at: number) => authority.isHeld(admissionOf(key, b.peerId, at), true);
    expect([isHeld(founder, START + DAY_MS), isHeld(founder, START + DAY_MS + 1)]).toEqual([true, false]);
    expect([isHeld(second, START + 2 * DAY_MS), isHeld(ann, START)]).toEqual([true, undefined]);
    expect([authority.isUnbounded(second.keyId), authority.isUnbounded(founder.keyId)]).toEqual([true, false]);
  });
});
