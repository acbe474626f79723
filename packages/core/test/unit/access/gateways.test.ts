import { describe, expect, it } from "vitest";
import { type Gateway, type Network, whyNotCarried } from "../../../src/access.ts";
import { type Fault, fault, faultText } from "../../../src/faults.ts";

const cidr = "10.1.0.0/24";
const HQ: Network = { name: "hq", cidr, peer_ids: [], groups: [], masquerade: false };

function refusalFor(reported: Omit<Gateway["faults"][number], "cidr">): Fault {
  const gateway = { name: "paris", links: [], faults: [{ cidr, ...reported }] };
  return whyNotCarried(HQ, gateway) ?? expect.fail("the network is carried");
}

describe("a network that its gateway refuses", () => {
  it.each<[string, Fault]>([
    ["no_route_lost", fault("no_route", { cause: "lost", destination: "10.1.0.0/16" })],
    ["no_route_absent", fault("no_route", { cause: "absent", destination: cidr })],
    ["no_namespace", fault("no_namespace")],
    ["link_down_no_carrier", fault("link_down", { cause: "no_carrier", link: "lan0" })],
    ["link_down_disabled", fault("link_down", { cause: "disabled", link: "lan0" })],
    ["twin_reaches_more", fault("twin_reaches_more")],
  ])("has the cause %s, with the reported facts and the same sentence", (cause, found) => {
    const refusal = refusalFor({ ...found, reason: "its own words" });
    expect(refusal).toEqual({ code: "network_refused", facts: { ...found.facts, cause, gateway: "paris", cidr } });
    expect(faultText(refusal)).toBe(
      `the gateway paris refuses ${cidr}: ${faultText(found).replace("that host", "paris")}`,
    );
  });

  it.each<[string, Partial<Fault>]>([
    ["no code", {}],
    ["no facts", { code: "no_namespace" }],
    ["an unknown code", { code: "lan_flooded", facts: {} }],
    ["an unknown cause", { code: "link_down", facts: { cause: "flooded", link: "lan0" } }],
    ["a missing fact", { code: "link_down", facts: { cause: "disabled" } }],
  ])("shows the gateway's own sentence if the report has %s", (_, found) => {
    const refusal = refusalFor({ ...found, reason: "its own words" });
    expect(faultText(refusal)).toBe(`the gateway paris refuses ${cidr}: its own words`);
  });
});
