import { NOW, serviceBody, serviceIdOf } from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import { HOUR_MS, MINUTE_MS, type Now, SECOND_MS } from "../../src/base/time.ts";
import { memberLink } from "../support/member-link.ts";
import { clusterOf } from "../support/world.ts";

/** Returns bob's clock readings at `at`, after his wall clock has been shifted by `wallMs`. */
const setBy = (wallMs: number, at: number): Now => ({ wall: at + wallMs, monotonic: at });

describe("a wall clock that is set", () => {
  it.each([10 * HOUR_MS, -10 * HOUR_MS])("by %i ms ends no link and moves no timer", (byMs) => {
    const { bob, link } = memberLink();
    const { wakeAt } = bob.node;
    bob.handle({ type: "wake" }, setBy(byMs, link.now));
    expect(bob.node.wakeAt).toBe(wakeAt);
    let pings = 0;
    for (let at = link.now; at < NOW + 5 * MINUTE_MS; at = Math.max(at + 1, bob.node.wakeAt)) {
      for (const effect of bob.handle({ type: "wake" }, setBy(byMs, at)).effects) {
        const nonce = effect.type === "send" ? /^{"type":"ping","nonce":"([^"]+)"/.exec(effect.text)?.[1] : undefined;
        if (nonce === undefined) continue;
        pings += 1;
        bob.handle({ type: "received", link: link.id, text: JSON.stringify({ type: "pong", nonce }) }, setBy(byMs, at));
      }
    }
    expect(pings).toBeGreaterThan(50);
    expect(bob.notices.filter(({ type }) => type === "peer_unlinked")).toEqual([]);
  });

  it("makes the peer sign its future-dated records again, so that others accept them", () => {
    const { alice, bob, network } = clusterOf({ alice: {}, bob: {} });
    const id = serviceIdOf("early");
    const input = { type: "write" as const, kind: "service", id, body: serviceBody(alice.id) };
    bob.handle(input, setBy(HOUR_MS, network.now));
    expect(alice.node.registry.get("service", bob.id, id)).toBeUndefined();
    network.advance(SECOND_MS);
    for (let minute = 0; minute < 30; minute += 1) network.advance(MINUTE_MS);
    expect(alice.node.registry.get("service", bob.id, id)).toBeDefined();
    expect(alice.node.registry.hashes).toEqual(bob.node.registry.hashes);
  });
});
