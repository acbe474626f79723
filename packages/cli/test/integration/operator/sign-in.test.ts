/** An operator manages people and their enrolled devices. The tests share one cluster, and build on each other. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createDeviceKeys } from "@arctic/client/internal";
import type { PeerId } from "@arctic/core";
import { ENROLMENTS, enrolledNameOf, personIdOf } from "@arctic/core/internal";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { CLIENT, startIdentityProvider } from "@arctic/testkit/sign-in/identity-provider.ts";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { LocalPeer } from "../../../../agent/src/peer/local-peer.ts";

const provider = await startIdentityProvider({ redirectUris: ["https://vpn.example/callback"] });
const ISSUER = provider.issuer;
const [ANNA, BEN, OTHER_BEN] = ["anna", "ben", "ben2"].map((sub) => personIdOf(ISSUER, sub)) as [
  string,
  string,
  string,
];
const LAPTOP = enrolledNameOf(ANNA, "laptop");
const PHONE = enrolledNameOf(BEN, "phone");
const keys = [createDeviceKeys(), createDeviceKeys()].map(({ public_key }) => public_key);

let office: Office;
let gateway: PeerId;
let gatewayPeer: LocalPeer | undefined;
beforeAll(async () => {
  const starts = vi.spyOn(LocalPeer.prototype, "start");
  office = await startOffice(2, 2);
  gateway = office.cluster.at(1).made.peer_id;
  gatewayPeer = (starts.mock.contexts as LocalPeer[]).findLast(({ identity }) => identity.peerId === gateway);
});
afterAll(async () => {
  await office.remove();
  await provider.stop();
});

/** Returns all that a command prints. */
async function said(line: string, code = 0): Promise<string> {
  const result = await office.founder.run(line);
  expect(result.code, `${line}: ${result.stderr}`).toBe(code);
  return result.stdout + result.stderr;
}

const terms = (more: object = {}) => ({
  issuer: ISSUER,
  client_id: "arctic",
  gateways: [{ peer_id: gateway, url: "https://vpn.example/" }],
  groups: [{ group: "staff" }, { group: "finance", claim: "groups", value: "Finance" }],
  ...more,
});

/** Writes the gateway's record itself, so that a test can choose addresses and leases. */
async function publish(groups: string[], leaseSeconds: number): Promise<void> {
  const now = Math.floor(Date.now() / 1000);
  const device = (label: string, at: number) => [
    { label, public_key: keys[at] as string, address: `10.213.0.${at + 1}`, enrolled_at: 1_700_000_000 },
  ];
  const people = [
    { id: ANNA, name: "Anna", groups, until: now + leaseSeconds, devices: device("laptop", 0) },
    { id: BEN, name: "Ben", groups: ["staff"], until: now + 3600, devices: device("phone", 1) },
    { id: OTHER_BEN, name: "ben", groups: [], until: now + 3600, devices: [] },
  ];
  gatewayPeer?.write(ENROLMENTS, "191", { issuer: ISSUER, people, files: [] });
  const lease = async () => (await office.client.allPeople()).find(({ id }) => id === ANNA)?.leases[0];
  await expect.poll(lease).toMatchObject({ groups, is_active: leaseSeconds > 0 });
}

const FIRST = `sign-in setup --issuer ${ISSUER} --client-id arctic --peer peer-1 --page-url https://vpn.example/ --group staff=* --group finance=Finance`;

test.each([
  ["sign-in setup --client-id arctic", 2, "needs --issuer, --peer, --page-url, --group"],
  [FIRST, 2, "Add --client-secret-file"],
  [`${FIRST} --lasts 12`, 2, "not a duration"],
  [`${FIRST} --group sales=`, 2, "is empty"],
  [`${FIRST} --group guests`, 2, "'guests=*' for every account"],
  [`${FIRST} --group hq=*`, 1, "has the name of the network hq"],
  [FIRST.replace("https://vpn", "http://vpn"), 2, "--page-url needs https://"],
  [FIRST.replace(ISSUER, `${ISSUER}/`), 1, "peer-1 cannot use the issuer"],
])("a wrong set-up changes nothing (%#)", async (line, code, text) => {
  expect(await said(line, code)).toContain(text);
  expect((await office.client.getSignIn()).delegation).toBeUndefined();
});

