import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { CLOUD, LAN, LAPTOP, MAPPED, type Place, type Site, startSite } from "./site.ts";

const PROTOCOLS = ["tcp", "udp"];
const REFUSED = "ECONNREFUSED";

describeUnlessMissing(await missingForWorld(), "a device and its gateway's own site", () => {
  let site: Site;

  beforeAll(async () => {
    site = await startSite();
  });

  afterAll(async () => {
    await site?.world.destroy();
  });

  const expectAnswer = (place: Place, question: string, answer: string) =>
    expect.poll(() => site.ask(place, question), { timeout: 30_000, message: question }).toBe(answer);

  async function expectSource(place: Place, server: string, source: string): Promise<void> {
    await Promise.all(PROTOCOLS.map((protocol) => expectAnswer(place, `${protocol} ${server} 7000`, source)));
  }

  test.each([
    [false, LAPTOP],
    [true, "10.71.3.1"],
  ])(
    "both addresses of a mapped network get one decision and one source (masquerade: %s)",
    async (isMasqueraded, source) => {
      await site.apply({ cidr: LAN, as: MAPPED, isMasqueraded });
      for (const prefix of ["10.71.3", "10.203.3"]) {
        await expectSource("laptop", `${prefix}.10`, source);
        await expectAnswer("laptop", `udp ${prefix}.1 7000`, LAPTOP);
        for (const host of [10, 1]) await expectAnswer("laptop", `tcp ${prefix}.${host} 7001`, REFUSED);
      }
    },
  );

  test.each([
    [false, "10.71.3"],
    [true, "10.203.3"],
  ])("clients of a mapped network have the address that the file routes (mapped: %s)", async (seesMapped, prefix) => {
    await site.apply({ cidr: LAN, as: MAPPED, seesMapped });
    await expectSource("server", LAPTOP, `${prefix}.10`);
    await expectSource("gateway", LAPTOP, `${prefix}.1`);
    await expectAnswer("server", `tcp ${LAPTOP} 7001`, REFUSED);
    await expectAnswer("gateway", `tcp ${LAPTOP} 7001`, "silence");
  });

  test("a server's answer from another port has the mapped address", async () => {
    await site.apply({ cidr: LAN, as: MAPPED, ports: ["udp"], isMasqueraded: true });
    await expectAnswer("laptop", "udp 10.203.3.10 7069", "10.71.3.1 from 10.203.3.10");
  });

  test("a firewall that accepts whatever the host has translated still filters mapped addresses", async () => {
    await site.apply({ cidr: LAN, as: MAPPED });
    await site.shell(
      "gateway",
      `nft 'add table inet site; add chain inet site forward { type filter hook forward priority 10; }
        add rule inet site forward ct status dnat accept; add rule inet site forward ip daddr 10.71.3.10 tcp dport 7000 reject with tcp reset'`,
    );
    await expectAnswer("laptop", "tcp 10.203.3.10 7000", REFUSED);
    await site.shell("gateway", "nft delete table inet site");
  });

  test("flows with mapped addresses outlast other changes, and end with their rule", async () => {
    const configuration = { cidr: LAN, as: MAPPED, seesMapped: true };
    await site.apply(configuration);
    const flows = PROTOCOLS.flatMap((protocol) => [
      site.hold("laptop", `${protocol} 10.203.3.10 7000`),
      site.hold("server", `${protocol} ${LAPTOP} 7000`),
    ]);
    await Promise.all(flows.map((flow) => flow.waitFor(/open/)));
    await site.apply({ ...configuration, ports: ["tcp", "udp"] });
    await expectAnswer("laptop", "tcp 10.203.3.10 7001", LAPTOP);
    expect(flows.map((flow) => flow.output().trim())).toEqual(flows.map(() => "open"));
    await site.apply({ ...configuration, ports: ["icmp"] });
    await Promise.all(flows.map((flow) => flow.ended));
  });

  test("a match ends at its expiry, with its open flows, although no agent sends another plan", async () => {
    await site.apply({ cidr: LAN, ports: ["tcp/7001"], allowedUntil: new Date(Date.now() + 15_000).toISOString() });
    const flows = PROTOCOLS.map((protocol) => site.hold("laptop", `${protocol} 10.71.3.10 7000`));
    await Promise.all(flows.map((flow) => flow.waitFor(/open/)));
    await Promise.all(flows.map((flow) => flow.ended));
    await expectAnswer("laptop", "tcp 10.71.3.10 7000", REFUSED);
    await expectAnswer("laptop", "tcp 10.71.3.10 7001", LAPTOP);
  });

  test.each(["10.71.3", "10.203.3"])("the gateway's ICMP errors about %s.0/24 reach a split tunnel", async (prefix) => {
    const expectError = (options: string, error: RegExp) =>
      expect
        .poll(() => site.shell("laptop", `ping -c 1 -w 6 ${options} 2>&1 || :`), { timeout: 30_000 })
        .toMatch(error);
    await site.apply({ cidr: LAN, as: MAPPED, ports: ["icmp"] });
    await site.shell("gateway", "ip route replace 10.71.3.98 dev lan0 mtu lock 1000");
    await expectAnswer("laptop", `udp ${prefix}.10 7000`, "EHOSTUNREACH");
    await expectAnswer("laptop", `udp ${prefix}.1 7000`, "EHOSTUNREACH");
    await expectError(`${prefix}.99`, /Destination Host Unreachable/);
    await expectError(`-M do -s 1200 ${prefix}.98`, /mtu ?= ?1000/);
    await expectError(`-t 1 ${prefix}.10`, /From 10\.71\.3\.1 .*Time to live exceeded/);
  });

  test.each([false, true])("a device learns the path MTU from its replies, too (mapped: %s)", async (seesMapped) => {
    const server = seesMapped ? "10.203.3.10" : "10.71.3.10";
    await site.apply({ cidr: LAN, as: MAPPED, seesMapped });
    await site.shell("gateway", "ip route replace 10.71.3.10 dev lan0 mtu lock 1000");
    await expectAnswer("server", `udp ${LAPTOP} 7000 1200`, server);
    await site.shell("gateway", "ip route delete 10.71.3.10");
  });

  test("a server stays reachable after its host route is deleted", async () => {
    for (const change of ["add", "delete"]) {
      await site.shell("gateway", `ip route ${change} 10.71.3.10 dev lan0`);
      await site.apply({ cidr: LAN });
      await expectSource("laptop", "10.71.3.10", LAPTOP);
    }
  });

  test("IPv6 is refused at once, to the internet, the LAN and the gateway", async () => {
    await site.apply({ cidr: LAN });
    for (const address of ["2001:db8::10", "fd71:3::10", "fd71:3::1"]) {
      await expectAnswer("laptop", `tcp ${address} 7000`, REFUSED);
      await expectAnswer("laptop", `udp ${address} 7000`, "EACCES");
    }
  });

  test("while the table is flushed, a device reaches nothing that the rules refuse", async () => {
    await site.apply({ cidr: LAN, as: MAPPED });
    site.dataplane.process.kill("SIGSTOP");
    try {
      await site.shell("gateway", "nft flush ruleset");
      const servers = ["10.71.3.10", "10.203.3.10", "10.71.3.1", "10.203.3.1", "fd71:3::10", "fd71:3::1"];
      const answers = await Promise.all(servers.map((server) => site.ask("laptop", `tcp ${server} 7001`)));
      expect(servers.filter((_, at) => !["silence", REFUSED].includes(answers[at] ?? ""))).toEqual([]);
    } finally {
      site.dataplane.process.kill("SIGCONT");
    }
    await expectSource("laptop", "10.71.3.10", LAPTOP);
  });

  test("packets for a LAN that the gateway has lost never take the default route", async () => {
    await site.apply({ cidr: LAN });
    await site.shell("router", "ip address add 10.71.3.10 dev lo");
    await site.shell("gateway", "ip link delete lan0");
    await site.apply({ cidr: LAN });
    expect(await site.ask("laptop", "tcp 10.71.3.10 7000")).not.toBe(LAPTOP);
  });

  test("a network behind the default route of a gateway with one interface works in both directions", async () => {
    await site.apply({ cidr: CLOUD });
    await expectSource("laptop", "10.71.5.10", LAPTOP);
    await expectSource("router", LAPTOP, "10.71.5.10");
  });
});
