import {
  admissionOf,
  clusterOf as clusterIdOf,
  customerIdOf,
  foundingOf,
  identityOf,
  invitationOf,
  licenseOf,
  NOW,
  operatorOf,
  recordOf,
  serviceBody,
  serviceIdOf,
} from "@arctic/testkit/core/fixtures.ts";
import { RawLink } from "@arctic/testkit/core/raw-link.ts";
import type { TestPeer, TestPeerOptions } from "@arctic/testkit/core/test-peer.ts";
import { describe, expect, it } from "vitest";
import { HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../src/base/time.ts";
import type { Identity } from "../../../src/identity/identity.ts";
import { clusterOf, worldOf } from "../../support/world.ts";

const alice = identityOf("alice");
const hers = operatorOf("alice");

/** The records that invite a peer into the cluster of alice's operator. */
const invitationTo = (peer: TestPeer) => invitationOf(hers, alice.peerId, peer.id);
/** Invites a peer as alice, or as another peer of her cluster. Returns the refusal, and whether the peer moved. */
function invite(peer: TestPeer, options: { readonly now?: number; readonly as?: Identity } = {}) {
  const { now = NOW, as = alice } = options;
  const link = new RawLink(peer, { now });
  link.handshake(as, licenseOf(), invitationTo(peer));
  return { refusal: link.closedWith, hasMoved: peer.node.cluster.id === clusterIdOf(hers), link };
}
const moved = { refusal: undefined, hasMoved: true };
const stayed = { refusal: "peer_not_accepted", hasMoved: false };
const bobWith = (options: TestPeerOptions = {}) => worldOf({ bob: options }).bob;

describe("a peer that a cluster invites", () => {
  it("moves into it once if its owner has opened it", () => {
    const bob = bobWith();
    expect(invite(bob)).toMatchObject(moved);
    expect(bob.node.peers.isMember(alice.peerId)).toBe(true);
    expect(bob.node.cluster.standing).toBe("member");
    expect(bob.notices).toContainEqual({ type: "cluster_changed", clusterId: clusterIdOf(hers) });
    const again = invitationOf(operatorOf("another"), identityOf("eve").peerId, bob.id);
    const link = new RawLink(bob);
    expect(link.handshake(identityOf("eve"), licenseOf(), again)).toBe(false);
    expect(bob.node.cluster.id).toBe(clusterIdOf(hers));
  });
  it("keeps its own records, names its new cluster, and drops the old operators' decisions", () => {
    const bob = bobWith();
    const service = { type: "write", kind: "service", id: serviceIdOf("s"), body: serviceBody(alice.peerId) } as const;
    bob.handle(service, NOW);
    invite(bob);
    expect(bob.node.registry.live("service")).toHaveLength(1);
    expect(bob.node.registry.get("peer", bob.id, bob.id)).toMatchObject({ body: { cluster_id: clusterIdOf(hers) } });
    const deciders = [...bob.node.registry.all()].flatMap(({ kind, owner }) => (kind === "admission" ? [owner] : []));
    expect(new Set(deciders)).toEqual(new Set([hers.keyId]));
    expect(bob.node.cluster.clients.get(bob.operator.clientId)).toBeUndefined();
    expect([...bob.stored.values()].filter(({ owner }) => owner === bob.operator.keyId)).toEqual([]);
  });
  it("stays if its owner has not opened it", () => {
    expect(invite(bobWith({ takenBy: "none" }))).toMatchObject(stayed);
  });
  it("moves only for the key that its owner named", () => {
    const bob = bobWith({ takenBy: { acceptKey: alice.publicKey } });
    expect(invite(bob, { as: identityOf("eve") })).toMatchObject(stayed);
    expect(invite(bob)).toMatchObject(moved);
  });
  it("is open for an hour, or for the time that its owner set last", () => {
    expect(invite(bobWith(), { now: NOW + HOUR_MS - 1 })).toMatchObject(moved);
    const bob = bobWith();
    expect(invite(bob, { now: NOW + HOUR_MS })).toMatchObject(stayed);
    const open = { type: "open", until: NOW + 2 * HOUR_MS, acceptKey: alice.publicKey } as const;
    bob.handle(open, NOW + HOUR_MS);
    expect(bob.node.cluster.openUntil).toBe(NOW + 2 * HOUR_MS);
    expect(invite(bob, { now: NOW + HOUR_MS, as: identityOf("eve") })).toMatchObject(stayed);
    expect(invite(bob, { now: NOW + HOUR_MS })).toMatchObject(moved);
  });
  it("is open after a restart while it is alone, and not if it has other members", () => {
    const bob = bobWith();
    bob.restart(NOW + MINUTE_MS);
    expect(invite(bob, { now: NOW + MINUTE_MS })).toMatchObject(moved);
    const { network, alice: adder, bob: added } = clusterOf({ alice: {}, bob: {} });
    for (const peer of [adder, added]) {
      peer.restart(network.now);
      expect(peer.node.cluster.openUntil).toBeUndefined();
    }
  });
  it("knows its cluster after a restart", () => {
    const bob = bobWith();
    invite(bob);
    bob.restart(NOW + MINUTE_MS);
    expect(bob.node.cluster.id).toBe(clusterIdOf(hers));
    expect(bob.node.cluster.standing).toBe("member");
  });
});

describe("an invitation changes nothing", () => {
  const eve = identityOf("eve");
  /** Returns the outcome of an invitation, and checks that bob's records are unchanged. */
  function refusalOf(license: object, changes: Partial<ReturnType<typeof invitationTo>> = {}): string | undefined {
    const bob = bobWith();
    const before = { hashes: bob.node.registry.hashes, id: bob.node.cluster.id, stored: [...bob.stored.keys()] };
    const link = new RawLink(bob);
    link.handshake(eve, license as never, { ...invitationTo(bob), ...changes });
    expect({ hashes: bob.node.registry.hashes, id: bob.node.cluster.id, stored: [...bob.stored.keys()] }).toEqual(
      before,
    );
    expect(bob.node.cluster.openUntil).toBe(NOW + HOUR_MS);
    return link.closedWith;
  }

  it("without a license, or with one that no root signed, or with another customer's", () => {
    expect(refusalOf({})).toBe("license_malformed");
    expect(refusalOf({ ...licenseOf(), max_nodes: 1000 })).toBe("license_signature_invalid");
    expect(refusalOf(licenseOf({ customer_id: customerIdOf("other") }))).toBe("license_customer_mismatch");
  });
  it("if its records do not make the peer a member of that cluster", () => {
    expect(refusalOf(licenseOf(), { records: [] })).toBe("peer_not_accepted");
    expect(refusalOf(licenseOf(), { records: foundingOf(hers, alice.peerId) })).toBe("peer_not_accepted");
    expect(refusalOf(licenseOf(), { cluster_id: clusterIdOf(operatorOf("another")) })).toBe("peer_not_accepted");
    const [founding] = foundingOf(hers);
    const byAnother = admissionOf(operatorOf("another"), identityOf("bob").peerId);
    expect(refusalOf(licenseOf(), { records: [founding, byAnother].flatMap((one) => one ?? []) })).toBe(
      "peer_not_accepted",
    );
  });
  it("if one of its records is forged or belongs to another customer", () => {
    const records = foundingOf(hers, alice.peerId, identityOf("bob").peerId);
    const forged = records.map((record) => ({ ...record, signature: "A".repeat(86) }));
    expect(refusalOf(licenseOf(), { records: forged })).toBe("record_signature_invalid");
    const foreign = recordOf(alice, "app.x", "x", { body: {} }, { customerId: customerIdOf("other") });
    expect(refusalOf(licenseOf(), { records: [...records, foreign] })).toBe("record_foreign");
  });
});

describe("an operator's add", () => {
  it("admits the other peer, and both hold the same records", () => {
    const { network, alice: adder, bob } = worldOf({ alice: {}, bob: {} });
    network.join(adder, bob);
    network.advance(5 * SECOND_MS);
    expect(bob.node.cluster.id).toBe(clusterIdOf(adder.operator));
    expect(bob.node.registry.hashes).toEqual(adder.node.registry.hashes);
    expect(adder.notices).toContainEqual({ type: "joined", address: bob.address, peer: bob.id });
    expect(adder.node.cluster.openUntil).toBeUndefined();
  });
  it("of a member connects both, though neither knows the other", () => {
    const { network, alice: one, bob: other } = clusterOf({ alice: {}, bob: {} });
    const { carol, dave } = worldOf({ carol: {}, dave: {} });
    network.add(carol, dave);
    const peers = [one, other, carol, dave];
    for (const peer of peers) for (const far of peers) if (peer !== far) network.cut(peer, far);
    for (const [adder, added] of [
      [one, carol],
      [other, dave],
    ] as const) {
      network.heal(adder, added);
      network.join(adder, added);
      network.cut(adder, added);
    }
    expect([carol.node.peers.isMember(dave.id), dave.node.peers.isMember(carol.id)]).toEqual([false, false]);
    network.heal(carol, dave);
    network.join(carol, dave);
    network.advance(5 * SECOND_MS);
    expect([carol.node.peers.isMember(dave.id), dave.node.peers.isMember(carol.id)]).toEqual([true, true]);
    expect(carol.node.registry.hashes).toEqual(dave.node.registry.hashes);
  });
  it("of a peer that is not open fails and admits nothing", () => {
    const { network, alice: adder, bob } = worldOf({ alice: {}, bob: { takenBy: "none" } });
    network.join(adder, bob);
    expect(network.transcript).toContain("alice join failed: handshake_refused");
    expect(adder.node.peers.isMember(bob.id)).toBe(false);
    expect(adder.notices.some(({ type }) => type === "joined")).toBe(false);
  });
  it("is retried if the connection breaks in the handshake, because the other peer may have moved", () => {
    const { network, alice: adder, bob } = worldOf({ alice: {}, bob: {} });
    network.tap = ({ from, text }) => (from === bob && !text.includes('"type":"welcome"') ? undefined : text);
    network.join(adder, bob);
    expect(bob.node.cluster.id).toBe(adder.node.cluster.id);
    expect(adder.node.peers.isMember(bob.id)).toBe(false);
    network.cut(adder, bob);
    network.heal(adder, bob);
    network.tap = ({ text }) => text;
    network.advance(5 * SECOND_MS);
    expect(adder.node.peers.isMember(bob.id)).toBe(true);
    expect(adder.notices.filter(({ type }) => type === "joined" || type === "join_failed")).toEqual([
      { type: "joined", address: bob.address, peer: bob.id },
    ]);
  });
});
