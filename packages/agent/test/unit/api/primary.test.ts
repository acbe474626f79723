import type { PeerId } from "@arctic/core";
import { describe, expect, it } from "vitest";
import { electPrimary, type RoleClaim } from "../../../src/api/relaying/primary.ts";

const NOW = Date.parse("2026-01-02T00:00:00Z");
const peer = (name: string) => `peer_${name}` as PeerId;
const claim = (name: string, role: "server" | "fallback" | "none", claimed_at: string): RoleClaim => ({
  peer: peer(name),
  entry: { role, claimed_at },
});

describe("the primary and its fallback", () => {
  it("are absent if no peer claims the role, even if there is a fallback", () => {
    expect(electPrimary([{ peer: peer("A"), entry: undefined }], NOW)).toEqual({});
    expect(electPrimary([claim("A", "fallback", "2026-01-01T00:00:00Z")], NOW)).toEqual({});
    expect(electPrimary([claim("A", "none", "2026-01-01T00:00:00Z")], NOW)).toEqual({});
  });

  it("are the peers with the latest claims, in any order", () => {
    const claims = [
      claim("A", "server", "2026-01-01T00:00:00Z"),
      claim("B", "server", "2026-01-01T00:00:02Z"),
      claim("C", "fallback", "2026-01-01T00:00:01Z"),
      claim("D", "fallback", "2025-12-01T00:00:00Z"),
    ];
    const expected = { primary: peer("B"), fallback: peer("C") };
    expect(electPrimary(claims, NOW)).toEqual(expected);
    expect(electPrimary(claims.reverse(), NOW)).toEqual(expected);
  });

  it("are the smaller id of two that claimed at the same time", () => {
    const at = "2026-01-01T00:00:00Z";
    expect(electPrimary([claim("B", "server", at), claim("A", "server", at)], NOW).primary).toBe(peer("A"));
  });

  it("are not taken over by a claim from the future", () => {
    const claims = [claim("A", "server", "2026-01-01T00:00:00Z"), claim("B", "server", "2099-01-01T00:00:00Z")];
    expect(electPrimary(claims, NOW).primary).toBe(peer("A"));
  });
});
