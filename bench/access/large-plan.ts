import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { PeerId } from "@arctic/core";
import { Access, type Network, type Rule } from "@arctic/core/access";
import type { DataplaneClient, PlanPeer } from "@arctic/dataplane";
import { startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { PEER_A, PEER_B, planOf, planPeer } from "@arctic/testkit/dataplanes/plans.ts";
import { planFromAccess } from "../../packages/controlplane/src/host-plan/plan-from-access.ts";
import { namespaceNamed, pidsOf, processorSeconds, residentMb } from "../dataplane/load.ts";
import { BUILT } from "../dataplane/testbeds.ts";
import { download, mbitOf, serveDownloads } from "../dataplane/traffic.ts";
import { figure, limited, median, type Row, row } from "../support/report.ts";

/**
 * Compares one real host that has a plan for many sites and rules with the same host that has two sites and one rule.
 * Only one other site exists. A `branch` has rules to a few sites. A `hub` has rules to and from all sites, and
 * therefore a tunnel to each.
 */

export interface Size {
  readonly sites: number;
  readonly rules: number;
  readonly seconds: number;
}

const ROUNDS = 5;
/** The data plane searches for its peers for 25 s, and then releases memory. */
const SETTLE_MS = 40_000;
/** The interval at which the data plane reconciles the kernel with its plan. */
const IDLE_MS = 30_000;
const POLL_MS = 5000;
const TARGETS = {
  branch: { planMs: 1000, changeMs: 1000, moreMb: 30 },
  hub: { planMs: 1500, changeMs: 500, moreMb: 100 },
} as const;
const SERVER = "10.71.3.2";
const lan = { groups: [], masquerade: false };
const REAL: readonly Network[] = [
  { ...lan, name: "here", cidr: "10.71.1.0/24", peer_ids: [PEER_A] },
  { ...lan, name: "there", cidr: "10.71.3.0/24", peer_ids: [PEER_B] },
];
const MEASURED: Rule = { name: "measured", from: ["here"], to: ["there"] };

export async function largePlanRows(role: "branch" | "hub", size: Size): Promise<Row[]> {
  const { networks, rules, peers } = company(role, size);
  const hosts: Host[] = [];
  try {
    for (let count = 0; count < 2; count += 1) hosts.push(await startHost(peers));
    const [small, large] = hosts as [Host, Host];
    const appliedMs = await large.apply(networks, rules);
    const tenth = role === "hub" ? await startTenth(size, hosts) : undefined;
    const changedMs: number[] = [];
    for (let port = 1; port <= ROUNDS; port += 1) {
      const added = { name: "added", from: ["there"], to: ["here"], ports: [`tcp/${port}`] };
      changedMs.push(await large.apply(networks, [...rules, added]));
    }
    await sleep(SETTLE_MS);
    const before = processorSeconds(large.pids());
    // An agent with a plan of this size polls at the same interval.
    for (let waitedMs = 0; waitedMs < IDLE_MS; waitedMs += POLL_MS)
      await Promise.all([large.pair.client("a").observe(), sleep(POLL_MS)]);
    const idlePercent = ((processorSeconds(large.pids()) - before) * 100_000) / IDLE_MS;
    const baseMb = residentMb(small.pids());
    const moreMb = residentMb(large.pids()) - baseMb;
    const rates = { small: [] as number[], large: [] as number[] };
    for (let round = 0; round < ROUNDS; round += 1) {
      rates.small.push(await small.mbit(size.seconds));
      rates.large.push(await large.mbit(size.seconds));
    }
    const what = `a ${role} among ${figure(size.sites)} sites, ${figure(size.rules)} rules`;
    return [
      limited(`${what}: plan applied`, "ms", appliedMs, TARGETS[role].planMs),
      limited("the same: one rule changed", "ms", median(changedMs), TARGETS[role].changeMs),
      limited("the same: additional data plane memory", "MB", moreMb, TARGETS[role].moreMb),
      limited("the same: idle CPU, without the agent", "% of a core", idlePercent, 5),
      row("the same: one stream", "Mbit/s", median(rates.large), "two sites", median(rates.small), { atLeast: 0.95 }),
      ...(tenth === undefined
        ? []
        : [
            growthRow("memory per site", "kB", moreMb * 1024, (residentMb(tenth.pids()) - baseMb) * 1024, size),
            growthRow("time to apply the plan, per site", "ms", appliedMs, tenth.appliedMs, size),
          ]),
    ];
  } finally {
    for (const { pair } of hosts) await pair.destroy();
  }
}

/** Starts a hub with a tenth of the sites and rules, and adds it to `hosts`. */
async function startTenth(size: Size, hosts: Host[]) {
  const { networks, rules, peers } = company("hub", {
    ...size,
    sites: tenthOf(size.sites),
    rules: tenthOf(size.rules),
  });
  const host = await startHost(peers);
  hosts.push(host);
  return { pids: host.pids, appliedMs: await host.apply(networks, rules) };
}

const tenthOf = (count: number): number => Math.max(3, Math.round(count / 10));

function growthRow(what: string, unit: string, whole: number, tenth: number, { sites }: Size): Row {
  const few = tenthOf(sites);
  return row(`the same: ${what}`, unit, whole / sites, `${few} sites`, tenth / few, { atMost: 1 });
}

type Host = Awaited<ReturnType<typeof startHost>>;

/** A host that carries traffic to its only real peer, under a single rule. */
async function startHost(others: readonly PlanPeer[]) {
  const pair = await startPair(["--workers", "1"], BUILT);
  const { world } = pair;
  await serveDownloads(world, "server");
  const [a, b] = await Promise.all([pair.client("a").identity(), pair.client("b").identity()]);
  const peers = [planPeer(PEER_B, "b", ["10.71.2.2"], b), ...others];
  await apply(pair.client("b"), PEER_B, [planPeer(PEER_A, "a", ["10.71.2.1"], a)], REAL, [MEASURED]);
  await apply(pair.client("a"), PEER_A, peers, REAL, [MEASURED]);
  await pair.active("a");
  return {
    pair,
    apply: (networks: readonly Network[], rules: readonly Rule[]) =>
      apply(pair.client("a"), PEER_A, peers, networks, rules),
    mbit: async (seconds: number) => mbitOf(await download(world, "client", SERVER, seconds)),
    pids: () => pidsOf(namespaceNamed(world.name("a")), /dataplane\/dist|wireguard-go/),
  };
}

/** Returns the milliseconds from computing the plan for these networks and rules until the data plane answers. */
async function apply(
  client: DataplaneClient,
  self: PeerId,
  peers: readonly PlanPeer[],
  networks: readonly Network[],
  rules: readonly Rule[],
) {
  const startedAt = performance.now();
  const { services, access } = planFromAccess(new Access(networks, rules), self);
  const used = new Set(services.map(({ peer_id }) => peer_id));
  await client.apply({
    ...planOf(
      self,
      peers.filter(({ peer_id }) => used.has(peer_id)),
      [...services],
    ),
    access,
  });
  return performance.now() - startedAt;
}

/**
 * The sites form 20 groups. A quarter of the rules have a group as their source, and every tenth rule involves the
 * hub.
 */
function company(role: "branch" | "hub", size: Size) {
  const numbers = Array.from({ length: size.sites - REAL.length }, (_, at) => at);
  const idOf = (at: number): PeerId => `peer_01FX5ZZKBKACTAV9${String(at).padStart(10, "0")}`;
  const peers = numbers.map((at) => ({
    peer_id: idOf(at),
    name: `site${at}`,
    addresses: ["10.71.2.2"],
    pegasus: { port: 20_000 + at, tls_fingerprint: randomBytes(32).toString("hex") },
    tunnel: { port: 20_000 + at, public_key: randomBytes(32).toString("base64url") },
  }));
  const networks = numbers.map((at) => ({
    ...lan,
    name: `site${at}`,
    cidr: `10.${100 + (at >> 8)}.${at & 255}.0/24`,
    peer_ids: [idOf(at)],
    groups: [`group${at % 20}`],
  }));
  const siteAt = (number: number) => `site${(number * 7919) % numbers.length}`;
  const every = role === "hub" ? 10 : 200;
  const rules = Array.from({ length: size.rules }, (_, at): Rule => {
    const near = at % every === 1 ? "here" : siteAt(at);
    const far = at % 4 === 0 ? `group${(at / 4) % 20}` : siteAt(at + 1);
    const [from, to] = at % (2 * every) === 1 ? [near, far] : [far, near];
    return { name: `rule${at}`, from: [from], to: [to], ports: [`tcp/${1000 + at}`, `udp/${1000 + at}`] };
  });
  const star = [
    { name: "in", from: ["all"], to: ["here"], ports: ["tcp/443"] },
    { name: "out", from: ["here"], to: ["all"], ports: ["tcp/22"] },
  ];
  return { peers, networks: [...REAL, ...networks], rules: [...rules, ...(role === "hub" ? star : []), MEASURED] };
}
