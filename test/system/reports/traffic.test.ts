import type { FlowsView, TopView } from "@arctic/client/portable";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { makeSites, type Sites } from "../manual/support/sites.ts";

const PATIENT = { timeout: 60_000, interval: 500 };
const FILE_BYTES = 2_000_000;
/** Site B's LAN is mapped, so the two gateways see the server under different addresses. */
const SERVER = "10.77.2.10";

describeUnlessMissing(await missingForWorld(), "top and flows in a real cluster", () => {
  let sites: Sites;
  const must = async (machine: string, line: string) => {
    const { code, output } = await sites.run(machine, line);
    expect(code, `${line}\n${output}`).toBe(0);
    return output;
  };
  const arctic = (line: string) => must("site-a", `arctic ${line}`);
  const json = async <T>(line: string): Promise<T> => JSON.parse(await arctic(`${line} --json --timeout 60`));
  const flows = async (words: string) => (await json<FlowsView>(`flows ${words}`)).flows;
  const pings = async (machine: string) => (await sites.run(machine, `ping -c1 -W2 ${SERVER}`)).code === 0;
  const restartWithLog = (site: string) =>
    must(
      site,
      `pid=$(cat /run/arctic-dataplane.pid); kill $pid; while test -e /proc/$pid/fd/1; do sleep 0.1; done
      ARCTIC_FLOW_LOG=on arctic-dataplane >/run/again.log 2>&1 & echo $! >/run/arctic-dataplane.pid
      until grep -qs dataplane_started /run/again.log; do kill -0 $! || exit 1; sleep 0.1; done`,
    );

  beforeAll(async () => {
    sites = await makeSites();
    await Promise.all(["site-a", "site-b"].map(restartWithLog));
    const [ticket] = /arctic1:[\w-]+/.exec(await arctic("init --name site-a")) ?? [];
    await must("site-b", `arctic join ${ticket} --name site-b`);
    await arctic("networks add 192.168.1.0/24 --peer site-a");
    await arctic("networks add 192.168.2.0/24 --peer site-b --as 10.77.2.0/24");
    await arctic("devices add laptop --peer site-a --out wg0.conf");
    await arctic("access allow --from laptop,site-a --to site-b");
    await must("laptop", `umask 077; cat >wg0.conf <<'END'\n${await must("site-a", "cat wg0.conf")}END`);
    await must("laptop", "wg-quick up ./wg0.conf; ip route replace 10.77.2.0/24 dev wg0");
    await must("server", `head -c ${FILE_BYTES} /dev/urandom >/run/file; busybox httpd -p 8000 -h /run`);
    for (const machine of ["client", "laptop"]) await vi.waitUntil(() => pings(machine), PATIENT);
  });
  afterAll(() => sites?.destroy());

  test("a download is listed once, with its names and bytes, under every name of its server", async () => {
    await must("client", `curl -sfo /dev/null http://${SERVER}:8000/file`);
    const download = {
      client: { address: "192.168.1.10", network: "site-a" },
      server: { address: SERVER, local_address: "192.168.2.10", network: "site-b" },
      port: "tcp/8000",
      gateways: ["site-a", "site-b"],
    };
    await expect.poll(() => flows(`--to ${SERVER} --ports tcp/8000 --since 7d`), PATIENT).toMatchObject([download]);
    const [byName, ...others] = await flows("--to site-b --ports tcp");
    expect(others).toEqual([]);
    expect((byName?.bytes_received ?? 0) / FILE_BYTES).toBeCloseTo(1.04, 1);
    expect(await flows("--to 192.168.2.10 --ports tcp/8000")).toMatchObject([{ server: download.server }]);
    expect(await flows("--until 24h")).toEqual([]);
    expect(await flows("--from laptop --ports ping --limit 1")).toMatchObject([{ client: { device: "laptop" } }]);
    expect(await arctic("flows --to site-b")).toMatch(/site-b: the log is complete since/);
  });

  test("a laptop's pings count once in the cluster, and appear at the server's gateway", async () => {
    await must("laptop", `ping -i 0.05 -s 1000 -w 120 ${SERVER} >/dev/null 2>&1 & echo $! >/run/ping.pid`);
    const busiest = {
      total: { flows: 1 },
      clients: [{ device: "laptop" }],
      servers: [{ address: SERVER, network: "site-b" }],
      ports: [{ port: "icmp" }],
    };
    await expect.poll(() => json<TopView>("top"), PATIENT).toMatchObject(busiest);
    await expect.poll(() => json<TopView>("top --peer site-b"), PATIENT).toMatchObject(busiest);
    await must("laptop", "kill $(cat /run/ping.pid)");
  });

  test("a gateway without its data plane is named, and the other gateway's log still answers", async () => {
    await must("site-a", "kill -9 $(cat /run/arctic-dataplane.pid)");
    const { code, output } = await sites.run("site-a", "arctic flows --ports tcp/8000 --timeout 60");
    expect(output).toMatch(/192\.168\.1\.10 +site-a .*tcp\/8000.*site-a: the data plane .* not searched/s);
    expect(code).toBe(6);
  });
});
