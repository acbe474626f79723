import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { PlanResolver } from "@arctic/dataplane";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Child, missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { LAN, LAPTOP, type Place, type Site, startSite } from "./site.ts";

const QUERIES = fileURLToPath(new URL("../../../../../testkit/src/traffic/queries.py", import.meta.url));
const GATEWAY = "10.71.3.1";
const FIXED = "198.19.0.53";
const WIKI = "wiki.arctic.internal";
const DNSMASQ = ["dnsmasq", "-d", "-C", "/dev/null", "-R", "-h"];
/** dnsmasq and the proxy. */
const PROCESSES = 2;
const LONG_TEXT = Array.from({ length: 4 }, () => "x".repeat(200)).join(",");

const CORP = { domain: "corp.example", servers: ["10.71.3.10"], reverse: ["10.71.2.0/23"], aliases: [] };
const NAMES: PlanResolver = {
  domain: "arctic.internal",
  records: [
    { name: "wiki", addresses: ["10.71.3.20", "fd71:3::20"] },
    { name: "docs", addresses: ["10.71.3.20"] },
    { name: "dc", addresses: ["10.71.3.10"] },
    { name: "far", addresses: ["10.72.0.9"] },
  ],
  aliases: [
    { name: "wiki.public.test", addresses: ["10.71.3.20"] },
    { name: "*.apps.public.test", addresses: ["10.71.3.21"] },
  ],
  forwards: [CORP],
};

const missing = (await missingForWorld()) ?? (existsSync("/usr/bin/dig") ? undefined : "dig is not installed");

