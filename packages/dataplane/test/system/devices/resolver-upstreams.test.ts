/** Compares the resolver's answers with those of the server that the site asked before, over types, flags and upstreams. */
import { existsSync, writeFileSync } from "node:fs";
import type { PlanResolver } from "@arctic/dataplane";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { LAN, type Place, type Site, startSite } from "./site.ts";

const GATEWAY = "10.71.3.1";
const PROVIDER = "203.0.113.1";
const DIRECTORY = "10.71.3.10";
const OVERRIDDEN = ["example.org", "a.apps.example.org", "wiki.corp.example"];

const NAMES: PlanResolver = {
  domain: "vpn.example.org",
  records: [{ name: "mail", addresses: ["10.71.3.25"] }],
  aliases: ["example.org", "*.apps.example.org", "wiki.corp.example"].map((name) => ({
    name,
    addresses: ["10.71.3.20"],
  })),
  forwards: [{ domain: "corp.example", servers: [DIRECTORY], reverse: [LAN], aliases: [] }],
};

const recordsOf = (name: string) => [
  `--host-record=${name},192.0.2.80,2001:db8::80,60`,
  `--mx-host=${name},mx.example.net,10`,
  `--txt-record=${name},spf`,
  `--txt-record=${name},${Array.from({ length: 8 }, () => "x".repeat(200))}`,
  `--srv-host=${name},sip.example.net,5060`,
  `--caa-record=${name},0,issue,ca.example`,
  `--dns-rr=${name},65,000100`,
];
const PUBLIC = [
  "www.example.org",
  "sub.a.example.org",
  "apps.example.org",
  "mail.vpn.example.org",
  ...OVERRIDDEN.slice(0, 2),
];
const TYPES = ["A", "AAAA", "MX", "TXT", "SRV", "CAA", "HTTPS", "NS", "SOA", "TLSA"];
const FLAGS = ["", "+dnssec", "+cdflag", "+noadflag", "+noedns", "+tcp"];

/** A validating resolver: it passes queries on to dnsmasq, and vouches for each answer if the client understands that. */
const VALIDATOR = `const dgram = require("dgram");
const front = dgram.createSocket("udp6").bind(53, () => console.log("ready"));
front.on("message", (query, client) => {
  const back = dgram.createSocket("udp4").on("message", (answer) => {
    answer[3] |= query[3] & 0x20;
    front.send(answer, client.port, client.address);
    back.close();
  });
  back.send(query, 5353, "127.0.0.1");
});
const net = require("net");
net.createServer((client) => client.on("error", () => {}).pipe(net.connect(5353, "127.0.0.1").on("error", () => {})).pipe(client)).listen(53);`;

const missing = (await missingForWorld()) ?? (existsSync("/usr/bin/dig") ? undefined : "dig is not installed");

