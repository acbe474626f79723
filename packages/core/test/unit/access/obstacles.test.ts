import { describe, expect, it } from "vitest";
import { Access, faultsOfRule, type Gateway, type Network, obstacleTexts, type Rule } from "../../../src/access.ts";
import type { PeerId } from "../../../src/identity/id.ts";

const network = (name: string, cidr: string, peers: string, as?: string): Network => ({
  name,
  cidr,
  as,
  peer_ids: peers.split(",") as PeerId[],
  groups: [],
  masquerade: false,
});
const NETWORKS = [
  network("hq", "10.1.0.0/24", "paris"),
  network("voice", "10.1.1.0/24", "paris"),
  network("hq6", "fd01::/64", "paris"),
  network("lyon", "10.2.0.0/24", "l1,l2"),
  network("nice", "10.3.0.0/24", "n1"),
  network("internet", "0.0.0.0/0", "paris"),
];
const rule = (from: string, to: string, more: Partial<Rule> = {}): Rule => ({
  name: to,
  from: [from],
  to: [to],
  ...more,
});
type Changes = Readonly<Record<string, Partial<Gateway>>>;
const gatewaysWith = (changes: Changes) => (name: string) => ({
  name,
  links: [],
  faults: [],
  ...changes[name],
});

function obstacles(rules: readonly Rule[], changes: Changes = {}, more: readonly Network[] = []): string {
  return obstacleTexts(
    faultsOfRule(rules[0] as Rule, new Access([...NETWORKS, ...more], rules), gatewaysWith(changes)),
  ).join("; ");
}

describe("a rule says that it cannot take effect", () => {
  it.each([
    ["lyon", "hq6", /same address family/],
    ["hq", "voice", /both sides at one gateway/],
    ["hq", "internet", /both sides at one gateway/],
    ["lyon", "hq", /^$/],
    ["all", "all", /^$/],
  ])("by its networks: %s to %s", (from, to, text) => expect(obstacles([rule(from, to)])).toMatch(text));

  it("if no gateway of one of its networks works", () => {
    const old = { problem: "it is old" };
    expect(obstacles([rule("all", "hq")], { l1: old })).toBe("");
    expect(obstacles([rule("all", "hq")], { l1: old, l2: old })).toBe("it has no effect for lyon, because it is old");
    expect(obstacles([rule("nice", "hq")], { l1: old, l2: old })).toBe("");
  });

  it("for an invited site only if its side has no other", () => {
    const changes = { n1: { problem: "it has not joined", isAwaited: true } };
    expect(obstacles([rule("all", "hq")], changes)).toBe("");
    expect(obstacles([rule("nice", "hq")], changes)).toMatch(/has not joined/);
  });

  it("towards the addresses of the clients' own site, but not back", () => {
    const twin = [network("metz", "10.3.0.0/24", "m1", "10.203.0.0/24")];
    expect(obstacles([rule("metz", "nice")], {}, twin)).toMatch(/networks update nice --as/);
    expect(obstacles([rule("nice", "metz")], {}, twin)).toBe("");
  });
});

describe("a rule to the internet", () => {
  const linked = (has_router: boolean, ...links: string[][]) => ({
    n1: { links: links.map((addresses, at) => ({ name: `eth${at}`, has_router, addresses })) },
  });
  const dualStack = ["10.3.0.1/24", "2001:db8:3::1/64"];
  const out = rule("nice", "internet");

  it("warns of IPv6 only if the gateway stands beside the router that carries it", () => {
    expect(obstacles([out], linked(true, dualStack))).toMatch(/nice \(2001:db8:3::\/64\) bypasses internet/);
    expect(obstacles([out], linked(false, dualStack))).toBe("");
  });

  it("minds neither private prefixes nor those of other links", () => {
    expect(obstacles([out], linked(true, ["10.3.0.1/24", "fd03::1/64", "fe80::1/64"], ["2001:db8::1/64"]))).toBe("");
  });
});
