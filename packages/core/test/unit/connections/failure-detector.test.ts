import { identityOf, NOW } from "@arctic/testkit/core/fixtures.ts";
import { RawLink } from "@arctic/testkit/core/raw-link.ts";
import { describe, expect, it } from "vitest";
import * as LIMITS from "../../../src/base/limits.ts";
import { SECOND_MS } from "../../../src/base/time.ts";
import { memberLink } from "../../support/member-link.ts";

const carol = identityOf("carol");

/** Creates bob with two neighbours: alice answers immediately, and carol answers after the given delay. */
function slowLink(handshakeMs: number) {
  const { bob, link } = memberLink({ others: [carol] });
  const slow = new RawLink(bob);
  slow.now += handshakeMs;
  link.now = slow.now;
  if (!slow.handshake(carol)) throw new Error("the node refused a member");
  const pings: { readonly at: number; readonly nonce: string }[] = [];
  let closedAt: number | undefined;
  /** Wakes bob whenever he requests it, until `end` or until carol's link closes. Returns the time reached. */
  const until = (end: number) => {
    while (closedAt === undefined && bob.node.wakeAt <= end) {
      const now = Math.max(slow.now, bob.node.wakeAt);
      slow.now = now;
      link.now = now;
      for (const effect of bob.handle({ type: "wake" }, now).effects) {
        if (effect.type === "close" && effect.link === slow.id) closedAt = now;
        const nonce = effect.type === "send" ? /^{"type":"ping","nonce":"([^"]+)"/.exec(effect.text)?.[1] : undefined;
        if (effect.type !== "send" || nonce === undefined) continue;
        if (effect.link === link.id) link.say({ type: "pong", nonce });
        if (effect.link === slow.id) pings.push({ at: now, nonce });
      }
    }
    slow.now = closedAt ?? end;
    link.now = slow.now;
    return slow.now;
  };
  /** Runs until bob pings carol again. */
  const nextPing = () => {
    const before = pings.length;
    while (pings.length === before) until(bob.node.wakeAt);
    return pings.at(-1) ?? { at: 0, nonce: "" };
  };
  /** The intervals between unanswered pings to carol, and from the last ping until the link closes. */
  const waits = () => {
    pings.length = 0;
    const end = until(slow.now + 5 * 60 * SECOND_MS);
    return [...pings.slice(1).map(({ at }) => at), end].map((at, index) => at - (pings[index]?.at ?? 0));
  };
  return { slow, until, nextPing, waits, isOpen: () => closedAt === undefined };
}

describe("a peer that answers no ping", () => {
  it.each([
    [0, LIMITS.pingTimeoutMs],
    [100, LIMITS.pingTimeoutMs],
    [300, 4 * 300],
    [10 * SECOND_MS, 4 * LIMITS.slowestAnswerMs],
  ])("and took %i ms for its handshake gets %i ms for each of four pings", (handshakeMs, waitMs) => {
    expect(slowLink(handshakeMs).waits()).toEqual(new Array(LIMITS.pingTries).fill(waitMs));
  });

  it("gets a timeout that follows its last round trip, measured from the last repetition of the ping", () => {
    const { slow, until, nextPing, waits } = slowLink(0);
    const { at, nonce } = nextPing();
    // bob repeats the ping before the answer arrives, since the first ping may have been lost.
    until(at + LIMITS.pingTimeoutMs + 200);
    slow.say({ type: "pong", nonce });
    expect(waits()).toEqual(new Array(LIMITS.pingTries).fill(4 * 200));
    const quick = slowLink(SECOND_MS);
    quick.slow.say({ type: "pong", nonce: quick.nextPing().nonce });
    expect(quick.waits()).toEqual(new Array(LIMITS.pingTries).fill(LIMITS.pingTimeoutMs));
  });

  it("stays linked while other messages arrive, and is disconnected after the usual silence", () => {
    const { slow, until, isOpen } = slowLink(0);
    for (let at = NOW; at < NOW + 30 * SECOND_MS; at += 200) {
      until(at);
      slow.say({ type: "ping", nonce: "its own" });
    }
    expect(isOpen()).toBe(true);
    const heardAt = slow.now;
    const silentMs = until(heardAt + 60 * SECOND_MS) - heardAt;
    expect(slow.closedWith ?? isOpen()).toBe(false);
    expect(silentMs).toBeGreaterThanOrEqual(LIMITS.pingTimeoutMs);
    expect(silentMs).toBeLessThanOrEqual(2 * LIMITS.pingTimeoutMs);
  });
});
