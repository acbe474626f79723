import {
  admissionOf,
  by,
  hashed,
  hexFromBytes,
  identityOf,
  NOW,
  operatorOf,
  peerBody,
  recordOf,
  revocationOf,
  serviceBody,
  serviceIdOf,
} from "@arctic/testkit/core/fixtures.ts";
import { RawLink } from "@arctic/testkit/core/raw-link.ts";
import { describe, expect, it } from "vitest";
import * as LIMITS from "../../../src/base/limits.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../src/base/time.ts";
import { createClient, revoke } from "../../../src/trust/sign-decision.ts";
import { memberLink, refusalsOf } from "../../support/member-link.ts";

const alice = identityOf("alice");
const operator = operatorOf("bob");
const bobId = identityOf("bob").peerId;
const carol = identityOf("carol");
const serviceId = serviceIdOf("web");
const serviceAt = (at: number, name = "web") =>
  recordOf(alice, "service", serviceId, { body: serviceBody(bobId, { name }) }, { at });
const note = (owner: typeof alice, id: string, head: Parameters<typeof recordOf>[4] = {}) =>
  recordOf(owner, "app.note", id, { body: { text: id } }, head);

describe("deleted records and ended peers", () => {
  it("a tombstone replaces a live record whatever the version, and no live record replaces it", () => {
    const { bob, link } = memberLink();
    const tombstone = recordOf(alice, "service", serviceId, { deleted: true }, { at: NOW - HOUR_MS });
    link.push(serviceAt(NOW));
    link.push(tombstone);
    link.push(serviceAt(NOW + MINUTE_MS), serviceAt(NOW - 2 * HOUR_MS));
    expect(bob.node.registry.get("service", alice.peerId, serviceId)).toEqual(tombstone);
    expect(bob.node.registry.live("service")).toEqual([]);
  });

  it("a tombstone may arrive before the record that it deletes", () => {
    const { bob, link } = memberLink();
    link.push(recordOf(alice, "service", serviceId, { deleted: true }, { at: NOW - HOUR_MS }));
    link.push(serviceAt(NOW));
    expect(bob.node.registry.live("service")).toEqual([]);
  });

  it("no peer can delete another's records", () => {
    const { bob, link } = memberLink({ others: [carol] });
    link.push(note(carol, "x"));
    link.push({ ...recordOf(alice, "app.note", "x", { deleted: true }, { at: NOW }), owner: carol.peerId });
    link.push({
      ...recordOf(alice, "app.note", "x", { deleted: true }, { at: NOW }),
      owner: carol.peerId,
      key: note(carol, "x").key,
    });
    expect(bob.node.registry.live("app.note")).toHaveLength(1);
    expect(refusalsOf(bob)).toEqual(["record_key_mismatch × 1", "record_signature_invalid × 1"]);
  });

  it("the records of a peer that left are dropped, and none comes back", () => {
    const { bob, link } = memberLink({ others: [carol] });
    const left = recordOf(carol, "peer", carol.peerId, { deleted: true });
    link.push(note(carol, "x"), note(alice, "y"));
    link.push(left);
    expect(bob.node.registry.live("app.note").map(({ id }) => id)).toEqual(["y"]);
    expect(bob.node.peers.get(carol.peerId)?.standing).toBe("left");
    link.push(
      note(carol, "z", { at: NOW }),
      recordOf(carol, "peer", carol.peerId, { body: peerBody("carol") }, { at: NOW }),
    );
    expect(bob.node.registry.live("app.note")).toHaveLength(1);
    expect(bob.node.peers.isMember(carol.peerId)).toBe(false);
    expect([...bob.stored.values()].filter(({ owner, kind }) => owner === carol.peerId && kind === "app.note")).toEqual(
      [],
    );
  });

  it("a revoked peer keeps only its durable records", () => {
    const { bob, link } = memberLink({ others: [carol] });
    link.push(note(carol, "x"), recordOf(carol, "app.law!", "y", { body: {} }));
    link.push(revocationOf(operator, carol.peerId));
    expect(bob.node.peers.get(carol.peerId)?.standing).toBe("revoked");
    expect(bob.node.registry.live("app.note")).toEqual([]);
    expect(bob.node.registry.live("app.law!")).toHaveLength(1);
  });

  it("a peer whose admission no longer counts keeps no records, durable or not", () => {
    const { bob, link } = memberLink();
    const thief = operatorOf("thief");
    const client = createClient(by(operator, NOW - HOUR_MS), thief, ["admin"]);
    link.push(
      client,
      admissionOf(thief, carol.peerId, NOW - MINUTE_MS),
      recordOf(carol, "app.law!", "y", { body: {} }),
    );
    expect(bob.node.registry.live("app.law!")).toHaveLength(1);
    link.push(revoke(by(operator, NOW), thief.clientId, "stolen", NOW - 2 * MINUTE_MS));
    expect(bob.node.peers.get(carol.peerId)).toBeUndefined();
    expect(bob.node.registry.live("app.law!")).toEqual([]);
  });

  it("a member that is revoked over its own link learns of it before the link closes", () => {
    const { bob, link } = memberLink({ others: [carol] });
    bob.handle({ type: "decide", records: [revocationOf(operator, alice.peerId, NOW)] }, NOW);
    const told = bob.steps.at(-1)?.effects.filter((effect) => effect.type === "send" || effect.type === "close");
    expect(told?.map(({ type }) => type)).toEqual(["send", "close"]);
    expect(link.push(note(alice, "x")).rejection).toMatchObject({ code: "message_unexpected" });
  });
});

