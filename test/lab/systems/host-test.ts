import { Readable } from "node:stream";
import type { Checks } from "../checks.ts";
import { until } from "../command.ts";
import type { Host } from "../host.ts";

/** wg-quick reads only this folder under Ubuntu's AppArmor profile. */
const FILE = "/etc/wireguard/phone.conf";
const ON_PHONE = "nsenter --net=/run/netns/phone";
const FIRST_ADDRESS = "172.31.0.1";
const SECOND_ADDRESS = "172.31.0.99";

/**
 * Sets up a device whose firewall, like a NAT, accepts WireGuard packets only from the address that the device dials.
 * The device drops the datagrams inside the tunnel, because each reply would teach the gateway that address again.
 */
const PHONE = `ip netns add phone
ip link add phone0 up type veth peer name eth0 netns phone
for address in ${FIRST_ADDRESS} ${SECOND_ADDRESS}; do ip address add $address/24 dev phone0; done
${ON_PHONE} sh -ec 'ip link set eth0 up; ip address add 172.31.0.2/24 dev eth0'
${ON_PHONE} nft -f - <<END
table ip watch {
  counter wrong_source { packets 0 bytes 0; }
  counter delivered { packets 0 bytes 0; }
  chain input {
    type filter hook input priority 0;
    ip saddr ${FIRST_ADDRESS} meta l4proto udp counter name wrong_source drop
    udp dport 7001 counter name delivered drop
  }
}
END`;

/** Longer than two of the data plane's periodic reconciles. */
const WATCH_S = 65;

/**
 * Tests what only a real kernel can show: kernel WireGuard, modules, and netlink messages about nftables. The hosts
 * are the gateways of the networks `a` and `b`, and `gateway` is the peer site-a.
 */
export async function testHost(checks: Checks, gateway: Host, other: Host): Promise<void> {
  const count = async (counter: "wrong_source" | "delivered"): Promise<number> =>
    Number(/packets (\d+)/.exec(await gateway.run(`${ON_PHONE} nft list counter ip watch ${counter}`))?.[1]);
  const untilAbove = (counter: Parameters<typeof count>[0], least: number) =>
    until(
      `the device counts more than ${least} packets as ${counter}`,
      60 * gateway.slowness,
      async () => (await count(counter)) > least || undefined,
    );
  await checks.check("a device that dials a second address gets a stream from the LAN", async () => {
    await gateway.run(`set -e; mkdir -p /etc/wireguard; ${PHONE}`);
    await other.run("arctic devices add phone --peer site-a --out phone.conf");
    await other.run("arctic access allow --name to-phone --from a --to phone");
    const planned = await other.run("cat phone.conf; rm phone.conf");
    const file = planned
      .replace(/^Endpoint = .*:/m, `Endpoint = ${SECOND_ADDRESS}:`)
      .replace(/^AllowedIPs = .*/m, "AllowedIPs = 192.168.1.0/24");
    await gateway.run(`umask 077; cat >${FILE}`, { input: Readable.from(`${file}\n`) });
    await gateway.waitForOutput("ip -details link show arctic-dev", /UP[\s\S]*^\s+wireguard /m);
    await gateway.run(`${ON_PHONE} wg-quick up ${FILE}`);
    const address = /^Address = ([\d.]+)/m.exec(file)?.[1];
    const stream = `sleep infinity | while ! read -t 0.2; do echo hello; done | socat -u - UDP-SENDTO:${address}:7001`;
    await gateway.run(`systemd-run --unit=lab-stream nsenter --net=/run/netns/lan bash -c '${stream}'`);
    await untilAbove("delivered", 10);
  });
  await checks.check("reconciles change neither WireGuard's source address nor the nftables table", async () => {
    const handles = () => gateway.run("nft --handle --stateless --terse list table inet arctic | grep 'handle'");
    const before = {
      handles: await handles(),
      wrong: await count("wrong_source"),
      delivered: await count("delivered"),
    };
    // Each change of another table causes one more reconcile.
    const change = "nft 'add table inet other; delete table inet other'";
    await gateway.run(`for n in $(seq ${WATCH_S / 5}); do ${change}; sleep 5; done`, { timeoutMs: 600_000 });
    await untilAbove("delivered", before.delivered + WATCH_S);
    const wrong = (await count("wrong_source")) - before.wrong;
    if (wrong > 0) throw new Error(`${wrong} packets left from ${FIRST_ADDRESS}`);
    if ((await handles()) !== before.handles) throw new Error("the table inet arctic was written again");
  });
  await checks.check("as a control, wg syncconf without a difference does change the source address", async () => {
    const before = await count("wrong_source");
    await gateway.run("for n in 1 2 3; do wg showconf arctic-dev | wg syncconf arctic-dev /dev/stdin; sleep 2; done");
    await untilAbove("wrong_source", before);
    await gateway.run(`systemctl stop lab-stream; ip link delete phone0; ip netns delete phone; rm ${FILE}`);
    await other.run("arctic access delete to-phone --yes; arctic devices delete phone --yes");
  });
  await checks.check("doctor names a module that is missing, and no other", async () => {
    const doctor = "arctic doctor --timeout 120 2>&1";
    const before = (await gateway.try(doctor)).output;
    if (before.includes("lacks the module")) throw new Error(before);
    await gateway.run(
      "set -e; modprobe -r sch_tbf; mv $(modinfo -n sch_tbf) /root; systemctl restart arctic-dataplane",
    );
    const { input } = await gateway.waitForOutput(doctor, /lacks the module sch_tbf/);
    if (input.split("lacks the module").length > 2) throw new Error(input);
    await gateway.run("mv /root/sch_tbf.ko* /lib/modules/$(uname -r)/kernel/net/sched");
  });
}
