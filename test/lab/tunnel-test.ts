import type { Checks } from "./checks.ts";
import { until } from "./command.ts";
import type { Host } from "./host.ts";
import { echoed, serverOf } from "./site.ts";

const INSIDE = "nsenter --net=/var/lib/arctic/dataplane/namespace";

/**
 * Tests the tunnel of the service from host a to host b: the kernel's WireGuard if the hosts have it,
 * else wireguard-go.
 */
export async function testTunnel(checks: Checks, a: Host, b: Host): Promise<void> {
  await checks.check(
    "the tunnel carries packets of its MTU whole, larger ones in fragments, and counts them",
    async () => {
      await echoed("UDP", a, b, 60);
      const before = await bytesCounted(a);
      const ping = (options: string) => `ip netns exec lan ping -c 1 -w ${5 * a.slowness} ${options} ${serverOf(b)}`;
      await a.waitForOutput(ping("-M do -s 1322"), /1 received/);
      await a.waitForOutput(ping("-M do -s 1323"), /mtu ?= ?1350/);
      await a.run(ping("-s 8000"));
      await until(
        "the answers are counted",
        30 * a.slowness,
        async () => (await bytesCounted(a)) > before + 9000 || undefined,
      );
      await a.waitForOutput(`arctic trace ${serverOf(a)} ${serverOf(b)}`, /a probe came back from site-b/);
    },
  );
  await checks.check("TCP and UDP follow a host to a new address, and back", () => move(a, b));
  if (!a.hasOwnKernel) return;
  await checks.check("both hosts use the kernel's WireGuard, which carries UDP after a key rotation", async () => {
    for (const host of [a, b]) await host.waitForOutput(`${INSIDE} ip -details link show tempest0`, /wireguard/);
    await changeTunnelKey(a, b);
  });
}

async function bytesCounted(host: Host): Promise<number> {
  return JSON.parse(await host.run("arctic services get to-site-b --json")).traffic?.tempest.bytes_out ?? 0;
}

/** The lab cannot reach host b at its new address. So b returns by itself when host a connects to port 7001. */
async function move(a: Host, b: Host): Promise<void> {
  const elsewhere = "10.77.0.102";
  const link = await b.run("ip route show default | cut -d' ' -f5");
  const moveTo = (address: string) =>
    `ip -4 address flush dev ${link}; ip address add ${address}/24 brd + dev ${link}; ip route restore <routes`;
  const trip = `sleep 2; ${moveTo(elsewhere)}; socat -u TCP-LISTEN:7001 -; ${moveTo(b.address)}`;
  await b.run(`ip route save default >routes; (${trip}) </dev/null >/dev/null 2>&1 &`);
  const expectTrafficAt = async (address: string) => {
    await a.waitForOutput(`ping -c 1 -w 2 ${address}`, /1 received/);
    await echoed("TCP", a, b, 60);
    await echoed("UDP", a, b, 60);
    await a.waitForOutput(`${INSIDE} wg show tempest0 endpoints`, new RegExp(`${address}:51840`));
  };
  await expectTrafficAt(elsewhere);
  await a.run(`socat -u /dev/null TCP:${elsewhere}:7001`);
  await expectTrafficAt(b.address);
}

async function changeTunnelKey(a: Host, b: Host): Promise<void> {
  await a.run("echo ARCTIC_TUNNEL_KEY_OVERLAP_SECONDS=20 >/etc/default/arctic-dataplane");
  await a.run("systemctl restart arctic-dataplane");
  await echoed("UDP", a, b, 60);
  const key = () => a.run(`${INSIDE} wg show tempest0 public-key`);
  const before = await key();
  // systemd reports the service as started once its rules are in the kernel, shortly before the data plane answers.
  await until("the data plane takes the command", 60 * a.slowness, async () => {
    const { code } = await a.try("arctic-dataplane rotate-tunnel-key");
    return code === 0 || undefined;
  });
  await until(
    "the tunnel changes to its next key",
    120 * a.slowness,
    async () => (await key()) !== before || undefined,
  );
  await echoed("UDP", a, b, 60);
}