describe("two contents under one version", () => {
  const twins = [serviceAt(NOW, "one"), serviceAt(NOW, "two")];
  const larger = twins.toSorted((a, b) => (hexFromBytes(hashed(a).hash) < hexFromBytes(hashed(b).hash) ? 1 : -1))[0];

  it.each([
    ["as they come", twins],
    ["the other way round", twins.toReversed()],
  ])("%s: the larger hash is kept, both are shown", (_, order) => {
    const { bob, link } = memberLink();
    for (const record of order) link.push(record);
    expect(bob.node.registry.get("service", alice.peerId, serviceId)).toEqual(larger);
    const shown = bob.notices.find((notice) => notice.type === "equivocation");
    expect(shown).toMatchObject({ kept: larger, other: twins.find((record) => record !== larger) });
    expect(bob.node.cluster.equivocations).toEqual({
      count: 1,
      evidence: [{ kept: shown?.kept, other: shown?.other }],
    });
    expect(link.closedWith).toBeUndefined();
  });

  it("are all counted, and the latest sixteen are kept", () => {
    const { bob, link } = memberLink();
    const ids = Array.from({ length: LIMITS.evidenceKept + 4 }, (_, index) => `n${index}`);
    for (const id of ids)
      for (const text of ["one", "two"]) link.push(recordOf(alice, "app.note", id, { body: { text } }));
    const { count, evidence } = bob.node.cluster.equivocations;
    expect(count).toBe(ids.length);
    expect(evidence.map(({ kept }) => kept.id)).toEqual(ids.slice(-LIMITS.evidenceKept));
  });
});

describe("own records from other peers", () => {
  const bob = identityOf("bob");

  it("a record from before the start is accepted", () => {
    const { bob: peer, link } = memberLink();
    const older = note(bob, "x", { at: NOW - HOUR_MS });
    link.push(older);
    expect(peer.node.registry.get("app.note", bob.peerId, "x")).toEqual(older);
    expect(peer.notices.some(({ type }) => type === "duplicate_identity")).toBe(false);
  });

  it("an own write that comes back does not indicate a duplicate", () => {
    const { bob: peer, link } = memberLink();
    const { record } = peer.bootstrap(NOW);
    if (record === undefined) throw new Error("the write was refused");
    const later = peer.handle(
      { type: "write", kind: "peer", id: peer.id, body: peerBody("bob", { description: "later" }) },
      NOW,
    ).record;
    link.push(record);
    if (later !== undefined) link.push(later);
    expect(peer.notices.some(({ type }) => type === "duplicate_identity")).toBe(false);
  });

  it("an own tombstone that was already dropped here does not indicate a duplicate", () => {
    const startedAt = NOW - 31 * DAY_MS;
    const { bob: peer } = memberLink({ startedAt });
    peer.handle({ type: "write", kind: "service", id: serviceId, body: serviceBody(alice.peerId) }, startedAt);
    const { record } = peer.handle({ type: "delete", kind: "service", id: serviceId }, startedAt);
    if (record === undefined) throw new Error("the deletion was refused");
    for (let at = startedAt; at <= NOW; at += DAY_MS / 4) peer.handle({ type: "wake" }, at);
    expect(peer.node.registry.get("service", bob.peerId, serviceId)).toBeUndefined();
    const again = memberLinkOf(peer);
    again.push(record);
    expect(peer.notices.some(({ type }) => type === "duplicate_identity")).toBe(false);
  });
});

function memberLinkOf(peer: Parameters<typeof refusalsOf>[0]): RawLink {
  const link = new RawLink(peer, { now: NOW });
  if (!link.handshake(alice)) throw new Error("the node refused a member");
  return link;
}
