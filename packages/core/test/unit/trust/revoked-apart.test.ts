import { by, operatorOf } from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import { HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../src/base/time.ts";
import { createClient, revoke } from "../../../src/trust/sign-decision.ts";
import { clusterOf, worldOf } from "../../support/world.ts";

describe("two members that were revoked while they were disconnected", () => {
  it.each(["alice", "carol"] as const)("are revoked for all, whichever the third one meets first: %s", (first) => {
    const { network, alice, bob, carol } = clusterOf({ alice: {}, bob: {}, carol: {} });
    const other = operatorOf("another operator");
    const records = [createClient(by(alice.operator, network.now), other, ["peers.write"])];
    network.feed(alice, { type: "decide", records });
    network.advance(MINUTE_MS);
    network.cut(alice, bob);
    network.cut(alice, carol);
    network.cut(bob, carol);
    network.feed(alice, { type: "decide", records: [revoke(by(alice.operator, network.now), carol.id, "stolen")] });
    network.advance(HOUR_MS);
    network.feed(carol, { type: "decide", records: [revoke(by(other, network.now), alice.id, "stolen")] });
    for (const peer of first === "alice" ? [alice, carol] : [carol, alice]) {
      network.heal(peer, bob);
      network.feed(peer, { type: "sync" });
      network.advance(MINUTE_MS);
    }
    for (const { node, name } of [alice, bob, carol]) {
      const standings = [alice, bob, carol].map(({ id }) => node.peers.get(id)?.standing ?? node.cluster.standing);
      expect(standings, `as ${name} sees it`).toEqual(["revoked", "member", "revoked"]);
    }
  });
});

describe("a newcomer whose only contact was revoked before it told others", () => {
  it("is a member for all once it meets them", () => {
    const { network, alice, bob, carol } = clusterOf({ alice: {}, bob: {}, carol: {} });
    const { dave } = worldOf({ dave: {} });
    network.add(dave);
    for (const far of [alice, bob]) for (const near of [carol, dave]) network.cut(far, near);
    network.join(carol, dave);
    network.advance(10 * SECOND_MS);
    network.cut(carol, dave);
    network.feed(alice, { type: "decide", records: [revoke(by(alice.operator, network.now), carol.id, "broken")] });
    expect(alice.node.peers.isMember(dave.id)).toBe(false);
    for (const far of [alice, bob]) network.heal(far, dave);
    network.feed(dave, { type: "sync" });
    network.advance(MINUTE_MS);
    for (const { node, name } of [alice, bob]) expect(node.peers.get(dave.id)?.standing, name).toBe("member");
    expect(dave.node.peers.get(carol.id)?.standing).toBe("revoked");
    expect(dave.node.registry.hashes).toEqual(alice.node.registry.hashes);
  });
});
