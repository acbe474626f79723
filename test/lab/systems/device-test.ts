import { generateKeyPairSync, randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import type { Checks } from "../checks.ts";
import type { Host } from "../host.ts";
import { CABLE, type DeviceLab, Laptop } from "./laptop.ts";
import { testLease } from "./lease-test.ts";

/** An address on the internet. The gateway's first default route does not lead to it. */
const REMOTE_ADDRESS = "198.51.100.2";

/** Tests devices with the kernel's WireGuard at both ends. */
export async function testDevice(checks: Checks, gateway: Host, other: Host): Promise<void> {
  const lab = { checks, gateway, other, laptop: new Laptop(gateway) };
  await lab.laptop.plugIn();
  await testRemovals(lab);
  await testPresharedKeys(lab);
  await testFailover(lab);
  await testLease(lab);
  await lab.laptop.unplug();
}

async function addDevice({ other }: DeviceLab, name: string, peer: string): Promise<string> {
  await other.run(`arctic devices add ${name} --peer ${peer} --out device.conf --timeout 120`);
  return other.run("cat device.conf; rm device.conf");
}

const withEndpoint = (file: string, address: string): string =>
  file.replace(/^Endpoint = .*:/m, `Endpoint = ${address}:`);

async function testRemovals(lab: DeviceLab): Promise<void> {
  const { checks, gateway, other, laptop } = lab;
  const signalDataplane = (signal: string) => gateway.run(`systemctl kill --signal=${signal} arctic-dataplane`);
  let file = "";
  await checks.check("a device with the kernel's WireGuard reaches both sites, as far as its rules allow", async () => {
    // The spare device keeps the interface in use, so that each removal has to take effect inside it.
    await addDevice(lab, "spare", "site-a");
    file = await addDevice(lab, "laptop", "site-a");
    await other.run("arctic access allow --name laptop-near --from laptop --to a --ports tcp/7000");
    await other.run("arctic access allow --name laptop-far --from laptop --to b");
    await laptop.connect(file);
    await gateway.waitForOutput("ip -details link show arctic-dev", /^\s+wireguard /m);
    for (const protocol of ["TCP", "UDP"] as const) await laptop.expectEcho(protocol, other);
    await laptop.expectEcho("TCP", gateway);
    await laptop.expectSilence("UDP", gateway);
    await other.waitForOutput("arctic devices list --json", /handshake_at/);
  });
  await checks.check("a suspension locks it out, until it is resumed", async () => {
    await other.run("arctic devices suspend laptop --yes");
    await laptop.expectSilence("TCP", gateway);
    await expectKeyCount(gateway, 1);
    await other.run("arctic devices resume laptop --yes");
    await laptop.expectEcho("TCP", gateway);
  });
  await checks.check("its file works after the data plane is killed", async () => {
    await signalDataplane("KILL");
    await laptop.expectEcho("TCP", other);
  });
  await checks.check("it gets its answers through the second uplink, if it dials that one", async () => {
    const settings = "/etc/default/arctic-dataplane";
    await laptop.run(
      `ip address add ${REMOTE_ADDRESS}/32 dev eth0; ip route add ${CABLE.host} dev eth0 src ${REMOTE_ADDRESS}`,
    );
    await gateway.run(`set -e; ip route add default via ${CABLE.laptop} metric 5000
      echo ARCTIC_UPLINKS=eth0,${CABLE.link} >>${settings}; systemctl restart arctic-dataplane`);
    await laptop.connect(withEndpoint(file, CABLE.host));
    await laptop.expectEcho("TCP", other);
    await gateway.waitForOutput("wg show arctic-dev endpoints", new RegExp(REMOTE_ADDRESS));
    await laptop.run(`ip route delete ${CABLE.host}; ip address delete ${REMOTE_ADDRESS}/32 dev eth0`);
    await gateway.run(`set -e; ip route delete default via ${CABLE.laptop}
      sed -i /^ARCTIC_UPLINKS=/d ${settings}; systemctl restart arctic-dataplane`);
    await laptop.connect(file);
    await laptop.expectEcho("TCP", gateway);
  });
  await checks.check("a deletion that a killed data plane has missed takes effect at its start", async () => {
    await signalDataplane("STOP");
    await other.run("arctic devices delete laptop --yes");
    await expectKeyCount(gateway, 2);
    await signalDataplane("KILL");
    await expectKeyCount(gateway, 1);
    await laptop.expectSilence("TCP", gateway);
  });
  await checks.check("the interface ends with the last device", async () => {
    await other.run("for name in laptop-near laptop-far; do arctic access delete $name --yes; done");
    await other.run("arctic devices delete spare --yes");
    await gateway.waitForOutput("ip link show arctic-dev", /does not exist/);
  });
}

/** Waits until the gateway's kernel has this many devices' keys. */
async function expectKeyCount(gateway: Host, count: number): Promise<void> {
  await gateway.waitForOutput("wg show arctic-dev peers 2>/dev/null | wc -l", new RegExp(`^${count}$`));
}

async function testPresharedKeys({ checks, other, laptop }: DeviceLab): Promise<void> {
  const [server, client] = [newKeys(), newKeys()];
  const presharedLine = (key: string | undefined) => (key === undefined ? "" : `PresharedKey = ${key}`);
  const clientFile = (preshared: string | undefined) => `[Interface]
PrivateKey = ${client.privateKey}
Address = 10.8.0.2/32
[Peer]
PublicKey = ${server.publicKey}
${presharedLine(preshared)}
Endpoint = ${CABLE.host}:51820
AllowedIPs = 192.168.2.0/24`;
  const importWith = async (preshared: string | undefined) => {
    const text = `[Interface]
PrivateKey = ${server.privateKey}
Address = 10.8.0.1/24
ListenPort = 51820
# tablet
[Peer]
PublicKey = ${client.publicKey}
${presharedLine(preshared)}
AllowedIPs = 10.8.0.2/32\n`;
    await other.run("umask 077; cat >wg0.conf", { input: Readable.from(text) });
    await other.run("arctic devices import wg0.conf --peer site-a --yes --timeout 120");
  };
  const [first, second] = [randomBytes(32).toString("base64"), randomBytes(32).toString("base64")];
  await checks.check("an imported client keeps its file, with its preshared key", async () => {
    await importWith(first);
    await other.run("arctic access allow --name imported --from tablet --to b");
    await laptop.connect(clientFile(first));
    await laptop.expectEcho("TCP", other);
  });
  await checks.check("after a change of the preshared key, only the new file connects", async () => {
    for (const [before, after] of [
      [first, second],
      [second, undefined],
      [undefined, first],
    ]) {
      await importWith(after);
      await laptop.connect(clientFile(after));
      await laptop.expectEcho("TCP", other);
      await laptop.connect(clientFile(before));
      await laptop.expectSilence("TCP", other);
    }
    await other.run("arctic access delete imported --yes; arctic devices delete tablet --yes");
    await other.run("arctic devices import --forget --peer site-a --timeout 120");
  });
}

function newKeys(): { privateKey: string; publicKey: string } {
  const { d = "", x = "" } = generateKeyPairSync("x25519").privateKey.export({ format: "jwk" });
  const base64 = (key: string) => Buffer.from(key, "base64url").toString("base64");
  return { privateKey: base64(d), publicKey: base64(x) };
}

async function testFailover(lab: DeviceLab): Promise<void> {
  const { checks, gateway, other, laptop } = lab;
  await checks.check("a partner's device fails over to the kernel's WireGuard, until it is deleted", async () => {
    await other.run("arctic devices failover site-b,site-a --yes --timeout 120");
    await addDevice(lab, "spare", "site-b");
    const file = await addDevice(lab, "traveller", "site-b");
    await other.run("arctic access allow --name traveller --from traveller --to all");
    // The laptop dials the partner, as it would after a shared address has moved.
    await laptop.connect(withEndpoint(file, CABLE.host));
    for (const site of [gateway, other]) await laptop.expectEcho("TCP", site);
    await other.waitForOutput("arctic devices list", /site-a \(for site-b\)/);
    await other.run("arctic devices delete traveller --yes");
    await laptop.expectSilence("TCP", gateway);
    await expectKeyCount(gateway, 1);
    await other.run("set -e; arctic access delete traveller --yes; arctic devices delete spare --yes");
    await other.run("arctic devices failover --remove site-a --yes");
  });
}
