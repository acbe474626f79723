import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { makeWorld, missingForWorld, type World } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

const source = (path: string): string => JSON.stringify(new URL(`../../../${path}`, import.meta.url).pathname);

/**
 * Applies the IPv6 settings that a plan needs on a kernel without `force_forwarding`, prints the routes, and restores
 * them.
 */
const SETTINGS = `
  const { applySysctls, procSysctls } = await import(${source("src/base/linux/sysctl.ts")});
  const { readBaseSysctls } = await import(${source("src/kernel/reconcile/host-reading.ts")});
  const { desiredState } = await import(${source("src/plan/gateway/desired-state.ts")});
  const { CONFIG, hostInfoFor, LINKS, plan, routed } = await import(${source("test/unit/support/example.ts")});
  const { execFileSync } = await import("node:child_process");
  const sysctls = procSysctls();
  const base = await readBaseSysctls(sysctls, {}, LINKS);
  const baseSysctl = (path) => (path.includes("force_forwarding") ? undefined : base(path));
  const of = plan([routed("entry")]);
  const wanted = desiredState(of, hostInfoFor(of, { baseSysctl }), CONFIG).host.sysctls.filter(({ path, isForeign }) => isForeign && path.includes("ipv6"));
  const state = async () => ({
    forwarding: await sysctls.read("net/ipv6/conf/all/forwarding"),
    acceptRa: await sysctls.read("net/ipv6/conf/wan0/accept_ra"),
    hasRoute: execFileSync("ip", ["-6", "route", "show", "default"]).toString().includes("proto ra"),
  });
  const before = await state();
  const { journal } = await applySysctls(sysctls, wanted, {}, async () => {});
  const during = await state();
  await applySysctls(sysctls, [], journal, async () => {});
  console.log(JSON.stringify([before, during, await state()]));
`;

/** Sends one router advertisement (RFC 4861) with a lifetime of half an hour. */
const ADVERTISE = `
import socket, struct
link = socket.if_nametoindex("wan0")
router = socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6)
router.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
router.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_IF, link)
router.sendto(struct.pack("!BBHBBHII", 134, 0, 0, 64, 0, 1800, 0, 0), ("ff02::1", 0, 0, link))
`;

describeUnlessMissing(await missingForWorld(), "a host that can forward IPv6 only for all links together", () => {
  let world: World;

  beforeAll(async () => {
    world = await makeWorld();
  });
  afterAll(() => world?.destroy());

  test("keeps the default route from a router advertisement, and gets its settings back", async () => {
    const routes = async (): Promise<string> => {
      await world.inside("b", "python3", "-c", ADVERTISE);
      return world.inside("a", "ip", "-6", "route", "show", "default");
    };
    await expect.poll(routes, { timeout: 15_000, interval: 500 }).toContain("proto ra");
    const argv = ["--conditions=arctic-source", "--no-warnings", "--input-type=module", "-e", SETTINGS];
    const before = { forwarding: "0", acceptRa: "1", hasRoute: true };
    expect(JSON.parse(await world.inside("a", process.execPath, ...argv))).toEqual([
      before,
      { forwarding: "1", acceptRa: "2", hasRoute: true },
      before,
    ]);
  });
});
