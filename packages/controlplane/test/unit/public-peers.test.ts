import { onlyBareAddress, publicStandIn } from "@arctic/controlplane";
import { samplePeer } from "@arctic/testkit/cli/samples.ts";
import { expect, test } from "vitest";

const hq = samplePeer("alpha", {
  addresses: ["203.0.113.1:8080", "10.1.0.1:8080"],
  is_relay: true,
  is_local: false,
  state: "connected",
});
const branch = samplePeer("beta", {
  addresses: ["192.168.178.2:8080", "203.0.113.2:8080"],
  fixed_addresses: [],
  is_local: true,
});
const forwarded = { ...branch, fixed_addresses: branch.addresses };

test("a cluster depends on one bare address although its branches announce their routers' addresses", () => {
  expect(onlyBareAddress([hq, branch])).toBe(hq);
  expect(onlyBareAddress([hq, forwarded])).toBeUndefined();
  expect(onlyBareAddress([{ ...hq, addresses: [...hq.addresses, "vpn.example:8080"] }, branch])).toBeUndefined();
});

test("only a working public relay issues the tickets of a branch behind NAT", () => {
  expect(publicStandIn([hq, branch])).toBe(hq);
  expect(publicStandIn([hq, forwarded])).toBeUndefined();
  expect(publicStandIn([{ ...hq, state: "unreachable" }, branch])).toBeUndefined();
  expect(publicStandIn([{ ...hq, is_relay: false }, branch])).toBeUndefined();
});
