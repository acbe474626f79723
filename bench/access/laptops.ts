import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { createDeviceKeys } from "@arctic/client/internal";
import type { Child, World } from "@arctic/testkit/hosts/world.ts";
import { namespaceNamed, pidsOf, residentMb } from "../dataplane/load.ts";
import { figure, limited, median, type Row, row } from "../support/report.ts";
import { type Sites, withSites } from "./sites.ts";

/**
 * One rule for thousands of laptops on two real gateways. A few of the laptops are real, and ping across the gateways
 * until they are deleted.
 */

/** `networks`: the laptops may reach the other gateway's networks. `twins`: each gateway has half of the laptops. */
export type Shape = "networks" | "twins";

const DELETED = ["anna", "bert", "cleo"];
const TWIN = "dora";
const LIMIT_MS = 120_000;

export async function laptopRows(shape: Shape, laptops: number): Promise<Row[]> {
  const tenth = Math.ceil(laptops / 10);
  const small = await costOf(shape, tenth);
  const large = await costOf(shape, laptops);
  const what =
    shape === "networks"
      ? `${figure(laptops)} laptops may reach ${figure(tenth)} networks`
      : `${figure(laptops / 2)} laptops on each of two gateways may reach each other`;
  return [
    row(`${what}: from the rule to a reply`, "ms", large.openMs, "a tenth", small.openMs, { atMost: 12 }),
    row("the same: memory of both gateways", "MB", large.megabytes, "a tenth", small.megabytes, { atMost: 12 }),
    limited("the same: from a laptop's deletion to its last reply", "ms", large.lockOutMs, 2000),
  ];
}

function costOf(shape: Shape, laptops: number): Promise<Record<"openMs" | "megabytes" | "lockOutMs", number>> {
  return withSites(2, [...DELETED, TWIN], async (sites) => {
    const { world, arctic } = sites;
    await world.inside("site2", "ip", "route", "add", "10.128.0.0/15", "via", "10.71.2.2");
    await sites.found(composeLines(shape, laptops));
    for (const [at, name] of DELETED.entries()) await connect(sites, name, 1, 101 + at);
    const server = shape === "twins" ? await connect(sites, TWIN, 2, 100) : "10.71.2.2";
    const pings = DELETED.map((name) => world.start(name, "ping", "-nD", "-i", "0.1", server));

    const startedAt = Date.now();
    await arctic("access", "allow", "--name", "wide", "--from", "staff", "--to", shape === "twins" ? "staff" : "all");
    await until(() => pings.every((ping) => repliesOf(ping).length > 0), "the rule opens nothing");
    const openMs = Math.min(...pings.map((ping) => repliesOf(ping)[0] ?? 0)) - startedAt;
    await sleep(10_000);
    const megabytes = residentMb(["site1", "site2"].flatMap((site) => programsOf(world, site)));

    const lockOuts: number[] = [];
    for (const [at, name] of DELETED.entries()) lockOuts.push(await lockOutMs(sites, name, pings[at] as Child));
    return { openMs, megabytes, lockOutMs: median(lockOuts) };
  });
}

function composeLines(shape: Shape, laptops: number): string[] {
  const numbers = (length: number) => Array.from({ length }, (_, at) => at);
  const peerOf = (at: number) => (shape === "twins" && at % 2 === 1 ? "site2" : "site1");
  return [
    "version: v1",
    "peers:",
    ...[1, 2].map((number) => `  - { name: site${number}, address: 10.70.0.${number} }`),
    "networks:",
    ...[1, 2].map((number) => `  - { name: lan${number}, cidr: 10.71.${number}.0/24, peer: site${number} }`),
    ...numbers(shape === "networks" ? Math.ceil(laptops / 10) - 2 : 0).map(
      (at) => `  - { name: vlan${at}, cidr: 10.${128 + (at >> 8)}.${at & 255}.0/24, peer: site2 }`,
    ),
    "devices:",
    ...numbers(laptops - DELETED.length).map(
      (at) =>
        `  - { name: laptop${at}, peer: ${peerOf(at)}, groups: [staff], public_key: "${createDeviceKeys().public_key}" }`,
    ),
  ];
}

/** Plugs a laptop into the switch, and starts its tunnel to a site. Returns its address in the tunnel. */
async function connect({ world, arctic }: Sites, name: string, site: number, host: number): Promise<string> {
  const cable = `ip link add ${name} up master br0 type veth peer name wan0 netns ${world.name(name)}`;
  await world.inside("wan", "sh", "-c", cable);
  await world.inside(name, "sh", "-c", `ip link set wan0 up && ip address add 10.70.0.${host}/24 dev wan0`);
  const issued = `${world.folder}/${name}.conf`;
  const flags = ["--peer", `site${site}`, "--group", "staff", "--out", issued];
  await arctic("devices", "add", name, ...flags);
  // With a resolver in the file, wg-quick would change the resolver of this machine.
  const text = readFileSync(issued, "utf8")
    .replace(/^DNS.*\n/m, "")
    .replace(/^AllowedIPs.*/m, "AllowedIPs = 10.71.0.0/16, 10.128.0.0/9");
  const path = await world.file(`wg${randomBytes(4).toString("hex")}.conf`, `${text}\nPersistentKeepalive = 5\n`);
  await world
    .start(name, "sh", "-c", `wg-quick up ${path}; echo is up; read _; wg-quick down ${path}`)
    .waitFor(/is up/);
  return /^Address = ([\d.]+)/m.exec(text)?.[1] ?? "";
}

/** The time from the moment that an agent has stored the deletion until the laptop's last reply. */
async function lockOutMs({ sites, arctic }: Sites, name: string, ping: Child): Promise<number> {
  const marks = sites.map(({ agent }) => ({ agent, from: agent.output().length }));
  const isStored = () => marks.some(({ agent, from }) => agent.output().includes("audit.", from));
  const stored = until(isStored, "the deletion is not stored").then(() => Date.now());
  const [storedAt] = await Promise.all([stored, arctic("devices", "delete", name)]);
  await until(() => Date.now() - (repliesOf(ping).at(-1) ?? 0) > 10_000, "a deleted laptop keeps working");
  return Math.max(0, (repliesOf(ping).at(-1) ?? 0) - storedAt);
}

/** The times of the replies. */
const repliesOf = (ping: Child): number[] =>
  [...ping.output().matchAll(/^\[([\d.]+)\] \d+ bytes/gm)].map(([, seconds]) => Number(seconds) * 1000);

const programsOf = (world: World<string>, site: string): number[] =>
  pidsOf(namespaceNamed(world.name(site)), /(agent|dataplane)\/dist|wireguard-go/);

async function until(isDone: () => boolean, failure: string): Promise<void> {
  for (const endsAt = Date.now() + LIMIT_MS; !isDone(); await sleep(10))
    if (Date.now() > endsAt) throw new Error(failure);
}
