import { fileURLToPath } from "node:url";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { makeWorld, missingForWorld, type World } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

const SOURCE = fileURLToPath(new URL("../../../src/base/linux/netlink/change-watch.ts", import.meta.url));

/** Runs each command in the watched namespace, and queries the watch before and after the command. */
const SCRIPT = `
  const { kernelChangeWatch } = await import(${JSON.stringify(SOURCE)});
  const { execFileSync } = await import("node:child_process");
  const watch = kernelChangeWatch();
  const told = [watch.hasChanged(), watch.hasChanged()];
  for (const command of process.argv.slice(1)) {
    execFileSync("sh", ["-c", command]);
    told.push(watch.hasChanged(), watch.hasChanged());
  }
  console.log(JSON.stringify(told));
`;

let world: World;

describeUnlessMissing(await missingForWorld(), "the change watch", () => {
  beforeAll(async () => {
    world = await makeWorld();
  });
  afterAll(() => world?.destroy());

  test.each([
    ["a link", "ip link add d0 type vxlan id 9 dstport 9999 remote fd99::9"],
    ["a link that goes up", "ip link set d0 up"],
    ["an address of IPv4", "ip addr add 10.9.9.1/24 dev d0"],
    ["an address of IPv6", "ip addr add fd99::1/64 dev d0 nodad"],
    ["a route", "ip route add unreachable 10.98.0.0/16 table 99"],
    ["a route of IPv6", "ip -6 route add unreachable fd98::/64 table 99"],
    ["a rule", "ip rule add fwmark 0x99 lookup 99"],
    ["a rule of IPv6", "ip -6 rule add fwmark 0x99 lookup 99"],
    ["a queue", "tc qdisc replace dev d0 root handle 1: htb default 0"],
    ["a class", "tc class replace dev d0 parent 1: classid 1:1 htb rate 1mbit"],
  ])("%s", async (_, command) => {
    const argv = ["--conditions=arctic-source", "--no-warnings", "--input-type=module", "-e", SCRIPT, command];
    const told = JSON.parse(await world.inside("a", process.execPath, ...argv));
    expect(told).toEqual([true, false, true, false]);
  });

  test.each([
    ["ip link set d0 alias other", true],
    ["ip neigh add 10.9.9.2 lladdr 02:00:00:00:00:02 dev d0 nud permanent", true],
    ["ip neigh replace 10.9.9.2 lladdr 02:00:00:00:00:03 dev d0 nud permanent", true],
    ["ip neigh del 10.9.9.2 dev d0", true],
    ["ip neigh add 10.9.9.3 lladdr 02:00:00:00:00:04 dev d0 nud stale", false],
  ])("after `%s`, the unreported state differs: %s", async (command, differs) => {
    const script = `
      const { readUnreported } = (await import(${JSON.stringify(SOURCE)})).kernelChangeWatch();
      const before = readUnreported();
      (await import("node:child_process")).execSync(process.argv[1]);
      console.log(JSON.stringify([typeof before, before !== readUnreported()]));
    `;
    const argv = ["--conditions=arctic-source", "--no-warnings", "--input-type=module", "-e", script, command];
    expect(JSON.parse(await world.inside("a", process.execPath, ...argv))).toEqual(["string", differs]);
  });

  test("does not report reading commands", async () => {
    const argv = [
      "--conditions=arctic-source",
      "--no-warnings",
      "--input-type=module",
      "-e",
      SCRIPT,
      "ip addr; ip rule",
    ];
    expect(JSON.parse(await world.inside("a", process.execPath, ...argv))).toEqual([true, false, false, false]);
  });
});