describeUnlessMissing(missing, "a gateway's resolver beside the site's earlier resolver", () => {
  let site: Site;

  const startDnsmasq = (place: Place, ...options: string[]) =>
    site.world.start(place, "dnsmasq", "-d", "-C", "/dev/null", "-R", "-h", ...options).waitFor(/started, version/);

  /** Returns the status, the flags and the records of each answer. A resolver is never authoritative. */
  async function answers(place: Place, server: string, questions: readonly string[]): Promise<string[]> {
    const file = await site.world.file("questions", questions.map((one) => `@${server} ${one}\n`).join(""));
    const output = await site.shell(place, `dig +tries=2 +time=2 +noall +comments +answer +nottlid -f ${file} || true`);
    const replies = output
      .replaceAll(/;; Truncated.*/g, "")
      .split(";; Got answer:")
      .slice(1);
    return replies.map((reply, at) => {
      const parts = reply.match(/status: \w+|;; flags:[a-z ]*|^[^;\s].*/gm) ?? [];
      return `${questions[at]}: ${parts.sort().join(" ").replace(" aa", "")}`;
    });
  }

  async function expectSame(server: string, questions: readonly string[]) {
    const expected = await answers("gateway", server, questions);
    expect(expected).toHaveLength(questions.length);
    expect(await answers("server", GATEWAY, questions)).toEqual(expected);
  }

  const faultCodes = async () =>
    (await site.client.observe().then(() => site.client.faults()))
      .map(({ code }) => code)
      .filter((code) => /resolver|loop/.test(code));

  beforeAll(async () => {
    site = await startSite();
    await site.shell(
      "router",
      "ip address add fe80::53/64 dev office nodad; ip address add 2001:db8:1::1/64 dev office nodad",
    );
    await site.shell("gateway", "ip address add 2001:db8:1::2/64 dev wan0 nodad");
    await startDnsmasq(
      "router",
      "--port=5353",
      "--local=/#/",
      "--cname=shop.example.org,www.example.org",
      ...PUBLIC.flatMap(recordsOf),
    );
    await site.world.start("router", process.execPath, "-e", VALIDATOR).waitFor(/ready/);
    // Like a new directory, this server has no reverse zone, and forwards what it does not know to its gateway.
    await startDnsmasq("server", "--local=/corp.example/", `--server=${GATEWAY}`, ...recordsOf("wiki.corp.example"));
    await site.apply({ cidr: LAN, resolver: NAMES });
    await site.shell(
      "server",
      `until dig +short +tries=1 +time=1 @${GATEWAY} www.example.org | grep 192; do sleep 0.1; done`,
    );
  });

  afterAll(async () => {
    await site?.dataplane.end("SIGTERM");
    await site?.world.destroy();
  });

  test.each(FLAGS)("a query that no name overrides gets the same answer, even twice: dig %s", async (flags) => {
    const questions = [...PUBLIC, "shop.example.org", "missing.example.org"].flatMap((name) =>
      TYPES.filter((type) => !/^(A|HTTPS)/.test(type) || ![...OVERRIDDEN, "mail.vpn.example.org"].includes(name)).map(
        (type) => `${name} ${type} ${flags}`,
      ),
    );
    await expectSame(PROVIDER, [...questions, ...questions, `-x 192.0.2.80 ${flags}`, `-x 10.9.9.9 ${flags}`]);
  });

  test("a name in a forwarded domain keeps its other records", () =>
    expectSame(
      DIRECTORY,
      ["MX", "SRV", "CAA"].map((type) => `wiki.corp.example ${type}`),
    ));

  test("a name has only its own addresses, even while the upstream is dead", async () => {
    await site.shell("gateway", `ip route add blackhole ${PROVIDER}`);
    for (const name of OVERRIDDEN) {
      const [ipv4, ipv6] = await answers("server", GATEWAY, [`${name} A`, `${name} AAAA`]);
      expect(ipv4).toContain("10.71.3.20");
      expect(ipv4).toContain("NOERROR");
      expect(ipv6).toMatch(/^\S+ AAAA: ;; flags:[a-z ]* status: NOERROR$/);
    }
    await site.shell("gateway", `ip route delete blackhole ${PROVIDER}`);
  });

  test("a directory that forwards reverse lookups back is reported, and causes no loop", async () => {
    await expect.poll(faultCodes, { interval: 300 }).toEqual(["reverse_loop"]);
    await expect
      .poll(() => answers("server", GATEWAY, ["-x 10.71.3.44"]))
      .toEqual([expect.stringContaining("NXDOMAIN")]);
    await site.apply({
      cidr: LAN,
      resolver: { ...NAMES, forwards: NAMES.forwards.map((one) => ({ ...one, reverse: [] })) },
    });
    await expect.poll(faultCodes, { interval: 300 }).toEqual([]);
  });

  test.each([
    ["IPv6", "nameserver 2001:db8:1::1", "2001:db8:1::1"],
    ["link-local", "nameserver fe80::53%wan0", "fe80::53%wan0"],
    ["behind a dead one", `nameserver 203.0.113.77\nnameserver ${PROVIDER} # the router`, PROVIDER],
  ])("any upstream of the host serves the clients: %s", async (_, text, server) => {
    writeFileSync(site.resolvConf, `${text}\n`);
    await expect.poll(async () => (await site.client.resolver()).upstreams[0], { interval: 300 }).toBe(server);
    await expectSame(server, ["www.example.org A", "example.org MX", "www.example.org TXT +dnssec"]);
    expect(await faultCodes()).toEqual([]);
  });
});
