import { randomBytes } from "node:crypto";
import { join } from "node:path";
import type { NetworkPlan } from "@arctic/dataplane";
import { releaseCheckout } from "@arctic/testkit/base/programs.ts";
import { LANS } from "@arctic/testkit/dataplanes/networks.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { PEER_A, planOf, service } from "@arctic/testkit/dataplanes/plans.ts";
import type { World } from "@arctic/testkit/hosts/world.ts";
import { type Contender, interleave, medianRow } from "../dataplane/rounds.ts";
import {
  BUILT,
  forwarding,
  namespacesOf,
  type Open,
  prepared,
  type Testbed,
  testbedOf,
} from "../dataplane/testbeds.ts";
import type { Row, Target } from "../support/report.ts";

/**
 * Measures what Arctic costs the traffic that it does not carry. Host a is a NAT router between the client and the internet, which
 * is host b. No interface has offloads, so each packet passes the rules.
 */

const INTERNET = "10.71.2.2";
const MANY_SITES = 200;
const NAT = `add table ip site; add chain ip site out { type nat hook postrouting priority srcnat; }
  add rule ip site out oifname wan0 masquerade`;
const LINKS = [
  ["client", "c0"],
  ["a", "lan0"],
  ["a", "wan0"],
  ["b", "wan0"],
] as const;

interface Rates {
  readonly mbps: number;
  readonly packetsPerSecond: number;
}

export async function routerRows(open: Open, wanted: number): Promise<Row[]> {
  const plain = await open(prepared(makeRouter).then((world) => testbedOf("without Arctic", world, [], async () => 0)));
  const one = await open(gateway("one site", 1, BUILT));
  const many = await open(gateway(`${MANY_SITES} sites`, MANY_SITES, BUILT));
  const release = await open(gateway("release", 1, join(releaseCheckout(), "packages/dataplane/dist/main.js")));
  const all = [plain, one, many, release];
  const namespaces = new Set(all.flatMap(namespacesOf));
  const rounds = await interleave(all.map(contender), { namespaces, wanted, most: 2 * wanted });
  const rowsOf = (ours: Testbed, rival: Testbed, target: Target): Row[] => {
    const both = { rounds, ours: ours.name, rival: rival.name, target };
    const name = `a router's own traffic, ${ours.name}`;
    return [
      medianRow({ ...both, name: `${name}: TCP`, unit: "Mbit/s", of: ({ mbps }) => mbps }),
      medianRow({ ...both, name: `${name}: UDP`, unit: "packets/s", of: ({ packetsPerSecond }) => packetsPerSecond }),
    ];
  };
  const target = { atLeast: 0.85, limit: 0.55 };
  return [...rowsOf(one, plain, target), ...rowsOf(many, plain, target), ...rowsOf(one, release, { atLeast: 0.95 })];
}

export const numberedId = (prefix: string, number: number): string => `${prefix}_${String(number).padStart(26, "0")}`;

async function makeRouter(world: World): Promise<void> {
  await forwarding(world, "a");
  await world.inside("a", "nft", NAT);
  await world.inside("a", "ip", "route", "replace", "default", "via", INTERNET);
  for (const [host, link] of LINKS)
    await world.inside(host, "ethtool", "-K", link, ..."tso off gso off gro off".split(" "));
  await world.start("b", "iperf3", "-s", "--forceflush").waitFor(/listening/);
}

async function gateway(name: string, sites: number, main: string): Promise<Testbed> {
  const pair = await startPair([], main);
  await makeRouter(pair.world);
  await pair.client("a").apply(await planWith(sites, pair));
  return { ...testbedOf(name, pair.world, [], async () => 0), destroy: () => pair.destroy() };
}

/** Rules allow everything between the client's LAN and each site, in both directions. The sites have no addresses, and stay silent. */
async function planWith(count: number, pair: Pair): Promise<NetworkPlan> {
  const [lan] = LANS.a;
  const { pegasus, tunnel } = await pair.client("b").identity();
  const sites = Array.from({ length: count }, (_, at) => ({ id: numberedId("peer", at), cidr: `10.100.${at}.0/24` }));
  const peers = sites.map(({ id }) => ({
    peer_id: id,
    name: id,
    addresses: [],
    pegasus,
    tunnel: { ...tunnel, public_key: randomBytes(32).toString("base64url") },
  }));
  const leg = (role: "entry" | "exit", peer: string, source_cidr: string, dest_cidr: string) =>
    service(peer.replace("peer_0", role === "entry" ? "svc_0" : "svc_1"), role, peer, {
      routes: [{ route_id: 1, priority: 0, source_cidr, dest_cidr }],
      fully_transparent: true,
      is_filtered: true,
    });
  const legs = sites.flatMap(({ id, cidr }) => [leg("entry", id, lan, cidr), leg("exit", id, cidr, lan)]);
  return {
    ...planOf(PEER_A, peers, legs),
    access: {
      address_sets: [[lan], sites.map(({ cidr }) => cidr)],
      matches: [
        { sources: 0, destinations: 1 },
        { sources: 1, destinations: 0 },
      ],
      captured: sites.map(({ cidr }) => ({ dest_cidr: cidr })),
      networks: [{ cidr: lan }],
    },
  };
}

function contender({ name, world }: Testbed): Contender<Rates> {
  const run = async (flags: string) =>
    JSON.parse(await world.inside("client", "iperf3", "-c", INTERNET, "-t", "2", "-J", ...flags.split(" "))).end;
  return {
    name,
    measure: async () => {
      const download = await run("-R");
      const { sum } = await run("-u -b 0 -l 200");
      return { mbps: download.sum_received.bits_per_second / 1e6, packetsPerSecond: sum.packets / sum.seconds };
    },
  };
}
