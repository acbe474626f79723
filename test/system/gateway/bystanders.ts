import { PROBES } from "@arctic/testkit/probes/probes.ts";
import { cable, type Place, PYTHON, type Sites, shell, UPLINK } from "./sites.ts";

/**
 * Bystanders are the things on the entry and the exit that have nothing to do with Arctic: the host itself, two
 * machines on its bridge `vm0`, their traffic to other networks, other programs' marks, and IPv6 autoconfiguration.
 */

const HOSTS = [
  { host: "entry", net: 1, machine: "client", vm: "entry-vm", neighbour: "entry-vm2" },
  { host: "exit", net: 3, machine: "server", vm: "exit-vm", neighbour: "exit-vm2" },
] as const;
/** Packet marks of other programs: Cilium (for two pods), Calico and wg-quick. */
const MARKS = [0x61440f00, 0x63000f00, 0x10000, 0xca6c];
const FIRST_MARKED_PORT = 9100;

export type Outcomes = Readonly<Record<string, string>>;

/** The second machine also has an address in the remote LAN, as it would in a test replica of that site. */
export async function addBystanders(sites: Sites): Promise<void> {
  const hosts = HOSTS.map(async ({ host, net, vm, neighbour }) => {
    const address = (link: string, number: number) =>
      `ip link set ${link} up; ip address add 10.73.${net}.${number}/24 dev ${link}; ip address add fd73:${net}::${number}/64 dev ${link}`;
    const machine = (number: number) =>
      `${address("eth0", number)}; ip route add default via 10.73.${net}.1; ip route add default via fd73:${net}::1
      ip address add 10.71.3.${230 + number}/24 dev eth0${net === 3 ? "; ip route add 10.71.3.0/25 via 10.73.3.1" : ""}`;
    await shell(
      sites,
      host,
      `ip link add vm0 type bridge; ${address("vm0", 1)}
      ${[vm, neighbour].map((one, at) => `${cable(sites, `tap${at}`, one, "eth0")}; ip link set tap${at} master vm0`).join("\n")}
      sysctl -qew net.bridge.bridge-nf-call-iptables=1 net.bridge.bridge-nf-call-ip6tables=1`,
    );
    await Promise.all([shell(sites, vm, machine(10)), shell(sites, neighbour, machine(11))]);
    await shell(sites, "wire", `ip route add 10.73.${net}.0/24 via ${UPLINK[host]}`);
    await markPackets(sites, host);
  });
  await Promise.all(hosts);
}

/**
 * Marks the packets to some ports just before they are routed, and drops them at the end if their mark has changed.
 */
export function markPackets(sites: Sites, host: Place): Promise<string> {
  const rules = (text: (mark: number) => string) =>
    MARKS.map((mark, at) => `tcp dport ${FIRST_MARKED_PORT + at} ${text(mark)};`).join(" ");
  const chain = (hook: string, priority: number, body: string) =>
    `chain ${hook} { type filter hook ${hook} priority ${priority}; ${body} };`;
  const set = rules((mark) => `meta mark set ${mark}`);
  const check = rules((mark) => `meta mark != ${mark} drop`);
  const chains = [chain("prerouting", -120, set), chain("input", 500, check), chain("postrouting", 500, check)];
  return shell(sites, host, `nft 'table ip marks { ${chains.join(" ")} }'`);
}

export async function bystandersIn(sites: Sites): Promise<Outcomes> {
  const reach = (...addresses: string[]) => addresses.flatMap((one) => [`echo ${one}`, `connect ${one} 9003`]);
  const marked = (address: string) => MARKS.map((_, at) => `connect ${address} ${FIRST_MARKED_PORT + at}`);
  const probes = HOSTS.flatMap(({ host, net, machine, vm }): [Place, string[]][] => {
    const [own, neighbour] = [1, 11].map((number) => [`10.73.${net}.${number}`, `fd73:${net}::${number}`]) as [
      string[],
      string[],
    ];
    const lan = [`10.71.${net}.10`, `fd71:${net}::10`];
    return [
      [machine, reach(`10.71.${net}.1`, `fd71:${net}::1`, UPLINK[host], ...neighbour)],
      [
        vm,
        [
          "advertise",
          ...reach(...own, ...neighbour, ...lan, "10.71.3.241", "10.70.0.1"),
          ...[`10.73.${net}.1`, "10.70.0.1"].flatMap(marked),
        ],
      ],
      [host, [...reach(...own, ...neighbour, ...lan, "10.70.0.1"), ...MARKS.map((mark) => `marked 10.70.0.1 ${mark}`)]],
    ];
  });
  const all = [...probes, ["wire", reach(UPLINK.entry, UPLINK.exit, "10.73.1.10", "10.73.3.10")] as const].flatMap(
    ([place, own]) => own.map((probe) => ({ name: `${place} ${probe}`, sent: `in ${sites.name(place)} ${probe}` })),
  );
  const seen: Outcomes = JSON.parse(
    await sites.inside("wire", ...PYTHON, PROBES, "try", ...all.map(({ sent }) => sent)),
  );
  const advertised = HOSTS.map(async ({ host }) => {
    const script =
      "ip -o -6 address show to fd99::/64 | wc -l; ip -6 address flush to fd99::/64; ip -6 route flush fd99::/64";
    return [`${host} addresses from an advertisement`, (await shell(sites, host, script)).trim()];
  });
  return Object.fromEntries([
    ...all.map(({ name, sent }) => [name, seen[sent]?.replace("unreachable", "no answer")]),
    ...(await Promise.all(advertised)),
  ]);
}

const SETTINGS = `nft list tables; ip -br address | sed 's/@[^ ]*//'; ip route show table all; ip -6 route show table all
  cd /proc/sys/net; grep -r . ipv[46]/conf ipv4/tcp_mtu_probing ipv4/ip_local_reserved_ports netfilter/nf_conntrack_udp_timeout 2>/dev/null || true`;

/**
 * Returns the interfaces, addresses, routes, rules, tables and sysctls of both hosts. Each line is a key.
 * @param rulesBy how to compare routing rules. The kernel derives the priority of a rule that has none from the first
 * existing rule, which may be Arctic's. If such rules were added later, only their order can be compared.
 */
export async function settingsIn(sites: Sites, rulesBy: "priority" | "order"): Promise<Outcomes> {
  const rules = `for f in -4 -6; do ip $f rule ${rulesBy === "order" ? "| cut -d : -f 2- | cat -n" : ""} | sed "s/^/$f /"; done`;
  const lines = HOSTS.map(async ({ host }) =>
    (await shell(sites, host, `${rules}; ${SETTINGS}`))
      .split("\n")
      .filter((line) => !/^(local|anycast) fe80:|stable_secret/.test(line))
      .map((line) => [
        `${host} has "${line
          .replace(/ fe80:\S+| (linkdown|pref medium)/g, "")
          .replace(/\s+/g, " ")
          .trim()}"`,
        "yes",
      ]),
  );
  return Object.fromEntries((await Promise.all(lines)).flat());
}
