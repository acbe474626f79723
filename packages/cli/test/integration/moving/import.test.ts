import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { afterAll, beforeAll, expect, test, vi } from "vitest";

vi.setConfig({ testTimeout: 120_000 });

const PATIENT = { timeout: 30_000 };
const key = (seed: number, encoding: BufferEncoding = "base64") => Buffer.alloc(32, seed).toString(encoding);
const SERVER = `[Interface]
PrivateKey = ${key(1)}
Address = 10.8.0.1/24
ListenPort = 51820
PostUp = echo hook-secret

# Anna's Phone
[Peer]
PublicKey = ${key(2)}
PresharedKey = ${key(3)}
AllowedIPs = 10.8.0.2/32, fd00::2/128

# hq
[Peer]
PublicKey = ${key(4)}
AllowedIPs = 10.20.0.0/24, 10.8.0.3/24, 10.21.0.0/24
#[disabled] ### begin ben ###
#[disabled] [Peer]
#[disabled] PublicKey = ${key(5)}
#[disabled] AllowedIPs = 10.8.0.4/32
`;
let office: Office;

async function imported(text: string, flags = "") {
  writeFileSync(office.at("input"), text);
  const { code, stdout, stderr } = await office.founder.run(
    `devices import ${office.at("input")} --url https://${office.agent.address()} ${flags}`.trim(),
  );
  return { isDone: code === 0, said: stdout + stderr };
}
const refusal = (text: string) => ({ isDone: false, said: expect.stringContaining(text) });
const names = async () => (await office.client.allDevices()).map(({ name }) => name);

beforeAll(async () => {
  office = await startOffice(3, 3);
  await vi.waitFor(() => office.founder.ok("devices add probe --peer peer-0"), PATIENT);
});
afterAll(() => office.remove());

test("a refusal and a dry run change nothing", async () => {
  const { dataplane } = office;
  const { deviceKey, deviceReport } = dataplane;
  expect(await imported(SERVER)).toEqual(refusal("under another key"));
  await office.client.deleteDevice("probe");
  expect(await imported(SERVER.replace("10.8.0.4", "10.1.0.4"))).toEqual(refusal("overlaps the network hq"));
  expect(await imported(SERVER.replace("10.8.0.4", "10.8.0.2"))).toEqual(refusal("line 18"));
  expect(await imported(SERVER.replace("51820", "51840"))).toEqual(refusal("the port of this gateway's tunnel"));
  for (const [text, said] of [
    [SERVER.replace("10.8.0.2/32, ", ""), "it has no IPv4 address, so it needs a new one"],
    [SERVER.replace("10.21.0.0/24", "224.0.0.0/4"), "224.0.0.0/4 behind hq-2: Arctic carries no multicast"],
  ] as const)
    expect(await imported(text, "--dry-run")).toEqual({ isDone: true, said: expect.stringContaining(said) });
  expect(await imported(SERVER.replace("51820", "53"))).toEqual(refusal("the port of this gateway's DNS resolver"));
  dataplane.deviceReport = { ...deviceReport, is_port_taken: true };
  expect(await imported(SERVER)).toEqual(refusal("UDP port 51820"));
  expect(await imported(SERVER, "--dry-run")).toEqual({
    isDone: true,
    said: expect.stringContaining("PostUp (line 5)"),
  });
  dataplane.deviceReport = { ...deviceReport };
  expect([await names(), dataplane.deviceKey]).toEqual([[], deviceKey]);
});

