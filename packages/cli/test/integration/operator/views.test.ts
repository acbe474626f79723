import { ApiError, type Client } from "@arctic/client";
import { createDeviceKeys } from "@arctic/client/internal";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { readAccessMatrix, readOverview } from "../../../src/diagnosis/read-states.ts";

const PATIENT = { timeout: 60_000 };
let office: Office;

beforeAll(async () => {
  office = await startOffice(2);
  const { client, cluster } = office;
  const [hq, lab] = [0, 1].map((index) => cluster.at(index).made.peer_id);
  if (hq === undefined || lab === undefined) throw new Error("the office has two peers");
  await client.putNetwork("lab", { cidr: "10.2.0.0/24", peer_ids: [lab] });
  await client.putDevice("laptop", { peer_id: hq, groups: ["staff"], public_key: createDeviceKeys().public_key });
  await client.putRule("web", { from: ["staff", "lab"], to: ["hq"], ports: ["tcp/443"] });
  await client.createService({
    name: "old",
    follows_rules: false,
    target_peer_id: lab,
    routes: [{ priority: 0, dest_cidr: "10.2.0.0/24" }],
  });
  await cluster.settle();
});
afterAll(() => office.remove());

/** Wraps the client so that the agent's states appear too large to be relayed. */
function withoutStates(client: Client): Client {
  const tooLarge = () => Promise.reject(new ApiError("", 413, "TOO_LARGE", "the reply is too large"));
  return { ...client, getOverview: tooLarge, getAccessMatrix: tooLarge };
}

/** Compares two answers as JSON. Round-trip times change constantly, and only `access check` adds a device's state. */
async function expectSame(read: (client: Client) => Promise<object>): Promise<void> {
  const plain = (value: object) =>
    JSON.parse(JSON.stringify(value, (key, one) => (key === "rtt_ms" ? undefined : one)).replace(/; also, [^"]*/g, ""));
  const compare = async () => {
    expect(plain(await read(withoutStates(office.client)))).toEqual(plain(await read(office.client)));
    return true;
  };
  await expect.poll(compare, PATIENT).toBe(true);
}

test("the CLI shows the same states and the same matrix if they are too large to be relayed", async () => {
  expect((await readOverview(office.client)).problems).not.toEqual([]);
  await expectSame(readOverview);
  await expectSame((client) => readAccessMatrix(client, {}));
  await expectSame((client) => readAccessMatrix(client, { from: "LAP", limit: 1 }));
});

test("the matrix marks a cell that the gateways refuse, with the reason of access check", async () => {
  const { cells } = await office.founder.json("access matrix --to hq --peer peer-1");
  const { reason } = await office.founder
    .run("access check 10.2.0.153 10.1.0.153 tcp/443 --json")
    .then(({ stdout }) => JSON.parse(stdout));
  expect(cells).toMatchObject([
    { from: "lab", to: "hq", state: "refused", rules: ["web"], refusal: expect.stringContaining(reason) },
    { from: "staff", to: "hq", state: "part", text: "tcp/443" },
  ]);
  expect(await office.founder.ok("access matrix --from laptop")).toMatch(/^staff +hq +tcp\/443 +web/m);
});

test("an address selects the rules for that host, and a search without a match is not a denial", async () => {
  const { client, founder } = office;
  await client.putRule("shell", { from: ["laptop"], to: ["10.1.0.5/32"], ports: ["tcp/22"] });
  const cellsTo = async (to: string) => (await client.getAccessMatrix({ from: "laptop", to })).cells;
  expect((await cellsTo("10.1.0.5"))[0]).toMatchObject({ to: "hq", text: "tcp/443; tcp/22 to 10.1.0.5" });
  expect((await cellsTo("10.1.0.50"))[0]).toMatchObject({ to: "hq", rules: ["web"] });
  expect(await cellsTo("10.1.0.0")).toEqual(await cellsTo("hq"));
  expect(await founder.ok("access matrix --from 10.1.0.7 --to 10.2.0.9")).toMatch(/^hq +lab +all ports +old/m);
  for (const search of ["--to 10.99.0.1", "--from nobody"])
    expect(await founder.ok(`access matrix ${search}`)).toContain(`named server for ${search}`);
  await client.deleteRule("shell");
});

test("the overview and the matrix leave out what a login may not read", async () => {
  const narrow = await office.colleague("narrow", "--scopes peers.read");
  const overview = await narrow.json("status");
  expect(overview).toMatchObject({ not_checked: ["devices", "networks", "rules", "services"] });
  expect(JSON.stringify(overview)).not.toMatch(/\b(lab|laptop|web|old)\b/);
  expect((await narrow.run("access matrix")).code).toBe(5);
  const withoutServices = await office.colleague("rules", "--scopes peers.read,access.read");
  expect(await office.founder.ok("access matrix")).toMatch(/^hq +lab +all ports +old/m);
  expect(await withoutServices.ok("access matrix")).not.toMatch(/^hq +lab/m);
});

test("each change of a service says what it opens or closes, and access list shows the rest", async () => {
  const said = async (line: string) => {
    const { code, stdout, stderr } = await office.founder.run(line);
    expect(code, stderr).toBe(0);
    return stdout + stderr;
  };
  const path = /hq \(.*\) → lab \(10\.2\.0\.0\/25\): all ports, by the service slow/.source;
  const creation = "services create --name slow --source-peer peer-0 --target-peer peer-1 --dest-cidr 10.2.0.0/25";
  expect(await said(`${creation} --no-follow-rules --dry-run`)).toMatch(new RegExp(`This opens ${path}`));
  expect(await said("access list")).not.toContain("slow");
  expect(await said(creation)).not.toMatch(new RegExp(path));
  expect(await said("services update slow --no-follow-rules")).toMatch(new RegExp(`This opens ${path}`));
  expect(await said("access list")).toMatch(new RegExp(path));
  expect(await said("services delete slow --yes")).toMatch(new RegExp(`This closes ${path}`));
});
