import { expect, test } from "vitest";
import type { PlanAccess } from "../../../src/plan/contract/plan.ts";
import { internetIpv6Parts } from "../../../src/plan/gateway/ruleset/internet-ipv6.ts";
import { link, route, routesOf } from "../support/example.ts";
import { gatewayPlan } from "./example.ts";

const links = [
  link("wan0", ["203.0.113.2/24"]),
  link("lan0", ["10.1.0.1/24", "2001:db8:1::1/64"]),
  link("lan1", ["10.1.1.1/24"], { isUp: false }),
];
const routes = [...routesOf(links), route("0.0.0.0/0", "wan0"), route("::/0", "wan0"), route("10.0.0.0/8", "wg0")];

function rulesFor(...captured: PlanAccess["captured"]): readonly string[] | undefined {
  const { access } = gatewayPlan({ cidr: "10.1.0.0/24" }, { captured });
  return internetIpv6Parts({ access }, { links, routes })?.chains[0]?.rules;
}

test.each([
  ["a LAN", "10.1.0.0/24", "lan0"],
  ["a part of a LAN", "10.1.0.8/29", "lan0"],
  ["a LAN whose interface is down", "10.1.1.0/24", "lan1"],
  ["a routed network", "10.7.0.0/24", "wg0"],
])("a rule from %s to the internet refuses IPv6 on its interface alone", (_, source_cidr, name) => {
  expect(rulesFor({ source_cidr, dest_cidr: "0.0.0.0/0" })).toContain(`iifname != { "${name}" } return`);
});

test("the host's own LANs keep their IPv6, but its default route is no exception", () => {
  const rules = rulesFor({ source_cidr: "10.1.0.0/24", dest_cidr: "0.0.0.0/0" });
  expect(rules).toContain("ip6 daddr { 2001:db8:1::/64 } return");
});

test("a rule to a part of the internet, or to another site, leaves IPv6 alone", () => {
  const part = { source_cidr: "10.1.0.0/24", dest_cidr: "198.51.100.0/24" };
  expect(rulesFor(part, { dest_cidr: "10.2.0.0/24" })).toBeUndefined();
});
