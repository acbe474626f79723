import { setTimeout as sleep } from "node:timers/promises";
import type { DataplaneClient, PlanRoute, Trace, TraceRequest } from "@arctic/dataplane";
import { type Options, startCluster } from "@arctic/testkit/cluster/cluster.ts";
import { PEER_A, PEER_B, PEER_C, planOf, planPeer, service } from "@arctic/testkit/dataplanes/plans.ts";
import type { Child } from "@arctic/testkit/hosts/world.ts";
import { joinHops } from "../../../packages/cli/src/diagnosis/trace.ts";
import { cable, FAR_NETWORKS, type Gateway, type Sites, STRANGER, shell } from "./sites.ts";

/** The two ways to join the sites. */
export interface Join {
  /** Lets the traffic flow. */
  connect(): Promise<void>;
  /** Restores what a flush of the rulesets has removed, unless it is restored automatically. */
  afterFlush(): Promise<void>;
  /** Kills the data plane of a gateway, and starts it again. */
  crash(gateway: Gateway): Promise<void>;
}

/** Which traffic the service's routes name. */
export const ROUTES = {
  destination: FAR_NETWORKS.map((dest_cidr) => ({ dest_cidr })),
  "source-and-destination": [
    { source_cidr: "10.71.0.0/16", dest_cidr: FAR_NETWORKS[0] },
    { source_cidr: "fd71::/16", dest_cidr: FAR_NETWORKS[1] },
  ],
  everything: [1, 9].flatMap((net) => [
    { source_cidr: `10.71.${net}.0/24`, dest_cidr: "0.0.0.0/0" },
    { source_cidr: `fd71:${net}::/64`, dest_cidr: "::/0" },
  ]),
} satisfies Record<string, Partial<PlanRoute>[]>;

/**
 * Joins the gateways with cables and routes. Like an exit, the last gateway lets TFTP pass, and masquerades unless it
 * is transparent. Like an entry, the first gateway preserves the source addresses that routes name.
 */
export function plainJoin(
  sites: Sites,
  path: readonly Gateway[],
  routes: readonly Partial<PlanRoute>[],
  isTransparent: boolean,
): Join {
  const back = [
    "10.71.1.0/24",
    "10.71.9.0/24",
    `${STRANGER}/32`,
    "10.72.0.0/16",
    "fd71:1::/64",
    "fd71:9::/64",
    "fd72::/16",
  ];
  const masquerade = () =>
    shell(
      sites,
      "exit",
      `nft 'add table inet plain; add chain inet plain leaving { type nat hook postrouting priority 110; }
      ${isTransparent ? "" : 'add rule inet plain leaving iifname "arx-0" masquerade'}
      add ct helper inet plain tftp { type "tftp" protocol udp; }; add chain inet plain arriving { type filter hook prerouting priority 0; }
      add rule inet plain arriving udp dport 69 ct helper set "tftp"'`,
    );
  const keepSources = () =>
    shell(
      sites,
      "entry",
      `nft 'add table ip plain; add chain ip plain leaving { type nat hook postrouting priority 90; }
      ${routes.some(({ source_cidr }) => source_cidr) ? 'add rule ip plain leaving oifname "arx-0" snat to ip saddr' : ""}'`,
    );
  const translate = async () => void (await Promise.all([masquerade(), keepSources()]));
  const end = (link: string, leg: number, own: 1 | 2, networks: readonly string[]): string =>
    [
      `ip link set ${link} up; ip address add 10.72.${leg}.${own}/24 dev ${link}; ip address add fd72:${leg}::${own}/64 dev ${link}`,
      ...networks.map(
        (to) => `ip route add ${to} via ${to.includes(":") ? `fd72:${leg}::` : `10.72.${leg}.`}${3 - own}`,
      ),
    ].join("\n");
  return {
    connect: async () => {
      // Like Arctic, enable forwarding if the host has it disabled.
      const forwarding = "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1";
      await Promise.all(path.map((gateway) => shell(sites, gateway, forwarding)));
      for (const [at, far] of path.slice(1).entries()) {
        const near = path[at] ?? "entry";
        const link = near === "hub" ? "arx-1" : "arx-0";
        await shell(sites, near, `${cable(sites, link, far, "arx-0")}\n${end(link, at + 1, 1, FAR_NETWORKS)}`);
        await shell(sites, far, end("arx-0", at + 1, 2, back));
      }
      // A reverse path filter at the entry needs a route to the exit's end of the second cable, which
      // sends ICMP errors.
      if (path.includes("hub"))
        await shell(sites, "entry", "ip route add 10.72.2.0/24 via 10.72.1.2; ip route add fd72:2::/64 via fd72:1::2");
      await translate();
    },
    afterFlush: translate,
    crash: async () => {},
  };
}

