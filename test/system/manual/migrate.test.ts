import { createDeviceKeys } from "@arctic/client/internal";
import { wireguardKeyText } from "@arctic/controlplane";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { eventually, must } from "./support/commands.ts";
import { AFTER_EACH_COMMAND } from "./support/follow-page.ts";
import { testPages } from "./support/pages.ts";
import type { Sites } from "./support/sites.ts";

const LOGIN =
  "ssh -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o ConnectTimeout=3 -i /run/id 192.168.2.1 hostname";

let hosts: Sites;

async function setUpWireguard(sites: Sites): Promise<void> {
  hosts = sites;
  const a = createDeviceKeys();
  const b = createDeviceKeys();
  const laptop = createDeviceKeys();
  const own = ({ privateKey }: typeof a, address: string) =>
    `[Interface]\nPrivateKey = ${privateKey}\nAddress = ${address}\nListenPort = 51820\n`;
  const peer = ({ public_key }: typeof a, allowed: string) =>
    `[Peer]\nPublicKey = ${wireguardKeyText(public_key)}\nAllowedIPs = ${allowed}\n`;
  const preshared = `PresharedKey = ${createDeviceKeys().privateKey}\n`;
  const toServer = "Endpoint = 203.0.113.1:51820\n";
  const files = {
    "site-a": [
      own(a, "10.8.0.1/24"),
      "PostUp = sysctl -q net.ipv4.ip_forward=1\n# laptop\n",
      peer(laptop, "10.8.0.2/32"),
      preshared,
      "# branch\n",
      peer(b, "10.8.1.2/32, 192.168.2.0/24"),
      "Endpoint = 203.0.113.2:51820\n",
    ],
    "site-b": [own(b, "10.8.1.2/32"), peer(a, "10.8.0.0/24, 192.168.1.0/24"), toServer, "PersistentKeepalive = 25\n"],
    laptop: [own(laptop, "10.8.0.2/32"), peer(a, "192.168.0.0/16"), preshared, toServer],
  };
  for (const [machine, parts] of Object.entries(files))
    await must(
      hosts,
      machine,
      `umask 077; mkdir -p /etc/wireguard; echo '${parts.join("")}' >/etc/wireguard/wg0.conf; wg-quick up wg0`,
    );
  const key = await must(hosts, "client", "ssh-keygen -qt ed25519 -N '' -f /run/id; cat /run/id.pub");
  await must(
    hosts,
    "site-b",
    `umask 077; mkdir -p /run/root/.ssh; echo '${key}' >/run/root/.ssh/authorized_keys; sed -i s,:/root:,:/run/root:, /etc/passwd
    dropbearkey -t ed25519 -f /run/host-key; dropbear -FEs -r /run/host-key >/dev/null 2>&1 &`,
  );
  await laptopReachesSites();
  await must(hosts, "client", "ping -nD -i 0.1 192.168.2.10 >/run/pings 2>&1 &");
}

async function laptopReachesSites(): Promise<void> {
  const startedAt = performance.now();
  await must(hosts, "server", ":");
  await eventually(hosts, "laptop", "ping -c 1 -W 1 192.168.1.10 && curl -sm 3 http://192.168.2.10/");
  console.log(`The laptop has reached both sites after ${Math.round(performance.now() - startedAt)} ms.`);
}

async function arcticCarriesSites(): Promise<void> {
  await eventually(hosts, "site-a", "ip route get 192.168.2.10 | grep arx-0");
  await eventually(hosts, "client", "ping -c 1 -W 1 192.168.2.1");
  await eventually(hosts, "site-a", "arctic trace 192.168.1.10 site-b.gateway tcp/22");
  await must(hosts, "site-a", "arctic access check site-a site-b.arctic.internal ssh");
  await laptopReachesSites();
  // The laptop has only the rule for all networks.
  expect((await hosts.run("laptop", "timeout 3 bash -c 'head -c 3 </dev/tcp/192.168.2.1/22'")).output).not.toContain(
    "SSH",
  );
  expect((await hosts.run("site-a", "arctic devices import /etc/wireguard/wg0.conf")).output).toContain(
    "uses UDP port 51820",
  );
  await must(hosts, "site-a", "arctic devices import /etc/wireguard/wg0.conf --dry-run");
}

describeUnlessMissing(await missingForWorld(), "the manual's page on moving from WireGuard, on fresh hosts", () => {
  testPages(
    [["migrate", "output"]],
    {
      "set up plain WireGuard": setUpWireguard,
      "Arctic carries the sites": arcticCarriesSites,
      "the laptop reaches both sites": laptopReachesSites,
      [AFTER_EACH_COMMAND]: () => eventually(hosts, "client", `${LOGIN} && curl -sm 3 http://192.168.2.10/`),
    },
    "nat",
  );

  test("the old route carries the sites again", async () => {
    expect(await must(hosts, "site-a", "ip route get 192.168.2.10")).toContain("dev wg0");
    const replies = (await must(hosts, "client", "cat /run/pings")).matchAll(/bytes from \S+ icmp_seq=(\d+)/g);
    const numbers = [...replies].map(([, number]) => Number(number));
    const gap = Math.max(...numbers.map((number, at) => number - (numbers[at - 1] ?? number)));
    console.log(`The longest gap between the sites was ${gap * 100} ms.`);
  });
});
