import { admissionOf, by, identityOf, NOW, operatorOf, revocationOf } from "@arctic/testkit/core/fixtures.ts";
import { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import { describe, expect, it } from "vitest";
import { MINUTE_MS, SECOND_MS } from "../../../src/base/time.ts";
import type { SignedRecord } from "../../../src/registry/record.ts";
import { createClient, foundCluster, revoke } from "../../../src/trust/sign-decision.ts";
import { clusterOf } from "../../support/world.ts";

const ann = operatorOf("ann");
const ben = operatorOf("ben");
const carol = identityOf("carol").peerId;

describe("decisions from an operator", () => {
  const decideAt = (peer: TestPeer, ...records: readonly SignedRecord[]) =>
    peer.handle({ type: "decide", records }, NOW).rejection?.code;

  it("apply everywhere, and may be sent again", () => {
    const { network, alice, bob } = clusterOf({ alice: {}, bob: {} });
    const records = [
      createClient(by(alice.operator, network.now), ann, ["peers.write"]),
      admissionOf(ann, carol, network.now),
    ];
    for (const peer of [alice, alice, bob])
      expect(network.feed(peer, { type: "decide", records }).rejection).toBeUndefined();
    for (const { node } of [alice, bob]) {
      expect(node.peers.isMember(carol)).toBe(true);
      expect(node.cluster.clients.get(ann.clientId)?.scopes).toEqual(["peers.write"]);
    }
  });
  it("are all refused if their signer has no right to one, and nothing changes", () => {
    const peer = new TestPeer("bob");
    const { hashes } = peer.node.registry;
    const client = createClient(by(peer.operator, NOW), ann, ["services.write"]);
    for (const records of [
      [admissionOf(ann, carol, NOW)],
      [client, admissionOf(ann, carol, NOW)],
      [client, createClient(by(ann, NOW), ben, ["services.write"])],
      [client, revocationOf(ann, peer.id, NOW)],
      [client, revoke(by(ann, NOW), peer.operator.clientId, "coup")],
    ])
      expect(decideAt(peer, ...records)).toBe("decision_without_right");
    expect(peer.node.registry.hashes).toEqual(hashes);
  });
  it("do not admit a peer again that has ended, and neither does an add", () => {
    const { network, alice, bob, carol: revoked } = clusterOf({ alice: {}, bob: {}, carol: {} });
    network.feed(bob, { type: "leave" });
    network.feed(alice, { type: "decide", records: [revocationOf(alice.operator, revoked.id, network.now)] });
    for (const ended of [bob, revoked]) {
      const records = [admissionOf(alice.operator, ended.id, network.now)];
      expect(network.feed(alice, { type: "decide", records }).rejection?.code).toBe("peer_ended");
      expect(network.join(alice, ended).rejection?.code).toBe("peer_ended");
    }
  });
  it("are refused if they are forged, or if the operator's clock is more than five minutes off", () => {
    const peer = new TestPeer("bob");
    const admission = admissionOf(peer.operator, carol, NOW);
    expect(decideAt(peer, { ...admission, signature: "A".repeat(86) })).toBe("record_signature_invalid");
    for (const offMs of [-5 * MINUTE_MS - SECOND_MS, 5 * MINUTE_MS + SECOND_MS])
      expect(decideAt(peer, admissionOf(peer.operator, carol, NOW + offMs))).toBe("write_refused");
    expect(decideAt(peer, admissionOf(peer.operator, carol, NOW - 5 * MINUTE_MS))).toBeUndefined();
  });
});

describe("a peer whose owner founds another cluster with it", () => {
  const foundAt = (peer: TestPeer, now: number, member = peer.id) => {
    const { clusterId, records } = foundCluster(by(ann, now), member);
    const step = peer.handle({ type: "move", cluster: clusterId, records }, now);
    return { clusterId, step };
  };

  it("belongs to the new cluster from then on, and only its founder decides", () => {
    const peer = new TestPeer("bob");
    peer.bootstrap();
    const { clusterId, step } = foundAt(peer, NOW);
    expect(step.rejection).toBeUndefined();
    expect(peer.node.cluster).toMatchObject({ id: clusterId, standing: "member", openUntil: undefined });
    expect(peer.node.registry.get("peer", peer.id, peer.id)).toMatchObject({ body: { cluster_id: clusterId } });
    const byOld = peer.handle({ type: "decide", records: [admissionOf(peer.operator, carol, NOW)] }, NOW);
    expect(byOld.rejection?.code).toBe("decision_without_right");
    peer.restart(NOW + SECOND_MS);
    expect(peer.node.cluster).toMatchObject({ id: clusterId, standing: "member" });
  });
  it("leaves the others: neither side counts the other as a member", () => {
    const { network, alice, bob } = clusterOf({ alice: {}, bob: {} });
    const { id } = alice.node.cluster;
    const { clusterId, records } = foundCluster(by(ann, network.now), bob.id);
    network.feed(bob, { type: "move", cluster: clusterId, records });
    network.advance(5 * MINUTE_MS);
    expect([alice.node.cluster.id, bob.node.cluster.id]).toEqual([id, clusterId]);
    expect(bob.node.peers.isMember(alice.id)).toBe(false);
    expect(alice.node.cluster.clients.get(ann.clientId)).toBeUndefined();
    expect(bob.node.cluster.clients.get(alice.operator.clientId)).toBeUndefined();
  });
  it("stays if the decisions do not admit it", () => {
    const peer = new TestPeer("bob");
    const { id } = peer.node.cluster;
    expect(foundAt(peer, NOW, carol).step.rejection?.code).toBe("peer_not_accepted");
    expect(peer.node.cluster.id).toBe(id);
  });
});