test("the delegation takes the device range, and rules may name its empty groups", async () => {
  expect(await said("people list")).toContain("Nobody can sign in");
  await said("access allow --name web --from staff --to hq --ports https", 1);
  writeFileSync(office.at("secret"), `${CLIENT.secret}\n`);
  const setUp = await said(`${FIRST} --client-secret-file ${office.at("secret")}`);
  expect(setUp).toContain("Register this redirect address at the provider:\n  https://vpn.example/callback");
  expect(setUp).toContain("arctic access allow --from staff");
  expect((await office.client.getSignIn()).delegation).toMatchObject({
    scopes: ["openid", "profile", "email", "groups", "offline_access"],
    groups: terms().groups,
    range: "10.213.0.0/16",
    gateways: [{ url: "https://vpn.example" }],
    devices_per_person: 3,
  });
  expect(await said("access allow --name web --from staff --to hq --ports https")).not.toContain("Warning");
  expect(await said("networks update hq --cidr 10.1.0.0/25")).toContain("closes people in staff → hq");
  const { cells, rows } = await office.client.getAccessMatrix();
  expect(cells).toMatchObject([{ from: "staff", to: "hq", state: "part" }]);
  expect(rows).toContainEqual({ kind: "group", name: "staff", device_count: 0 });
  expect(await said("sign-in delete", 2)).toContain("This closes people in staff → hq (10.1.0.0/25): tcp/443");
});

test.each([
  [{ issuer: "http://id.example" }, "needs https://"],
  [{ issuer: `${ISSUER}/.well-known/openid-configuration` }, "discovery document"],
  [{ groups: [{ group: "hq", value: "*" }] }, "has the name of the network hq"],
  [{ groups: [{ group: "finance" }] }, "the group finance does not say who is in it"],
  [{ groups: [{ group: "signing-in" }] }, "is reserved"],
  [{ groups: [{ group: "a", claim: "groups" }] }, "needs both claim and value"],
  [{ scopes: ["email"] }, "lacks openid"],
  [{ range: "10.0.0.0/8" }, "overlaps the network hq"],
  [{ range: "10.9.0.0/31" }, "prefix length"],
  [{ lease_seconds: 5 }, "lease_seconds"],
])("the agent refuses the terms %j", async (more, text) => {
  await expect(office.client.putDelegation(terms(more))).rejects.toThrow(text);
});

test.each([
  ["networks add 10.9.0.0/24 --name staff --peer peer-0", "group of people who sign in"],
  ["networks add 10.213.7.0/24 --name lab --peer peer-0", "the range of people's devices"],
  ["devices add signing-in --peer peer-0", "group of people who sign in"],
  ["names add finance 10.1.0.9", "group of people who sign in"],
  ["people block nobody", "there is no person"],
])("%s is refused", async (line, text) => {
  expect(await said(line, 1)).toContain(text);
});

test("enrolled devices are listed with their person, but only on request", async () => {
  await publish(["staff"], 3600);
  expect(await office.client.allDevices()).toEqual([]);
  const { cells } = await office.client.getAccessMatrix();
  expect(cells.map(({ from }) => from)).toEqual(["staff"]);
  expect(await said("devices list")).toMatch(new RegExp(`${LAPTOP} +Anna +10.213.0.1 +peer-1 +staff,signing-in`));
  expect(await said(`devices get ${LAPTOP}`)).toContain("Address = 10.213.0.1");
  expect(await said("people list")).toMatch(
    new RegExp(`Anna +${ANNA.slice(0, 8)} +until \\S+ +staff +peer-1 +${LAPTOP}`),
  );
  expect(await said(`devices update ${LAPTOP} --group admins`, 1)).toContain("an operator cannot change it");
  await expect(office.client.putDevice(LAPTOP, { peer_id: gateway, public_key: keys[0] as string })).rejects.toThrow(
    "cannot change it",
  );
  await said(`access allow --name anna --from ${LAPTOP} --to hq --ports ssh`);
  expect(await said("devices range 10.99.0.0/24")).toContain("keep getting addresses from 10.213.0.0/16");
});

