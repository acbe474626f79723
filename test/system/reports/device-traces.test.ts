import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { makeSites, type Sites } from "../manual/support/sites.ts";

const PATIENT = { timeout: 60_000, interval: 300 };
/** One server is behind the laptop's gateway, and the other server is at another site. */
const SERVERS = { client: "192.168.1", server: "192.168.2" } as const;

describeUnlessMissing(await missingForWorld(), "traces from a laptop agree with what the laptop gets", () => {
  let sites: Sites;
  const must = async (machine: string, line: string) => {
    const { code, output } = await sites.run(machine, line);
    expect(code, `${line}\n${output}`).toBe(0);
    return output;
  };
  const arctic = (line: string) => must("site-a", `arctic ${line}`);
  const trace = async (words: string) => (await sites.run("site-a", `arctic trace laptop ${words}`)).output;
  const getsPage = async (host: string) => (await sites.run("laptop", `curl -sm 2 http://${host}/`)).code === 0;
  const stateAtSiteB = async () => {
    const { output } = await sites.run("site-a", "arctic access check laptop 192.168.1.10 icmp --peer site-b --json");
    return JSON.parse(output).devices?.source;
  };

  beforeAll(async () => {
    sites = await makeSites();
    const [ticket] = /arctic1:[\w-]+/.exec(await arctic("init --name site-a")) ?? [];
    await must("site-b", `arctic join ${ticket} --name site-b`);
    await must("client", "busybox httpd -h /run");
    await arctic("networks add 192.168.1.0/24 --peer site-a");
    await arctic("networks add 192.168.2.0/24 --peer site-b");
    await arctic("devices add phone --peer site-a --out phone.conf");
    await arctic("devices add laptop --peer site-a --out wg0.conf");
    await must("laptop", `umask 077; cat >wg0.conf <<'END'\n${await must("site-a", "cat wg0.conf")}END`);
    await arctic("access allow --from laptop --to site-a,site-b");
  });
  afterAll(() => sites?.destroy());

  test("a trace fails until the laptop has connected", async () => {
    await expect.poll(stateAtSiteB, PATIENT).toMatchObject({ code: "never_connected" });
    expect(await trace("192.168.1.10 tcp/80")).toMatch(/✗ entry +laptop has never connected/);
    await must("laptop", "wg-quick up ./wg0.conf");
    for (const lan of Object.values(SERVERS)) {
      await expect.poll(() => getsPage(`${lan}.10`), PATIENT).toBe(true);
      await expect.poll(() => trace(`${lan}.10 tcp/80`), PATIENT).toMatch(/laptop is connected.*✓ destination/s);
      await expect.poll(() => trace(`${lan}.10 tcp/81`), PATIENT).toMatch(/✗ destination .* refused the connection/);
    }
    expect(await trace("192.168.1.99 tcp/80")).toMatch(/✗ destination .* is the host up/);
  });

  test("the laptop's earlier connections do not count as the answer to a trace", async () => {
    const node = (script: string) => `${process.execPath} --input-type=module -e '${script}'`;
    const server = `import net from "node:net"; net.createServer((socket) => socket.end()).listen(8099)`;
    // Afterwards, the gateway tracks an answered connection from all but ten of the ports that a trace may choose.
    const client = `import events from "node:events"; import net from "node:net";
      for (let localPort = 61011; localPort <= 65535; localPort += 1) {
        await events.once(net.connect({ host: "192.168.1.10", port: 8099, localPort }).resume(), "close");
      }`;
    await must("client", `${node(server)} >/dev/null 2>&1 & echo $! >/run/server.pid`);
    await must("laptop", "until bash -c ': </dev/tcp/192.168.1.10/8099'; do sleep 0.1; done");
    await must("laptop", node(client));
    expect(await trace("192.168.1.99 tcp/8099")).toMatch(/✗ destination .* is the host up/);
    await must("client", "kill -9 $(cat /run/server.pid)");
    expect(await trace("192.168.1.10 tcp/8099")).toMatch(/✗ destination .* refused the connection/);
  });

  test.each(Object.entries(SERVERS))("a missing route back is named at %s", async (machine, lan) => {
    await must(machine, `ip route replace default via ${lan}.254`);
    expect(await getsPage(`${lan}.10`)).toBe(false);
    const [tcp, icmp, udp] = await Promise.all(["tcp/80", "icmp", "udp/53"].map((port) => trace(`${lan}.10 ${port}`)));
    const route = `for 10.213.\\S+ via ${lan}.1,`;
    for (const output of [tcp, icmp]) expect(output).toMatch(new RegExp(`✗ destination .* ${route}`));
    expect(udp).toMatch(new RegExp(`\\? destination .* ${route}`));
    await must(machine, `ip route replace default via ${lan}.1`);
  });

  test("a mapped address of the laptop's own site is traced, and masquerading replaces the route back", async () => {
    await must("client", "ip route replace default via 192.168.1.254");
    await arctic("networks update site-a --as 10.77.1.0/24 --yes");
    await must(
      "laptop",
      "wg set wg0 peer $(wg show wg0 peers) allowed-ips 0.0.0.0/0; ip route add 10.77.1.0/24 dev wg0",
    );
    await expect
      .poll(() => trace("10.77.1.10 tcp/80"), PATIENT)
      .toMatch(/✓ exit.*✗ destination .* must send its packets/s);
    await arctic("networks update site-a --masquerade --yes");
    await expect.poll(() => getsPage("10.77.1.10"), PATIENT).toBe(true);
    expect(await trace("10.77.1.10 tcp/80")).toContain("✓ destination");
  });

  test("a trace to a name asks the resolver, which answers with the real addresses of its own site", async () => {
    await arctic("names add files 10.77.1.10");
    await expect
      .poll(() => trace("files tcp/80"), PATIENT)
      .toMatch(/✓ lookup .* with 192\.168\.1\.10 \(10\.77\.1\.10 at other sites\).*✓ destination/s);
    expect(await getsPage("192.168.1.10")).toBe(true);
    expect(await trace("gone.arctic.internal")).toMatch(/✗ lookup +there is no name gone/);
    expect(await trace("198.19.0.53 udp/53")).toMatch(/✓ destination +the resolver of site-a answers/);
    await arctic("names forward corp.example --to 192.168.2.10");
    await expect.poll(() => trace("dc.corp.example"), PATIENT).toMatch(/✗ lookup +the servers of corp\.example/);
  });

  test("a killed gateway remembers the handshake, and no longer says that a device has never connected", async () => {
    await must("laptop", "wg-quick down ./wg0.conf");
    await must("site-a", "until test -s /var/lib/arctic/dataplane/device-handshakes.json; do sleep 0.2; done");
    await must("site-a", "kill -9 $(cat /run/arctic-dataplane.pid); sleep 1; arctic-dataplane >/run/again.log 2>&1 &");
    const phone = async () => (await sites.run("site-a", "arctic access check phone 10.77.1.10 icmp")).output;
    await expect.poll(phone, PATIENT).toMatch(/phone is not connected: site-a has had no handshake with it since/);
    expect((await stateAtSiteB()).facts.handshake_at).toBeDefined();
  });
});