export interface ArcticJoin extends Join {
  /** The hops as `arctic trace` shows them. */
  trace(request: TraceRequest): Promise<Trace["hops"]>;
  /** The last lines of each data plane's log. */
  logs(): string[];
  /** Kills the data planes of the entry and the exit. */
  kill(): Promise<void>;
  /** Runs `--cleanup` on the entry and the exit. */
  cleanUp(): Promise<void>;
  close(): void;
}

const PEER_IDS = { entry: PEER_A, hub: PEER_C, exit: PEER_B } as const;
/** Gives a data plane its own /etc/iproute2, in which a configuration may name tables. */
const NAMES = 'mkdir -p "$0/iproute2"; cp -rn /etc/iproute2/. "$0/iproute2"; mount --bind "$0/iproute2" /etc/iproute2';
const LOG_LINES = 8;
const ENDS = ["entry", "exit"] as const;
const serviceId = (leg: number): string => `svc_01CX5ZZKBKACTAV9WEVGEMMVR${leg}`;

/**
 * Starts a data plane on each gateway. `connect` gives each leg of the path a service.
 * @param addresses the addresses at which the gateways dial each other.
 */
export async function arcticJoin(
  sites: Sites,
  path: readonly Gateway[],
  routes: readonly Partial<PlanRoute>[],
  isTransparent: boolean,
  addresses: Readonly<Record<Gateway, string>>,
): Promise<ArcticJoin> {
  const optionsOf = (gateway: Gateway): Options => ({
    wrapper: ["sh", "-c", `${NAMES}; exec "$@"`, `${sites.folder}/${gateway}-configuration`],
    flags: ["--log-format", "text"],
  });
  const gateways = Object.fromEntries(path.map((gateway) => [gateway, { "arctic-dataplane": optionsOf(gateway) }]));
  const cluster = await startCluster<Gateway>({ world: sites, gateways });
  const clientOf = (gateway: Gateway): DataplaneClient => cluster.dataplane(gateway);
  const processOf = (gateway: Gateway): Child => cluster.process(gateway, "arctic-dataplane");
  const more = {
    fully_transparent: isTransparent,
    routes: routes.map((route, at) => ({ ...route, route_id: at + 1, priority: 0 })),
  };
  return {
    connect: async () => {
      for (const [at, gateway] of [...path.entries()].reverse()) {
        const ends = [
          { role: "exit", leg: at - 1, other: path[at - 1] },
          { role: "entry", leg: at, other: path[at + 1] },
        ] as const;
        const own = ends.flatMap(({ other, ...end }) => (other === undefined ? [] : [{ other, ...end }]));
        const peers = own.map(async ({ other }) =>
          planPeer(PEER_IDS[other], other, [addresses[other]], await clientOf(other).identity()),
        );
        const services = own.map(({ role, leg, other }) => service(serviceId(leg), role, PEER_IDS[other], more));
        await clientOf(gateway).apply(planOf(PEER_IDS[gateway], await Promise.all(peers), services));
      }
      for (const gateway of path) await untilActive(clientOf(gateway));
    },
    afterFlush: async () => {},
    crash: async (gateway) => {
      clientOf(gateway).close();
      await processOf(gateway).end("SIGKILL");
      await cluster.startHost(gateway);
    },
    trace: async (request) => {
      const near = await clientOf("entry").trace(request);
      const far = await clientOf("exit").trace({ ...request, service_id: serviceId(path.length - 2) });
      return joinHops(near.hops, far.hops);
    },
    logs: () =>
      path.flatMap((gateway) =>
        processOf(gateway)
          .output()
          .trim()
          .split("\n")
          .slice(-LOG_LINES)
          .map((line) => `${gateway}: ${line}`),
      ),
    kill: async () => {
      for (const gateway of ENDS) clientOf(gateway).close();
      await Promise.all(ENDS.map((gateway) => processOf(gateway).end("SIGKILL")));
    },
    cleanUp: async () => {
      for (const child of ENDS.map((gateway) =>
        cluster.launch(gateway, "arctic-dataplane", { flags: ["--cleanup"] }),
      )) {
        await child.ended;
        if (child.process.exitCode !== 0) throw new Error(`the clean-up failed: ${child.output()}`);
      }
    },
    close: () => cluster.close(),
  };
}

async function untilActive(client: DataplaneClient): Promise<void> {
  const endsAt = performance.now() + 60_000;
  for (;;) {
    const { services } = await client.observe();
    // The firewalls block the guests, and a service whose route names the guests reports this.
    const isOnlyGuests = (reason = "") => reason.split("; the firewall's").every((one) => one.includes("from guest0"));
    if (services.every(({ state, reason }) => state === "active" || (state === "degraded" && isOnlyGuests(reason))))
      return;
    if (performance.now() > endsAt) throw new Error(`not active: ${services.map(({ reason }) => reason).join("; ")}`);
    await sleep(200);
  }
}