describeUnlessMissing(missing, "a gateway's resolver", () => {
  let site: Site;

  const apply = (changes: Partial<PlanResolver> = {}) =>
    site.apply({ cidr: LAN, secondCidr: "fd71:3::/64", resolver: { ...NAMES, ...changes } });

  async function startDnsmasq(place: Place, ...options: string[]): Promise<Child> {
    const child = site.world.start(place, ...DNSMASQ, ...options);
    await child.waitFor(/started, version/);
    return child;
  }

  /** Returns the answer's records, or else its status. */
  async function dig(place: Place, server: string, question: string): Promise<string> {
    const output = await site.shell(
      place,
      `dig +tries=1 +time=1 +noall +comments +answer @${server} ${question} || true`,
    );
    const records = [...output.matchAll(/^[^;\s]\S*\s+\d+\s+IN\s+\w+\s+(.*)$/gm)].map(([, data]) => data);
    return records.join(" ") || (/status: (\w+)/.exec(output)?.[1] ?? "no answer");
  }

  const expectAnswer = (place: Place, server: string, question: string, answer: string) =>
    expect.poll(() => dig(place, server, question), { timeout: 20_000, message: question }).toBe(answer);

  const faultsOfResolver = async () =>
    (await site.client.observe().then(() => site.client.faults())).filter(({ code }) =>
      /resolver|forwarder|dns/.test(code),
    );
  const expectFaults = (...codes: string[]) =>
    expect.poll(async () => (await faultsOfResolver()).map(({ code }) => code), { interval: 300 }).toEqual(codes);

  async function resolverPids(): Promise<number[]> {
    const found = await site.shell("gateway", "pgrep --ns $$ --nslist net -f ' --(servers-file|table)=/' || true");
    return found.split("\n").filter(Boolean).map(Number);
  }

  beforeAll(async () => {
    site = await startSite();
    await Promise.all([
      startDnsmasq("router", "--address=/#/192.0.2.80", "--local=/example/", "--address=/same.test/10.9.0.7"),
      startDnsmasq(
        "server",
        "--local=/corp.example/",
        "--host-record=dc.corp.example,10.71.3.10",
        "--host-record=files.corp.example,10.9.0.7",
        "--srv-host=_ldap._tcp.corp.example,dc.corp.example,389",
        `--txt-record=large.corp.example,${LONG_TEXT}`,
        `--txt-record=large.corp.example,y,${LONG_TEXT}`,
      ),
    ]);
  });

  afterAll(async () => {
    await site?.dataplane.end("SIGTERM");
    await site?.world.destroy();
  });

  test("is off until the plan has one", async () => {
    expect(await site.client.lookup({ name: WIKI })).toMatchObject({ status: "no_resolver" });
    expect(await resolverPids()).toEqual([]);
    await apply();
    expect(await site.client.lookup({ name: "Wiki.arctic.internal." })).toMatchObject({
      status: "NOERROR",
      addresses: ["10.71.3.20"],
    });
    expect(await site.client.lookup({ name: "no.arctic.internal" })).toMatchObject({ status: "NXDOMAIN" });
    for (const pid of await resolverPids())
      expect(readFileSync(`/proc/${pid}/status`, "utf8")).toMatch(/^Uid:\t60962\t.*^CapPrm:\t0+$/ms);
  });

  test.each<[Place, string]>([
    ["server", GATEWAY],
    ["server", "fd71:3::1"],
    ["server", FIXED],
    ["laptop", FIXED],
    ["gateway", GATEWAY],
    ["gateway", "127.0.0.1 -p 61053"],
  ])("answers the %s at %s over UDP and TCP", async (place, server) => {
    for (const transport of ["+notcp", "+tcp"]) await expectAnswer(place, server, `${WIKI} ${transport}`, "10.71.3.20");
  });

  test.each([
    [`${WIKI} AAAA`, "fd71:3::20"],
    ["-x 10.72.0.9", "far.arctic.internal."],
    ["wiki.public.test", "10.71.3.20"],
    ["sub.wiki.public.test", "192.0.2.80"],
    ["a.b.apps.public.test", "10.71.3.21"],
    ["a.apps.public.test AAAA", "NOERROR"],
    ["apps.public.test", "192.0.2.80"],
    [`${WIKI} MX`, "NOERROR"],
    ["docs.arctic.internal AAAA", "NOERROR"],
    ["no.arctic.internal", "NXDOMAIN"],
    ["www.public.test", "192.0.2.80"],
    ["no.corp.example", "NXDOMAIN"],
    ["_ldap._tcp.corp.example SRV", "0 0 389 dc.corp.example."],
    ["-x 10.71.3.10", "dc.corp.example."],
  ])("answers %s", (question, answer) => expectAnswer("laptop", FIXED, question, answer));

  test("serves large answers, and the C library", async () => {
    expect((await dig("laptop", FIXED, "large.corp.example TXT +time=5")).length).toBeGreaterThan(1_600);
    const file = await site.world.file("laptop-resolv.conf", `nameserver ${FIXED}\nsearch arctic.internal\n`);
    const script = `mount --bind ${file} /etc/resolv.conf; getent ahostsv4 docs`;
    expect(await site.world.inside("laptop", "unshare", "-m", "sh", "-ec", script)).toContain("10.71.3.20");
  });

  test("serves no stranger, and opens nothing else to a device", async () => {
    await site.shell("router", `for to in ${LAN} ${FIXED}; do ip route add $to via 203.0.113.2; done`);
    // The second address stands for a client on the internet, behind a router in the LAN.
    await site.shell("server", "ip address add 198.51.100.9 dev lo");
    await site.shell("gateway", "ip route add 198.51.100.9 via 10.71.3.10");
    const servers = [GATEWAY, `${GATEWAY} -p 61053`, FIXED];
    const answers = await Promise.all([
      ...[...servers, "203.0.113.2", "203.0.113.2 -p 61053 +tcp"].map((server) => dig("router", server, WIKI)),
      ...servers.map((server) => dig("server", server, `-b 198.51.100.9 ${WIKI}`)),
      ...[GATEWAY, `${GATEWAY} -p 61053`, `${FIXED} -p 61053`].map((server) => dig("laptop", server, WIKI)),
    ]);
    expect(new Set(answers)).toEqual(new Set(["no answer"]));
    expect(await site.ask("laptop", `tcp ${FIXED} 7000`)).not.toBe(LAPTOP);
  });

  test("gives a restricted device only public names and the plan's exceptions, even on an open flow", async () => {
    const ask = (question: string, answer: string) => expectAnswer("laptop", FIXED, question, answer);
    const onOneFlow = `-b ${LAPTOP}#5353 ${WIKI}`;
    await ask(onOneFlow, "10.71.3.20");
    await apply({ restricted: { clients: [`${LAPTOP}/32`], names: ["dc.corp.example", "docs.arctic.internal"] } });
    for (const question of [onOneFlow, `${WIKI} +tcp`, "files.corp.example", "_ldap._tcp.corp.example SRV"])
      await ask(question, "NXDOMAIN");
    for (const address of ["10.71.3.10", "10.72.0.9"]) await ask(`-x ${address}`, "NXDOMAIN");
    for (const name of ["www.public.test", "wiki.public.test", "a.apps.public.test"]) await ask(name, "192.0.2.80");
    await ask("dc.corp.example", "10.71.3.10");
    await ask("docs.arctic.internal +tcp", "10.71.3.20");
    await expectAnswer("server", GATEWAY, WIKI, "10.71.3.20");
    expect(await dig("server", `${GATEWAY} -p 61055`, "www.public.test")).toBe("no answer");
    await apply();
    await ask(onOneFlow, "10.71.3.20");
    await expect.poll(resolverPids, { timeout: 30_000 }).toHaveLength(PROCESSES);
  });

  test("serves a further LAN only if the host's setting lists it", async () => {
    const addresses = async (verb: string) => {
      for (const [place, number] of [
        ["gateway", 1],
        ["server", 10],
      ] as const) {
        const link = `$(ip -o address show to ${LAN} | awk '{ print $2; exit }')`;
        await site.shell(place, `for lan in 77 78; do ip address ${verb} 10.71.$lan.${number}/24 dev ${link}; done`);
      }
    };
    await addresses("add");
    await expectAnswer("server", "10.71.77.1", WIKI, "10.71.3.20");
    expect(await dig("server", "10.71.78.1", WIKI)).toBe("no answer");
    await addresses("delete");
  });

  test("stays closed while the table is flushed", async () => {
    site.dataplane.process.kill("SIGSTOP");
    try {
      await site.shell("gateway", "nft flush ruleset");
      expect(await dig("router", "203.0.113.2 -p 61053", WIKI)).toBe("no answer");
    } finally {
      site.dataplane.process.kill("SIGCONT");
    }
    await expectAnswer("laptop", FIXED, WIKI, "10.71.3.20");
  });

  test("names its clients, and asks upstream for a peer's name unless only the directory knows it", async () => {
    expect((await site.client.resolver()).clients).not.toEqual([]);
    const forwards = [CORP, { ...CORP, domain: "company.test", reverse: [] }];
    await apply({ forwards, endpoints: ["vpn.company.test", "dc.corp.example"] });
    await expectAnswer("laptop", FIXED, "vpn.company.test", "192.0.2.80");
    await expectAnswer("laptop", FIXED, "pc.vpn.company.test", "REFUSED");
    await expectAnswer("laptop", FIXED, "dc.corp.example", "10.71.3.10");
    await apply();
  });

  test("follows a new address of the gateway", async () => {
    await site.shell("gateway", "ip address add 10.71.3.254/24 dev lan0");
    await expectAnswer("server", "10.71.3.254", WIKI, "10.71.3.20");
  });

  test("translates the answers of one domain, and no others", async () => {
    await apply({ forwards: [{ ...CORP, aliases: [{ real: "10.9.0.0/16", mapped: "10.209.0.0/16" }] }] });
    await expectAnswer("server", GATEWAY, "files.corp.example +tcp", "10.209.0.7");
    await apply({ forwards: [{ ...CORP, aliases: [{ real: "10.9.0.0/24", mapped: "10.210.1.0/24" }] }] });
    await expectAnswer("server", GATEWAY, "files.corp.example", "10.210.1.7");
    await expectAnswer("server", GATEWAY, "same.test", "10.9.0.7");
    await apply();
    await expectAnswer("server", GATEWAY, "files.corp.example", "10.9.0.7");
    await expect.poll(resolverPids, { interval: 300 }).toHaveLength(PROCESSES);
  });

  test("loses no query while 5,000 names and the forwarded domains change", async () => {
    const load = site.world.start("server", "python3", QUERIES, GATEWAY, "public.test", "steady");
    await load.waitFor(/asking/);
    const many = Array.from({ length: 5_000 }, (_, at) => ({
      name: `n${at}`,
      addresses: [`10.72.${at >> 8}.${at % 256}`],
    }));
    for (const round of [1, 2, 3, 4]) {
      const records = [...many, { name: "moving", addresses: [`10.71.3.${round}`] }];
      await apply({ records, forwards: [CORP, { ...CORP, domain: `d${round}.test`, servers: [], reverse: [] }] });
      await expectAnswer("server", GATEWAY, "moving.arctic.internal", `10.71.3.${round}`);
    }
    load.process.stdin?.end();
    expect(await load.waitFor(/answered.*\n/)).toMatch(/answered [1-9]\d* lost 0/);
    await expectAnswer("server", GATEWAY, "www.d4.test", "SERVFAIL");
    await expectAnswer("server", GATEWAY, "www.d3.test", "192.0.2.80");
  });

  test("reports a dead forwarder, and resolves other names while its queries hang", async () => {
    await site.shell("server", "ip address add 10.71.3.11/24 dev eth0");
    await site.shell(
      "server",
      "nft 'add table ip t; add chain ip t c { type filter hook input priority 0; }; add rule ip t c ip daddr 10.71.3.11 drop'",
    );
    await apply({ forwards: [CORP, { ...CORP, domain: "dead.test", servers: ["10.71.3.11"], reverse: [] }] });
    await site.world.inside("server", "python3", QUERIES, GATEWAY, "dead.test", "burst");
    const names = ["new.public.test", WIKI, "dc.corp.example"];
    const answers = await Promise.all(names.map((name) => dig("server", GATEWAY, `${name} +time=5`)));
    expect(answers).toEqual(["192.0.2.80", "10.71.3.20", "10.71.3.10"]);
    await expectFaults("forwarder_down");
    await expectAnswer("server", GATEWAY, "www.dead.test +noedns", "SERVFAIL");
    await apply({ forwards: [{ ...CORP, servers: ["10.71.3.11", "10.71.3.10"] }] });
    await expectAnswer("server", GATEWAY, "dc.corp.example", "10.71.3.10");
    await apply();
    await expectFaults();
  });

  test("asks a zone's servers in order, and passes their failure on", async () => {
    await site.shell("gateway", "ip address add 10.71.3.12/32 dev lo");
    const own = ["--bind-interfaces", "--listen-address=10.71.3.12"];
    const spare = await startDnsmasq("gateway", ...own, "--address=/corp.example/192.0.2.12");
    for (const servers of [["10.71.3.10"], ["10.71.3.10", "10.71.3.12"]]) {
      // Both servers refuse this domain. Like the C library, these queries have no EDNS options.
      const domain = `refused${servers.length}.test`;
      await apply({
        forwards: [
          { ...CORP, servers },
          { ...CORP, domain, servers, reverse: [] },
        ],
      });
      await expectAnswer("laptop", FIXED, `www.${domain} +noedns`, "REFUSED");
      for (const label of "abcde") expect(await dig("laptop", FIXED, `${label}.corp.example +time=5`)).toBe("NXDOMAIN");
    }
    await site.shell("server", "nft add rule ip t c udp dport 53 drop");
    await expectAnswer("laptop", FIXED, "f.corp.example +tries=2 +time=3", "192.0.2.12");
    await site.shell("server", "nft delete table ip t");
    await apply();
    await spare.end("SIGTERM");
    await site.shell("gateway", "ip address delete 10.71.3.12/32 dev lo");
  });

  test("leaves port 53 to a program that starts later, and reports it until that program forwards", async () => {
    const alone = await startDnsmasq("gateway", "--address=/#/192.0.2.99");
    await expectAnswer("server", GATEWAY, WIKI, "192.0.2.99");
    await expectAnswer("laptop", FIXED, WIKI, "10.71.3.20");
    // One problem names the domains and both aliases.
    await expect
      .poll(async () => (await faultsOfResolver()).map(({ facts }) => facts?.domains?.split(" ").length))
      .toEqual([4]);
    const lines = (await faultsOfResolver()).map(({ detail }) => `--${/server=\S+\d/.exec(detail ?? "")?.[0]}`);
    await alone.end("SIGTERM");
    const forwarding = await startDnsmasq("gateway", "--address=/#/192.0.2.99", ...lines);
    await expectAnswer("server", GATEWAY, "wiki.public.test", "10.71.3.20");
    await expectAnswer("server", GATEWAY, "www.public.test", "192.0.2.99");
    await expectAnswer("server", GATEWAY, "dc.corp.example", "10.71.3.10");
    await expectFaults();
    await forwarding.end("SIGTERM");
    await expectAnswer("server", GATEWAY, "www.public.test", "192.0.2.80");
  });

  test("reports a loop, and keeps the last upstreams if resolv.conf names only the gateway", async () => {
    await apply({ forwards: [{ ...CORP, servers: [GATEWAY] }] });
    writeFileSync(site.resolvConf, `nameserver ${GATEWAY}\n`);
    await expectFaults("dns_loop");
    await expectAnswer("server", GATEWAY, "during.public.test", "192.0.2.80");
    await apply();
    writeFileSync(site.resolvConf, `nameserver ${GATEWAY}\nnameserver 203.0.113.1\n`);
    await expectFaults();
    await expectAnswer("server", GATEWAY, "after.public.test", "192.0.2.80");
  });

  test("names the rules that a firewall needs", async () => {
    const chain = "add chain inet site input { type filter hook input priority 0; policy drop; }";
    const rules = [
      "ct state established accept",
      "iifname lo accept",
      "udp dport 51830 accept",
      "meta l4proto 58 accept",
    ];
    await site.shell(
      "gateway",
      `nft 'add table inet site; ${chain}; ${rules.map((rule) => `add rule inet site input ${rule}`).join("; ")}'`,
    );
    await expectFaults("resolver_port_closed");
    await site.shell("gateway", (await faultsOfResolver())[0]?.facts?.command ?? "false");
    await expectFaults();
    await expectAnswer("laptop", FIXED, `${WIKI} +tcp`, "10.71.3.20");
    await expectAnswer("server", GATEWAY, WIKI, "10.71.3.20");
    await site.shell("gateway", "nft delete table inet site");
  });

  test("recovers from kill -9 of dnsmasq, even with an open TCP connection", async () => {
    const script = `import socket, sys; kept = socket.create_connection(("${GATEWAY}", 53)); sys.stdin.read()`;
    await expect.poll(resolverPids).toHaveLength(PROCESSES);
    const pids = await resolverPids();
    site.world.start("server", "python3", "-c", script);
    await expect.poll(resolverPids).toHaveLength(PROCESSES + 1);
    for (const pid of pids) process.kill(pid, "SIGKILL");
    await expectAnswer("server", GATEWAY, `${WIKI} +tcp`, "10.71.3.20");
    await expect.poll(resolverPids).toHaveLength(PROCESSES);
  });

  test("loses no query while the data plane is dead, and follows the next one", async () => {
    const pids = await resolverPids();
    const load = site.world.start("server", "python3", QUERIES, GATEWAY, "public.test", "steady");
    await load.waitFor(/asking/);
    await site.dataplane.end("SIGKILL").then(site.restart);
    await apply({ records: [{ name: "later", addresses: ["10.71.3.22"] }] });
    await expectAnswer("server", GATEWAY, "later.arctic.internal", "10.71.3.22");
    load.process.stdin?.end();
    expect(await load.waitFor(/answered.*\n/)).toMatch(/answered [1-9]\d* lost 0/);
    expect(await resolverPids()).toEqual(pids);
  });

  test("reports why dnsmasq does not start, and starts it once the cause is gone", async () => {
    await site.apply({ cidr: LAN });
    expect(await resolverPids()).toEqual([]);
    expect(await site.ask("laptop", "tcp 10.71.3.10 7000")).toBe(LAPTOP);
    // Only the data plane's own mount namespace loses the program.
    const inMounts = ["nsenter", `--target=${site.dataplane.process.pid}`, "--mount", "sh", "-ec"];
    const path = (await site.shell("gateway", "realpath $(command -v dnsmasq)")).trim();
    await site.world.inside("gateway", ...inMounts, `mount --bind /dev/null ${path}`);
    await apply();
    expect(await faultsOfResolver()).toMatchObject([{ code: "resolver_failed", facts: { cause: "no_program" } }]);
    const holder = await startDnsmasq("gateway", "--port=61053");
    await site.world.inside("gateway", ...inMounts, `umount ${path}`);
    await expect.poll(async () => (await faultsOfResolver())[0]?.detail, { interval: 300 }).toMatch(/61053.*in use/);
    await holder.end("SIGTERM");
    await expectFaults();
    await expectAnswer("server", GATEWAY, WIKI, "10.71.3.20");
  });
});
