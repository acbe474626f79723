import { describe, expect, it } from "vitest";
import { currentHandshakeWithout } from "./current-handshake.ts";
import { firstHandshake } from "./first-handshake.ts";
import { search } from "./search.ts";

const tracesOf = (found: ReturnType<typeof search>) =>
  Object.fromEntries(found.attacks.map(({ goal, trace }) => [goal, trace]));

describe("a search for attacks on a handshake", () => {
  it("finds the known attacks on the first draft", () => {
    const found = search(firstHandshake, 4000);
    expect(tracesOf(found)).toEqual({
      // Bob accepts what alice sent to mallory, since the message does not name its recipient.
      misdirection: ["request → bob answers again"],
      // Alice accepts her own request.
      reflection: ["request → alice answers"],
      // Bob accepts the same request twice, since he adds no challenge of his own.
      replay: ["request → bob answers", "request → bob answers again"],
    });
    expect(found.honestCompletions).toBeGreaterThan(0);
  });
  it("finds no attack on the current handshake, while honest sessions complete", () => {
    const found = search(currentHandshakeWithout("nothing"), 4000);
    expect(found.attacks).toEqual([]);
    expect(found.states).toBeGreaterThanOrEqual(4000);
    expect(found.deliveries).toBeGreaterThan(20_000);
    expect(found.honestCompletions).toBeGreaterThan(50);
  });
  it("finds the relay attack that channel binding prevents", () => {
    expect(tracesOf(search(currentHandshakeWithout("binding"), 2000))).toEqual({
      relay: ["hello → bob answers again", "welcome → alice calls bob"],
    });
  });
  it("also finds a misdirection attack if the signature covers neither the channel binding nor the responder", () => {
    const found = search(currentHandshakeWithout("binding and responder"), 2000);
    expect(Object.keys(tracesOf(found)).sort()).toEqual(["misdirection", "relay"]);
  });
});
