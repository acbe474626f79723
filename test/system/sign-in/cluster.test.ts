/** A person belongs to the cluster. Each test builds on the people of the earlier tests. */
import type { PageFile } from "@arctic/client/internal";
import { CLIENT, type IdentityProvider, startIdentityProvider } from "@arctic/testkit/sign-in/identity-provider.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Company, pageOf, startCompany } from "./company.ts";

let company: Company;
let provider: IdentityProvider;
let laptop: PageFile;

const reaches = async ({ address }: PageFile, port: number) =>
  (await company.client.checkAccess({ source: address, destination: "10.1.0.10", port: `tcp/${port}` })).is_allowed;
const maxAge = async () => (await company.client.getSignIn()).delegation?.max_age_seconds;

async function signedIn(account: string, index: number, url?: string) {
  const visitor = await company.visitorAt(index, url);
  expect(await visitor.signIn(account)).toBeUndefined();
  return visitor;
}

beforeAll(async () => {
  provider = await startIdentityProvider({ redirectUris: [0, 1].map((index) => `${pageOf(index)}/callback`) });
  for (const name of ["anna", "ben"]) provider.accounts.set(name, { groups: ["Staff"] });
  company = await startCompany(3, CLIENT.secret);
  for (const index of [0, 1]) await company.delegate(index, provider.issuer, "--group staff=Staff");
  await company.founder.ok("networks update hq --peer peer-0,peer-1");
  await company.founder.ok("devices failover peer-0,peer-1");
  await company.founder.ok("access allow --from staff --to hq --ports tcp/80");
});

afterAll(async () => {
  await company?.remove();
  await provider?.stop();
});

test.each([
  [["Staff"], true, []],
  [["Sales"], true, ["groups"]],
  [["Staff"], false, ["renewal"]],
])("a trial with the groups %j and tokens %s fails at %j, and enrols nothing", async (groups, hasTokens, failed) => {
  provider.accounts.set("admin", { groups });
  provider.behaviour.issuesRefreshTokens = hasTokens;
  const gateway = company.client.viaPeer(company.cluster.at(1).made.peer_id);
  const visitor = await company.visitorAt(1);
  const { id, url } = await gateway.createSignInTest();
  await visitor.fetch(await visitor.authorize("admin", url));
  provider.behaviour.issuesRefreshTokens = true;
  const result = await gateway.getSignInTest(id);
  expect(result).toMatchObject({ is_finished: true, claims: { email: "admin@example.com", groups } });
  expect(result.checks.filter(({ remedy }) => remedy).map(({ name }) => name)).toEqual(failed);
  expect([...provider.secrets].filter((secret) => JSON.stringify(result).includes(secret))).toEqual([]);
  await expect(visitor.me()).rejects.toMatchObject({ code: "signed_out" });
  expect(await gateway.allPeople()).toEqual([]);
  expect(await visitor.authorize("admin", url)).toContain("sign_in_expired");
});

test("the maximum age has a default, survives other edits, and follows a rollback", async () => {
  const { ok, run } = company.founder;
  expect(await maxAge()).toBe(30 * 86_400);
  expect((await run("sign-in setup --max-age 5")).code).toBe(2);
  await ok("sign-in setup --max-age never");
  await ok("sign-in setup --devices-per-person 4");
  expect(await maxAge()).toBeUndefined();
  await ok("sign-in setup --max-age 7d");
  await ok("rollback --yes");
  expect(await maxAge()).toBeUndefined();
});

test("a rule for a person covers a later device at another gateway, and nobody else", async () => {
  laptop = await (await signedIn("anna", 1)).addDevice("laptop");
  await expect.poll(company.leased).toEqual(["anna"]);
  expect((await company.founder.run("access allow --from ben@example.com --to hq")).stderr).toContain("no person");
  await company.founder.ok("access allow --from Anna@example.com --to hq --ports tcp/81");
  const anna = await signedIn("anna", 0);
  const phone = await anna.addDevice("phone");
  const other = await (await signedIn("ben", 0)).addDevice("laptop");
  await expect
    .poll(() => Promise.all([laptop, phone, other].map((one) => reaches(one, 81))))
    .toEqual([true, true, false]);
  await anna.call("DELETE", "devices/phone");
  const location = (await anna.fetch("login?switch")).headers.get("location") ?? "";
  expect(new URL(location).searchParams.get("prompt")).toBe("login consent");
});

test("a refusal of one gateway's token heals while another gateway's token works", async () => {
  await company.founder.ok("sign-in setup --lasts 40s");
  provider.revokeLatestGrant("anna");
  await expect.poll(() => company.agent.logLines.join()).toMatch(/lease_ended[^}]*anna/);
  await expect.poll(company.leased).toEqual(["anna", "ben"]);
  await company.founder.ok("sign-in setup --lasts 12h");
  await signedIn("anna", 1);
  await company.cluster.settle();
});

test("while a gateway is dead, another gateway's answers decide about its devices", async () => {
  await company.cluster.at(1).agent.agent.stop();
  provider.accounts.set("anna", { groups: [] });
  expect(await (await company.visitorAt(0)).signIn("anna")).toBe("no_group");
  expect([await reaches(laptop, 80), await reaches(laptop, 81)]).toEqual([false, false]);
  provider.accounts.set("anna", { groups: ["Staff"] });
  await signedIn("anna", 0);
  expect([await reaches(laptop, 80), await reaches(laptop, 81)]).toEqual([true, true]);
});

test("a file outlasts the replacement of its gateway, and its owner manages it at the new host", async () => {
  const { founder, client, cluster, at } = company;
  await expect.poll(async () => (await client.getPeer(cluster.at(1).made.peer_id)).is_down).toBe(true);
  expect((await founder.run("peers replace peer-1 --with peer-2 --yes")).stderr).toContain("Kept 1 enrolled device");
  await expect.poll(() => reaches(laptop, 81)).toBe(true);
  await founder.ok(`sign-in setup --peer peer-1 --client-secret-file ${at("secret")}`);
  const anna = await signedIn("anna", 2, pageOf(1));
  expect((await anna.me()).devices).toMatchObject([{ public_key: laptop.public_key, file_state: "current" }]);
});

test("renewals end at the maximum age, until the next sign-in", async () => {
  await company.founder.ok("sign-in setup --max-age 20s");
  await expect.poll(company.leased).toEqual([]);
  const { lease, sign_in_ends_at = "" } = await (await signedIn("ben", 0)).me();
  expect(lease.ends_at.slice(0, 19)).toBe(sign_in_ends_at.slice(0, 19));
  await company.founder.ok("sign-in setup --max-age 30d");
  await expect.poll(company.leased).toEqual(["anna", "ben"]);
});
