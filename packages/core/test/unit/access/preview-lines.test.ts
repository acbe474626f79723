import { expect, test } from "vitest";
import { Access, accessDifference, type Network } from "../../../src/access.ts";
import type { PeerId } from "../../../src/index.ts";

const network = (name: string, cidr: string, ...gateways: string[]): Network => ({
  name,
  cidr,
  peer_ids: gateways as PeerId[],
  groups: [],
  masquerade: false,
});
const NORTH = network("north", "10.2.0.0/24", "b");
const NETWORKS = [network("hq", "10.1.0.0/24", "a"), NORTH, network("internet", "0.0.0.0/0", "c")];

test("a rule with exceptions at both ends has one line for each pair of networks", () => {
  const rule = { name: "web", from: ["hq", "north"], to: ["internet"], except: ["10.1.0.20/32", "192.0.2.81/32"] };
  expect(accessDifference(new Access(NETWORKS, []), new Access(NETWORKS, [rule]), 101).opens.toSorted()).toEqual([
    "hq (10.1.0.0/24 except 10.1.0.20/32) → internet (0.0.0.0/0 except 192.0.2.81/32): all ports",
    "north (10.2.0.0/24) → internet (0.0.0.0/0 except 192.0.2.81/32): all ports",
  ]);
});

test.each([[["a"]], [["b", "a"]]])("moving a network to the gateways %j opens it to their other LANs", (gateways) => {
  const moved = NETWORKS.map((one) => (one === NORTH ? network("north", NORTH.cidr, ...gateways) : one));
  const [before, after] = [NETWORKS, moved].map((networks) => new Access(networks, [])) as [Access, Access];
  const lines = [
    "hq (10.1.0.0/24) → north (10.2.0.0/24): all ports, unfiltered within one gateway",
    "north (10.2.0.0/24) → hq (10.1.0.0/24): all ports, unfiltered within one gateway",
  ];
  expect(accessDifference(before, after)).toEqual({ opens: lines, closes: [] });
  expect(accessDifference(after, before)).toEqual({ opens: [], closes: lines });
});
