import { admissionOf, crypto, identityOf, licenseOf, NOW, peerBody, recordOf } from "@arctic/testkit/core/fixtures.ts";
import { RawLink } from "@arctic/testkit/core/raw-link.ts";
import type { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import { describe, expect, it } from "vitest";
import { HOUR_MS, MINUTE_MS } from "../../../src/base/time.ts";
import { issueVoucher } from "../../../src/trust/voucher.ts";
import { memberLink } from "../../support/member-link.ts";

const alice = identityOf("alice");
const bob = identityOf("bob");
const carol = identityOf("carol");
const { customer_id: customerId } = licenseOf();
const voucherFor = (subject: typeof bob, signer: typeof alice, at: number) =>
  issueVoucher(crypto, signer, { peerId: subject.peerId, publicKey: subject.publicKey }, customerId, at);
/** carol is a member that bob has not met. */
const withCarol = () =>
  memberLink({
    others: [carol],
    records: [recordOf(carol, "peer", carol.peerId, { body: peerBody("carol") })],
  });
/** Restarts a peer at the given time, and returns its attempts to dial carol. */
const dialsOf = (peer: TestPeer, at: number) => {
  peer.restart(at);
  const effects = [1, 2, 3].flatMap((minutes) => [...peer.handle({ type: "wake" }, at + minutes * MINUTE_MS).effects]);
  return effects.filter((effect) => effect.type === "dial" && effect.peer === carol.peerId);
};
const wantedOn = (link: RawLink) => link.heard.filter(({ type }) => type === "voucher_wanted").length;

describe("a newcomer's voucher", () => {
  it("is kept over a restart, and shown to a member that the newcomer has not met", () => {
    const { bob: peer, link } = withCarol();
    const voucher = voucherFor(bob, alice, NOW);
    link.say({ type: "voucher", voucher: voucher as never });
    expect(dialsOf(peer, NOW + HOUR_MS)).toEqual([expect.objectContaining({ voucher })]);
  });
  it("is renewed within six hours of its end, by the member that signed it", () => {
    for (const [ageMs, asked] of [
      [17 * HOUR_MS, 0],
      [19 * HOUR_MS, 1],
    ] as const) {
      const { link } = withCarol();
      link.say({ type: "voucher", voucher: voucherFor(bob, alice, NOW - ageMs) as never });
      link.wake(NOW + 11 * MINUTE_MS);
      expect(wantedOn(link)).toBe(asked);
    }
  });
  it("is not renewed when the newcomer has met all members", () => {
    const { link } = memberLink();
    link.say({ type: "voucher", voucher: voucherFor(bob, alice, NOW - 19 * HOUR_MS) as never });
    link.wake(NOW + 11 * MINUTE_MS);
    expect(wantedOn(link)).toBe(0);
  });
  it("with another signer or for another peer is ignored", () => {
    const inHerName = voucherFor(bob, { ...alice, peerId: carol.peerId }, NOW);
    for (const voucher of [voucherFor(bob, carol, NOW), voucherFor(carol, alice, NOW), inHerName]) {
      const { bob: peer, link } = withCarol();
      link.say({ type: "voucher", voucher: voucher as never });
      expect(dialsOf(peer, NOW + HOUR_MS)).toEqual([expect.not.objectContaining({ voucher: expect.anything() })]);
    }
  });
});

describe("a member that is asked for a voucher", () => {
  it("sends one, at most once a minute", () => {
    const { link } = memberLink();
    const given = () => link.heard.filter(({ type }) => type === "voucher").length;
    for (let count = 0; count < 5; count += 1) link.say({ type: "voucher_wanted" });
    expect(given()).toBe(1);
    link.now += 2 * MINUTE_MS;
    link.say({ type: "voucher_wanted" });
    expect(given()).toBe(2);
  });
});

describe("a guest that has become a member", () => {
  it("gets an entry in the peer book, and no other guest does", () => {
    const { bob: peer, link, operator } = memberLink();
    const noted = () =>
      peer.steps.flatMap(({ effects }) => effects.flatMap((effect) => (effect.type === "persist" ? effect.book : [])));
    const before = noted().length;
    const guests = Array.from({ length: 5 }, (_, index) => identityOf(`guest ${index}`));
    const links = guests.map((guest) => {
      const guestLink = new RawLink(peer);
      expect(guestLink.handshake(guest)).toBe(true);
      return guestLink;
    });
    for (const one of links.slice(1)) peer.handle({ type: "closed", link: one.id }, NOW);
    expect(noted()).toHaveLength(before);
    const [first] = guests;
    if (first === undefined) throw new Error("there are no guests");
    link.push(admissionOf(operator, first.peerId));
    expect(noted().slice(before)).toEqual([expect.objectContaining({ peer: first.peerId, reachability: "connected" })]);
    expect(peer.node.peers.get(first.peerId)).toMatchObject({ reachability: "connected", lastSeenAt: NOW });
  });
});
