import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { choiceFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { PEER_A, PEER_B, service } from "@arctic/testkit/dataplanes/plans.ts";
import { ensureUnpacked } from "../../test/lab/image.ts";
import { loadNow, namespaceNamed, pidsOf, residentMb, secondsBetween } from "../dataplane/load.ts";
import { type Contender, interleave, medianRow } from "../dataplane/rounds.ts";
import { requestContender } from "../dataplane/tcp-contenders.ts";
import { namespacesOf, type Open, SERVICE, type Testbed, withTestbeds } from "../dataplane/testbeds.ts";
import { rawTunnelTestbed, tempestTestbed } from "../dataplane/tunnel-testbeds.ts";
import type { Target } from "../support/report.ts";
import { limited, type Row, report, row } from "../support/report.ts";
import { numberedId, routerRows } from "./router.ts";

/**
 * Compares Tempest with a bare wireguard-go between the same hosts: TCP with `--no-proxy`, small datagrams, echoes, the
 * bytes added to a packet, and memory with 100 peers. It also compares TCP with Debian 13's wireguard-go at both ends,
 * which has segmentation offloads, and a router's own traffic with and without Arctic.
 */

const { values } = parseFlags(BENCHMARKS.tempest);
const SERVER = "10.71.3.2";
const SECONDS = 3;
const PEERS = 100;

interface Measured {
  readonly mbps: number;
  readonly cpuPerGb: number;
  readonly echoMs: number;
  readonly datagramsPerSecond: number;
}

async function measureBoth(open: Open, wireguardFile?: string) {
  const tempest = await open(tempestTestbed(wireguardFile));
  const raw = await open(rawTunnelTestbed(wireguardFile));
  const rounds = await interleave([tempest, raw].map(contender), {
    namespaces: new Set([tempest, raw].flatMap(namespacesOf)),
    wanted: Number(values.rounds),
    most: 2 * Number(values.rounds),
  });
  return { tempest, raw, rounds };
}

async function withOffloads(open: Open): Promise<Row[]> {
  const file = join(await ensureUnpacked("wireguard-go"), "usr/bin/wireguard-go");
  const { tempest, raw, rounds } = await measureBoth(open, file);
  const stream = {
    name: "one TCP stream with `--no-proxy` and offloads",
    unit: "Mbit/s",
    target: { atLeast: 0.85, limit: 0.5 },
  };
  return [medianRow({ ...stream, rounds, ours: tempest.name, rival: raw.name, of: ({ mbps }) => mbps })];
}

async function compare(open: Open): Promise<Row[]> {
  const { tempest, raw, rounds } = await measureBoth(open);
  const rowOf = (name: string, unit: string, of: (value: Measured) => number, target: Target) =>
    medianRow({ name, unit, rounds, ours: tempest.name, rival: raw.name, of, target });
  const added = rounds
    .map(({ byName }) => (byName.get(tempest.name)?.echoMs ?? NaN) - (byName.get(raw.name)?.echoMs ?? NaN))
    .sort((a, b) => a - b)[Math.floor(rounds.length / 2)];
  return [
    rowOf("one TCP stream with `--no-proxy`", "Mbit/s", ({ mbps }) => mbps, { atLeast: 0.85, limit: 0.5 }),
    rowOf("the tunnel processes' CPU", "CPU-s/GB", ({ cpuPerGb }) => cpuPerGb, { atLeast: 0 }),
    rowOf("small UDP echoes", "echoes/s", ({ datagramsPerSecond }) => datagramsPerSecond, {
      atLeast: 0.85,
      limit: 0.5,
    }),
    row("bytes added to a packet", "bytes", await addedBytes(tempest), raw.name, await addedBytes(raw), { atMost: 1 }),
    limited("latency added to an echo", "ms", Math.max(0.001, added ?? NaN), 0.1),
  ];
}

/** Sends pings that WireGuard need not pad, and returns what the gateway has added to each on its uplink. */
async function addedBytes({ world }: Testbed): Promise<number> {
  const pings = 500;
  const packetBytes = 1008;
  const ethernetBytes = 14;
  const sentBytes = async () => Number(await world.inside("a", "cat", "/sys/class/net/wan0/statistics/tx_bytes"));
  const before = await sentBytes();
  await world.inside("client", "ping", "-nqf", "-c", String(pings), "-s", String(packetBytes - 28), SERVER);
  return Math.floor(((await sentBytes()) - before) / pings) - ethernetBytes - packetBytes;
}

/** Checks by the kernel's counters that the tunnel has carried the stream. */
function contender(testbed: Testbed): Contender<Measured> {
  return {
    name: testbed.name,
    measure: async () => {
      const { world } = testbed;
      const relays = testbed.relays();
      const carried = await testbed.carried();
      const before = loadNow(new Set(namespacesOf(testbed)));
      const argv = ["iperf3", "-c", SERVER, "-t", String(SECONDS), "-J"];
      const { end } = JSON.parse(await world.inside("client", ...argv));
      const cpu = secondsBetween(before, loadNow(new Set(namespacesOf(testbed))), relays);
      const { bytes } = end.sum_received;
      const now = await testbed.carried();
      if (carried !== undefined && now !== undefined && now - carried < bytes)
        throw new Error(`${bytes} bytes arrived, but the tunnel counted ${now - carried}`);
      const echo = await world.inside("client", "ping", "-n", "-q", "-c", "200", "-i", "0.005", SERVER);
      const echoMs = Number(/= [0-9.]+\/([0-9.]+)\//.exec(echo)?.[1]);
      const datagramsPerSecond = (await requestContender("datagrams")(testbed).measure()).perSecond;
      return { mbps: (bytes * 8) / SECONDS / 1e6, cpuPerGb: cpu / (bytes / 1e9), echoMs, datagramsPerSecond };
    },
  };
}

/** Memory of the tunnel's process with 100 peers that do not answer. */
async function manyPeers(open: Open): Promise<Row[]> {
  const testbed = await open(tempestTestbed());
  const { pair, world } = testbed;
  const identity = await pair.client("b").identity();
  const peers = Array.from({ length: PEERS }, (_, at) => ({
    peer_id: at === 0 ? PEER_B : numberedId("peer", at),
    name: `peer${at}`,
    addresses: [`10.71.2.${2 + at}`],
    pegasus: identity.pegasus,
    tunnel: at === 0 ? identity.tunnel : { ...identity.tunnel, public_key: randomBytes(32).toString("base64url") },
  }));
  const services = peers.map(({ peer_id }, at) =>
    service(at === 0 ? SERVICE : numberedId("svc", at), "entry", peer_id, {
      routes: [{ route_id: 1, priority: 0, dest_cidr: at === 0 ? "10.71.3.0/24" : `10.99.${at}.0/24` }],
    }),
  );
  const plan = { format: 1, peer_id: PEER_A, peers, services, cluster_endpoints: [], agent_ports: [8080] } as const;
  await pair.client("a").apply({ ...plan, cluster_endpoints: [], agent_ports: [8080] });
  const links = (await world.behindVeth("a", "ip", "-o", "link")).match(/arx-/g)?.length ?? 0;
  if (links < PEERS) throw new Error(`only ${links} of ${PEERS} peers have a tunnel`);
  await world.inside("client", "ping", "-c", "3", "-i", "0.2", SERVER);
  return [
    limited(
      "memory of the tunnel process with 100 peers",
      "MB",
      residentMb(pidsOf(namespaceNamed(world.name("a")), /^wireguard-go/)),
      30,
    ),
  ];
}

const PARTS = {
  router: (open: Open) => routerRows(open, 2 * Number(values.rounds) - 1),
  tunnel: compare,
  offloads: withOffloads,
  peers: manyPeers,
};
const rows: Row[] = [];
for (const name of choiceFlag("part", values.part, ["router", "tunnel", "offloads", "peers"] as const))
  rows.push(...(await withTestbeds(PARTS[name])));
report(rows);
