import { expect, test } from "vitest";
import { RouteTable } from "../../../src/plan/contract/route-table.ts";
import { MOST_OFFERED, plainNetworksOf } from "../../../src/plan/desired/plain-networks.ts";

/** @param networksByPeer the networks at each peer, into which this site's network may connect. */
function tableWith(networksByPeer: Record<string, string[]>, own: { cidr: string; as?: string }[] = []): RouteTable {
  const services = Object.entries(networksByPeer).map(([peerId, networks]) => ({
    serviceId: `to ${peerId}`,
    role: "entry" as const,
    peerId,
    fullyTransparent: true,
    limitBps: 0,
    byRules: true,
    routes: networks.map((dest_cidr, at) => ({ route_id: at + 1, priority: 0, dest_cidr })),
  }));
  return new RouteTable({ services, access: { address_sets: [], matches: [], captured: [], networks: own } });
}

const history = (heard: Record<string, string[]>, accepted: Record<string, string[]> = {}) => ({
  heard: new Map(Object.entries(heard)),
  accepted: new Map(Object.entries(accepted)),
});

function offersIn(table: RouteTable) {
  return Object.fromEntries([...plainNetworksOf(table, undefined)].map(([peerId, { offered }]) => [peerId, offered]));
}

test.each([
  ["its own networks", { b: ["10.2.0.0/24", "10.2.0.5/32"], c: ["10.3.0.0/24"] }, ["10.2.0.0/24"], ["10.3.0.0/24"]],
  ["no network with two gateways", { b: ["10.2.0.0/24", "10.4.0.0/24"], c: ["10.2.0.0/24"] }, ["10.4.0.0/24"], []],
  ["no network around or inside another peer's", { b: ["10.0.0.0/8"], c: ["10.3.0.0/24"] }, [], []],
  ["not the internet", { b: ["0.0.0.0/0", "10.2.0.0/24"], c: ["10.3.0.0/24"] }, ["10.2.0.0/24"], ["10.3.0.0/24"]],
  ["nothing that contains the overlay", { b: ["fd00::/8"], c: [] }, [], []],
])("a peer is offered %s", (_name, networksByPeer, b, c) => {
  expect(offersIn(tableWith(networksByPeer))).toEqual({ b, c });
});

test("a peer with too many networks is offered the largest", () => {
  const hosts = Array.from({ length: 200 }, (_, at) => `10.9.0.${at}/32`);
  const { b = [] } = offersIn(tableWith({ b: [...hosts, "10.2.0.0/24"] }));
  expect([b.length, b[0]]).toEqual([MOST_OFFERED, "10.2.0.0/24"]);
});

test("a network stays accepted from its first gateway until that peer loses it", () => {
  const before = history({}, { b: ["10.2.0.0/24"] });
  const shared = plainNetworksOf(tableWith({ b: ["10.2.0.0/24"], c: ["10.2.0.0/24"] }), before);
  expect([shared.get("b")?.accepted, shared.get("c")?.accepted]).toEqual([["10.2.0.0/24"], []]);
  const moved = plainNetworksOf(tableWith({ b: ["10.4.0.0/24"], c: ["10.2.0.0/24"] }), before);
  expect([moved.get("b")?.accepted, moved.get("c")?.accepted]).toEqual([["10.4.0.0/24"], ["10.2.0.0/24"]]);
});

test.each([
  [["100.64.1.0/24"], ["192.168.1.0/24"]],
  [["100.64.1.128/25"], ["192.168.1.128/25"]],
  // The mapped network's packets leave with other addresses, which the peer has not offered.
  [["192.168.0.0/23"], ["192.168.0.0/24"]],
])("an offer of %s lets the real addresses %s send", (offer, sources) => {
  const table = tableWith({ b: ["10.2.0.0/24"] }, [{ cidr: "192.168.1.0/24", as: "100.64.1.0/24" }]);
  expect(plainNetworksOf(table, history({ b: offer })).get("b")?.sources).toEqual(sources);
});
