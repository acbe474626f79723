import type { PeerId } from "@arctic/core";
import { describe, expect, it } from "vitest";
import { LinkHints, type PeerLinks } from "../../../src/gateway/network/link-hints.ts";

const PEER = "peer_other" as PeerId;
const LINKED: PeerLinks = { direct: 2, segmentsSent: 100, isAgentLinked: true, isDown: false, isMetered: false };

/** Observes the links once a second, and returns the seconds at which a hint of this type was given. */
function secondsOf(type: string, seconds: number, linksAt: (second: number) => Partial<PeerLinks>): number[] {
  const hints = new LinkHints();
  return Array.from({ length: seconds }, (_, second) => second).filter((second) =>
    hints
      .advance(new Map([[PEER, { ...LINKED, ...linksAt(second) }]]), second * 1000)
      .some((hint) => hint.type === type),
  );
}

describe("a working data link", () => {
  it("causes a dial at once, and again after growing pauses", () => {
    const linksAt = (second: number) => ({ isAgentLinked: false, direct: second < 10 ? 0 : 1 });
    expect(secondsOf("path_works", 60, linksAt)).toEqual([10, 11, 13, 17, 25, 41]);
  });

  it("causes a dial every few seconds while no member reaches the peer's agent", () => {
    expect(secondsOf("path_works", 20, () => ({ isAgentLinked: false, isDown: true }))).toEqual([
      0, 1, 3, 7, 11, 15, 19,
    ]);
  });

  it("causes few dials on a metered path", () => {
    const linksAt = () => ({ isAgentLinked: false, isDown: true, isMetered: true });
    expect(secondsOf("path_works", 86_400, linksAt).length).toBeLessThan(40);
  });

  it("causes a dial at once if it replaces a link between two observations", () => {
    const linksAt = (second: number) => ({ isAgentLinked: false, segmentsSent: second < 100 ? 100 : 5 });
    expect(secondsOf("path_works", 101, linksAt).at(-1)).toBe(100);
  });

  it("causes nothing while the agents are linked", () => {
    for (const type of ["path_works", "probe"])
      expect(secondsOf(type, 60, (second) => ({ segmentsSent: second }))).toEqual([]);
  });
});

describe("the agents' link is pinged", () => {
  it.each([
    ["closes", { direct: 1 }],
    ["is replaced", { segmentsSent: 5 }],
  ])("if a data link %s", (_, change) => {
    expect(secondsOf("probe", 20, (second) => (second < 10 ? {} : change))).toEqual([10]);
  });

  it("if the data links return", () => {
    expect(secondsOf("probe", 20, (second) => ({ direct: second < 10 ? 0 : 1 }))).toEqual([10]);
  });
});
