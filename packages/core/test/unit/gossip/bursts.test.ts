import {
  admissionOf,
  identityOf,
  operatorOf,
  peerBody,
  recordOf,
  serviceBody,
  serviceIdOf,
} from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import * as LIMITS from "../../../src/base/limits.ts";
import { SECOND_MS } from "../../../src/base/time.ts";
import { neighboursOf } from "../../../src/gossip/overlay.ts";
import type { Effect } from "../../../src/node/contract/effect.ts";
import { memberLink } from "../../support/member-link.ts";
import { clusterOf } from "../../support/world.ts";

const alice = identityOf("alice");
const note = (name: string) => recordOf(alice, "app.note", name, { body: {} });
const dialsIn = (effects: readonly Effect[]) => effects.flatMap((effect) => (effect.type === "dial" ? [effect] : []));

/** Wakes bob at the given time and returns his effects. alice answers his pings. */
function wake({ bob, link }: ReturnType<typeof memberLink>, at: number): Effect[] {
  link.now = at;
  const effects = [...bob.handle({ type: "wake" }, at).effects];
  for (const effect of [...effects]) {
    const said = effect.type === "send" ? (JSON.parse(effect.text) as { type: string; nonce?: string }) : undefined;
    if (said?.type === "ping") effects.push(...link.say({ type: "pong", nonce: said.nonce ?? "" }).effects);
  }
  return effects;
}

/** A newcomer's admission and its own record. */
const newcomer = (index: number) => {
  const stranger = identityOf(`newcomer ${index}`);
  const body = peerBody(`n${index}`, { addresses: [`n${index}.example:8080`] });
  return [admissionOf(operatorOf("bob"), stranger.peerId), recordOf(stranger, "peer", stranger.peerId, { body })];
};

describe("many new members in a row", () => {
  it("cause few dials: neighbours are chosen when the joins pause", () => {
    const world = memberLink();
    const { bob, link } = world;
    const effects: Effect[] = [];
    for (let index = 0; index < 60; index += 1) {
      const at = link.now + 50;
      while (bob.node.wakeAt < at) effects.push(...wake(world, Math.max(link.now + 1, bob.node.wakeAt)));
      link.now = at;
      effects.push(...link.push(...newcomer(index)).effects);
    }
    const endAt = link.now + 10 * SECOND_MS;
    while (bob.node.wakeAt < endAt) effects.push(...wake(world, Math.max(link.now + 1, bob.node.wakeAt)));
    const members = [...bob.node.peers.list().map(({ peerId }) => peerId), bob.id].sort();
    const { targets } = neighboursOf(bob.id, members, link.now);
    const dialled = new Set(dialsIn(effects).map(({ peer }) => peer));
    expect([...targets].filter((peer) => peer !== alice.peerId && !dialled.has(peer))).toEqual([]);
    expect(dialled.size).toBeLessThanOrEqual(targets.size);
  });
});

describe("new records one after the other", () => {
  const pushesIn = (lines: readonly string[]) => lines.filter((line) => line.includes("push"));

  /** carol is linked only to bob, and receives alice's writes through him. */
  function chain() {
    const world = clusterOf({ alice: {}, bob: {}, carol: {} });
    world.network.cut(world.alice, world.carol);
    world.network.transcript.length = 0;
    const write = (name: string) =>
      world.network.feed(world.alice, {
        type: "write",
        kind: "service",
        id: serviceIdOf(name),
        body: serviceBody(world.bob.id, { name }),
      });
    const toCarol = () => pushesIn(world.network.transcript.filter((line) => line.startsWith("bob → carol")));
    return { ...world, write, toCarol };
  }

  it("are batched in one frame, except the first, which is sent at once", () => {
    const { network, carol, write, toCarol } = chain();
    for (const name of ["one", "two", "three"]) write(name);
    expect(toCarol()).toEqual(["bob → carol push [service]"]);
    network.advance(LIMITS.pushEveryMs);
    expect(toCarol()).toEqual(["bob → carol push [service]", "bob → carol push [service service]"]);
    expect(carol.node.registry.live("service")).toHaveLength(3);
  });

  it("are not sent to a peer that has shown that it holds them", () => {
    const { bob, link } = memberLink();
    const first = note("one");
    const second = note("two");
    link.push(first);
    const { heard } = link;
    bob.handle({ type: "write", kind: "service", id: serviceIdOf("own"), body: serviceBody(alice.peerId) }, link.now);
    const before = heard.length;
    link.push(second);
    link.push(second);
    bob.handle({ type: "wake" }, link.now + LIMITS.pushEveryMs);
    expect(heard.slice(before).filter(({ type }) => type === "push")).toEqual([]);
  });
});

describe("a peer that runs late", () => {
  /** Wakes bob `lateMs` after each requested time, until he closes the silent link. */
  function endsAfterMs(lateMs: number): number {
    const { bob, link } = memberLink();
    const startedAt = link.now;
    for (let now = startedAt; now < startedAt + 60 * SECOND_MS;) {
      now = Math.max(now + 1, bob.node.wakeAt + lateMs);
      const { effects } = bob.handle({ type: "wake" }, now);
      if (effects.some((effect) => effect.type === "close")) return now - startedAt;
    }
    return Number.POSITIVE_INFINITY;
  }

  it("reports no other peer as gone", () => {
    expect(endsAfterMs(0)).toBeLessThan(6 * SECOND_MS);
    expect(endsAfterMs(LIMITS.pingTimeoutMs + 1)).toBe(Number.POSITIVE_INFINITY);
  });
});

describe("a member that this peer never met", () => {
  it("is not reported as gone before the last attempt", () => {
    const world = memberLink();
    const { bob, link } = world;
    link.push(...newcomer(0));
    let failed = 0;
    let saidAfter = 0;
    for (let turn = 0; turn < 500 && saidAfter === 0; turn += 1) {
      const effects = wake(world, Math.max(link.now + 1, bob.node.wakeAt));
      for (const { dial } of dialsIn(effects)) {
        failed += 1;
        effects.push(...bob.handle({ type: "dial_failed", dial, reason: "no answer" }, link.now).effects);
      }
      if (effects.some((effect) => effect.type === "send" && effect.text.includes('"reachable":false')))
        saidAfter = failed;
    }
    expect(saidAfter).toBe(LIMITS.dialTries);
  });
});
