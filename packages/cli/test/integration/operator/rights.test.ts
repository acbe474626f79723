import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Company, startCompany } from "../../support/company.ts";

let company: Company;
let admin: Company["admin"];
const namesIn = async (list: "networks" | "rules") =>
  (await admin.json(`${list === "rules" ? "access" : list} list`))[list].map(({ name }: { name: string }) => name);
const colleague = async (name: string, role: string, by = admin) => {
  await company.person(name).ok(`login ${(await by.json(`credentials invite --name ${name} --role ${role}`)).ticket}`);
  return company.person(name);
};

beforeAll(async () => {
  company = await startCompany(["a", "b"], ["spare"]);
  admin = company.admin;
  await admin.ok("networks add 10.1.0.0/24 --peer a --name hq");
  await admin.ok("networks add 10.2.0.0/24 --peer b --name shop --group branches");
  await admin.ok("access allow --name web --from branches --to hq --ports tcp/443");
});
afterAll(() => company.remove());

test("another peer lists a host's ticket and withdraws it, with its network", async () => {
  const { ticket, peer_id } = await admin.json("peers invite --network 10.3.0.0/24 --network-name annex");
  await expect.poll(() => admin.ok("peers list --all --peer b")).toMatch(new RegExp(`${peer_id} +annex`));
  const codes = (await admin.json("status --peer b")).problems.map(({ code }: { code: string }) => code);
  expect(codes).toEqual(["no_dataplane", "no_dataplane"]);
  await admin.ok(`peers delete annex --yes --url https://${company.addressOf("b")}`);
  expect(await namesIn("networks")).toEqual(["hq", "shop"]);
  expect((await admin.run(`join ${ticket} ${company.on("spare")}`)).stderr).toContain("withdrawn");
});

test("a login's ticket is listed and withdrawn", async () => {
  const { ticket } = await admin.json("credentials invite --name eve --role operator");
  expect(await admin.ok("credentials list")).toMatch(/eve +operator/);
  await admin.ok("credentials delete eve --yes");
  expect((await company.person("eve").run(`login ${ticket}`)).code).toBe(1);
});

test("a revoked colleague's tickets end, her configuration stays, and her other logins are named or end too", async () => {
  const dora = await colleague("dora", "admin");
  const home = await colleague("home", "admin", dora);
  const phone = await colleague("phone", "viewer", home);
  await dora.ok("access allow --name hers --from hq --to shop");
  const { ticket } = await dora.json("peers invite --network 10.4.0.0/24 --network-name hers");
  expect(await admin.run("credentials delete dora --yes")).toMatchObject({
    code: 2,
    stderr: expect.stringMatching(/home .*phone.*--keep-created/s),
  });
  expect(await admin.ok("credentials delete dora --keep-created --yes")).toMatch(/Still valid: home .*phone/);
  expect((await admin.run(`join ${ticket} ${company.on("spare")}`)).code).toBe(1);
  await expect.poll(() => namesIn("networks")).toEqual(["hq", "shop"]);
  expect(await namesIn("rules")).toEqual(["hers", "web"]);
  await home.ok("access delete hers --yes");
  await admin.ok("credentials delete dora --with-created --yes");
  expect((await phone.run("status")).code).toBe(5);
});

test("a viewer diagnoses everything and opens nothing, and an output names the scope that it lacks", async () => {
  const viewer = await colleague("vera", "viewer");
  for (const line of [
    "status",
    "history",
    "credentials list",
    "compose export",
    `bugreport --out ${company.at("bug")}`,
  ])
    await viewer.ok(line);
  expect((await viewer.run("trace 10.2.0.7 10.1.0.5 tcp/443")).stderr).toContain("data plane of b did not answer");
  const writes = ["access allow --from all --to all", "services create --target-peer b --dest-cidr 10.2.0.0/24"];
  for (const line of [...writes, "peers invite", "credentials invite --name x --role admin"])
    expect((await viewer.run(line)).code).toBe(5);
  const narrow = company.person("narrow");
  await narrow.ok(`login ${(await admin.json("credentials invite --name narrow --scopes peers.read")).ticket}`);
  expect(await narrow.ok("status")).toContain("lacks access.read and services.read");
  expect(await narrow.run("compose export")).toMatchObject({ code: 5, stdout: "" });
});

test("a renamed network keeps its rules, its old name is free again, and a rollback undoes both", async () => {
  await admin.ok("networks update hq --name office");
  expect(await admin.ok("networks get office")).toMatch(/web +branches +office/);
  await admin.ok("networks add 10.9.0.0/24 --peer a --name hq");
  await admin.ok("access allow --name new --from shop --to hq,office --ports udp/53");
  const rulesFor = async (server: string, port: string) =>
    JSON.parse((await admin.run(`access check 10.2.0.7 ${server} ${port} --json`)).stdout).to;
  expect([await rulesFor("10.9.0.5", "udp/53"), await rulesFor("10.1.0.5", "udp/53")]).toEqual(["hq", "office"]);
  expect((await admin.run("networks update shop --name office")).stderr).toContain("exists already");
  const { batch } = (await admin.json("history office")).changes[0];
  await admin.ok(`rollback ${batch.id} --yes`);
  expect((await admin.json("networks get hq")).cidr).toBe("10.1.0.0/24");
  expect((await admin.json("access list")).rules).toMatchObject([{ name: "web", to: ["hq"] }]);
});

test("an apply is one entry on every peer, a rollback undoes all of it, and a second one undoes the rollback", async () => {
  const before = company.at("before.yaml");
  const after = company.at("after.yaml");
  await admin.ok(`compose export --out ${before}`);
  const service = "services: [{ name: old, source_peer: b, target_peer: a, routes: [{ dest_cidr: 10.8.0.0/24 }] }]";
  writeFileSync(
    after,
    readFileSync(before, "utf8").replace("name: web", "name: intranet").replace("services: []", service),
  );
  await admin.ok(`compose apply ${after} --prune --yes`);
  for (const peer of ["a", "b"])
    expect(await admin.ok(`history --limit 1 --peer ${peer}`)).toContain("compose apply: 3 steps");
  await admin.ok("rollback --yes");
  await admin.ok(`compose diff ${before} --prune`);
  await admin.ok("rollback --yes");
  await expect.poll(async () => (await admin.run(`compose diff ${after} --prune`)).code).toBe(0);
});

test("a change of a network names what it closes and the rule that it breaks", async () => {
  await admin.ok("access allow --name one --from shop --to 10.1.0.10 --ports icmp");
  const { stderr } = await admin.run("networks update hq --cidr 10.31.0.0/24");
  expect(stderr).toContain("This closes shop (10.2.0.0/24) → hq (10.1.0.0/24): tcp/443");
  expect(stderr).toContain("the rule one then refers to 10.1.0.10/32, which is not inside a network");
  expect((await admin.run("compose export")).stderr).toContain("Not in the file: the rule one");
});
