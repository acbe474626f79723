import { identityOf } from "@arctic/testkit/core/fixtures.ts";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { Access, type Network } from "../../src/access.ts";

const WORDS = ["a", "b", "c", "d", "e", "f", "g", "h"];
const word = fc.constantFrom(...WORDS);
const cidr = fc.constantFrom(
  "0.0.0.0/0",
  "10.0.0.0/8",
  "10.0.0.0/16",
  "10.0.0.0/24",
  "10.0.1.0/24",
  "10.0.1.128/25",
  "10.1.0.0/16",
  "10.255.255.255/32",
  "192.168.0.0/24",
  "::/0",
  "::a00:0/120",
  "fd00::/16",
  "fd00:1::/64",
  "fd01::/64",
);
const network = fc.record(
  {
    name: word,
    first_name: word,
    device: word,
    groups: fc.uniqueArray(word, { maxLength: 2 }),
    cidr,
    as: cidr,
    peer_ids: fc.constant([identityOf("a").peerId]),
    masquerade: fc.constant(false),
  },
  { requiredKeys: ["name", "groups", "cidr", "peer_ids", "masquerade"] },
);

it("puts the same networks into force, and finds the same by name, as a comparison of all pairs", async () => {
  await fc.assert(
    fc.property(fc.array(network, { maxLength: 12 }), (networks) => {
      const inForce: Network[] = [];
      for (const one of networks)
        if (new Access(inForce, []).problemOfNetwork(one, "") === undefined) inForce.push(one);
      const access = new Access(networks, []);
      expect(access.networks.map(({ addresses, isInternet, ...one }) => one)).toEqual(inForce);
      for (const selector of WORDS) {
        const named = access.networks.filter(({ name, device, groups }) =>
          [name, device, ...groups].includes(selector),
        );
        const { networks: found, addresses } = access.select(selector);
        expect(found).toEqual(addresses.length === 0 && named[0]?.isInternet ? [] : named);
      }
    }),
    { numRuns: 1000 },
  );
});
