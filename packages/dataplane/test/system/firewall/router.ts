import { makeHosts, type World } from "@arctic/testkit/hosts/world.ts";
import { parseAddress, single } from "../../../src/base/addresses/cidr.ts";
import type { Probe } from "../../../src/monitoring/diagnose/firewall-walk.ts";
import type { ForeignChain } from "../../../src/monitoring/diagnose/foreign-chain.ts";

/**
 * The topology is client ── lan0 router arx-0 ── server. Each probe has its own DSCP, so that the server can identify
 * the probe after any NAT.
 */

export type Router = World<"client" | "router" | "server">;

export const PORTS = [22, 8088];
const ADDRESSES = { 4: ["10.71.1.10", "10.71.3.10"], 6: ["fd71:1::10", "fd71:3::10"] } as const;

export const PROBES: readonly (Probe & { readonly to: string })[] = Object.values(ADDRESSES).flatMap(([from, to]) => {
  const [source, destination] = [from, to].map((text) => single(parseAddress(text) ?? { family: 4, value: 0n }));
  const way = { inLink: "lan0", outLink: "arx-0", source, destination, to, state: "new" } as Probe & { to: string };
  const withPorts = PORTS.flatMap((port) => (["tcp", "udp"] as const).map((protocol) => ({ ...way, protocol, port })));
  return [...withPorts, { ...way, protocol: "icmp" as const }];
});

export async function makeRouter(): Promise<Router> {
  const world = await makeHosts(["client", "router", "server"] as const);
  // Avoid neighbour discovery, so that only the probes pass through the firewall.
  const end = (link: string, net: number, own: number, other: number) =>
    `ip link set ${link} address 02:00:00:00:0${net}:${own} up
    ip address add 10.71.${net}.${own}/24 dev ${link}; ip address add fd71:${net}::${own}/64 dev ${link} nodad
    for to in 10.71.${net}.${other} fd71:${net}::${other} 10.71.${net}.99 fd71:${net}::99; do
      ip neighbour add $to lladdr 02:00:00:00:0${net}:${other} dev ${link}
    done`;
  const machine = (net: number) =>
    `${end("eth0", net, 10, 1)}; ip route add default via 10.71.${net}.1; ip route add default via fd71:${net}::1`;
  const cable = (link: string, to: "client" | "server") =>
    `ip link add ${link} type veth peer name eth0 netns ${world.name(to)}`;
  const forwarding = "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1";
  await world.inside(
    "router",
    "sh",
    "-ec",
    [cable("lan0", "client"), cable("arx-0", "server"), end("lan0", 1, 1, 10), end("arx-0", 3, 1, 10), forwarding].join(
      "\n",
    ),
  );
  await world.inside("client", "sh", "-ec", machine(1));
  await world.inside("server", "sh", "-ec", machine(3));
  return world;
}

const SEND = `
import json, os, socket, struct, sys
def enter(name):
    import ctypes
    ctypes.CDLL(None).setns(os.open(f"/run/netns/{name}", os.O_RDONLY), 0)
client, server, probes = sys.argv[1], sys.argv[2], json.loads(sys.argv[3])
enter(server)
wire = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(3))
enter(client)
for number, (to, protocol, port) in enumerate(probes, 1):
    is6 = ":" in to
    kind = {"tcp": (socket.SOCK_STREAM, 0), "udp": (socket.SOCK_DGRAM, 0), "icmp": (socket.SOCK_DGRAM, 58 if is6 else 1)}[protocol]
    with socket.socket(socket.AF_INET6 if is6 else socket.AF_INET, *kind) as sock:
        sock.setsockopt(*((41, socket.IPV6_TCLASS) if is6 else (0, socket.IP_TOS)), number << 2)
        sock.setblocking(False)
        sock.connect_ex((to, port or 0))
        if protocol != "tcp":
            sock.send(struct.pack("!B7x", 128 if is6 else 8))
wire.settimeout(0.03)
seen = set()
try:
    while True:
        packet, (_, _, direction, *_) = wire.recvfrom(99)
        if direction == socket.PACKET_HOST:
            seen.add(packet[1] >> 2 if packet[0] >> 4 == 4 else int.from_bytes(packet[:2], "big") >> 6 & 63)
except TimeoutError:
    print(json.dumps([number in seen for number in range(1, len(probes) + 1)]))
`;

/** For each of {@link PROBES}, reports whether its first packet reaches the server's interface. */
export async function arrivals(world: Router): Promise<boolean[]> {
  const probes = JSON.stringify(PROBES.map(({ to, protocol, port }) => [to, protocol, port]));
  const script = 'sysctl -qw net.ipv4.ping_group_range="0 0"; exec /usr/bin/python3 -c "$@"';
  return JSON.parse(
    await world.inside("client", "sh", "-c", script, "sh", SEND, world.name("client"), world.name("server"), probes),
  );
}

const READ = `
import { readForeignChains } from ${JSON.stringify(new URL("../../../src/monitoring/diagnose/foreign-ruleset.ts", import.meta.url).href)};
import { spawnSync } from "node:child_process";
import { createInterface } from "node:readline";
const run = async ([program, ...args]) => {
  const { status, stdout, stderr } = spawnSync(program, args, { encoding: "utf8" });
  return { code: status ?? 127, stdout: stdout ?? "", stderr: stderr ?? "" };
};
for await (const _ of createInterface({ input: process.stdin })) console.log(JSON.stringify(await readForeignChains({ run })));
`;

/**
 * Runs the firewall reader on the router, because the reader inspects /proc.
 * @param before a shell command to run first, in the reader's mount namespace.
 */
export function readerOn(world: Router, before = "true"): () => Promise<ForeignChain[]> {
  const node = [process.execPath, "--conditions=arctic-source", "--no-warnings", "--input-type=module", "-e", READ];
  const child = world.start("router", "sh", "-c", `${before}; exec "$@"`, "sh", ...node);
  let asked = 0;
  return async () => {
    asked += 1;
    child.process.stdin?.write("\n");
    const output = await child.waitFor(new RegExp(`^(?:.*\\n){${asked}}`));
    return JSON.parse(output.split("\n")[asked - 1] ?? "");
  };
}
