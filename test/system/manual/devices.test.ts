import { afterAll, beforeAll, expect, test } from "vitest";
import { missingForWorld } from "../../../packages/dataplane/test/system/support/world.ts";
import { describeUnlessMissing } from "../../support/needs.ts";
import { makeSites, type Sites } from "./sites.ts";

const ADDRESSES = {
  laptop: "10.213.0.1",
  "new-host": "10.213.0.2",
  client: "192.168.1.10",
  server: "192.168.2.10",
} as const;
type Machine = keyof typeof ADDRESSES;
const MACHINES = Object.keys(ADDRESSES) as Machine[];
const PATIENT = { timeout: 60_000, interval: 300 };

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
  /** The ways between a device and any other machine for which `isOpen` holds. */
  const ways = async (isOpen: (from: Machine, to: Machine) => Promise<boolean>) => {
    const pairs = MACHINES.flatMap((from) => MACHINES.flatMap((to) => (from === to ? [] : [[from, to] as const])));
    const open = await Promise.all(pairs.map(async ([from, to]) => ((await isOpen(from, to)) ? `${from} ${to}` : [])));
    return open.flat();
  };
  const hasPort = async () => (await must("site-a", "ss -Hlun sport = :51830")) !== "";

  beforeAll(async () => {
    sites = await makeSites();
    const [ticket] = /arctic1:[\w-]+/.exec(await arctic("init --name site-a")) ?? [];
    await must("site-b", `arctic join ${ticket} --name site-b`);
    await arctic("networks add 192.168.1.0/24 --peer site-a");
    await arctic("networks add 192.168.2.0/24 --peer site-b");
  });
  afterAll(() => sites?.destroy());

  test("the gateway opens its port with the first device, which reaches nothing by a rule for all", async () => {
    expect(await hasPort()).toBe(false);
    for (const device of ["laptop", "new-host"] as const) {
      const added = await arctic(`devices add ${device} --peer site-a --address ${ADDRESSES[device]} --json 2>&-`);
      await must(device, `umask 077; echo '${JSON.parse(added).file}' >wg0.conf; wg-quick up ./wg0.conf`);
    }
    await arctic("access allow --name mesh --from all --to all");
    await expect.poll(() => ways(pings), PATIENT).toEqual(["client server", "server client"]);
    expect(await hasPort()).toBe(true);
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

  test("a device gains nothing by another one's address", async () => {
    const received = () => must("client", "nstat -asz IcmpInEchos | grep IcmpInEchos");
    const before = await received();
    await must("new-host", `ip address add ${ADDRESSES.laptop}/32 dev wg0`);
    await pings("new-host", "client", `-I ${ADDRESSES.laptop}`);
    expect(await received()).toBe(before);
  });

  test("its file works after it has moved, and after a restart of the gateway", async () => {
    const move = "ip address flush dev wan0; ip address add 203.0.113.77/24 dev wan0";
    await must("laptop", move);
    await expect.poll(() => pings("laptop", "client"), PATIENT).toBe(true);
    for (const program of ["arctic-agent", "arctic-dataplane"]) {
      const stop = `pid=$(cat /run/${program}.pid); kill -9 $pid; sleep 1`;
      await must("site-a", `${stop}; ${program} >/run/${program}.log 2>&1 & echo $! >/run/${program}.pid`);
    }
    const isAnswering = async () => (await sites.run("site-a", "arctic devices list")).code === 0;
    await expect.poll(isAnswering, PATIENT).toBe(true);
    await expect.poll(() => pings("laptop", "client"), PATIENT).toBe(true);
    await expect.poll(() => arctic("devices list --peer site-b --json"), PATIENT).toContain("handshake_at");
  });

  test("its expiry stops a running flow, and the port closes with the last device", async () => {
    await arctic("devices update laptop --expires 5s");
    const flow = await sites.run("laptop", `ping -i 0.2 -w 10 -O ${ADDRESSES.client}`);
    expect(flow.output).toContain("bytes from");
    expect(flow.output.trimEnd().split("\n").slice(-12).join()).not.toContain("bytes from");
    for (const rule of ["laptop-to-site-a", "site-b-to-new-host"]) await arctic(`access delete ${rule} --yes`);
    for (const device of ["laptop", "new-host"]) await arctic(`devices delete ${device} --yes`);
    await expect.poll(hasPort, PATIENT).toBe(false);
  });
});
