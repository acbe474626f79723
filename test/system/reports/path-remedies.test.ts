import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { makeSites, type Sites } from "../manual/support/sites.ts";

const PATIENT = { timeout: 90_000, interval: 500 };
const CLIENT = "192.168.1.10";
const SERVER = "192.168.2.10";
const PRINTER = "192.168.3.10";
/** Like a NAT without port forwards. */
const NO_INBOUND = `nft 'add table inet nat; add chain inet nat in { type filter hook input priority 0; }
  add rule inet nat in iifname wan0 ct state new drop'`;

describeUnlessMissing(await missingForWorld(), "reports name a remedy that works", () => {
  let sites: Sites;
  const must = async (machine: string, line: string) => {
    const { code, output } = await sites.run(machine, line);
    expect(code, `${line}\n${output}`).toBe(0);
    return output;
  };
  const arctic = (line: string) => must("site-a", `arctic ${line}`);
  const trace = async (words: string) => (await sites.run("site-a", `arctic trace ${words}`)).output;
  const getsPage = async (from: string, to: string) => (await sites.run(from, `curl -sm 2 http://${to}/`)).code === 0;
  const failures = async () => (await sites.run("site-a", "arctic status")).output.match(/^failing .*(\n .*)*/gm) ?? [];

  beforeAll(async () => {
    sites = await makeSites();
    await arctic("init --name site-a --network 192.168.1.0/24");
    for (const [at, site] of ["site-b", "site-c"].entries()) {
      const invited = await arctic(`peers invite --network 192.168.${at + 2}.0/24 --network-name ${site}`);
      const [ticket] = /arctic1:[\w-]+/.exec(invited) ?? [];
      await must(site, NO_INBOUND);
      await must(site, `arctic join ${ticket} --name ${site}`);
    }
    await must("client", "busybox httpd -h /run");
    await arctic("access allow --name mesh --from all --to all");
  }, 300_000);
  afterAll(() => sites?.destroy());

  test("two branches that accept no connections reach each other through the first host", async () => {
    await expect.poll(() => getsPage("printer", SERVER), PATIENT).toBe(true);
    await expect.poll(async () => (await sites.run("printer", `ping -c1 -W1 ${SERVER}`)).code, PATIENT).toBe(0);
    await expect.poll(failures, PATIENT).toEqual([]);
  });

  test("without a relay, one problem and the trace name the command", { timeout: 300_000 }, async () => {
    const command = "arctic peers update site-a --relay";
    await arctic("peers update site-a --no-relay");
    await expect.poll(failures, PATIENT).toEqual([expect.stringContaining(command)]);
    expect(await trace(`${PRINTER} ${SERVER} http`)).toMatch(new RegExp(`✗ link .*${command}`, "s"));
    await must("site-a", command);
    await expect.poll(() => getsPage("printer", SERVER), PATIENT).toBe(true);
    await expect.poll(failures, PATIENT).toEqual([]);
  });

  test("a firewall that answers only pings from its own subnet fails no trace", async () => {
    const rule = "icmp type echo-request ip saddr != 192.168.2.0/24 drop";
    await must(
      "server",
      `nft 'add table ip local; add chain ip local in { type filter hook input priority 0; }; add rule ip local in ${rule}'`,
    );
    expect(await trace(`${CLIENT} ${SERVER} http`)).toMatch(/✓ entry.*✓ destination/s);
    expect(await trace(`${SERVER} ${CLIENT} http`)).toMatch(/\? entry.*✓ destination/s);
    await must("server", "nft delete table ip local");
  });

  test("an asymmetric route is named in both directions, and works without the proxy", async () => {
    const noReversePathFilter = "for file in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 >$file; done";
    const clientPid = (await must("client", "sleep 600 >/dev/null 2>&1 & echo $!")).trim();
    await must("server", `ip link add old0 up type veth peer name old0 netns ${clientPid}; kill ${clientPid}`);
    await must("client", `ip link set old0 up; ip address add 10.9.9.1/24 dev old0; ${noReversePathFilter}`);
    await must("server", `ip address add 10.9.9.2/24 dev old0; ${noReversePathFilter}`);
    await must("server", `ip route add 192.168.1.0/24 via 10.9.9.1 src ${SERVER}`);
    const bothWays = () => Promise.all([getsPage("client", SERVER), getsPage("server", CLIENT)]);
    expect(await bothWays()).toEqual([false, false]);
    expect(await trace(`${CLIENT} ${SERVER} http`)).toMatch(/✗ destination .*asymmetric route.*--no-proxy/);
    expect(await trace(`${SERVER} ${CLIENT} http`)).toMatch(/✗ entry .*asymmetric route.*--no-proxy/);

    await arctic("access allow --name plain --from site-a,site-b --to site-a,site-b --no-proxy");
    await expect.poll(bothWays, PATIENT).toEqual([true, true]);
    await arctic("access delete plain --yes");
    await must("server", "ip route delete 192.168.1.0/24");
    await expect.poll(bothWays, PATIENT).toEqual([true, true]);
    expect(await trace(`${SERVER} ${CLIENT} http`)).toMatch(/✓ entry.*✓ destination/s);
  });
});
