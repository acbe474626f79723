import { fileURLToPath } from "node:url";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld, startChild } from "@arctic/testkit/hosts/world.ts";
import { PUBLIC_CLIENT_ID } from "@arctic/testkit/sign-in/identity-provider.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { callsTo } from "../networks/sites.ts";
import { makeSites, type Sites } from "./support/sites.ts";

const FIRST = "site-a";
const SECOND = "new-host";
const SHARED = { public: "203.0.113.100", inner: "192.168.1.1" };
const ADDRESSES = { laptop: "10.213.0.1", client: "192.168.1.10", server: "192.168.2.10" } as const;
type Machine = keyof typeof ADDRESSES;
const DIRECTIONS: readonly (readonly [Machine, Machine])[] = [
  ["laptop", "client"],
  ["laptop", "server"],
  ["client", "laptop"],
  ["server", "laptop"],
];
const PAGE_URL = "http://127.0.0.1:8443";
const PERSON = fileURLToPath(new URL("../../../testkit/src/sign-in/person.ts", import.meta.url));
const PATIENT = { timeout: 90_000, interval: 300 };

// There is no NAT between the laptop and the gateways, so the laptop gets every packet that either
// gateway sends to it.
describeUnlessMissing(await missingForWorld(), "a device between two gateways that share an address", () => {
  let sites: Sites;
  const must = async (machine: string, line: string) => {
    const { code, output } = await sites.run(machine, `set -e; ${line}`);
    expect(code, `${line}\n${output}`).toBe(0);
    return output;
  };
  const arctic = (line: string) => must("site-b", `arctic ${line}`);
  /** The directions in which both a ping and a TCP connection pass. */
  const passing = async () => {
    const results = DIRECTIONS.map(async ([from, to]) => {
      const probe = `ping -c 1 -W 1 ${ADDRESSES[to]} && curl -sm 3 -o /dev/null http://${ADDRESSES[to]}/`;
      return (await sites.run(from, probe)).code === 0 ? [[from, to]] : [];
    });
    return (await Promise.all(results)).flat();
  };
  /** The phone belongs to a person who has signed in at the first gateway. */
  const phoneReachesServer = async () =>
    (await sites.run("phone", `curl -sm 2 http://${ADDRESSES.server}/`)).code === 0;
  const enrolPhone = async () => {
    const node = await sites.programOn(FIRST, process.execPath);
    const person = callsTo(startChild(node, ["--conditions=arctic-source", PERSON, PAGE_URL]));
    const client = `--issuer ${await person("issuer")} --client-id ${PUBLIC_CLIENT_ID} --public-client`;
    await arctic(`devices defaults --endpoint ${SHARED.public}:51830`);
    await arctic(`sign-in setup ${client} --peer ${FIRST} --page-url ${PAGE_URL} --group staff=*`);
    await arctic("access allow --from staff --to site-b");
    await person("signIn");
    await must("phone", `umask 077; echo '${await person("enrol")}' >wg0.conf; wg-quick up ./wg0.conf`);
  };
  /** All directions pass, also for the phone, and the resolver in the laptop's file answers. */
  const expectWorking = async () => {
    await expect.poll(passing, PATIENT).toEqual(DIRECTIONS);
    await expect.poll(phoneReachesServer, PATIENT).toBe(true);
    const lookUp = async () => (await sites.run("laptop", "RES_OPTIONS=timeout:1 getent ahostsv4 wiki")).output;
    await expect.poll(lookUp, PATIENT).toContain(ADDRESSES.server);
  };
  const move = async (address: string, link: string, from: string, to: string) => {
    await must(from, `ip address delete ${address}/24 dev ${link}`);
    await must(to, `ip address add ${address}/24 dev ${link}`);
    for (const machine of ["laptop", "phone", "client"]) await must(machine, "ip neighbour flush all");
  };
  /** Avoids the 15-second wait for WireGuard's next handshake. */
  const redial = async () => {
    expect(await must("laptop", "wg show wg0 endpoints")).toContain(`${SHARED.public}:`);
    for (const device of ["laptop", "phone"]) await must(device, "wg-quick down ./wg0.conf; wg-quick up ./wg0.conf");
  };
  const listed = async () => JSON.parse(await arctic("devices list --json 2>/dev/null"));
  const admitted = async (gateway: string) =>
    (await sites.run(gateway, "wg show arctic-dev peers 2>/dev/null | sort")).output;
  const kill = (machine: string) => must(machine, "kill -9 $(cat /run/arctic-agent.pid /run/arctic-dataplane.pid)");

  beforeAll(async () => {
    sites = await makeSites();
    const second = (await must(SECOND, "cat /run/arctic-agent.pid")).trim();
    await must(
      "client",
      `ip link add lan up type bridge; ip address flush eth0; ip link set eth0 master lan
      ip link add second up master lan type veth peer name lan0 netns ${second}
      ip address add ${ADDRESSES.client}/24 dev lan; ip route add default via ${SHARED.inner}`,
    );
    await must(SECOND, "ip link set lan0 up; ip address add 192.168.1.3/24 dev lan0; sysctl -qw net.ipv4.ip_forward=1");
    await must(
      FIRST,
      `ip address flush lan0; for host in 192.168.1.2 ${SHARED.inner}; do ip address add $host/24 dev lan0; done`,
    );
    for (const machine of ["laptop", "client"]) await must(machine, "busybox httpd -f -h /run/root >/dev/null 2>&1 &");
    await must(FIRST, "echo ARCTIC_SIGN_IN_BEHIND_PROXY=on >/etc/default/arctic-agent; systemctl restart arctic-agent");
    await arctic("init --name site-b --network 192.168.2.0/24");
    for (const gateway of [FIRST, SECOND]) {
      const [ticket] = /arctic1:[\w-]+/.exec(await arctic("peers invite")) ?? [];
      await must(gateway, `arctic join ${ticket} --name ${gateway}`);
    }
    await must(FIRST, `ip address add ${SHARED.public}/24 dev wan0`);
    await arctic(`networks add 192.168.1.0/24 --name office --peer ${FIRST},${SECOND}`);
    await arctic(`names add wiki ${ADDRESSES.server}`);
  });
  afterAll(() => sites?.destroy());

  test("a file from before the decision stays valid, and only the decision gives the second gateway the key", async () => {
    const flags = `--peer ${FIRST} --address ${ADDRESSES.laptop} --endpoint ${SHARED.public}:51830`;
    const file = await arctic(`devices add laptop ${flags} --out wg0.conf >/dev/null 2>&1; cat wg0.conf`);
    await must("laptop", `umask 077; echo '${file}' >wg0.conf; wg-quick up ./wg0.conf`);
    await arctic("access allow --name out --from laptop --to office,site-b");
    await arctic("access allow --name in --from office,site-b --to laptop");
    await enrolPhone();
    await expectWorking();
    expect(await admitted(SECOND)).toBe("");

    await arctic(`devices failover ${FIRST},${SECOND}`);
    await expect.poll(() => admitted(SECOND), PATIENT).toEqual(await admitted(FIRST));
    expect(file).toContain((await must(SECOND, "wg show arctic-dev public-key")).trim());
    await expectWorking();
  });

  test("all traffic follows the public address, while the LAN still routes through the first gateway", async () => {
    await move(SHARED.public, "wan0", FIRST, SECOND);
    await expectWorking();
    expect(await must("laptop", "wg show wg0 endpoints")).toContain(`${SHARED.public}:`);
    expect(await arctic("devices list")).toMatch(/new-host \(for site-a\)\s+(now|\d+ ?\w+ ago)/);
    expect(JSON.stringify(await listed())).toContain("handshake_at");
    await arctic(`access check ${ADDRESSES.server} ${ADDRESSES.laptop} tcp/80`);
  });

  test("the device fails back", async () => {
    await move(SHARED.public, "wan0", SECOND, FIRST);
    await redial();
    await expectWorking();
    expect(JSON.stringify(await listed())).not.toContain("session_peer_id");
  });

  test("the second gateway takes over after its own restart while the first is dead", async () => {
    await kill(FIRST);
    await move(SHARED.public, "wan0", FIRST, SECOND);
    await move(SHARED.inner, "lan0", FIRST, SECOND);
    await must(FIRST, "ip link set wan0 down; ip link set lan0 down");
    await kill(SECOND);
    await must(SECOND, "sleep 1; rm /var/lib/arctic/dataplane/device-key.json");
    for (const program of ["arctic-dataplane", "arctic-agent"])
      await must(SECOND, `${program} >/run/${program}.log 2>&1 & echo $! >/run/${program}.pid`);
    await redial();
    await expectWorking();
  });

  test("blocking the person locks the phone out at the second gateway, although its own gateway is dead", async () => {
    const { people } = JSON.parse(await arctic("people list --json 2>/dev/null"));
    await arctic(`people block ${people[0].id}`);
    await expect.poll(phoneReachesServer, PATIENT).toBe(false);
    expect(await passing()).toEqual(DIRECTIONS);
  });

  test("deleting the device locks it out at the second gateway", async () => {
    await arctic("devices delete laptop --yes");
    await expect.poll(() => admitted(SECOND), PATIENT).toBe("");
    expect(await passing()).toEqual([]);
  });
});
