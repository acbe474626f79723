import {
  admissionOf,
  identityOf,
  licenseOf,
  NOW,
  operatorOf,
  peerBody,
  recordOf,
  revocationOf,
  serviceBody,
  serviceIdOf,
  versionOf,
} from "@arctic/testkit/core/fixtures.ts";
import { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import { describe, expect, it } from "vitest";
import * as LIMITS from "../../../src/base/limits.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../src/base/time.ts";
import { recordKey, versionAt } from "../../../src/registry/record.ts";
import { memberLink } from "../../support/member-link.ts";
import { clusterOf } from "../../support/world.ts";

const target = identityOf("target").peerId;
const serviceId = serviceIdOf("web");
const writeService = (peer: TestPeer, now: number, changes: Parameters<typeof serviceBody>[1] = {}) =>
  peer.handle({ type: "write", kind: "service", id: serviceId, body: serviceBody(target, changes) }, now);

describe("a local write", () => {
  it("is signed with the clock's version, stored first, and then pushed to the linked peers", () => {
    const { bob, link } = memberLink();
    const { effects, record } = writeService(bob, NOW);
    expect(record).toMatchObject({ kind: "service", owner: bob.id, version: versionOf(NOW) });
    expect(effects.map(({ type }) => type)).toEqual(["persist", "send", "notify"]);
    expect(effects[1]).toMatchObject({ link: link.id, text: JSON.stringify({ type: "push", records: [record] }) });
  });

  it("increments the version within one millisecond, and while the clock is slightly behind", () => {
    const { bob } = memberLink();
    const versions = [NOW, NOW, NOW - 5 * MINUTE_MS].map((now) => writeService(bob, now).record?.version);
    expect(versions).toEqual([versionOf(NOW), versionOf(NOW) + 1, versionOf(NOW) + 2]);
  });

  it("that its kind refuses, of an unknown kind, or without canonical JSON changes and throws nothing", () => {
    const { bob } = memberLink();
    const before = bob.node.registry.hashes;
    const refusals = [
      writeService(bob, NOW, { transport_type: "carrier pigeon" }),
      writeService(bob, NOW, { later: Number.NaN }),
      writeService(bob, NOW, { later: "\ud800" }),
      writeService(bob, NOW, { later: [[[[[[[[[[1]]]]]]]]]] }),
      bob.handle({ type: "write", kind: "nonsense", id: "x", body: {} }, NOW),
      bob.handle({ type: "write", kind: "peer", id: target, body: peerBody("x") }, NOW),
      bob.handle({ type: "delete", kind: "service", id: serviceIdOf("nothing") }, NOW),
    ];
    expect(refusals.map(({ rejection }) => rejection?.code)).toEqual(new Array(refusals.length).fill("write_refused"));
    expect(refusals.flatMap(({ effects }) => effects)).toEqual([]);
    expect(bob.node.registry.hashes).toEqual(before);
  });

  it("of more than eight kibibytes is refused, because other peers would refuse it", () => {
    const { bob } = memberLink();
    const step = writeService(bob, NOW, { later: "x".repeat(LIMITS.recordBytes) });
    expect(step.rejection).toMatchObject({ code: "record_too_large" });
    expect(step.effects).toEqual([]);
  });

  it("under a deleted id is refused while the tombstone is stored, for 30 days", () => {
    const bob = new TestPeer("bob");
    writeService(bob, NOW);
    expect(bob.handle({ type: "delete", kind: "service", id: serviceId }, NOW + 1).record).toMatchObject({
      deleted: true,
    });
    expect(writeService(bob, NOW + HOUR_MS).rejection).toMatchObject({ code: "write_refused" });
    expect(bob.handle({ type: "delete", kind: "service", id: serviceId }, NOW + HOUR_MS).rejection).toMatchObject({
      code: "write_refused",
    });
    expect(writeService(bob, NOW + 29 * DAY_MS).rejection).toMatchObject({ code: "write_refused" });
    bob.handle({ type: "wake" }, NOW + 31 * DAY_MS);
    expect(writeService(bob, NOW + 31 * DAY_MS).rejection).toBeUndefined();
  });

  it("cannot name another cluster than the node's", () => {
    const bob = new TestPeer("bob");
    bob.bootstrap();
    const { id } = bob.node.cluster;
    bob.handle(
      {
        type: "write",
        kind: "peer",
        id: bob.id,
        body: peerBody("bob", { cluster_id: "clu_00000000000000000000000000" }),
      },
      NOW,
    );
    expect(bob.node.cluster.id).toBe(id);
    expect(bob.node.registry.get("peer", bob.id, bob.id)).toMatchObject({ body: { cluster_id: id } });
  });

  it("of a decision is refused: operators sign those", () => {
    const bob = new TestPeer("bob");
    for (const kind of ["credential", "rotation", "admission", "revocation"])
      expect(bob.handle({ type: "write", kind, id: target, body: {} }, NOW).rejection?.message).toMatch(/operator/);
  });

  it("of the thousandth service succeeds although others were deleted: tombstones are not services", () => {
    const bob = new TestPeer("bob");
    for (let count = 0; count < LIMITS.servicesPerPeer; count += 1) {
      const id = serviceIdOf(`service ${count}`);
      bob.handle({ type: "write", kind: "service", id, body: serviceBody(target) }, NOW);
      bob.handle({ type: "delete", kind: "service", id }, NOW);
    }
    expect(writeService(bob, NOW).rejection).toBeUndefined();
  });
});

describe("the age of own records", () => {
  const days = (peer: TestPeer, from: number, to: number) => {
    for (let at = from; at <= to; at += HOUR_MS) peer.handle({ type: "wake" }, NOW + at);
  };

  it("renews a live record between its eighth and its fourteenth day", () => {
    const { bob } = memberLink();
    writeService(bob, NOW);
    const version = () => bob.node.registry.get("service", bob.id, serviceId)?.version ?? 0;
    days(bob, 0, 8 * DAY_MS - HOUR_MS);
    expect(version()).toBe(versionOf(NOW));
    days(bob, 8 * DAY_MS, 14 * DAY_MS + HOUR_MS);
    expect(versionAt(version()) - NOW).toBeGreaterThanOrEqual(8 * DAY_MS);
    expect(versionAt(version()) - NOW).toBeLessThanOrEqual(14 * DAY_MS + HOUR_MS);
  });

  it("drops a tombstone after thirty days, but no durable record and no own live record", () => {
    const { bob, link } = memberLink();
    link.push(admissionOf(operatorOf("bob"), target));
    const foreign = recordOf(identityOf("alice"), "app.note", "x", { body: {} }, { at: NOW });
    link.push(foreign);
    writeService(bob, NOW);
    bob.handle({ type: "delete", kind: "service", id: serviceId }, NOW);
    const own = serviceIdOf("own");
    bob.handle({ type: "write", kind: "service", id: own, body: serviceBody(target) }, NOW);
    days(bob, 0, 31 * DAY_MS);
    expect(bob.node.registry.get("service", bob.id, serviceId)).toBeUndefined();
    expect(bob.stored.has(recordKey(foreign))).toBe(false);
    expect(bob.node.registry.get("service", bob.id, own)).toBeDefined();
    expect(bob.node.peers.isMember(target)).toBe(true);
    expect(bob.node.registry.get("admission", operatorOf("bob").keyId, target)).toBeDefined();
  });

  it("an admission that a fast clock accepted counts the same before and after a restart", () => {
    const { bob, link } = memberLink();
    link.now = NOW + HOUR_MS;
    link.push(admissionOf(operatorOf("bob"), target, NOW + HOUR_MS));
    bob.handle({ type: "wake" }, NOW + HOUR_MS);
    bob.handle({ type: "wake" }, NOW + 2 * MINUTE_MS);
    bob.handle({ type: "wake" }, NOW + 3 * HOUR_MS - 2.5 * HOUR_MS);
    const before = bob.node.peers.isMember(target);
    bob.restart(NOW + HOUR_MS / 2);
    expect(bob.node.peers.isMember(target)).toBe(before);
  });
});

describe("leaving and being revoked", () => {
  it("leaving is signed, pushed before the links close, and final for the id", () => {
    const { network, alice, bob } = clusterOf({ alice: {}, bob: {} });
    network.feed(bob, { type: "write", kind: "service", id: serviceId, body: serviceBody(alice.id) });
    network.feed(bob, { type: "leave" });
    expect(alice.node.peers.get(bob.id)?.standing).toBe("left");
    expect(alice.node.registry.live("service")).toEqual([]);
    expect(bob.node.cluster.standing).toBe("left");
    expect(
      bob.handle({ type: "write", kind: "service", id: serviceIdOf("x"), body: serviceBody(alice.id) }, network.now)
        .rejection,
    ).toBeDefined();
    bob.restart(network.now + HOUR_MS);
    expect(bob.node.cluster.standing).toBe("left");
    expect(network.join(bob, alice).rejection).toMatchObject({ code: "peer_left" });
    const records = [admissionOf(alice.operator, target, network.now)];
    expect(network.feed(bob, { type: "decide", records }).rejection).toMatchObject({ code: "peer_left" });
    network.advance(10 * SECOND_MS);
    expect(alice.node.peers.get(bob.id)?.link).toBeUndefined();
  });

  it("a revoked peer learns of it and stops taking part", () => {
    const { network, alice, bob } = clusterOf({ alice: {}, bob: {} });
    const records = [revocationOf(alice.operator, bob.id, network.now)];
    expect(network.feed(alice, { type: "decide", records }).rejection).toBeUndefined();
    expect(bob.node.peers.isMember(bob.id)).toBe(false);
    expect(network.join(bob, alice).rejection).toMatchObject({ code: "peer_revoked" });
    expect(bob.steps.at(-1)?.effects.some(({ type }) => type === "dial")).toBe(false);
    expect(bob.node.wakeAt).toBeGreaterThan(network.now);
  });
});

describe("a license", () => {
  it("from the operator is verified, adopted if it is a successor, and requested by the others", () => {
    const { network, alice, bob } = clusterOf({ alice: {}, bob: {} });
    const next = licenseOf({ issued_at: "2026-01-15T00:00:00.000Z", max_nodes: 32 });
    expect(network.feed(alice, { type: "license", document: { ...next, max_nodes: 64 } }).rejection).toMatchObject({
      code: "license_signature_invalid",
    });
    expect(network.feed(alice, { type: "license", document: licenseOf({ max_nodes: 5 }) }).rejection).toMatchObject({
      code: "license_not_successor",
    });
    network.feed(alice, { type: "license", document: next });
    expect(bob.node.cluster.license).toEqual(next);
    bob.restart(network.now);
    expect(bob.node.cluster.license).toEqual(next);
  });

  it("that does not verify under the roots stops the start", () => {
    expect(() => new TestPeer("bob", { roots: [] })).toThrow(/license cannot be verified/);
  });
});
