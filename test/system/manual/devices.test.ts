import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import jsQR from "jsqr";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { makeSites, type Sites } from "./support/sites.ts";

const ADDRESSES = {
  laptop: "10.213.0.1",
  "new-host": "10.213.0.2",
  client: "192.168.1.10",
  server: "192.168.2.10",
} as const;
const BEHIND_NEW_HOST = "10.9.0.5";
const WEB = "198.51.100.10";
type Machine = keyof typeof ADDRESSES;
const MACHINES = Object.keys(ADDRESSES) as Machine[];
const PATIENT = { timeout: 60_000, interval: 300 };

// Some tests start a dozen programs, which takes minutes on a busy machine.
vi.setConfig({ testTimeout: 360_000 });

describeUnlessMissing(await missingForWorld(), "devices with stock wg-quick", () => {
  let sites: Sites;
  const must = async (machine: string, line: string) => {
    const { code, output } = await sites.run(machine, line);
    expect(code, `${line}\n${output}`).toBe(0);
    return output;
  };
  const arctic = (line: string) => must("site-a", `arctic ${line}`);
  const pings = async (from: Machine, to: Machine, options = "") =>
    (await sites.run(from, `ping -c 1 -W 1 ${options} ${ADDRESSES[to]}`)).code === 0;
  /** Lists the directions, between a device and any other machine, for which `isOpen` holds. */
  const ways = async (isOpen: (from: Machine, to: Machine) => Promise<boolean>) => {
    const pairs = MACHINES.flatMap((from) => MACHINES.flatMap((to) => (from === to ? [] : [[from, to] as const])));
    const open = await Promise.all(pairs.map(async ([from, to]) => ((await isOpen(from, to)) ? `${from} ${to}` : [])));
    return open.flat();
  };
  /** Returns the port and the process with which site-a serves devices. */
  const served = async () => {
    const processes = "pgrep --ns $$ --nslist net -fa '^wireguard-go.* arctic-dev$'";
    return (await sites.run("site-a", `ss -Hlun sport = :51830; ${processes}`)).output;
  };
  const succeeds = async (machine: string, line: string) => (await sites.run(machine, line)).code === 0;
  const use = (device: string, file: string) =>
    must(device, `umask 077; wg-quick down ./wg0.conf; echo '${file}' >wg0.conf; wg-quick up ./wg0.conf`);
  const restart = (program: string, meanwhile = ":") =>
    must(
      "site-a",
      `set -e; kill -9 $(cat /run/${program}.pid); sleep 1; ${meanwhile}
      ${program} >/run/${program}.log 2>&1 & echo $! >/run/${program}.pid`,
    );

  beforeAll(async () => {
    sites = await makeSites();
    const [ticket] = /arctic1:[\w-]+/.exec(await arctic("init --name site-a")) ?? [];
    await must("site-b", `arctic join ${ticket} --name site-b`);
    await arctic("networks add 192.168.1.0/24 --peer site-a");
    await arctic("networks add 192.168.2.0/24 --peer site-b");
  });
  afterAll(() => sites?.destroy());

  test("the gateway opens its port with the first device, which reaches nothing by a rule for all", async () => {
    expect(await served()).toBe("");
    await use("laptop", scanned(await arctic(`devices add laptop --peer site-a --address ${ADDRESSES.laptop}`)));
    const [secret, key] = (await must("new-host", "wg genkey | tee key; wg pubkey <key")).match(/^\S{44}$/gm) ?? [];
    const flags = `--address ${ADDRESSES["new-host"]} --public-key ${key} --network 10.9.0.0/24`;
    const file = await arctic(`devices add new-host --peer site-a ${flags} 2>/dev/null`);
    await use("new-host", file.replace(/^# PrivateKey.*/m, `PrivateKey = ${secret}`));
    await arctic("access allow --name mesh --from all --to all");
    await expect.poll(() => ways(pings), PATIENT).toEqual(["client server", "server client"]);
    expect(await served()).toMatch(/:51830.*wireguard-go/s);
    await arctic("access delete mesh --yes");
  });

  test("rules hold towards the gateway's LAN, between devices and from servers, as access check says", async () => {
    await arctic("access allow --from laptop --to site-a,new-host --ports icmp");
    await arctic("access allow --from site-b --to new-host --ports icmp");
    const allowed = ["laptop new-host", "laptop client", "server new-host"];
    await expect.poll(() => ways(pings), PATIENT).toEqual(allowed);
    const isAllowed = async (from: Machine, to: Machine) =>
      (await sites.run("site-a", `arctic access check ${ADDRESSES[from]} ${ADDRESSES[to]} icmp`)).code === 0;
    expect(await ways(isAllowed)).toEqual(allowed);
  });

  test("a rule for a router covers the LAN behind it", async () => {
    await must("new-host", `ip address add ${BEHIND_NEW_HOST} dev lo`);
    await must("server", `ping -c 1 -w 30 ${BEHIND_NEW_HOST}`);
    expect(await succeeds("client", `ping -c 1 -W 1 ${BEHIND_NEW_HOST}`)).toBe(false);
  });

  test("a split tunnel gets the same ICMP errors from another site as a client in the LAN", async () => {
    const cases = [
      ["ping -c 1 -w 6 192.168.2.99", "Destination Host Unreachable"],
      [`ping -c 1 -w 2 -M do -s 1200 ${ADDRESSES.server}`, /mtu ?= ?1000/],
      [`traceroute -n -q 1 -f 30 -U -p 9 ${ADDRESSES.server}`, "!X"],
      [`ping -c 1 -w 2 -t 1 ${ADDRESSES.server}`, /From 192\.168\.1\.1 .*Time to live exceeded/],
    ] as const;
    await arctic("access allow --name errors --from laptop,site-a --to site-b --ports icmp");
    await must("site-b", `ip route add ${ADDRESSES.server} dev lan0 mtu lock 1000`);
    for (const machine of ["client", "laptop"] as const) {
      await expect.poll(() => pings(machine, "server"), PATIENT).toBe(true);
      for (const [line, error] of cases) {
        const output = async () => (await sites.run(machine, line)).output;
        await expect.poll(output, { ...PATIENT, message: `${machine}: ${line}` }).toMatch(error);
      }
    }
    await must("site-b", `ip route delete ${ADDRESSES.server}`);
    await arctic("access delete errors --yes");
  });

  test("doctor names a firewall that closes the port", async () => {
    const chain = "chain input { type filter hook input priority 0; udp dport 51830 drop; }";
    await must("site-a", `nft 'table inet site { ${chain}; }'`);
    await expect
      .poll(async () => (await sites.run("site-a", "arctic doctor")).output, PATIENT)
      .toContain("UDP port 51830");
    await must("site-a", "nft delete table inet site");
  });

  test("a device gains nothing by another one's address", async () => {
    const received = () => must("client", "nstat -asz IcmpInEchos | grep IcmpInEchos");
    const before = await received();
    await must("new-host", `ip address add ${ADDRESSES.laptop}/32 dev wg0`);
    await pings("new-host", "client", `-I ${ADDRESSES.laptop}`);
    expect(await received()).toBe(before);
  });

  test("its file works after it has moved, and after the gateway has been restored from a backup", async () => {
    const move =
      "ip address flush dev wan0; ip address add 203.0.113.77/24 dev wan0; ip route add default via 203.0.113.254";
    await must("laptop", move);
    await expect.poll(() => pings("laptop", "client"), PATIENT).toBe(true);
    await must("site-a", "arctic-agent backup /run/backup");
    await restart("arctic-agent", "rm -r /var/lib/arctic/agent; arctic-agent restore /run/backup");
    await restart("arctic-dataplane", "rm /var/lib/arctic/dataplane/device-key.json");
    await expect.poll(() => succeeds("site-a", "arctic devices list"), PATIENT).toBe(true);
    await expect.poll(() => pings("laptop", "client"), PATIENT).toBe(true);
    await expect.poll(() => arctic("devices list --peer site-b --json"), PATIENT).toContain("handshake_at");
  });

  test("a rule to the internet gives it a full tunnel", async () => {
    await must(
      "internet",
      `ip address add ${WEB} dev lo; nft 'table ip web { chain input {
      type filter hook input priority 0; ip daddr ${WEB} ip saddr != 203.0.113.2 drop; }; }'`,
    );
    await arctic("networks add 0.0.0.0/0 --name internet --peer site-b");
    await arctic("access allow --name web --from laptop --to internet");
    await use("laptop", scanned(await arctic("devices update laptop --new-key")));
    await expect.poll(() => succeeds("laptop", `ping -c 1 -W 1 ${WEB}`), PATIENT).toBe(true);
    await arctic("access delete web --yes");
  });

  test("its expiry stops a running flow, and the port closes with the last device", async () => {
    await arctic("devices update laptop --expires 5s");
    const flow = await sites.run("laptop", `ping -i 0.2 -w 10 -O ${ADDRESSES.client}`);
    expect(flow.output).toContain("bytes from");
    expect(flow.output.trimEnd().split("\n").slice(-12).join()).not.toContain("bytes from");
    for (const rule of ["laptop-to-site-a", "site-b-to-new-host"]) await arctic(`access delete ${rule} --yes`);
    for (const device of ["laptop", "new-host"]) await arctic(`devices delete ${device} --yes`);
    await expect.poll(served, PATIENT).toBe("");
  });

  test("devices that are added at once on two peers get different addresses", async () => {
    await arctic("devices range 10.99.0.0/29");
    await expect.poll(() => arctic("devices range --peer site-b"), PATIENT).toContain("10.99.0.0/29");
    const { tls_fingerprint } = JSON.parse(await must("site-b", "arctic cluster identity --json"));
    const through = { a: "", b: `--url https://203.0.113.2:8080 --tls-fingerprint ${tls_fingerprint}` };
    const add = (peer: "a" | "b", number: number) =>
      arctic(`devices add ${peer}-${number} --peer site-b ${through[peer]}`);
    await Promise.all([1, 2].flatMap((number) => [add("a", number), add("b", number)]));
    const addresses = async () => new Set((await arctic("devices list")).match(/10\.99\.0\.\d/g)).size;
    await expect.poll(addresses, PATIENT).toBe(4);
  });

  test("the replacement of a gateway names its devices, whose new files work", async () => {
    const [ticket] = /arctic1:[\w-]+/.exec(await arctic("peers invite")) ?? [];
    await must("site-c", `arctic join ${ticket} --name spare`);
    await arctic("access allow --from a-1 --to site-a");
    await arctic("peers delete site-b --yes");
    expect(await arctic("peers replace site-b --with spare --yes")).toContain("the device a-1 needs a new file");
    await use("laptop", scanned(await arctic("devices update a-1 --new-key")));
    await expect.poll(() => pings("laptop", "client"), PATIENT).toBe(true);
  });
});

/** The text of the QR code in a command's output, as a camera sees it on a dark terminal. */
function scanned(output: string): string {
  const SCALE = 4;
  const lines = output.split("\n").filter((line) => line.includes("█"));
  const width = (lines[0]?.length ?? 0) * SCALE;
  const height = lines.length * 2 * SCALE;
  const pixels = Uint8ClampedArray.from({ length: width * height * 4 }, (_, at) => {
    const x = Math.floor(((at >> 2) % width) / SCALE);
    const y = Math.floor((at >> 2) / width / SCALE);
    return (y % 2 === 0 ? "█▀" : "█▄").includes(lines[y >> 1]?.[x] ?? " ") ? 255 : 0;
  });
  const text = jsQR(pixels, width, height, { inversionAttempts: "dontInvert" })?.data ?? "no code";
  expect(output).toContain(text.trimEnd());
  return text;
}
