import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { DataplaneClient, PlanPeer, PlanService } from "@arctic/dataplane";
import { dataplanesOn, startCluster } from "../cluster/cluster.ts";
import { useCubic } from "../hosts/congestion-control.ts";
import { type Child, makeHosts, type World } from "../hosts/world.ts";
import { planOf, planPeer, service } from "./plans.ts";

/**
 * Sites behind routers of different kinds, and a relay on the internet between them. Each site has a host with a data
 * plane and a LAN behind it: LAN - host - router - internet.
 */

const CLIENT = fileURLToPath(new URL("../traffic/lan-client.ts", import.meta.url));
const SERVER = fileURLToPath(new URL("../traffic/lan-server.ts", import.meta.url));

/**
 * The kinds of NAT in front of a host:
 * - `open`: any peer can dial the host.
 * - `restricted`: the NAT preserves the source port, and admits only replies.
 * - `symmetric`: like `restricted`, but with a random port for each connection.
 * - `tcp_only`: like `symmetric`, but all UDP is blocked.
 */
export type NatKind = "open" | "restricted" | "symmetric" | "tcp_only";

const NAT: Readonly<Record<NatKind, string>> = {
  open: "",
  restricted: "oifname wan0 masquerade",
  symmetric: "oifname wan0 masquerade fully-random",
  tcp_only: "oifname wan0 masquerade",
};

export interface Site {
  readonly number: number;
  readonly kind: NatKind;
  readonly role: "entry" | "exit";
}

export const lanOf = ({ number }: Site): string => `10.82.${number}`;
const netOf = ({ number }: Site): string => `10.81.${number}`;
const publicOf = ({ number }: Site): string => `198.18.0.${number + 10}`;
/** The interface on the host `internet` at which a site's uplink ends. */
export const uplinkOf = ({ number }: Site): string => `p${number + 10}`;
const RELAY = "198.18.0.2";
const peerIdOf = (number: number): string => `peer_01ARZ3NDEKTSV4RRFFQ69G5F${String(number).padStart(2, "0")}`;
const serviceIdOf = (from: Site, to: Site): string =>
  `svc_01CX5ZZKBKACTAV9WEVGE${String(from.number).padStart(2, "0")}X${String(to.number).padStart(2, "0")}`;

export interface NatWorld {
  readonly world: World<string>;
  readonly entries: readonly Site[];
  readonly exits: readonly Site[];
  /** Creates a service from the entry to the exit, which replaces their previous services. */
  connect(from: Site, to: Site, settings?: { readonly is_metered?: true }): Promise<void>;
  /** Gives the site's router another public address. */
  renumber(site: Site): Promise<unknown>;
  /**
   * Queries a server behind the exit from a client behind the entry until the server answers. Returns the time since
   * `connect`.
   */
  answered(protocol: "tcp" | "udp", from: Site, to: Site): Promise<number>;
  /** Sends UDP packets on one socket from a client behind the entry to a server behind the exit. */
  steadyClient(from: Site, to: Site): Child;
  /** The entry's report about the exit. */
  peerAt(from: Site, to: Site): Promise<Awaited<ReturnType<DataplaneClient["observe"]>>["peers"][number] | undefined>;
  readonly relayId: string;
  destroy(): Promise<void>;
}

/** Runs the data planes from source, or runs the program at `built` if that is given. */
export async function makeNatWorld(
  entries: readonly NatKind[],
  exits: readonly NatKind[],
  built?: string,
): Promise<NatWorld> {
  const sites: Site[] = [
    ...entries.map((kind) => ({ kind, role: "entry" as const })),
    ...exits.map((kind) => ({ kind, role: "exit" as const })),
  ].map((site, at) => ({ ...site, number: at + 1 }));
  const names = sites.flatMap(({ number }) => [`lan${number}`, `host${number}`, `router${number}`]);
  const world = await makeHosts(["internet", "host0", ...names]);
  try {
    return await populate(world, sites, built);
  } catch (error) {
    await world.destroy();
    throw error;
  }
}

