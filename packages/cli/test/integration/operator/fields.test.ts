/** No way of editing a policy resource loses a field. A field that a schema gains must be added to `populated`. */
import {
  deviceInputSchema,
  deviceSettingsSchema,
  domainInputSchema,
  inputOfDevice,
  inputOfNetwork,
  inputOfRule,
  networkInputSchema,
  type PeerId,
  ruleInputSchema,
  serverInputSchema,
  valueOfDomain,
  valueOfServer,
} from "@arctic/client";
import { createDeviceKeys } from "@arctic/client/internal";
import { DEFAULTS_FIELDS, fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { reportWith } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";

const { public_key } = createDeviceKeys();

/** No field has its default value. */
const populated = (gateway: PeerId) => ({
  network: {
    cidr: "192.168.7.0/24",
    as: "10.7.0.0/24",
    peer_ids: [gateway],
    groups: ["shops"],
    masquerade: true,
    description: "Shop in Lyon, $FLOOR 2",
  },
  // A gateway's own address can be neither mapped nor masqueraded, so it needs a second network.
  host: {
    cidr: "10.6.0.1/32",
    peer_ids: [gateway],
    groups: ["hosts"],
    masquerade: false,
    own_address: true,
    own_prefix_length: 24,
  },
  device: {
    peer_id: gateway,
    public_key,
    address: "10.213.0.9",
    network: "10.8.0.0/24",
    more_networks: ["10.9.0.0/24"],
    refused_ipv6: ["fd00:9::2/128"],
    keepalive_s: 25,
    groups: ["staff"],
    expires_at: "2099-01-01T00:00:00.000Z",
    routes: ["10.1.0.0/24"],
    dns: ["10.1.0.53"],
    search_domains: ["example.com"],
    endpoint: "vpn.example.com:51830",
    mtu: 1300,
    description: "never",
  },
  rule: {
    from: ["staff"],
    to: ["shop"],
    except: ["10.7.0.128/25"],
    ports: ["tcp/443"],
    proxy: false,
    opens_gateways: true,
    expires_at: "2098-01-01T00:00:00.000Z",
    description: "<b>Tills</b>\n\u001b[31m#4711",
  },
  server: { addresses: ["10.7.0.10", "10.1.0.10"], aliases: ["*.stock.example.org"], description: "Stock" },
  domain: { to: ["stock", "10.1.0.5"], reverse: true, description: "Active Directory" },
  defaults: {
    routes: ["10.0.0.0/8"],
    dns: ["10.1.0.54"],
    search_domains: ["example.org"],
    endpoint: "gate.example.com:51830",
    mtu: 1400,
  },
});

let office: Office;
let full: ReturnType<typeof populated>;
beforeAll(async () => {
  office = await startOffice(1);
  full = populated(office.cluster.at(0).made.peer_id);
  office.dataplanes[0]?.restart(reportWith(["10.1.0.1/24"]));
  await vi.waitFor(() => office.client.putNetwork("own", full.host), { timeout: 60_000, interval: 200 });
});
afterAll(() => office.remove());
beforeEach(() => write(full));

async function write({ network, host, device, rule, server, domain, defaults }: typeof full): Promise<void> {
  const client = office.clientFor("dashboard");
  await client.putNetwork("shop", network);
  await client.putNetwork("own", host);
  await client.putDevice("router", device, { reinstate: true });
  await client.putRule("till", rule);
  await client.putServer("stock", server);
  await client.putDomain("corp.example", domain);
  await client.putDeviceDefaults(defaults);
}

async function read() {
  const { client } = office;
  const named = <T extends { name: string }>(all: T[], name: string) => all.find((one) => one.name === name) as T;
  return {
    network: named(await client.allNetworks(), "shop"),
    host: named(await client.allNetworks(), "own"),
    device: named(await client.allDevices(), "router"),
    rule: named(await client.allRules(), "till"),
    server: await client.getServer("stock"),
    domain: await client.getDomain("corp.example"),
    defaults: await client.getDeviceDefaults(),
  };
}

/** Removes every optional field, so that a later step has to bring all of them back. */
async function strip(): Promise<void> {
  const client = office.clientFor("dashboard");
  await client.deleteRule("till");
  await client.putDomain("corp.example", { to: ["10.1.0.6"] });
  await client.putServer("stock", { addresses: ["10.1.0.11"] });
  await client.putNetwork("shop", { cidr: full.network.cidr, peer_ids: full.network.peer_ids });
  await client.putNetwork("own", { cidr: full.host.cidr, peer_ids: full.host.peer_ids });
  await client.putDevice("router", { peer_id: full.device.peer_id, public_key, address: "10.213.0.10" });
  await client.putDeviceDefaults({});
}

test("the populated resources have every field of their schemas and tables", async () => {
  const { name: _, ...network } = networkInputSchema.shape;
  const schemas = {
    network,
    device: deviceInputSchema.shape,
    rule: ruleInputSchema.shape,
    server: serverInputSchema.shape,
    domain: domainInputSchema.shape,
  };
  const keysOf = (types: object) => Object.entries(types).map(([type, fields]) => [type, Object.keys(fields).sort()]);
  const { host, ...others } = full;
  const all = { ...others, network: { ...full.network, ...host } };
  expect(keysOf(all)).toEqual(keysOf({ ...schemas, defaults: deviceSettingsSchema.shape }));
  expect(keysOf(all)).toEqual(keysOf({ ...POLICY_FIELDS, defaults: DEFAULTS_FIELDS }));
  expect(await read()).toMatchObject(full);
});

test("an update by the CLI keeps the other fields", async () => {
  await office.founder.ok("networks update shop --group outlets");
  await office.founder.ok("networks update own --group gateways");
  await office.founder.ok("devices update router --mtu 1290");
  await office.founder.ok("access update till --ports tcp/80");
  await office.founder.ok("names update stock 10.1.0.12");
  await office.founder.ok("names forward corp.example --to stock");
  await office.founder.ok("devices defaults --mtu 1390");
  expect(await read()).toMatchObject({
    server: { ...full.server, addresses: ["10.1.0.12"] },
    domain: { ...full.domain, to: ["stock"] },
    network: { ...full.network, groups: ["outlets"] },
    host: { ...full.host, groups: ["gateways"] },
    device: { ...full.device, mtu: 1290 },
    rule: { ...full.rule, ports: ["tcp/80"] },
    defaults: { ...full.defaults, mtu: 1390 },
  });
});

test("an export brings every field back", async () => {
  const file = office.at("cluster.yaml");
  await office.founder.ok(`compose export --out ${file}`);
  await office.founder.ok(`compose diff ${file}`);
  await strip();
  await office.founder.ok(`compose apply ${file} --yes --undo all`);
  expect(await read()).toMatchObject(full);
});

test("a rollback brings every field back", async () => {
  await strip();
  const { changes } = await office.client.getHistory();
  const deletion = changes.find(({ type, after }) => type === "rule" && after === undefined);
  await office.founder.ok(`rollback ${deletion?.id} --yes`);
  expect(await read()).toMatchObject(full);
});

test("the client's inputs and the base values of the dashboard's forms have every field", async () => {
  const { network, host, device, rule, server, domain, defaults } = await read();
  const inputs = {
    network: inputOfNetwork(network),
    host: inputOfNetwork(host),
    device: inputOfDevice(device),
    rule: inputOfRule(rule),
    server: valueOfServer(server),
    domain: valueOfDomain(domain),
  };
  expect({ ...inputs, defaults: full.defaults }).toEqual(full);
  expect({
    network: fieldsOf(POLICY_FIELDS.network, network),
    host: fieldsOf(POLICY_FIELDS.network, host),
    device: fieldsOf(POLICY_FIELDS.device, device),
    rule: fieldsOf(POLICY_FIELDS.rule, rule),
    server: fieldsOf(POLICY_FIELDS.server, server),
    domain: fieldsOf(POLICY_FIELDS.domain, domain),
    defaults: fieldsOf(DEFAULTS_FIELDS, defaults),
  }).toEqual(full);
});

test("a description is a note of its record, stays one line of text, and can be removed", async () => {
  const { founder } = office;
  expect(await founder.ok("access list")).toContain("<b>Tills</b> \ufffd[31m#4711");
  expect((await founder.run(`access update till --description ${"x".repeat(201)}`)).code).toBe(2);
  await expect(office.client.putRule("till", { ...full.rule, description: "\ud800" })).rejects.toThrow("surrogate");
  for (const item of ["networks update shop", "devices update router", "access update till"])
    await founder.ok(`${item} --description=`);
  const { network, device, rule } = await read();
  expect([network, device, rule].map(({ description }) => description)).toEqual([undefined, undefined, undefined]);
});

test("only an explicit never removes a rule's expiry, and the removal grants access", async () => {
  const { founder, client } = office;
  const { expires_at, ...unaware } = full.rule;
  const expiry = async () => (await read()).rule.expires_at;
  await expect(client.putRule("till", unaware)).rejects.toMatchObject({ status: 409, code: "CONFLICT" });
  await founder.ok("access update till --expires never");
  expect(await expiry()).toBeUndefined();
  const file = office.at("unlimited.yaml");
  await founder.ok(`compose export --out ${file}`);
  await founder.ok("access update till --expires 8h");
  const { stdout, stderr } = await founder.run("rollback --yes");
  expect(stdout + stderr).toContain("grants access");
  expect(await expiry()).toBeUndefined();
  await client.putRule("till", full.rule);
  await founder.ok(`compose apply ${file} --yes --undo all`);
  expect(await expiry()).toBeUndefined();
});

test("a rule allows nothing once it has expired, and the check and the list say so", async () => {
  const { founder, client } = office;
  const check = async () => (await founder.run("access check router 10.1.0.5 tcp/22")).stdout;
  await founder.ok("access allow --name repair --from router --to hq --ports ssh --expires 2097-01-01T00:00:00Z");
  expect(await check()).toContain("the rule repair expires at 2097-01-01T00:00:00Z");
  const soon = new Date(Date.now() + 1_500).toISOString();
  await client.putRule("repair", { from: ["router"], to: ["hq"], ports: ["tcp/22"], expires_at: soon });
  await expect.poll(check, { timeout: 30_000 }).toMatch(/^not allowed: .*the rule repair expired at/);
  expect(await founder.ok("access list")).toMatch(/repair .* expired/);
});
