import { admissionOf, identityOf, NOW, operatorOf, recordOf } from "@arctic/testkit/core/fixtures.ts";
import { RawLink } from "@arctic/testkit/core/raw-link.ts";
import { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import { describe, expect, it } from "vitest";
import { rfc3339FromMs, SECOND_MS } from "../../../src/base/time.ts";
import type { SignedRecord } from "../../../src/registry/record.ts";
import { memberLink } from "../../support/member-link.ts";
import { Network } from "../../support/network.ts";

const alice = identityOf("alice");
const bob = identityOf("bob");
const notes = (owner: typeof alice, count: number, from = 0) =>
  Array.from({ length: count }, (_, index) => recordOf(owner, "app.note", `${from + index}`, { body: { text: "x" } }));

/** Creates alice and bob as linked members of one cluster, each with some records of its own. */
function pairOf(atAlice: readonly SignedRecord[], atBob: readonly SignedRecord[]) {
  const operator = operatorOf("alice");
  const both = [alice, bob].map(({ peerId }) => admissionOf(operator, peerId));
  const network = new Network();
  const a = new TestPeer("alice", { operator, records: [...both, ...atAlice] });
  const b = new TestPeer("bob", { operator, records: [...both, ...atBob] });
  network.add(a, b);
  network.join(a, b);
  return { network, a, b };
}

describe("two registries that differ", () => {
  it("in one record of two hundred: only the records in one bucket are sent", () => {
    const held = notes(alice, 200);
    const { network, a, b } = pairOf(held, held.slice(1));
    expect(b.node.registry.hashes).toEqual(a.node.registry.hashes);
    const pushes = network.frames.filter(({ from, text }) => from === a && text.startsWith('{"type":"push"'));
    const sent = pushes.flatMap(({ text }) => (JSON.parse(text) as { records: SignedRecord[] }).records);
    expect(sent).toContainEqual(held[0]);
    expect(sent.filter(({ kind }) => kind === "app.note").length).toBeLessThan(8);
  });
  it("in a few records on both sides, in both directions", () => {
    const common = notes(alice, 50);
    const { a, b } = pairOf([...common, ...notes(bob, 3)], [...common, ...notes(alice, 4, 100)]);
    expect(b.node.registry.hashes).toEqual(a.node.registry.hashes);
    expect(a.node.registry.size).toBe(3 + 50 + 3 + 4);
  });
  it("in all records", () => {
    const { a, b } = pairOf(notes(alice, 150), notes(bob, 120));
    expect(b.node.registry.hashes).toEqual(a.node.registry.hashes);
  });
});

describe("a peer that is behind all its neighbours", () => {
  it("asks one of them at a time for missing records, and has the others compare again soon", () => {
    const others = Array.from({ length: 6 }, (_, index) => identityOf(`other ${index}`));
    const { bob } = memberLink({ others });
    const links = others.map((other) => {
      const link = new RawLink(bob);
      if (!link.handshake(other)) throw new Error("the node refused a member");
      return link;
    });
    /** Wakes bob, answers his pings, and returns the links that got a heartbeat. */
    const wake = (at: number) => {
      const beaten: string[] = [];
      for (const effect of bob.handle({ type: "wake" }, at).effects) {
        if (effect.type !== "send") continue;
        const link = links.find(({ id }) => id === effect.link);
        const message = JSON.parse(effect.text) as { type: string; nonce?: string };
        if (link !== undefined && message.type === "heartbeat") beaten.push(link.id);
        if (link !== undefined && message.type === "ping") {
          link.now = at;
          link.say({ type: "pong", nonce: message.nonce ?? "" });
        }
      }
      return beaten;
    };
    // Run past the initial heartbeats.
    const startAt = NOW + 5 * SECOND_MS;
    for (let at = NOW; at <= startAt; at += 100) wake(at);
    for (const link of links) link.now = startAt;
    const hashes = { ...bob.node.registry.hashes, others: "A".repeat(43) };
    const beat = (seq: number) => {
      for (const link of links)
        link.say({ type: "heartbeat", boot: "one", seq, time: rfc3339FromMs(link.now), hashes, records: [] });
    };
    const compared = () => links.map((link) => link.heard.filter(({ type }) => type === "buckets").length);
    beat(1);
    expect(compared()).toEqual([1, 0, 0, 0, 0, 0]);
    const toCompare: string[] = [];
    for (let at = startAt; at <= startAt + 2 * SECOND_MS; at += 100) toCompare.push(...wake(at));
    expect(toCompare.sort()).toEqual(links.map(({ id }) => id).sort());
    for (const link of links) link.now = startAt + 2 * SECOND_MS;
    beat(2);
    expect(compared().reduce((sum, count) => sum + count)).toBe(2);
  });
});

describe("repeated bucket hashes", () => {
  it("are answered twice a second at most", () => {
    const { link } = memberLink({ records: notes(alice, 20) });
    const hashes = { type: "buckets", group: "others", hashes: new Array(256).fill("A".repeat(11)), is_answer: true };
    const before = link.heard.length;
    for (let count = 0; count < 10; count += 1) link.say(hashes as never);
    expect(link.heard.slice(before).filter((message) => message.type === "push")).toHaveLength(1);
  });
});