async function populate(world: World<string>, sites: readonly Site[], built?: string): Promise<NatWorld> {
  const shell = (host: string, script: string): Promise<string> => world.inside(host, "sh", "-ec", script);
  await shell("internet", "ip link add br0 type bridge; ip link set br0 up; ip link set lo up");
  await plug(world, "host0", RELAY);
  for (const site of sites) await build(world, site, sites);
  await useCubic(
    world,
    sites.map(({ number }) => `lan${number}`),
  );
  const clients = new Map<number, DataplaneClient>();
  await Promise.all(
    [0, ...sites.map(({ number }) => number)].map(async (number) =>
      clients.set(number, await start(world, number, built)),
    ),
  );
  for (const { number, role } of sites)
    if (role === "exit") await world.start(`lan${number}`, process.execPath, SERVER).waitFor(/listening/);
  const clientOf = (number: number): DataplaneClient => {
    const client = clients.get(number);
    if (client === undefined) throw new Error(`site ${number} has no data plane`);
    return client;
  };
  const peers = new Map<Site, PlanPeer>();
  for (const site of sites) {
    const id = peerIdOf(site.number);
    const identity = await clientOf(site.number).identity();
    // The other hosts have not been told the public address of a site behind NAT.
    peers.set(site, planPeer(id, `site ${site.number}`, [`${netOf(site)}.2`], identity));
  }
  const relay = { ...planPeer(peerIdOf(0), "relay", [RELAY], await clientOf(0).identity()), is_relay: true };
  await clientOf(0).apply({ ...planOf(peerIdOf(0), [...peers.values()], []), is_relay: true });
  const entries = sites.filter(({ role }) => role === "entry");
  const exits = sites.filter(({ role }) => role === "exit");
  let createdAt = 0;
  return {
    world,
    entries,
    exits,
    relayId: peerIdOf(0),
    connect: async (from, to, settings) => {
      createdAt = performance.now();
      const service = routed(from, to);
      const apply = (site: Site, role: "entry" | "exit", other: Site) => {
        const id = peerIdOf(other.number);
        const known = [...peers.values()].filter(({ peer_id }) => peer_id === id);
        const plan = planOf(peerIdOf(site.number), [...known, relay], [service(role, id)]);
        return clientOf(site.number).apply({ ...plan, ...settings });
      };
      await Promise.all([apply(from, "entry", to), apply(to, "exit", from)]);
    },
    renumber: ({ number }) =>
      shell(
        `router${number}`,
        `routes=$(ip route show | grep via); ip addr flush dev wan0; ip addr add 198.18.1.${number}/16 dev wan0
        echo "$routes" | while read -r route; do ip route add $route; done`,
      ),
    answered: async (protocol, from, to) => {
      const endsAt = performance.now() + 60_000;
      for (;;) {
        const args = [protocol, `${lanOf(to)}.10`, protocol === "tcp" ? "100000" : "1"];
        const answer = await world.inside(`lan${from.number}`, process.execPath, CLIENT, ...args);
        if (JSON.parse(answer).outcome === "answered") return performance.now() - createdAt;
        if (performance.now() > endsAt) {
          const { services } = await clientOf(from.number).observe();
          throw new Error(`${from.kind} to ${to.kind}: ${answer} ${JSON.stringify(services)}`);
        }
        await sleep(100);
      }
    },
    steadyClient: (from, to) => world.start(`lan${from.number}`, process.execPath, CLIENT, "steady", `${lanOf(to)}.10`),
    peerAt: async (from, to) =>
      (await clientOf(from.number).observe()).peers.find(({ peer_id }) => peer_id === peerIdOf(to.number)),
    destroy: async () => {
      for (const client of clients.values()) client.close();
      await world.destroy();
    },
  };
}

function routed(from: Site, to: Site): (role: "entry" | "exit", other: string) => PlanService {
  const route = { route_id: 1, priority: 0, source_cidr: `${lanOf(from)}.0/24`, dest_cidr: `${lanOf(to)}.0/24` };
  return (role, other) => service(serviceIdOf(from, to), role, other, { routes: [route] });
}

/** Connects a host to the internet. */
async function plug(world: World<string>, host: string, address: string): Promise<void> {
  const link = `p${address.split(".").at(-1)}`;
  await world.inside("internet", "ip", "link", "add", link, "type", "veth", "peer", "wan0", "netns", world.name(host));
  await world.inside("internet", "sh", "-ec", `ip link set ${link} master br0 up`);
  await world.inside(host, "sh", "-ec", `ip addr add ${address}/16 dev wan0; ip link set wan0 up; ip link set lo up`);
}

async function build(world: World<string>, site: Site, sites: readonly Site[]): Promise<void> {
  const { number, kind } = site;
  const lan = `lan${number}`;
  const host = `host${number}`;
  const router = `router${number}`;
  const cable = (left: string, leftLink: string, right: string, rightLink: string) =>
    world.inside(left, "ip", "link", "add", leftLink, "type", "veth", "peer", rightLink, "netns", world.name(right));
  const shell = (where: string, ...lines: readonly string[]) => world.inside(where, "sh", "-ec", lines.join("\n"));
  await plug(world, router, publicOf(site));
  await cable(lan, "eth0", host, "lan0");
  await cable(host, "eth0", router, "site0");
  await shell(
    lan,
    `ip addr add ${lanOf(site)}.10/24 dev eth0; ip link set eth0 up; ip link set lo up`,
    `ip route add default via ${lanOf(site)}.1`,
  );
  await shell(
    host,
    `ip addr add ${lanOf(site)}.1/24 dev lan0; ip addr add ${netOf(site)}.2/24 dev eth0`,
    `ip link set lan0 up; ip link set eth0 up; ip link set lo up; ip route add default via ${netOf(site)}.1`,
  );
  const open = sites.filter((other) => other.kind === "open" && other !== site);
  await shell(
    router,
    `ip addr add ${netOf(site)}.1/24 dev site0; ip link set site0 up; echo 1 > /proc/sys/net/ipv4/ip_forward`,
    ...open.map((other) => `ip route add ${netOf(other)}.0/24 via ${publicOf(other)}`),
    "nft -f - <<'END'",
    "table ip nat {",
    "chain out {",
    "type nat hook postrouting priority 100",
    NAT[kind],
    "}",
    "}",
    "table ip filter {",
    ...["input", "forward"].flatMap((hook) => [
      `chain ${hook} {`,
      `type filter hook ${hook} priority 0`,
      kind === "open" ? "" : "iifname wan0 ct state new drop",
      kind === "tcp_only" ? "meta l4proto udp drop" : "",
      "}",
    ]),
    "}",
    "END",
  );
  if (kind === "open") await shell("host0", `ip route add ${netOf(site)}.0/24 via ${publicOf(site)}`);
}

async function start(world: World<string>, number: number, built?: string): Promise<DataplaneClient> {
  const host = `host${number}`;
  const gateways = dataplanesOn([host], { file: built, flags: ["--remove-on-stop", "--log-format", "text"] });
  return (await startCluster({ world, gateways })).dataplane(host);
}
