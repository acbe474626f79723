import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { PEER_A, PEER_B, SERVICE_LAN, service } from "@arctic/testkit/dataplanes/plans.ts";
import { type Child, missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { serviceLinkName } from "../../../src/plan/desired/names.ts";

const missing = await missingForWorld();
const LINK = serviceLinkName(SERVICE_LAN);
const OTHER = "svc_01CX5ZZKBKACTAV9WEVGEMMVR3";

const onParent = (serviceId: string, role: "entry" | "exit") =>
  service(serviceId, role, role === "entry" ? PEER_B : PEER_A, {
    interface: role === "entry" ? { parent: "lan0" } : {},
  });

describeUnlessMissing(missing, "service interfaces with DHCP, on one parent", () => {
  let pair: Pair;
  let server: Child;

  /** Starts a DHCP server with ten addresses, beginning at `first`. */
  const startServer = async (first: number, ...more: string[]): Promise<Child> => {
    const { world } = pair;
    const config = [
      "interface c0",
      `start 10.71.1.${first}`,
      `end 10.71.1.${first + 9}`,
      "option subnet 255.255.255.0",
      "option lease 3600",
      `lease_file ${await world.file(`leases-${first}`, "")}`,
      `pidfile ${world.folder}/udhcpd-${first}.pid`,
      ...more,
      "",
    ].join("\n");
    return world.start("client", "busybox", "udhcpd", "-f", await world.file(`udhcpd-${first}.conf`, config));
  };
  const addressOf = async (link: string): Promise<string | undefined> => {
    const text = await pair.world.inside("a", "ip", "-4", "-o", "addr", "show", "dev", link);
    return /inet (\S+)/.exec(text)?.[1];
  };
  /** Makes the interface's DHCP client renew its lease now, instead of after half an hour. */
  const renew = async (): Promise<void> => {
    const pids = await pair.world.inside("a", "ip", "netns", "pids", pair.world.name("a"));
    for (const pid of pids.split("\n").filter(Boolean)) {
      const words = (await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "")).split("\0");
      if (words.includes("udhcpc") && words.includes(LINK)) process.kill(Number(pid), "SIGUSR1");
    }
  };
  const macOf = async (link: string): Promise<string> =>
    (await pair.world.inside("a", "cat", `/sys/class/net/${link}/address`)).trim();
  const by = (address: string): Promise<string> =>
    pair.world.inside("client", "ip", "route", "replace", "10.71.3.2/32", "via", address.split("/")[0] ?? "");

  beforeAll(async () => {
    pair = await startPair();
  });

  afterAll(async () => {
    await pair?.destroy();
  });

  test("without a server the service reports the missing address", async () => {
    await pair.apply([onParent(SERVICE_LAN, "entry")], [onParent(SERVICE_LAN, "exit")]);
    expect(await pair.service("a", SERVICE_LAN)).toMatchObject({
      state: "inactive",
      reason: expect.stringContaining("has no address yet from DHCP on lan0"),
    });
  });

  test("the interface gets an address, and its traffic is carried", async () => {
    server = await startServer(150);
    await expect.poll(() => addressOf(LINK), { timeout: 100_000, interval: 250 }).toMatch(/^10\.71\.1\.15\d\/24$/);
    await pair.active("a");
    await by((await addressOf(LINK)) ?? "");
    expect(await pair.ask("tcp", "10.71.3.2", 1_000)).toMatchObject({ outcome: "answered" });
    expect(await pair.pingAtOnce("10.71.3.2")).toContain("3 received");
  });

  test("the lease is renewed, and the address stays", async () => {
    const before = await addressOf(LINK);
    const answered = server.output().split("sending ACK").length;
    await renew();
    await expect.poll(() => server.output().split("sending ACK").length, { timeout: 100_000 }).toBe(answered + 1);
    await sleep(1_000);
    expect(await addressOf(LINK)).toBe(before);
    expect(pair.process("a").output()).not.toContain("dhcp_lost");
  });

  test("a second service on the same parent gets an address and a MAC of its own", async () => {
    await pair.apply(
      [onParent(SERVICE_LAN, "entry"), onParent(OTHER, "entry")],
      [onParent(SERVICE_LAN, "exit"), onParent(OTHER, "exit")],
    );
    const other = serviceLinkName(OTHER);
    await expect.poll(() => addressOf(other), { timeout: 100_000, interval: 250 }).toMatch(/^10\.71\.1\.15\d\/24$/);
    expect(await addressOf(other)).not.toBe(await addressOf(LINK));
    expect(await macOf(other)).not.toBe(await macOf(LINK));
    await pair.apply([onParent(SERVICE_LAN, "entry")], [onParent(SERVICE_LAN, "exit")]);
    expect(await pair.world.inside("a", "ip", "-o", "link")).not.toContain(other);
  });

  test("after kill -9 the interface gets the same MAC and address again", async () => {
    const address = await addressOf(LINK);
    const mac = await macOf(LINK);
    await pair.process("a").end("SIGKILL");
    await pair.world.inside("a", "ip", "link", "del", LINK);
    await pair.restart("a");
    await expect.poll(() => addressOf(LINK), { timeout: 100_000, interval: 250 }).toBe(address);
    expect(await macOf(LINK)).toBe(mac);
  });

  test("an address from another range replaces the old one", async () => {
    await server.end("SIGTERM");
    server = await startServer(170);
    await renew();
    await expect.poll(() => addressOf(LINK), { timeout: 100_000, interval: 500 }).toMatch(/^10\.71\.1\.17\d\/24$/);
    await by((await addressOf(LINK)) ?? "");
    await pair.active("a");
    expect(await pair.ask("tcp", "10.71.3.2", 1_000)).toMatchObject({ outcome: "answered" });
  });

  test("an address that another host on the LAN uses is declined", async () => {
    await server.end("SIGTERM");
    await pair.world.inside("client", "ip", "address", "add", "10.71.1.180/24", "dev", "c0");
    // The server does not probe a static lease itself.
    server = await startServer(181, `static_lease ${await macOf(LINK)} 10.71.1.180`);
    await renew();
    await expect.poll(() => server.output(), { timeout: 100_000 }).toMatch(/(ACK to 10\.71\.1\.180\s.*){2}/s);
    expect(await addressOf(LINK)).not.toBe("10.71.1.180/24");
    await pair.world.inside("client", "ip", "address", "delete", "10.71.1.180/24", "dev", "c0");
    await expect.poll(() => addressOf(LINK), { timeout: 100_000, interval: 500 }).toBe("10.71.1.180/24");
  });

  test("the address is released when the service is deleted", async () => {
    await server.end("SIGTERM");
    server = await startServer(190);
    await renew();
    await expect.poll(() => addressOf(LINK), { timeout: 100_000, interval: 500 }).toMatch(/^10\.71\.1\.19\d\/24$/);
    const leases = async (): Promise<string> => {
      server.process.kill("SIGUSR1");
      return pair.world.inside("client", "busybox", "dumpleases", "-f", `${pair.world.folder}/leases-190`);
    };
    await expect.poll(leases).toMatch(/10\.71\.1\.19\d +(00|01):/);
    await pair.apply([], []);
    await expect.poll(leases).toMatch(/10\.71\.1\.19\d +expired/);
  });
});