test("a check names an ended lease and a block, and what to do", async () => {
  await said(`access check ${LAPTOP} 10.1.0.9 tcp/443`);
  await publish(["staff", "finance"], -60);
  expect(await said(`access check ${LAPTOP} 10.1.0.9 tcp/443`, 1)).toContain(
    "Anna must sign in again at https://vpn.example",
  );
  await publish(["staff", "finance"], 3600);
  expect(await said("people block BEN", 1)).toContain("matches 2 people");
  expect(await said(`people block ${LAPTOP} --description left`)).toContain("locked out 1 device");
  expect(await said("people list")).toMatch(/Anna .* blocked by .* left/);
  for (const line of [`access check ${LAPTOP} 10.1.0.9 tcp/443`, `trace ${LAPTOP} 10.1.0.9 tcp/443`])
    expect(await said(line, 1)).toContain(`Anna is blocked. To undo that: arctic people unblock ${ANNA}`);
  await said(`people unblock ${ANNA.slice(0, 6)}`);
  expect(await said("people unblock anna", 1)).toContain("is not blocked");
  await said(`access check ${LAPTOP} 10.1.0.9 tcp/443`);
});

test("the history names people, and a rollback shows whom it would lock out", async () => {
  const history = await said("history Anna --limit 50");
  for (const text of [`enrolled the device ${LAPTOP}`, "staff → staff finance", "unblocked Anna", "sign-in on peer-1"])
    expect(history).toContain(text);
  const { changes } = await office.client.getHistory();
  expect(changes.filter(({ type }) => type === "enrolment" || type === "person")).toEqual([]);
  const first = changes.findLast(({ type }) => type === "delegation");
  const plan = await office.founder.json(`rollback ${first?.id} --dry-run`);
  expect(plan.steps.join()).toContain("delete delegation");
  expect(plan.effects.locked_out).toContainEqual({ device: PHONE, person: "Ben" });
  const setUp = await office.founder.json("sign-in setup --group finance=Finance --dry-run");
  expect(setUp.locked_out).toEqual([{ device: PHONE, person: "Ben" }]);
});

test("a group is added and removed without touching the others", async () => {
  const before = (await office.client.getSignIn()).delegation?.groups ?? [];
  const added = await office.founder.json("sign-in setup --groups-claim email --add-group books=anna@example.com");
  expect(added.groups).toEqual([...before, { group: "books", claim: "email", value: "anna@example.com" }]);
  expect(await said("sign-in setup --remove-group book", 2)).toContain("is not in the delegation");
  expect((await office.founder.json("sign-in setup --remove-group books")).groups).toEqual(before);
});

test("an enrolled device stays suspended through a renewal of its lease", async () => {
  const admitted = () => JSON.stringify(office.dataplanes[1]?.plan?.access?.devices);
  expect(await said(`devices suspend ${LAPTOP}`)).toContain(`This locks out ${LAPTOP} (Anna)`);
  await publish(["staff", "finance"], 7200);
  await expect.poll(admitted).not.toContain(keys[0]);
  expect(await office.client.allDevices()).toEqual([]);
  expect(await office.founder.json("compose export")).toMatchObject({ suspended: [LAPTOP] });
  await said(`devices resume ${LAPTOP}`);
  await expect.poll(admitted).toContain(keys[0]);
  expect(await office.client.allRevokedKeys()).toEqual([]);
  expect(await said("history --limit 2")).toMatch(new RegExp(`resumed ${LAPTOP}.*suspended ${LAPTOP}`, "s"));
});