test("the gateway takes the keys, the port and the clients, and the printed rules work", async () => {
  const { said } = await imported(SERVER);
  expect(await office.client.allDevices(), said).toMatchObject([
    { name: "anna-s-phone", address: "10.8.0.2", description: "Anna's Phone" },
    { name: "ben", suspension: {} },
    { name: "hq-2", address: "10.8.0.3", network: "10.20.0.0/24", more_networks: ["10.21.0.0/24"] },
  ]);
  await expect
    .poll(() => office.dataplane, PATIENT)
    .toMatchObject({
      deviceKey: key(1, "base64url"),
      presharedKeys: { [key(2, "base64url")]: key(3, "base64url") },
      plan: { access: { matches: [], devices: { port: 51_820 } } },
    });
  for (const [, command = ""] of said.matchAll(/^ {2}arctic (.*)/gm)) await office.founder.ok(command);
  await office.founder.ok("access check 10.21.0.5 10.1.0.9 ssh");
  const exported = await office.founder.ok("compose export");
  const shown = JSON.stringify([said, exported, office.dataplane.plan, await office.founder.json("history")]);
  for (const secret of [key(1, "base64url"), key(3, "base64url"), "hook-secret"]) expect(shown).not.toContain(secret);
  writeFileSync(office.at("export.yaml"), exported);
  await office.founder.ok(`compose diff ${office.at("export.yaml")}`);
});

test("a repeated import changes nothing, and revives no deleted device", async () => {
  await office.client.deleteDevice("hq-2");
  const { revision } = await office.client.getAccess();
  expect((await imported(SERVER)).said).toMatch(/Nothing was changed.*its key was revoked/s);
  expect((await office.client.getAccess()).revision).toBe(revision);
  await imported(SERVER, "--reinstate");
  expect(await names()).toContain("hq-2");
});

test("only a failover partner gets the secrets, and follows their changes", async () => {
  const [, partner, other] = office.dataplanes;
  await office.founder.ok("devices failover peer-0,peer-1");
  await expect.poll(() => partner?.plan?.access?.devices?.port, PATIENT).toBe(51_820);
  await imported(SERVER.replace(key(3), key(9)));
  await expect.poll(() => partner?.presharedKeys, PATIENT).toEqual({ [key(2, "base64url")]: key(9, "base64url") });
  expect(other?.presharedKeys).toBeUndefined();
  await office.founder.ok("devices failover --remove peer-1 --yes");
  await expect.poll(() => partner?.presharedKeys, PATIENT).toBeUndefined();
});

test("a list adds all its devices or none, and a second run completes a lost file", async () => {
  const flags = `--out ${office.at("files")} --group staff`;
  const path = office.at("files/dora.conf");
  expect(await imported("name;expires\ncarl;30d\ndora;soon", flags)).toEqual(refusal("line 3"));
  expect(existsSync(office.at("files"))).toBe(false);
  const list = "\ufeffStaff;\r\n\r\nName;Groups\r\nCarl;sales,it\r\n;\r\ndora";
  expect(await imported(list, flags)).toMatchObject({ isDone: true });
  expect(await office.client.getDevice("carl")).toMatchObject({
    groups: ["sales", "it"],
    file_status: { state: "current" },
  });
  const file = readFileSync(path, "utf8");
  expect([statSync(path).mode & 0o777, file]).toEqual([0o600, expect.stringContaining(":51820")]);
  writeFileSync(path, file.slice(0, file.indexOf("Address")));
  await imported(list, flags);
  expect(readFileSync(path, "utf8")).toBe(file);

  await office.client.deleteDevice("dora");
  await office.founder.ok("devices update carl --name carlo --yes");
  await office.client.deleteDevice("carlo");
  rmSync(path);
  expect((await imported(list, flags)).said).toContain("they were deleted or renamed: carl, dora");
  expect(await names()).not.toContain("dora");
});

test("a gateway that has got the clients from another gateway imports their server", async () => {
  const { client, cluster, founder } = office;
  await founder.ok("devices update anna-s-phone --peer peer-2 --yes");
  const heir = cluster.at(2);
  await expect.poll(async () => (await heir.client.getDevice("anna-s-phone")).peer_id).toBe(heir.made.peer_id);
  const { public_key } = await client.getDevice("anna-s-phone");
  const server = { private_key: key(1, "base64url"), port: 51_820 };
  await expect(heir.client.putImportedServer({ ...server, preshared_keys: {} })).rejects.toThrow("under another key");
  await heir.client.putImportedServer({ ...server, preshared_keys: { [public_key]: null } });
});
