import { expect, test } from "vitest";
import { SharedAddresses } from "../../../src/kernel/twins/shared-addresses.ts";
import { gatewayPlan, ip } from "./example.ts";

test("an address that has left a gateway counts as its twin's for a minute", () => {
  const plan = gatewayPlan({ cidr: "10.1.0.0/24", twin_addresses: ["10.1.0.4"] });
  const shared = new SharedAddresses();
  const twinsAt = (now: number, ...own: string[]) => {
    shared.note(own.map(ip), now);
    return shared.amend(plan).access?.networks[0]?.twin_addresses;
  };
  twinsAt(0, "10.1.0.1", "203.0.113.2");
  expect(twinsAt(500_000)).toEqual(["10.1.0.4", "10.1.0.1"]);
  expect(twinsAt(559_000)).toEqual(["10.1.0.4", "10.1.0.1"]);
  expect(twinsAt(560_000)).toEqual(["10.1.0.4"]);
});

test("the plan of a gateway without a twin stays as it is", () => {
  const plan = gatewayPlan({ cidr: "10.1.0.0/24" });
  const shared = new SharedAddresses();
  shared.note([ip("10.1.0.1")], 0);
  expect(shared.amend(plan)).toBe(plan);
});
