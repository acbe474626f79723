import { expect, it } from "vitest";
import { hostSelectedBy, presentSelector, selectorOfPeer } from "../../../src/access/gateway-selectors.ts";
import { clusterOf } from "../../support/world.ts";

const { alice, bob } = clusterOf({ alice: {}, bob: {} });
const host = ({ id }: typeof alice, name: string, former?: string) => ({
  peer_id: id,
  name,
  addresses: [],
  former_names: former === undefined ? [] : [{ name: former, until: 2000 }],
});
const SWAPPED = [host(alice, "north", "hq"), host(bob, "north-old", "north")];

it.each([
  ["an id", selectorOfPeer(bob.id), 3000, SWAPPED, "north-old.gateway", bob.id],
  ["a name from before two renames", "north.gateway", 1000, SWAPPED, "north-old.gateway", bob.id],
  ["a name from after them", "north.gateway", 3000, SWAPPED, "north.gateway", alice.id],
  ["the name of a host that is gone", "north.gateway", 1000, SWAPPED.slice(0, 1), "north_former.gateway", undefined],
  [
    "an id whose name is taken",
    selectorOfPeer(bob.id),
    0,
    [host(alice, "a"), host(bob, "a")],
    selectorOfPeer(bob.id),
    bob.id,
  ],
  [
    "an id that is another host's name",
    selectorOfPeer(bob.id),
    0,
    [host(alice, bob.id.toLowerCase())],
    selectorOfPeer(bob.id),
    undefined,
  ],
])("a rule with %s keeps its host", (_, selector, signedAt, hosts, shown, opened) => {
  expect(presentSelector(selector, signedAt, hosts)).toBe(shown);
  expect(hostSelectedBy(shown, hosts)?.peer_id).toBe(opened);
});
