/**
 * Runs a server with plain WireGuard, imports its file, follows the printed advice, and compares. What worked before
 * must work afterwards, with the same source address, unless the import has said beforehand that it stops.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { PUBLISHED_PORT } from "@arctic/testkit/layouts/layouts.ts";
import { forwardPort } from "@arctic/testkit/layouts/wiring.ts";
import { eventually, must } from "../manual/support/commands.ts";
import { makeSites, type Sites } from "../manual/support/sites.ts";
import { BEHIND_PHONE, SERVER_IPV6, type Server } from "./servers.ts";

const WEB = "198.51.100.10";
const SERVER = "north";
const PORT = 9000;
const NAT_MEMORY_S = 4;
const FORWARDED_PORT = 8443;
const SETTLE_LIMIT_MS = 40_000;
const TELLER = `require("net").createServer((s) => s.on("error", () => {}).end(s.remoteAddress)).listen(${PORT}, () => console.log("ready"))`;

interface Probe {
  readonly name: string;
  readonly machine: string;
  readonly line: string;
  /** The words with which the plan may announce that the probe stops working, and the outcomes that it may then have. */
  readonly mayStop?: { readonly words: string; readonly outcomes: readonly string[] };
}

function probesOf({ site, address, clients, isFullTunnel, isDualStack, hasRouter }: Server): Probe[] {
  const { layout, machines, container, lan } = site;
  const [laptop = "", phone = ""] = clients.map((client) => client.address);
  const tcp = (machine: string, to: string, port = PORT): Probe => ({
    name: `tcp from ${machine} to ${to}:${port}`,
    machine,
    line: `timeout 3 bash -c 'cat </dev/tcp/${to}/${port}'`,
  });
  const both = (machine: string, to: string): Probe[] => [
    tcp(machine, to),
    { name: `ping from ${machine} to ${to}`, machine, line: `ping -c 1 -W 2 ${to} >/dev/null && echo answered` },
  ];
  const forward = { words: "port forward", outcomes: ["fails", "hangs"] };
  return [
    ...both("laptop", phone),
    ...both("laptop", address),
    ...both(SERVER, laptop),
    ...(container
      ? [...both(container.name, laptop), tcp(container.name, phone), tcp("laptop", address, PUBLISHED_PORT)]
      : []),
    { name: "the server's resolver", machine: "laptop", line: `dig +short +tries=1 +time=2 @${address} wiki.example` },
    ...machines.filter((one) => one.address.startsWith(`${lan}.`)).flatMap((one) => both("laptop", one.address)),
    ...(layout === "router" ? machines.flatMap(({ name }) => both(name, laptop)) : []),
    ...(hasRouter ? [...both("laptop", BEHIND_PHONE.address), tcp(SERVER, BEHIND_PHONE.address)] : []),
    ...(hasRouter && container ? [tcp(container.name, BEHIND_PHONE.address)] : []),
    tcp(SERVER, phone),
    ...(isFullTunnel
      ? [...both("laptop", WEB), { ...tcp("internet", site.publicAddress, FORWARDED_PORT), mayStop: forward }]
      : []),
    ...(isDualStack ? [{ ...tcp("laptop", SERVER_IPV6), mayStop: { words: "IPv6", outcomes: ["fails"] } }] : []),
  ];
}

async function outcomeOf(sites: Sites, { machine, line }: Probe): Promise<string> {
  const { code, output } = await sites.run(machine, line);
  return code === 0 ? `gives ${output.trim()}` : code === 124 ? "hangs" : "fails";
}