test("a compose file keeps the rules for people, and prunes no enrolled device", async () => {
  const file = office.at("cluster.yaml");
  expect(await said(`compose export --out ${file}`)).toContain("Not in the file: the sign-in");
  const text = readFileSync(file, "utf8");
  expect(text).toMatch(/delegated_groups:.*staff/s);
  expect(text).toContain(LAPTOP);
  await said(`compose diff ${file} --prune`);
  writeFileSync(office.at("open.yaml"), text.replace(/,? *value: ["']\*["']/, ""));
  expect(await said(`compose validate -f ${office.at("open.yaml")}`, 3)).toContain("does not say who is in it");
  const withoutTerms = text.replace(/^sign_in:\n( .*\n)+/m, "");
  writeFileSync(file, withoutTerms.replace("tcp/443", "tcp/8443").replace("finance", "sales").replace(LAPTOP, "sales"));
  const { stdout } = await office.founder.run(`compose diff ${file} --prune`);
  expect(stdout).toMatch(/people in staff → hq .*tcp\/8443/);
  expect(stdout).toContain("nobody can sign in as sales");
  expect(await office.client.allNames()).toContainEqual(expect.objectContaining({ name: LAPTOP, person: "Anna" }));
  expect((await office.client.getOverview()).devices).toMatchObject([{ person: "Anna" }, { person: "Ben" }]);
  expect(await said("peers delete peer-1", 2)).toMatch(/people sign in at this gateway.*laptop-/s);
});

test("a later set-up keeps what it does not name, and asks before it locks devices out", async () => {
  await said("sign-in setup --peer peer-0 --page-url https://hq.example --public-client --lasts 1d");
  const shown = await said("sign-in show");
  for (const text of [
    /lease lasts +1d/,
    /finance, if the claim groups has Finance/,
    /peer-1.*secret +stored.*peer-0.*secret +none/s,
  ])
    expect(shown).toMatch(text);
  expect(await said("sign-in setup --remove-peer peer-1", 2)).toContain("locks out 2 enrolled devices");
  await said("sign-in setup --remove-peer peer-0");
  expect(await said("sign-in setup --remove-peer peer-1", 2)).toContain("the last gateway");
});

test("the secret is not relayed, and reaches only the store of its gateway", async () => {
  for (const { agent } of [office.cluster.at(0), office.cluster.at(1)]) {
    expect(agent.logLines.join("")).not.toContain(CLIENT.secret);
    const { stateDir } = agent.config;
    const isGateway = agent !== office.agent;
    const databases = readdirSync(stateDir).filter(
      (name) => /\.(db|sqlite)/.test(name) && !(isGateway && name.startsWith("sign-in")),
    );
    expect(databases).not.toEqual([]);
    for (const name of databases) expect(readFileSync(join(stateDir, name)).includes(CLIENT.secret), name).toBe(false);
  }
  expect(office.agent.logLines.join("")).not.toMatch(/put_sign_in_secret.*relayed/);
  const secret = { issuer: ISSUER, client_id: "arctic", client_secret: "hush" };
  await expect(office.client.viaPeer(gateway).putSignInSecret(secret)).rejects.toThrow("not relayed");
});

test("another peer revokes an enrolled device's key, and an operator's device wins its address", async () => {
  expect(await said(`devices delete ${PHONE} --yes`)).toContain(`arctic people block ${BEN}`);
  expect(await office.client.allRevokedKeys()).toMatchObject([{ device: PHONE, public_key: keys[1] }]);
  expect(await said("devices list")).not.toContain(PHONE);
  expect(await said("rollback --yes", 1)).toContain(`not undone: deleted the device ${PHONE} of Ben`);
  await said("devices add printer --peer peer-0 --address 10.213.0.1");
  expect((await office.client.getDevice(LAPTOP)).problem).toContain("printer");
  expect((await office.client.getOverview()).problems).toContainEqual(
    expect.objectContaining({ code: "device_conflict" }),
  );
  await said("devices delete printer --yes");
});

test("deleting the delegation says how many devices end", async () => {
  expect(await said("sign-in delete --yes")).toContain("locked out 1 enrolled device.");
  expect(await said("sign-in show")).toContain("Nobody can sign in");
  await said("sign-in delete --yes", 1);
});

test("a compose file that changes a suspended device says that it stays suspended", async () => {
  const file = office.at("suspended.yaml");
  await said(`devices add lent --peer peer-0 --description first --public-key ${createDeviceKeys().public_key}`);
  writeFileSync(file, (await office.founder.ok("compose export")).replace("first", "second"));
  await said("devices suspend lent");
  expect(await said(`compose apply ${file} --yes --no-prune`)).toContain("the device lent stays suspended");
});
