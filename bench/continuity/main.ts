import { setTimeout as sleep } from "node:timers/promises";
import { makeNatWorld } from "@arctic/testkit/dataplanes/nat-world.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed, SERVICE_ROUTED } from "@arctic/testkit/dataplanes/plans.ts";
import { COUNT, hasGro, sendBursts } from "@arctic/testkit/traffic/udp-bursts.ts";
import { BUILT } from "../dataplane/testbeds.ts";
import { limited, type Row, report } from "../support/report.ts";

/** Measures the tunnel's packet loss during bursts, key changes and NAT traversal. */

const PING_MS = 50;
const PINGS = 160;
const NAT_MS = 5_000;

/** Gives each host the other's announced key, as the agents do. */
const announce = (pair: Pair): Promise<void> => pair.apply([routed("entry")], [routed("exit")]);

async function burstRows(pair: Pair): Promise<Row[]> {
  const { whole } = await sendBursts(pair);
  const lost = limited("datagrams lost in bursts of 50", "%", 100 * (1 - whole / COUNT), 70);
  if (!(await hasGro(pair))) return [lost];
  const entered = (await pair.service("a", SERVICE_ROUTED)).tempest.packets_in;
  const left = (await pair.service("b", SERVICE_ROUTED)).tempest.packets_in;
  return [lost, limited("the same: packets left after GRO", "%", (100 * left) / entered, 90)];
}

async function rotationRow(pair: Pair, name: string, hosts: readonly ("a" | "b")[]): Promise<Row> {
  const ping = pair.world.start("client", "ping", "-n", `-c${PINGS}`, `-i${PING_MS / 1000}`, "-W1", "10.71.3.2");
  await ping.waitFor(/bytes from/);
  await Promise.all(hosts.map((host) => pair.client(host).rotateTunnelKey()));
  await announce(pair);
  await ping.ended;
  const answered = [...ping.output().matchAll(/icmp_seq=(\d+) ttl/g)].map(([, sequence]) => Number(sequence));
  const gaps = [...answered, PINGS + 1].map((sequence, at) => sequence - (answered[at - 1] ?? 0) - 1);
  return limited(`pause when ${name}`, "ms", Math.max(...gaps) * PING_MS, 4_000);
}

async function pairRows(): Promise<Row[]> {
  const pair = await startPair(["--tunnel-key-overlap", "2"], BUILT);
  try {
    await announce(pair);
    await Promise.all([pair.active("a"), pair.active("b")]);
    return [
      ...(await burstRows(pair)),
      await rotationRow(pair, "the entry's key changes", ["a"]),
      await rotationRow(pair, "the exit's key changes", ["b"]),
      await rotationRow(pair, "both keys change", ["a", "b"]),
    ];
  } finally {
    await pair.destroy();
  }
}

async function natRows(): Promise<Row[]> {
  const world = await makeNatWorld(["restricted", "tcp_only"], ["restricted"]);
  const rows: Row[] = [];
  try {
    for (const from of world.entries) {
      for (const to of world.exits) {
        await world.connect(from, to);
        await world.answered("udp", from, to);
        const client = world.steadyClient(from, to);
        await client.waitFor(/sending/);
        await sleep(NAT_MS);
        client.process.kill("SIGTERM");
        const { sent, lost } = JSON.parse(await client.waitFor(/\{.*\}/));
        rows.push(
          limited(`datagrams lost on a new path, ${from.kind} to ${to.kind} NAT`, "%", (100 * lost) / sent, 50),
        );
      }
    }
    return rows;
  } finally {
    await world.destroy();
  }
}

report([...(await pairRows()), ...(await natRows())]);
