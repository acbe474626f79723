import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, onTestFinished, test, vi } from "vitest";
import { libc } from "../../../src/base/linux/libc.ts";
import { kernelTableReader } from "../../../src/base/linux/netlink/nft-table.ts";
import type { Runner } from "../../../src/base/linux/runner.ts";
import { readForeignChains } from "../../../src/monitoring/diagnose/foreign-ruleset.ts";
import { type TestNamespace, testNamespace } from "./namespace.ts";

const tableNamed = (name: string): string => `table inet ${name} {
  counter named {}
  set seen { type ipv4_addr . inet_service; size 65535; flags dynamic,timeout; timeout 1h; }
  set counted { type ipv4_addr; counter; elements = { 127.0.0.1 }; }
  set networks { type ipv4_addr; flags interval; elements = { 10.0.0.0/8 }; }
  map marks { type ipv4_addr : mark; elements = { 10.0.0.1 : 1 }; }
  chain sent {
    type filter hook output priority 0;
    ip daddr @counted counter counter name named update @seen { ip daddr . udp dport }
    tcp dport { 1, 2 } drop
  }
}`;

/** Each datagram adds an element to the sets named `seen`. */
const TRAFFIC = `python3 -c '
import socket
sender = socket.socket(type=socket.SOCK_DGRAM)
for port in range(1, 30001): sender.sendto(b"", ("127.0.0.1", port))'`;

/** Runs a program, and prints its peak memory in kB as the first line. */
const MEASURE = `import resource, subprocess, sys
output = subprocess.run(sys.argv[1:], capture_output=True, text=True, check=True).stdout
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss); print(output, end="")`;

async function hostWithTables(): Promise<TestNamespace> {
  const host = await testNamespace();
  await host.shell(`ip link set lo up; nft '${tableNamed("arctic")}; ${tableNamed("firewall")}'`);
  return host;
}

describeUnlessMissing(await missingForWorld(), "a reading of nftables", () => {
  test("gives the same result with the same number of system calls after traffic has filled the sets", async () => {
    const { shell, within } = await hostWithTables();
    const readTable = kernelTableReader();
    const receive = vi.spyOn(libc(), "recv");
    onTestFinished(() => receive.mockRestore());
    const read = () => {
      receive.mockClear();
      return { table: within(() => readTable("arctic")), calls: receive.mock.calls.length };
    };
    // The kernel adapts the size of its answers to the first request.
    read();
    const before = read();
    expect(before.table).toMatchObject({
      chains: ["sent"],
      sets: ["seen", "counted", "networks"],
      maps: ["marks"],
      counters: ["named"],
    });
    await shell(`${TRAFFIC}; nft get element inet arctic seen '{ 127.0.0.1 . 30000 }'`);
    expect(read()).toEqual(before);
  });

  test("notices each change of the table, and no change of another", async () => {
    const { shell, within } = await hostWithTables();
    const readTable = kernelTableReader();
    const digest = () => within(() => readTable("arctic"))?.digest;
    const changes = [
      "add rule inet NAME sent accept",
      'replace rule inet NAME sent handle $(nft -a list chain inet NAME sent | sed -n "s/.*\\taccept # handle //p") drop',
      "add element inet NAME networks { 192.0.2.0/24 }",
      "delete element inet NAME marks { 10.0.0.1 }\\; add element inet NAME marks { 10.0.0.1 : 2 }",
      "flush set inet NAME counted",
      "add chain inet NAME sent { policy drop\\; }",
      "add chain inet NAME more",
      "add table inet NAME { flags dormant\\; }",
      "flush table inet NAME",
      "delete table inet NAME",
    ];
    for (const change of changes) {
      const before = digest();
      await shell(`nft ${change.replaceAll("NAME", "firewall")}`);
      expect(digest(), change).toBe(before);
      await shell(`nft ${change.replaceAll("NAME", "arctic")}`);
      expect(digest(), change).not.toBe(before);
    }
    expect(digest()).toBeUndefined();
  });

  test("of other programs' firewalls takes no more memory after traffic has filled the sets", async () => {
    const { shell, world } = await hostWithTables();
    let peakKb = 0;
    const runner: Runner = {
      run: async (argv) => {
        if (argv[0] !== "nft") return { code: 127, stdout: "", stderr: "" };
        const [peak, ...lines] = (await world.inside("host", "python3", "-c", MEASURE, ...argv)).split("\n");
        peakKb = Math.max(peakKb, Number(peak));
        return { code: 0, stdout: lines.join("\n"), stderr: "" };
      },
    };
    const before = await readForeignChains(runner);
    expect(before).toContainEqual(expect.objectContaining({ table: "firewall", name: "sent" }));
    const peakBeforeKb = peakKb;
    await shell(TRAFFIC);
    expect(await readForeignChains(runner)).toHaveLength(before.length);
    // The elements of one set would take 20 MB.
    expect(peakKb - peakBeforeKb).toBeLessThan(5_000);
  });
});
