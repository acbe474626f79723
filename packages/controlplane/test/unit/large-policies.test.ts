import type { PeerId } from "@arctic/core";
import { Access, type Network, networksOfDevice, type Rule } from "@arctic/core/access";
import { parseAddress } from "@arctic/core/cidr";
import { decide, hostFactsOf, routeTableOf } from "@arctic/dataplane/internal/plan";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { capacityRefusal } from "../../src/checks/capacity.ts";
import { planDevices, planFromAccess } from "../../src/host-plan/plan-from-access.ts";

const peerAt = (at: number) => `peer_01FX5ZZKBKACTAV9${String(at).padStart(10, "0")}` as PeerId;
const HUB = peerAt(0);
const times = <T>(length: number, make: (at: number) => T): T[] => Array.from({ length }, (_, at) => make(at));

const lan = (at: number, peer_ids: PeerId[], more: Partial<Network> = {}): Network => ({
  name: `lan${at}`,
  cidr: `10.${1 + (at >> 8)}.${at & 255}.0/24`,
  peer_ids,
  groups: [],
  masquerade: false,
  ...more,
});
const laptop = (at: number, peer_id: PeerId) => ({
  name: `laptop${at}`,
  peer_id,
  public_key: String(at).padStart(43, "A"),
  address: `10.213.${at >> 8}.${at & 255}`,
  groups: ["staff"],
  changed_at: "",
  changed_by: "cli_" as never,
});
const EVERYBODY: Rule = { name: "wide", from: ["staff", "all"], to: ["staff", "all"] };

test.each([
  ["at one hub", () => HUB],
  ["at two gateways", (at: number) => peerAt(at % 2)],
])("ten times the laptops %s and the branches make each plan about ten times as large", (_, gatewayOf) => {
  const bytesAt = (scale: number, self: PeerId) => {
    const laptops = times(100 * scale, (at) => laptop(at, gatewayOf(at))).flatMap(networksOfDevice);
    const access = new Access([...times(10 * scale, (at) => lan(at, [peerAt(at)])), ...laptops], [EVERYBODY]);
    return JSON.stringify(planFromAccess(access, self)).length;
  };
  for (const self of [HUB, peerAt(5)]) expect(bytesAt(10, self) / bytesAt(1, self)).toBeLessThan(12);
});

test("an entry and its exit carry exactly what the rules allow, and only from the entry's own networks", async () => {
  const [a, b, c] = times(3, peerAt) as [PeerId, PeerId, PeerId];
  const devices = [laptop(1, a), laptop(2, b), laptop(3, b)];
  const lans = [lan(1, [a]), lan(2, [b]), lan(3, [b, c]), lan(4, [c], { cidr: "10.1.1.0/24", as: "10.1.4.0/24" })];
  const names = [...lans, ...devices].map(({ name }) => name);
  const side = fc.uniqueArray(fc.constantFrom(...names, "all", "staff"), { minLength: 1, maxLength: 2 });
  const rules = fc.array(fc.record({ name: fc.constant("rule"), from: side, to: side }), {
    minLength: 1,
    maxLength: 3,
  });
  const host = hostFactsOf({ links: [] });
  await fc.assert(
    fc.property(rules, (given) => {
      const access = new Access([...lans, ...devices.flatMap(networksOfDevice)], given);
      const tableAt = (peer_id: PeerId) => {
        const { services, access: own } = planFromAccess(access, peer_id);
        const withDevices = own && { ...own, devices: planDevices({ access, devices }, peer_id) };
        const plan = { format: 1 as const, peer_id, peers: [], cluster_endpoints: [], agent_ports: [] };
        return routeTableOf({ ...plan, services: [...services], access: withDevices });
      };
      const tables = new Map([a, b, c].map((peer) => [peer, tableAt(peer)]));
      for (const from of access.networks)
        for (const to of access.networks)
          for (const entry of [a, b, c].filter((peer) => !to.peer_ids.includes(peer)))
            for (const exit of to.peer_ids) {
              const addressIn = ({ addresses }: typeof from) => ({ family: 4 as const, value: addresses.network });
              const traffic = { source: addressIn(from), destination: addressIn(to), protocol: 17, port: 9 };
              const isAllowed = from.peer_ids.includes(entry) && access.check(traffic).rules.length > 0;
              const far = decide(tables.get(exit) as never, { ...traffic, from: { peerId: entry } }, host);
              expect(far.type === "carried", `${from.name} → ${to.name}`).toBe(isAllowed);
              if (far.type !== "carried") continue;
              const source = parseAddress(from.cidr.replace(/\/.*/, "")) as never;
              const near = decide(tables.get(entry) as never, { ...traffic, source }, host);
              // A site cannot address another site that has the site's own real addresses.
              if (near.type === "carried")
                expect(near.legs.map(({ serviceId }) => serviceId)).toContain(far.legs[0].serviceId);
              else expect([entry, to.name]).toEqual([c, "lan1"]);
            }
    }),
    { seed: 1, numRuns: 60 },
  );
});

function refusalFor(networks: Network[], before: Rule[], after: Rule) {
  const access = new Access(networks, before);
  const present = { networks, devices: [], rules: before, servers: [], domains: [], access };
  const edits = { networks: [], devices: [], servers: [], domains: [], rules: [{ before: before[0], after }] };
  const draft = { ...edits, present: { ...present, clusterDomain: "", deviceRange: undefined }, reportedLans: [] };
  return capacityRefusal(draft, access, (peer) => (peer === HUB ? "hq" : "branch"));
}

test("a rule is refused if a gateway would have too many paths, unless it shrinks them", () => {
  const networks = [...times(120, (at) => lan(at, [HUB])), ...times(200, (at) => lan(200 + at, [peerAt(1 + at)]))];
  expect(refusalFor(networks, [], EVERYBODY)).toMatch(/^hq would have 24200 paths/);
  expect(refusalFor(networks, [], { ...EVERYBODY, to: ["lan1"] })).toBeUndefined();
  expect(refusalFor(networks, [EVERYBODY], { ...EVERYBODY, ports: ["tcp/443"] })).toBeUndefined();
});
