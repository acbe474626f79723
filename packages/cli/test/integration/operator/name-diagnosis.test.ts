import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { reportWith, type ScriptedDataplane } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { afterAll, beforeAll, describe, expect, test } from "vitest";

type Lookup = ReturnType<NonNullable<ScriptedDataplane["lookup"]>>;

describe("names in access check, trace and the matrix", () => {
  let office: Office;
  const check = (words: string) => office.founder.run(`access check ${words}`);
  const trace = (words: string) => office.founder.run(`trace ${words}`);
  const result = (code: number, text: RegExp) => ({ code, stdout: expect.stringMatching(text) });
  const resolversAnswer = (status: Lookup["status"], ...addresses: string[]) => {
    for (const dataplane of office.dataplanes)
      dataplane.lookup = ({ name, type }) => ({
        status: name === "arctic.internal" ? "NOERROR" : status,
        addresses: type === "A" ? addresses : [],
        elapsed_ms: 1,
      });
  };

  beforeAll(async () => {
    office = await startOffice(2, 2);
    const { client, cluster, dataplanes, founder } = office;
    for (const dataplane of dataplanes)
      dataplane.trace = { hops: [{ name: "destination", status: "ok", text: "works" }] };
    dataplanes[1]?.restart(reportWith(["192.168.1.1/24"]));
    await client.putNetwork("lab", {
      cidr: "192.168.1.0/24",
      as: "10.2.0.0/24",
      peer_ids: [cluster.at(1).made.peer_id],
    });
    await founder.ok("devices add laptop --peer peer-0");
    await cluster.settle();
  });
  afterAll(() => office.remove());

  test("a cluster without names has a resolver only for devices, but its gateways and devices have names", async () => {
    expect(await check("laptop 198.19.0.53 udp/53")).toMatchObject(result(0, /the resolver of peer-0 answers/));
    expect(await trace("example.org:443")).toMatchObject(result(1, /✗ lookup +the cluster has no named server/));
    expect(await trace("peer-0.arctic.internal")).toMatchObject(result(0, /\? lookup .* goes on with 10\.1\.0\.1,/));
  });

  test("a check takes a name in any spelling, and asks no resolver", async () => {
    const { client, cluster } = office;
    await client.putServer("wiki", { addresses: ["10.2.0.10"] });
    await client.putServer("desk", { addresses: ["10.1.0.7"] });
    await client.putServer("pair", { addresses: ["10.2.0.10", "10.2.0.11"] });
    await client.putDomain("corp.example", { to: ["10.2.0.5"] });
    await client.putRule("web", { from: ["hq"], to: ["wiki"], ports: ["tcp/443"] });
    await cluster.settle();
    for (const ends of ["desk wiki", "10.1.0.7 WIKI.Arctic.Internal.", "peer-0.arctic.internal wiki."])
      expect(await check(`${ends} https`)).toMatchObject(result(0, /^allowed by the rule web/));
    expect(await check("Laptop.arctic.internal wiki https")).toMatchObject(result(1, /allow --from laptop --to wiki /));
    expect(await check("desk dc.corp.example https")).toMatchObject({
      code: 2,
      stderr: expect.stringContaining("give the address"),
    });
    expect(await check("fd00::1 wiki https")).toMatchObject({ code: 2, stderr: expect.stringContaining("families") });
  });

  test("a check lists the addresses whose verdicts differ", async () => {
    expect(await check("desk pair https")).toMatchObject(
      result(
        1,
        /^not allowed for some addresses:\n.*10\.2\.0\.10: allowed by the rule web\n.*10\.2\.0\.11: not allowed/,
      ),
    );
  });

  test("a check explains the DNS that needs no rule", async () => {
    await expect
      .poll(() => check("peer-0.arctic.internal 10.2.0.5 udp/53"), { timeout: 60_000 })
      .toMatchObject(result(0, /^allowed by the forwarded domain corp\.example/));
    expect(await check("desk 10.2.0.5 udp/53")).toMatchObject({ code: 1 });
    expect(await check("laptop 198.19.0.53 tcp/53")).toMatchObject(
      result(0, /^allowed without a rule: the resolver of peer-0/),
    );
    expect(await check("laptop 198.19.0.53 https")).toMatchObject(result(1, /accepts only udp\/53 and tcp\/53/));
  });

  test("a check names an expired rule to a server", async () => {
    const expires_at = new Date(Date.now() - 1_000).toISOString();
    await office.client.putRule("shell", { from: ["hq"], to: ["wiki"], ports: ["tcp/22"], expires_at });
    expect(await check("desk wiki ssh")).toMatchObject(result(1, /the rule shell expired at/));
  });

  test("the matrix shows a server as a part of its network", async () => {
    const { cells } = await office.client.getAccessMatrix({ to: "wiki" });
    expect(cells).toMatchObject([
      { from: "hq", to: "lab", state: "part", text: "tcp/443 to wiki" },
      { from: "lab", to: "lab", is_unfiltered: true },
    ]);
  });

  test("a trace goes on with the answer of the client's gateway", async () => {
    resolversAnswer("NOERROR", "10.2.0.10");
    expect(await trace("desk Wiki.:443")).toMatchObject(
      result(
        0,
        /^10\.1\.0\.7 → 10\.2\.0\.10 port 443.*\n.*✓ lookup +the resolver of peer-0 answers wiki\.arctic\.internal/,
      ),
    );
    expect(await trace("desk pair https")).toMatchObject(
      result(1, /✗ lookup .* records have 10\.2\.0\.10, 10\.2\.0\.11/),
    );
    resolversAnswer("NOERROR", "10.2.0.11", "10.2.0.10");
    expect((await trace("desk pair https")).stdout).toContain(
      "follows 10.2.0.10, but the rules do not allow 10.2.0.11",
    );
    resolversAnswer("NOERROR", "192.168.1.10");
    expect(await trace("peer-1 wiki https")).toMatchObject(
      result(0, /✓ lookup .* 192\.168\.1\.10 \(10\.2\.0\.10 at other sites\)/),
    );
  });

  test.each([
    ["NXDOMAIN", "gone.arctic.internal", /there is no name gone\.arctic\.internal at peer-0/],
    ["NXDOMAIN", "x.corp.example", /according to the servers of corp\.example \(10\.2\.0\.5\)/],
    ["no_answer", "x.corp.example", /the servers of corp\.example .* do not answer peer-0/],
    ["SERVFAIL", "example.org", /from its upstream resolvers/],
    ["no_resolver", "wiki", /peer-0 runs no resolver.* goes on with 10\.2\.0\.10.*\n.*✓ destination/],
  ] as const)("a trace explains %s for %s", async (status, name, text) => {
    resolversAnswer(status);
    expect(await trace(`desk ${name}`)).toMatchObject(result(1, text));
  });

  test("a trace does not blame a domain's servers for a dead resolver", async () => {
    office.dataplane.lookup = () => ({ status: "no_answer", addresses: [], elapsed_ms: 1 });
    expect(await trace("desk x.corp.example")).toMatchObject(result(1, /the resolver of peer-0 does not answer/));
  });
});