async function startOldServer(sites: Sites, server: Server): Promise<void> {
  const { site, clients, file } = server;
  const uplink = { router: "wan0", hypervisor: "vmbr0" }[site.layout as string] ?? "eth0";
  for (const port of [`udp/${server.port}`, `tcp/${FORWARDED_PORT}`]) await forwardPort(sites.world, site, port);
  if (server.keepsPhoneAlive)
    await must(
      sites,
      "phone",
      `nft 'add table ip nat; add chain ip nat in { type filter hook input priority 0; }; add rule ip nat in iifname wan0 ct state new drop'
      sysctl -qw net.netfilter.nf_conntrack_udp_timeout{,_stream}=${NAT_MEMORY_S}`,
    );
  const up = (text: string) =>
    `umask 077; mkdir -p /etc/wireguard; echo '${text}' >/etc/wireguard/wg0.conf; wg-quick up wg0`;
  await must(sites, "internet", `ip address add ${WEB} dev lo; ip route add ${site.publicAddress} dev br0 src ${WEB}`);
  await must(sites, "phone", `ip address add ${BEHIND_PHONE.address} dev lo`);
  await must(
    sites,
    SERVER,
    `set -e; ${up(file)}; sysctl -qw net.ipv4.ip_forward=1
    dnsmasq --conf-file=/dev/null --no-resolv --pid-file --local-service --host-record=wiki.example,192.0.2.7
    nft 'add table ip old; add chain ip old out { type nat hook postrouting priority srcnat; }; add rule ip old out iifname wg0 oifname ${uplink} masquerade
      add chain ip old in { type nat hook prerouting priority dstnat; }
      add rule ip old in iifname ${uplink} tcp dport ${FORWARDED_PORT} dnat to ${clients[0]?.address}:${PORT}'`,
  );
  for (const client of clients) await must(sites, client.name, up(client.file));
  const inside = [...site.machines, site.container ?? []].flat().map(({ name }) => name);
  for (const machine of [SERVER, "laptop", "phone", "internet", ...inside])
    await must(
      sites,
      machine,
      `${process.execPath} -e '${TELLER}' >log 2>&1 & until grep -qs ready log; do sleep 0.1; done`,
    );
  await connectClients(sites, server);
}

async function connectClients(sites: Sites, { clients, address, keepsPhoneAlive }: Server): Promise<void> {
  for (const { name } of clients) await eventually(sites, name, `ping -c 1 -W 1 ${address}`);
  if (keepsPhoneAlive) await sleep((NAT_MEMORY_S + 1) * 1000);
}

/** Returns the import's plan, and each printed command that has failed. */
async function takeOver(sites: Sites, server: Server): Promise<{ plan: string; failures: string[] }> {
  const on = (line: string) => must(sites, SERVER, line);
  await on("arctic init --name server");
  const { output } = await sites.run(SERVER, "arctic devices import /etc/wireguard/wg0.conf --dry-run");
  if (output.includes("does not tell the client's address"))
    await on(`echo '${server.exactFile}' >/etc/wireguard/wg0.conf`);
  const plan = await on("arctic devices import /etc/wireguard/wg0.conf --dry-run");
  await on('wg-quick down wg0; while [ -n "$(ss -Hlunp | grep wireguard-go | grep -v :51840)" ]; do sleep 0.1; done');
  const failures: string[] = [];
  for (const [line] of (await on("arctic devices import /etc/wireguard/wg0.conf")).matchAll(/(?<=^ +)arctic .*/gm)) {
    const { code, output } = await sites.run(SERVER, line);
    if (code !== 0) failures.push(`${line} fails: ${output}`);
  }
  // A client would otherwise wait 15 seconds before its next handshake.
  for (const { name } of server.clients) await must(sites, name, "wg-quick down wg0; wg-quick up wg0");
  await connectClients(sites, server);
  return { plan, failures };
}

/** Returns the differences as human-readable text. */
export async function compareImport(server: Server): Promise<string[]> {
  const sites = await makeSites([server.site]);
  return withCleanup(sites.destroy, async () => {
    await startOldServer(sites, server);
    const probes = probesOf(server);
    const before = await Promise.all(probes.map((probe) => outcomeOf(sites, probe)));
    const broken = probes.filter((_, at) => !before[at]?.startsWith("gives"));
    if (broken.length > 0) return broken.map(({ name }) => `${name} does not work with plain WireGuard`);
    const { plan, failures } = await takeOver(sites, server);
    const misnamed = server.clients.filter(
      ({ name, address }) => !new RegExp(`add ${name} \\(${address}[,)]`).test(plan),
    );
    const endsAt = performance.now() + SETTLE_LIMIT_MS;
    for (;;) {
      const after = await Promise.all(probes.map((probe) => outcomeOf(sites, probe)));
      const differences = probes.flatMap(({ name, mayStop }, at) => {
        const isAnnounced = mayStop && plan.includes(mayStop.words) && mayStop.outcomes.includes(after[at] ?? "");
        return after[at] === before[at] || isAnnounced
          ? []
          : `${name} ${before[at]} with WireGuard, and ${after[at]} after the import`;
      });
      if (differences.length === 0 || performance.now() > endsAt)
        return [
          ...failures,
          ...misnamed.map(({ name }) => `${name} has lost its name or its address:\n${plan}`),
          ...differences,
        ];
    }
  });
}
