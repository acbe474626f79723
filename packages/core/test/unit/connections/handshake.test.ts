import { by, crypto, customerIdOf, identityOf, licenseIdOf, licenseOf, NOW } from "@arctic/testkit/core/fixtures.ts";
import { RawLink } from "@arctic/testkit/core/raw-link.ts";
import { describe, expect, it } from "vitest";
import { SECOND_MS } from "../../../src/base/time.ts";
import { peerIdFromKey } from "../../../src/identity/id.ts";
import { revoke } from "../../../src/trust/sign-decision.ts";
import type { Network } from "../../support/network.ts";
import { clusterOf, worldOf } from "../../support/world.ts";

/** Returns the transcript without pings and reachability reports, and clears it. */
function happened(network: Network): string[] {
  const lines = network.transcript.splice(0).filter((line) => !/ (ping|pong|push \[connectivity\])$/.test(line));
  return lines.map((line) => line.replace(" [connectivity]", ""));
}

describe("the handshake, message by message", () => {
  it("a lone peer is added: it moves into the inviting cluster, and both compare their records", () => {
    const { network, alice, bob } = worldOf({ alice: {}, bob: {} });
    network.join(alice, bob);
    expect(happened(network)).toEqual([
      "alice dials bob.example:8080",
      "alice → bob hello",
      "bob → alice welcome",
      "alice → bob proof with an invitation",
      "bob → alice license",
      "bob is linked with alice, a first contact",
      "bob → alice voucher",
      "bob → alice heartbeat",
      "bob → alice push [peer]",
      "alice is linked with bob, a first contact",
      "alice → bob voucher",
      "alice → bob heartbeat",
      "alice → bob buckets peers",
      "bob → alice buckets peers",
      "bob → alice push [peer]",
      "bob → alice buckets peers",
      "alice → bob buckets peers",
    ]);
    expect(alice.node.registry.hashes).toEqual(bob.node.registry.hashes);
    expect(alice.node.peers.isMember(bob.id) && bob.node.peers.isMember(alice.id)).toBe(true);
    expect(alice.node.cluster.id).toBe(bob.node.cluster.id);
  });

  it("a member reconnects: four messages, then a heartbeat each, and nothing more if the hashes agree", () => {
    const { network, alice, bob } = clusterOf({ alice: {}, bob: {} });
    network.cut(alice, bob);
    network.heal(alice, bob);
    network.advance(4 * SECOND_MS);
    const lines = happened(network);
    const [dialler, other] = lines[0]?.startsWith("alice") === true ? ["alice", "bob"] : ["bob", "alice"];
    expect(lines).toEqual([
      `${dialler} dials ${other}.example:8080`,
      `${dialler} → ${other} hello`,
      `${other} → ${dialler} welcome`,
      `${dialler} → ${other} proof`,
      `${other} → ${dialler} license`,
      `${other} is linked with ${dialler}`,
      `${other} → ${dialler} heartbeat`,
      `${dialler} is linked with ${other}`,
      `${dialler} → ${other} heartbeat`,
    ]);
  });

  it("a running peer refuses a cluster that wants to take it over", () => {
    const { network, bob } = clusterOf({ alice: {}, bob: {} });
    const { carol } = worldOf({ carol: {} });
    network.add(carol);
    network.join(carol, bob);
    expect(happened(network)).toEqual([
      "carol dials bob.example:8080",
      "carol → bob hello",
      "bob → carol welcome",
      "carol → bob proof with an invitation",
      "bob → carol refusal peer_not_accepted",
      "bob closes: peer_not_accepted",
      "carol closes: handshake_refused",
      "carol join failed: handshake_refused",
    ]);
    expect(bob.node.peers.isMember(carol.id)).toBe(false);
    expect(carol.node.peers.isMember(bob.id)).toBe(false);
  });

  it("a greeting does not name license, customer or cluster; each side shows its license only to a proven peer", () => {
    const { network, alice, bob } = worldOf({ alice: {}, bob: {} });
    network.join(alice, bob);
    const textOf = (type: string) => network.frames.find(({ text }) => text.includes(`"type":"${type}"`))?.text ?? "";
    for (const type of ["hello", "welcome"])
      for (const told of ['"lic_', '"cust_', '"clu_']) expect(textOf(type)).not.toContain(told);
    expect(textOf("proof")).toContain('"lic_');
    const stranger = new RawLink(bob);
    stranger.say({ ...stranger.greet(identityOf("stranger")), signature: "A".repeat(86) });
    expect(stranger.heard.map(({ type }) => type)).toEqual(["welcome", "refusal"]);
  });

  it("members and lone peers refuse another customer's peer and show it no license", () => {
    const foreign = licenseOf({ customer_id: customerIdOf("other") });
    for (const { bob } of [worldOf({ bob: {} }), clusterOf({ alice: {}, bob: {} })]) {
      const link = new RawLink(bob);
      expect(link.handshake(identityOf("carol"), foreign)).toBe(false);
      expect(link.closedWith).toBe("license_customer_mismatch");
      expect(link.last("license")).toBeUndefined();
    }
  });

  it("the initiator refuses another customer's license, too", () => {
    const license = licenseOf({ customer_id: customerIdOf("other") });
    const { network, alice, bob } = worldOf({ alice: {}, bob: {} });
    network.tap = ({ text }) =>
      text.includes('"type":"license"') ? JSON.stringify({ type: "license", document: license }) : text;
    network.join(alice, bob);
    expect(happened(network)).toContain("alice join failed: license_customer_mismatch");
    expect(alice.node.peers.isMember(bob.id)).toBe(false);
  });

  it("if the answering peer has another key than expected, the initiator signs nothing", () => {
    const { network, alice, bob } = worldOf({ alice: {}, bob: {} });
    network.join(alice, bob, identityOf("somebody else").publicKey);
    expect(happened(network)).toEqual([
      "alice dials bob.example:8080",
      "alice → bob hello",
      "bob → alice welcome",
      "alice closes: handshake_key_unexpected",
      "alice join failed: handshake_key_unexpected",
    ]);
    expect(bob.node.peers.list()).toEqual([]);
  });

  it.each(["alice", "bob"] as const)(
    "the successor of two licenses applies at both peers, whichever shows it: %s",
    (holder) => {
      const license = licenseOf({ issued_at: "2026-01-14T00:00:00.000Z", max_nodes: 32 });
      const options = { alice: {}, bob: {}, [holder]: { license } };
      const { network, alice, bob } = worldOf<"alice" | "bob">(options);
      const peers = { alice, bob };
      network.join(peers.alice, peers.bob);
      const lines = happened(network);
      const other = holder === "alice" ? "bob" : "alice";
      expect(lines.filter((line) => line.includes("adopts"))).toEqual([`${other} adopts ${license.license_id}`]);
      expect(lines.indexOf(`${other} adopts ${license.license_id}`)).toBeLessThan(
        lines.findIndex((line) => line.startsWith(`${other} is linked`)),
      );
      expect(peers[other].node.cluster.license).toEqual(license);
    },
  );

  it("two unrelated licenses of one customer coexist: each side verifies the other's and keeps its own", () => {
    const license = licenseOf({ license_id: licenseIdOf("unrelated"), issued_at: "2026-01-14T00:00:00.000Z" });
    const { network, alice, bob } = worldOf({ alice: {}, bob: { license } });
    network.join(alice, bob);
    expect(happened(network).filter((line) => line.includes("adopts"))).toEqual([]);
    expect(alice.node.peers.isMember(bob.id) && bob.node.peers.isMember(alice.id)).toBe(true);
    expect(alice.node.cluster.license.license_id).not.toBe(bob.node.cluster.license.license_id);
  });

  it("a license that cannot be verified ends the handshake", () => {
    const { bob } = worldOf({ bob: {} });
    for (const shown of [{}, { ...licenseOf(), max_nodes: 1000 }, { ...licenseOf(), key_id: "unknown" }]) {
      const link = new RawLink(bob);
      expect(link.handshake(identityOf("carol"), shown as never)).toBe(false);
      expect(link.closedWith).toMatch(/^license_/);
    }
  });

  it("a revoked key is a guest under each of its ids", () => {
    const { network, alice, bob, carol } = clusterOf({ alice: {}, bob: {}, carol: {} });
    const records = [revoke(by(alice.operator, network.now), carol.id, "lost")];
    network.feed(alice, { type: "decide", records });
    const lines = happened(network);
    expect(lines).toContain("alice sees carol revoked");
    expect(lines).toContain("bob sees carol revoked");
    const again = { ...carol.identity, peerId: peerIdFromKey(crypto, carol.identity.publicKey, NOW) };
    for (const identity of [carol.identity, again]) {
      const link = new RawLink(bob, { now: network.now });
      expect(link.handshake(identity)).toBe(true);
      expect(link.last("guest")).toEqual({ type: "guest", standing: "revoked" });
      expect(link.last("heartbeat")).toBeUndefined();
    }
  });

  it("a newcomer whose admission has not arrived shows how it became a member", () => {
    const { network, alice, bob, carol } = worldOf({ alice: {}, bob: {}, carol: {} });
    network.join(alice, bob);
    network.advance(5 * SECOND_MS);
    network.cut(alice, bob);
    network.transcript.length = 0;
    network.join(alice, carol);
    network.advance(5 * SECOND_MS);
    const between = happened(network).filter((line) => /carol .*bob|bob .*carol/.test(line));
    expect(between.filter((line) => !line.includes("buckets"))).toEqual([
      "carol dials bob.example:8080 with a voucher",
      "carol → bob hello",
      "bob → carol welcome",
      "carol → bob proof",
      "bob → carol license",
      "bob is linked with carol",
      "bob → carol guest unknown",
      "carol is linked with bob",
      "carol → bob heartbeat",
      "carol → bob push [credential admission admission peer peer]",
      "bob → carol heartbeat",
    ]);
    expect(bob.node.peers.isMember(carol.id)).toBe(true);
    expect(carol.node.registry.hashes).toEqual(bob.node.registry.hashes);
  });
});
