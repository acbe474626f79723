import type { DeviceState } from "@arctic/client";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";

const SERVER = "10.1.0.5";
const ago = (ms: number) => new Date(Date.now() - ms).toISOString();
const HOUR_MS = 3_600_000;

describe("a help desk asks a peer that is not the devices' gateway", () => {
  let office: Office;
  let laptop: { readonly address: string; readonly public_key: string };
  const check = (words: string) => office.founder.run(`access check ${words} --peer peer-1`);
  const trace = (words: string) => office.founder.run(`trace ${words}`);
  const stateOf = async (name: string): Promise<DeviceState | undefined> =>
    (await office.cluster.at(1).client.allDeviceStates()).find(({ device }) => device === name);
  const gatewaySaw = (seen: { since: string; remembered?: string; present?: string }) => {
    const { public_key } = laptop;
    const peer = { public_key, bytes_in: 0, bytes_out: 0, handshake_at: seen.present };
    const handshakes = seen.remembered === undefined ? {} : { [public_key]: seen.remembered };
    office.dataplane.deviceReport = { peers: [peer], history: { complete_since: seen.since, handshakes } };
  };
  const change = async (line: string) => {
    const device = await office.founder.json(line);
    await office.cluster.settle();
    return device;
  };

  beforeAll(async () => {
    office = await startOffice(2);
    const names = ["service", "entry", "destination"] as const;
    office.dataplane.trace = { hops: names.map((name) => ({ name, status: "ok", text: "works" })) };
    laptop = await change("devices add laptop --peer peer-0 --group staff --network 10.9.0.0/24");
    await change("access allow --from staff --to hq --ports tcp/80");
    await change("access allow --from hq --to laptop --ports tcp/22");
  });
  afterAll(() => office.remove());
  beforeEach(() => gatewaySaw({ since: ago(HOUR_MS) }));

  test("a name, an address and an address behind the device give the same finding", async () => {
    for (const end of ["laptop", "LAPTOP", laptop.address, "10.9.0.7"]) {
      const allowed = { code: 0, stdout: expect.stringMatching(/^allowed by .*; but laptop has never connected/) };
      expect(await check(`${end} ${SERVER} tcp/80`)).toMatchObject(allowed);
      expect(await check(`${SERVER} ${end} tcp/22`)).toMatchObject(allowed);
      expect(await trace(`${end} ${SERVER} tcp/80`)).toMatchObject({
        code: 1,
        stdout: expect.stringMatching(/✓ route.*\n.*✗ entry +laptop has never connected/),
      });
    }
    const refused = await check(`laptop ${SERVER} tcp/81`);
    expect(refused).toMatchObject({ code: 1, stdout: expect.stringMatching(/no access rule.*never connected/) });
  });

  test("the API takes names, and returns each state with its facts", async () => {
    const devices = { source: { device: "laptop", code: "never_connected", facts: { gateway: "peer-0" } } };
    expect(await office.client.checkAccess({ source: "laptop", destination: SERVER, port: "tcp/80" })).toMatchObject({
      is_allowed: true,
      devices,
    });
    expect(await office.client.trace({ source: "laptop", destination: SERVER, protocol: "icmp" })).toMatchObject({
      source: laptop.address,
      devices,
    });
  });

  test("a network or a group stands for all its hosts", async () => {
    expect(await check("staff hq http")).toMatchObject({ code: 0 });
    expect((await check("laptop hq ssh")).stdout).toMatch(/--from laptop --to hq --ports tcp\/22;.* stands for hq/);
    await change("rules add --name shell --from laptop --to 10.1.0.153 --ports ssh");
    expect(await check("laptop hq ssh")).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/some addresses:\n.*10\.1\.0\.153\/32: allowed.*\n.*the rest of hq: not allowed/),
    });
    await change("rules delete shell --yes");
    expect((await trace("hq laptop ssh")).stdout).toMatch(/^10\.1\.0\.153 → /);
    expect((await trace("laptop hq http")).stderr).toContain("10.1.0.153 stands for the network hq");
    const working = office.dataplane.trace;
    office.dataplane.trace = { hops: [{ name: "service", status: "failing", text: "no rule" }] };
    const { stdout } = await trace("laptop hq ssh");
    office.dataplane.trace = working;
    expect(stdout).toContain("--from laptop --to hq");
  });

  test("an unknown name is not mistaken for a refusal", async () => {
    expect(await check(`nobody ${SERVER} icmp`)).toMatchObject({ code: 2, stderr: expect.stringContaining("nobody") });
    expect((await trace(`nobody ${SERVER}`)).stderr).toContain('no peer or device "nobody"');
    expect(await trace(`laptop nobody:80`)).toMatchObject({ code: 2 });
  });

  test("a trace to an absent device names it, unless the device has just answered", async () => {
    expect(await trace(`${SERVER} laptop:22`)).toMatchObject({ code: 0 });
    const working = office.dataplane.trace;
    office.dataplane.trace = { hops: [{ name: "destination", status: "failing", text: "is the host up?" }] };
    const { stdout } = await trace(`${SERVER} laptop:22`);
    office.dataplane.trace = working;
    expect(stdout).toMatch(/✗ destination +laptop has never connected/);
  });

  test("a gateway claims only what it has observed", async () => {
    gatewaySaw({ since: ago(0) });
    expect(await stateOf("laptop")).toMatchObject({ code: "not_seen", text: expect.not.stringContaining("never") });
    const recently = ago(10_000);
    gatewaySaw({ since: ago(0), remembered: recently });
    expect(await stateOf("laptop")).toMatchObject({ code: "disconnected", facts: { handshake_at: recently } });
    gatewaySaw({ since: ago(HOUR_MS), present: ago(HOUR_MS / 2) });
    expect(await stateOf("laptop")).toMatchObject({ code: "disconnected" });
    gatewaySaw({ since: ago(HOUR_MS), present: recently });
    expect(await trace(`laptop ${SERVER} tcp/80`)).toMatchObject({
      code: 0,
      stdout: expect.stringContaining("laptop is connected"),
    });
  });

  test("devices list shows the same state", async () => {
    expect(await office.founder.ok("devices list")).toMatch(/^laptop .* never /m);
    gatewaySaw({ since: ago(0), remembered: ago(2.5 * HOUR_MS) });
    expect(await office.founder.ok("devices list")).toMatch(/^laptop .* 2 h ago /m);
  });

  test("a destination that the device's file does not route is named", async () => {
    gatewaySaw({ since: ago(HOUR_MS), present: ago(0) });
    await change("networks add 172.20.0.0/24 --peer peer-0 --name annex");
    await change("access allow --from staff --to annex");
    const warning = "but the file that laptop was given has no route to 172.20.0.5";
    expect((await check("laptop 172.20.0.5 icmp")).stdout).toContain(warning);
    expect((await trace("laptop 172.20.0.5")).stdout).toMatch(new RegExp(`\\? entry .*${warning}`));
    expect((await check(`laptop ${SERVER} tcp/80`)).stdout).not.toContain("file");
  });

  test("an edit does not restart the observation, and a new key does", async () => {
    const restartedAt = ago(0);
    await change("devices update laptop --group staff,sales");
    expect(await stateOf("laptop")).toMatchObject({ code: "never_connected" });
    gatewaySaw({ since: restartedAt });
    expect(await stateOf("laptop")).toMatchObject({ code: "not_seen" });
    gatewaySaw({ since: restartedAt, remembered: ago(HOUR_MS) });
    laptop = await change("devices update laptop --new-key");
    expect(await stateOf("laptop")).toMatchObject({ code: "never_connected" });
  });

  test("a device keeps its key, its rules and its expiry through a suspension and a rename", async () => {
    const { expires_at } = await change("devices update laptop --expires 30d");
    await change("devices suspend laptop");
    const suspended = { code: 1, stdout: expect.stringContaining("laptop is suspended") };
    expect(await check(`laptop ${SERVER} tcp/80`)).toMatchObject(suspended);
    for (const list of ["devices list", "status"])
      expect(await office.founder.ok(list)).toMatch(/^laptop .*suspended/m);
    await change("devices update laptop --name notebook");
    await change("devices resume notebook");
    expect(await check(`${SERVER} notebook tcp/22`)).toMatchObject({ code: 0 });
    const { address, public_key } = laptop;
    expect(await change("devices update notebook --name laptop")).toMatchObject({ address, public_key, expires_at });
    expect((await office.founder.run("devices update laptop --name hq")).code).toBe(1);
    expect((await office.founder.run("devices resume laptop")).stderr).toContain("is not suspended");
  });

  test("an expired device is named at either end, with no advice about rules or networks", async () => {
    const { peer_id } = office.cluster.at(0).made;
    const { address, public_key } = laptop;
    const expires_at = ago(1_000);
    await office.client.putDevice("laptop", {
      peer_id,
      public_key,
      address,
      groups: ["staff"],
      network: "10.9.0.0/24",
      expires_at,
    });
    await office.cluster.settle();
    for (const end of ["laptop", address, "10.9.0.7"])
      for (const ends of [`${end} ${SERVER} tcp/80`, `${SERVER} ${end} tcp/22`])
        for (const { code, stdout } of [await check(ends), await trace(ends)]) {
          expect([code, stdout]).toEqual([1, expect.stringContaining("laptop expired at")]);
          expect(stdout).not.toMatch(/networks add|access allow/);
        }
  });

  test("an export keeps an expired device and its rules, and restores them", async () => {
    const file = office.at("export.yaml");
    await office.founder.ok(`compose export --out ${file}`);
    expect(await office.founder.run(`compose diff ${file}`)).toEqual({
      code: 0,
      stdout: expect.any(String),
      stderr: "",
    });
    await change("access delete hq-to-laptop --yes");
    expect(await office.founder.ok(`compose apply ${file} --yes --undo all`)).not.toMatch(/opens/i);
    expect((await office.client.allRules()).map(({ name }) => name)).toContain("hq-to-laptop");
    expect(await office.client.getDevice("laptop")).toMatchObject({ is_expired: true });
  });

  test("a gateway that cannot be asked is named", async () => {
    await change("devices update laptop --expires never");
    await office.agent.agent.stop();
    await expect
      .poll(() => stateOf("laptop"), { timeout: 60_000 })
      .toMatchObject({ code: "unknown", facts: { gateway: "peer-0", cause: "gateway_down" } });
  });
});
