import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { PROBES } from "@arctic/testkit/probes/probes.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { makeSites, type Sites } from "./support/sites.ts";

const CLIENT = "192.168.1.10";
const LAPTOP = "10.213.0.1";
const SERVER = "192.168.2.10";
const SERVER_GATEWAY = "192.168.2.1";
/** Another address of the server, which belongs to no named network. */
const LAB = "10.9.0.5";

describeUnlessMissing(await missingForWorld(), "a cluster of two sites, formed with the CLI", () => {
  let sites: Sites;

  async function run(machine: string, line: string) {
    const { code, output } = await sites.run(machine, line);
    expect(code, `${line}\n${output}`).toBe(0);
    return output;
  }

  const arctic = (line: string) => run("site-a", `arctic ${line}`);
  const untilReachable = (machine: string, address: string) =>
    run(machine, `until ping -c 1 -W 1 ${address}; do sleep 0.1; done`);

  /** The source addresses that the server sees for one TCP connection and one datagram. */
  async function sourcesSeen(machine: string, source: string, destination: string) {
    const tcp = `${source} ${destination} tcp/7000`;
    const udp = `${source} ${destination} udp/7000`;
    const seen = JSON.parse(await run(machine, `python3 ${PROBES} probe '${tcp},${udp}' '${udp}'`));
    return { tcp: seen[tcp], udp: seen[udp] };
  }

  beforeAll(async () => {
    sites = await makeSites();
    await run("site-b", `ip route add ${LAB} via ${SERVER}`);
    await run(
      "server",
      `ip address add ${LAB} dev lo
      python3 ${PROBES} serve ${SERVER},${LAB} 7000,7001 >log 2>&1 &
      until grep -qs listening log; do sleep 0.1; done`,
    );
    const [ticket] = /arctic1:[\w-]+/.exec(await arctic("init --name site-a")) ?? [];
    await run("site-b", `arctic join ${ticket} --name site-b`);
    await arctic("networks add 192.168.1.0/24 --peer site-a");
    await arctic("networks add 192.168.2.0/24 --peer site-b");
  });
  afterAll(() => sites?.destroy());

  test("a rule carries TCP and UDP with the client's address, and opens no other port", async () => {
    await arctic("access allow --from site-a --to site-b --ports tcp/7000,udp/7000,icmp");
    await untilReachable("client", SERVER);
    expect(await sourcesSeen("client", CLIENT, SERVER)).toEqual({ tcp: CLIENT, udp: CLIENT });
    expect((await sites.run("client", `: </dev/tcp/${SERVER}/7001`)).code).not.toBe(0);
  });

  test("a service carries TCP and UDP with the exit's address", async () => {
    await arctic(`services create --name lab --source-peer site-a --target-peer site-b --dest-cidr ${LAB}/32`);
    await untilReachable("client", LAB);
    expect(await sourcesSeen("client", CLIENT, LAB)).toEqual({ tcp: SERVER_GATEWAY, udp: SERVER_GATEWAY });
  });

  test("a device reaches the other site by TCP and UDP", async () => {
    const file = await arctic(`devices add laptop --peer site-a --address ${LAPTOP} 2>/dev/null`);
    await arctic("access allow --from laptop --to site-b");
    await run("laptop", `umask 077; echo '${file}' >wg0.conf; wg-quick up ./wg0.conf`);
    await untilReachable("laptop", SERVER);
    expect(await sourcesSeen("laptop", LAPTOP, SERVER)).toEqual({ tcp: LAPTOP, udp: LAPTOP });
  });

  test("the client and the server use CUBIC, whatever the kernel's default is", async () => {
    const connect = `exec 3<>/dev/tcp/${SERVER}/7000; head -c 1 <&3`;
    expect(await run("client", `${connect}; ss -Hti state established dport = :7000`)).toContain("cubic");
    expect(await run("server", "ss -Hti sport = :7000")).toContain("cubic");
  });
});
