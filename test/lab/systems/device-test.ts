import { Readable } from "node:stream";
import type { Checks } from "../checks.ts";
import { until } from "../command.ts";
import type { Host } from "../host.ts";
import { serverOf } from "../site.ts";

/** wg-quick reads only this folder under Ubuntu's AppArmor profile. */
const FILE = "/etc/wireguard/laptop.conf";
const ON_LAPTOP = "nsenter --net=/run/netns/laptop";

/**
 * Tests a device with the kernel's WireGuard at both ends. The hosts are the gateways of the networks `a` and `b`. The
 * laptop joins at `gateway`, the peer site-a. It is a namespace on that host, because `other` is a container on this
 * machine's kernel.
 */
export async function testDevice(checks: Checks, gateway: Host, other: Host): Promise<void> {
  const echoes = async (protocol: "TCP" | "UDP", site: Host) => {
    const socat = `timeout ${4 * other.slowness} socat -t ${2 * other.slowness} - ${protocol}:${serverOf(site)}:7000`;
    const { output } = await gateway.try(`bash -c 'head -n 1 <(exec 2>/dev/null; echo hello | ${ON_LAPTOP} ${socat})'`);
    return output === "hello";
  };
  const expectEcho = (protocol: "TCP" | "UDP", site: Host, isWanted = true) =>
    until(
      `${protocol} from the laptop to ${site.name}'s LAN is ${isWanted ? "answered" : "refused"}`,
      60 * other.slowness,
      async () => (await echoes(protocol, site)) === isWanted || undefined,
    );
  await checks.check("a device with the kernel's WireGuard reaches both sites, as far as its rules allow", async () => {
    await gateway.run(`set -e; mkdir -p /etc/wireguard; ${LAPTOP}`);
    await other.run("arctic devices add laptop --peer site-a --out laptop.conf");
    const file = await other.run("cat laptop.conf; rm laptop.conf");
    await gateway.run(`umask 077; cat >${FILE}`, { input: Readable.from(`${file}\n`) });
    await other.run("arctic access allow --name laptop-near --from laptop --to a --ports tcp/7000");
    await other.run("arctic access allow --name laptop-far --from laptop --to b");
    await gateway.run(`${ON_LAPTOP} wg-quick up ${FILE}`);
    await gateway.waitForOutput(`${ON_LAPTOP} ip -details link show laptop`, /^\s+wireguard /m);
    await gateway.waitForOutput("ip -details link show arctic-dev", /^\s+wireguard /m);
    for (const protocol of ["TCP", "UDP"] as const) await expectEcho(protocol, other);
    await expectEcho("TCP", gateway);
    await expectEcho("UDP", gateway, false);
    await other.waitForOutput("arctic devices list --json", /handshake_at/);
  });
  await checks.check("its file works after a restart of the data plane, until the device is deleted", async () => {
    await gateway.run("systemctl restart arctic-dataplane");
    await expectEcho("TCP", gateway);
    await other.run("arctic devices delete laptop --yes");
    await expectEcho("TCP", gateway, false);
    await gateway.waitForOutput("ip link show arctic-dev", /does not exist/);
    await other.run("for name in laptop-near laptop-far; do arctic access delete $name --yes; done");
    await gateway.run(`${ON_LAPTOP} wg-quick down ${FILE}`);
  });
  await checks.check("an imported client keeps its file, with its preshared key", async () => {
    const server = await gateway.run(OLD_SERVER);
    await other.run("umask 077; cat >wg0.conf", { input: Readable.from(`${server}\n`) });
    await other.run("arctic devices import wg0.conf --peer site-a --yes --timeout 120");
    await other.run("arctic access allow --name imported --from tablet --to b");
    await gateway.run(`${ON_LAPTOP} wg-quick up ${FILE}`);
    await expectEcho("TCP", other);
    await other.run("arctic access delete imported --yes; arctic devices delete tablet --yes");
    await gateway.run(`ip netns delete laptop; rm ${FILE}`);
  });
}

/** Writes a client's file, and prints the file of its server. */
const OLD_SERVER = `set -e; server=$(wg genkey); client=$(wg genkey); preshared=$(wg genpsk)
cat >${FILE} <<END
[Interface]
PrivateKey = $client
Address = 10.8.0.2/32
[Peer]
PublicKey = $(echo $server | wg pubkey)
PresharedKey = $preshared
Endpoint = 172.30.0.1:51820
AllowedIPs = 192.168.2.0/24
END
cat <<END
[Interface]
PrivateKey = $server
Address = 10.8.0.1/24
ListenPort = 51820
# tablet
[Peer]
PublicKey = $(echo $client | wg pubkey)
PresharedKey = $preshared
AllowedIPs = 10.8.0.2/32
END`;

const LAPTOP = `ip netns add laptop
ip link add laptop0 up type veth peer name eth0 netns laptop
ip address add 172.30.0.1/24 dev laptop0
${ON_LAPTOP} sh -ec 'ip link set eth0 up; ip address add 172.30.0.2/24 dev eth0; ip route add default via 172.30.0.1'`;
