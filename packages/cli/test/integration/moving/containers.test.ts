import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { reportWith } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { afterAll, beforeAll, expect, test, vi } from "vitest";

vi.setConfig({ testTimeout: 120_000 });

const PATIENT = { timeout: 30_000 };
/** The first two gateways have Docker's default subnet, and the last two have Podman's. */
const BRIDGES = [
  { docker0: "172.17.0.1/16", wifi0: "192.168.9.1/24" },
  { docker0: "172.17.0.1/16", podman0: "10.88.0.1/16" },
  { podman0: "10.88.0.1/16", virbr0: "192.168.122.1/24" },
];
let office: Office;

async function check(words: string): Promise<string> {
  const { code, stdout, stderr } = await office.founder.run(`access check ${words}`);
  return `${code} ${stdout}${stderr}`;
}

beforeAll(async () => {
  office = await startOffice(3, 3);
  for (const [at, bridges] of BRIDGES.entries()) {
    const links = Object.entries({ lan0: `10.${at + 1}.0.1/24`, ...bridges }).map(([name, cidr]) => ({
      name,
      is_uplink: false,
      addresses: [cidr],
    }));
    Object.assign(office.dataplanes[at] ?? {}, { report: reportWith([], { links }) });
  }
  for (const line of [
    "networks add 10.2.0.0/24 --peer peer-1 --name north",
    "networks add 10.3.0.0/24 --peer peer-2 --name south",
    "devices add laptop --peer peer-0",
    "names add wiki 10.2.0.9",
    "access allow --name ssh --from hq,south --to north,laptop --ports tcp/22",
  ])
    await vi.waitFor(() => office.founder.ok(line), PATIENT);
  await vi.waitUntil(async () => (await check("10.88.0.2 10.1.0.9 tcp/22")).includes("ambiguous"), PATIENT);
  await vi.waitUntil(async () => (await check("172.17.0.2 10.2.0.9 tcp/22")).includes("of peer-0"), PATIENT);
});
afterAll(() => office.remove());

test.each([
  ["172.17.0.2 10.2.0.9 tcp/22", /^0 allowed by the rule ssh; .* container of peer-0, .* from 10\.1\.0\.1$/m],
  ["172.17.0.2 10.2.0.9 tcp/23", /^1 not allowed: at peer-0, no access rule lets 10\.1\.0\.1 /],
  ["172.17.0.2 laptop tcp/22", /^0 allowed by the rule ssh/],
  ["172.17.0.2 laptop tcp/23", /^1 not allowed/],
  ["172.17.0.2 10.1.0.9 tcp/22", /^0 not filtered .* connected to peer-0/],
  ["172.17.0.2 198.51.100.7 tcp/22", /^0 not filtered .* connected to peer-0/],
  ["172.17.0.2 198.19.0.53 udp/53", /^0 allowed without a rule: the resolver of peer-0/],
  ["192.168.122.2 10.2.0.9 tcp/22", /^0 allowed by the rule ssh; .* container of peer-2/],
  ["10.88.0.2 10.2.0.9 tcp/22", /^1 ambiguous: the containers of peer-1, peer-2 /],
  ["192.168.9.2 10.2.0.9 tcp/22", /^1 not allowed: 192\.168\.9\.2 is in no network/],
])("access check %s", async (words, verdict) => expect(await check(words)).toMatch(verdict));

test("a container calls an imported client from the old server's address", async () => {
  const { client, founder } = office;
  const peer_ids = (await client.listPeers()).peers.filter(({ name }) => name === "peer-0").map(({ id }) => id);
  await client.putNetwork("old-server", { cidr: "10.8.0.1/32", peer_ids, own_address: true, own_prefix_length: 24 });
  await founder.ok("devices add imported --peer peer-0 --address 10.8.0.2");
  await founder.ok("access allow --name old --from hq,old-server --to imported");
  await expect.poll(() => check("172.17.0.2 imported tcp/22"), PATIENT).toMatch(/^0 allowed .* from 10\.8\.0\.1;/);
});

test("--peer chooses among the gateways that have the container's subnet", async () => {
  await expect
    .poll(() => check("10.88.0.2 10.2.0.9 tcp/22 --peer peer-2"), PATIENT)
    .toMatch(/^0 allowed by the rule ssh; .* container of peer-2/);
});
