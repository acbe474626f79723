import {
  admissionOf,
  by,
  identityOf,
  licenseOf,
  NOW,
  operatorOf,
  peerBody,
  recordOf,
} from "@arctic/testkit/core/fixtures.ts";
import { RawLink } from "@arctic/testkit/core/raw-link.ts";
import { describe, expect, it } from "vitest";
import { MINUTE_MS, SECOND_MS } from "../../../src/base/time.ts";
import type { Effect } from "../../../src/node/contract/effect.ts";
import { createClient, revoke } from "../../../src/trust/sign-decision.ts";
import { memberLink } from "../../support/member-link.ts";

const VICTIM = "victim.example:443";
const alice = identityOf("alice");
const carol = identityOf("carol");

/**
 * Creates bob in a cluster with alice, carol and many admitted strangers. Each stranger announces either the victim's
 * address or its own.
 */
function crowded(count: number, addressOf: (index: number) => string = () => VICTIM) {
  const license = licenseOf({ max_nodes: 16 });
  const world = memberLink({ license, others: [carol] });
  const strangers = Array.from({ length: count }, (_, index) => identityOf(`stranger ${index}`));
  const said = strangers.flatMap((stranger, index) => [
    admissionOf(world.operator, stranger.peerId),
    recordOf(stranger, "peer", stranger.peerId, {
      body: peerBody(`s${index}`, { addresses: [addressOf(index)] }),
    }),
  ]);
  const effects: Effect[] = [];
  for (let from = 0; from < said.length; from += 500)
    effects.push(...world.link.push(...said.slice(from, from + 500)).effects);
  return { ...world, license, strangers, effects };
}

describe("hundreds of strangers that an operator admitted", () => {
  it("cause few dials: only neighbours are dialled, and left alone after that", () => {
    const { bob, link, strangers, effects } = crowded(300);
    expect(bob.node.peers.list()).toHaveLength(strangers.length + 2);
    const dials = effects.filter((effect) => effect.type === "dial");
    for (let at = NOW, failed = 0; at < NOW + 10 * MINUTE_MS; at = Math.max(at + SECOND_MS, bob.node.wakeAt)) {
      link.now = at;
      const steps = [bob.handle({ type: "wake" }, at)];
      for (; failed < dials.length; failed += 1)
        steps.push(bob.handle({ type: "dial_failed", dial: dials[failed]?.dial ?? "", reason: "no answer" }, at));
      dials.push(...steps.flatMap((step) => step.effects.filter((effect) => effect.type === "dial")));
    }
    const addresses = new Set(dials.map(({ address }) => address));
    expect([...addresses]).toEqual([VICTIM]);
    expect(dials.length).toBeGreaterThan(4);
    // Allow four attempts per dialled peer, plus an occasional retry of an unreachable peer.
    expect(dials.length).toBeLessThan(4 * (2 * Math.log2(strangers.length) + 6) + 40);
  });

  it("fill the cluster: it admits no other peer, and removes none", () => {
    const { bob, strangers } = crowded(20);
    expect(bob.handle({ type: "join", address: "far.example:1" }, NOW).rejection).toMatchObject({
      code: "node_limit_exceeded",
    });
    const [first] = strangers;
    if (first === undefined) throw new Error("there are no strangers");
    expect(bob.node.peers.isMember(first.peerId)).toBe(true);
  });

  it("are removed by one decision if a stolen key admitted them: their links close, and none of their records arrives", () => {
    const thief = operatorOf("thief");
    const strangers = ["one", "two", "three"].map((name) => identityOf(name));
    const { bob, link, operator } = memberLink({ others: [carol] });
    const theftAt = NOW - 30 * MINUTE_MS;
    const theirs = strangers.map(({ peerId }) => admissionOf(thief, peerId, NOW));
    link.push(createClient(by(operator), thief, ["admin"]), ...theirs);
    const links = strangers.map((stranger) => {
      const strangersLink = new RawLink(bob);
      strangersLink.handshake(stranger);
      strangersLink.push(recordOf(stranger, "app.note", "x", { body: {} }));
      return strangersLink.id;
    });
    expect(bob.node.registry.live("app.note")).toHaveLength(strangers.length);
    const records = [revoke(by(operator, NOW), thief.clientId, "stolen", theftAt)];
    const { effects, rejection } = bob.handle({ type: "decide", records }, NOW);
    expect(rejection).toBeUndefined();
    expect(effects.flatMap((effect) => (effect.type === "close" ? [effect.link] : []))).toEqual(links);
    expect(bob.node.peers.list().map(({ peerId }) => peerId)).toEqual([alice.peerId, carol.peerId].sort());
    expect(bob.node.registry.live("app.note")).toEqual([]);
    // alice does not know about the revocation yet, and forwards the strangers' records.
    for (const stranger of strangers) link.push(recordOf(stranger, "app.note", "y", { body: {} }, { at: NOW }));
    expect(bob.node.registry.live("app.note")).toEqual([]);
  });
});
