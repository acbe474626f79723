import { numberFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { container } from "../test/lab/container.ts";
import { emulator } from "../test/lab/emulator.ts";
import { Host, numberOf } from "../test/lab/host.ts";
import { ensureNetwork } from "../test/lab/network.ts";
import { builtPackages } from "../test/lab/packages.ts";
import { serverOf } from "../test/lab/site.ts";
import { expectWireguardMtu, installByApt, joinNetworks } from "../test/lab/systems/system-test.ts";
import { interleave, medianRow } from "./dataplane/rounds.ts";
import { type Row, report } from "./support/report.ts";

/**
 * Compares Tempest with the kernel's bare WireGuard, on a host of the lab that boots Debian's kernel. That host is
 * emulated, so the benchmark compares its CPU time instead of its speed. Run `npm run package` first.
 */

const { values } = parseFlags({ options: { rounds: { type: "string", default: "5" }, json: { type: "boolean" } } });
const STREAM_MB = 40;
const ECHOES = 3_000;
const SINK_PORT = 7002;
/** Clock ticks per second (USER_HZ). */
const TICKS = 100;

const measured = new Host(emulator, "a");
const sender = new Host({ ...container, slowness: measured.slowness }, "b");

/** A path from a LAN behind the sender to a LAN behind the measured host. Each host has a namespace for that LAN. */
interface Way {
  readonly name: string;
  readonly namespace: string;
  readonly server: string;
}

const TEMPEST: Way = { name: "tempest", namespace: "lan", server: serverOf(measured) };
const BARE: Way = { name: "kernel WireGuard", namespace: "bare-lan", server: "192.168.101.10" };

const within = (namespace: string): string => `nsenter --net=/run/netns/${namespace}`;

/** Starts a second gateway with a LAN, in namespaces of its own, so that its packets pass none of Arctic's rules. */
async function startBareGateway(host: Host): Promise<string> {
  const number = 100 + numberOf(host.name);
  const tunnel = host.hasOwnKernel ? "ip link add bare0 type wireguard" : "wireguard-go bare0 >/dev/null 2>&1";
  return host.run(`set -e; ip netns add bare; ip netns add bare-lan
    ip link add bare-wan0 link "$(ip route show default | cut -d' ' -f5)" netns bare type macvlan mode bridge
    ip link add bare-lan0 netns bare type veth peer name bare-eth0 netns bare-lan
    ${within("bare-lan")} sh -ec 'ip link set bare-eth0 up; ip address add 192.168.${number}.10/24 dev bare-eth0
      ip route add default via 192.168.${number}.1'
    umask 077; wg genkey >bare.key
    ${within("bare")} sh -ec 'echo 1 >/proc/sys/net/ipv4/ip_forward; ${tunnel}
      wg set bare0 private-key bare.key listen-port 51840; ip link set bare0 mtu 1420 up; ip route add default dev bare0
      ip link set bare-wan0 up; ip address add 10.77.0.${number}/24 dev bare-wan0
      ip link set bare-lan0 up; ip address add 192.168.${number}.1/24 dev bare-lan0'
    wg pubkey <bare.key`);
}

async function connectBareGateways(): Promise<void> {
  const [measuredKey, senderKey] = await Promise.all([measured, sender].map(startBareGateway));
  const connect = (host: Host, other: Host, key: string | undefined) =>
    host.run(
      `${within("bare")} wg set bare0 peer ${key} allowed-ips 0.0.0.0/0 endpoint 10.77.0.${100 + numberOf(other.name)}:51840`,
    );
  await Promise.all([connect(measured, sender, senderKey), connect(sender, measured, measuredKey)]);
}

/** Returns the CPU seconds that the measured host uses while the sender runs a command. */
async function cpuSecondsFor(command: string): Promise<number> {
  const busyTicks = async (): Promise<number> => {
    const [, user, nice, system, , , irq, softirq] = (await measured.run("head -n 1 /proc/stat")).split(/\s+/);
    return [user, nice, system, irq, softirq].reduce((sum, ticks) => sum + Number(ticks), 0);
  };
  const before = await busyTicks();
  await sender.run(command);
  return ((await busyTicks()) - before) / TICKS;
}

const contender = ({ name, namespace, server }: Way) => ({
  name,
  measure: async () => {
    const stream = `head -c ${STREAM_MB}M /dev/zero | ${within(namespace)} socat -t 60 - TCP:${server}:${SINK_PORT}`;
    const echoes = `${within(namespace)} ping -nqf -c ${ECHOES} ${server}`;
    return {
      msPerMb: ((await cpuSecondsFor(stream)) * 1e3) / STREAM_MB,
      microsecondsPerEcho: ((await cpuSecondsFor(echoes)) * 1e6) / ECHOES,
    };
  },
});

async function compare(): Promise<Row[]> {
  await ensureNetwork();
  await Promise.all(
    [measured, sender].map((host) => host.up().then(() => installByApt(host, builtPackages().current))),
  );
  await joinNetworks(measured, sender, "--no-proxy");
  await expectWireguardMtu(sender, measured);
  await connectBareGateways();
  for (const { namespace } of [TEMPEST, BARE])
    await measured.run(
      `${within(namespace)} socat -b 262144 -u TCP-LISTEN:${SINK_PORT},fork /dev/null </dev/null >/dev/null 2>&1 &`,
    );
  process.stderr.write(`${await measured.run("uname -r; wireguard-go --version | head -n 1")}\n`);
  const wanted = numberFlag("rounds", values.rounds, 1);
  const rounds = await interleave([TEMPEST, BARE].map(contender), { namespaces: new Set(), wanted, most: wanted });
  const common = { rounds, ours: TEMPEST.name, rival: BARE.name, target: { atLeast: 0 } };
  return [
    medianRow({ ...common, name: "CPU time for TCP with `--no-proxy`", unit: "ms/MB", of: (one) => one.msPerMb }),
    medianRow({ ...common, name: "CPU time for a small echo", unit: "µs", of: (one) => one.microsecondsPerEcho }),
  ];
}

const stopHosts = () => Promise.all([measured.stop(), sender.stop()]);
await stopHosts();
report(await compare().finally(stopHosts));
