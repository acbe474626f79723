/** An operator configures named servers and forwarded domains. The tests share one cluster, and build on each other. */
import { readFileSync, writeFileSync } from "node:fs";
import { createDeviceKeys } from "@arctic/client/internal";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

let office: Office;
beforeAll(async () => {
  office = await startOffice(2, ["10.1.0.1/24", "192.168.7.1/24"]);
  const peer_ids = [office.cluster.at(1).made.peer_id];
  await office.client.putNetwork("shop", { cidr: "192.168.7.0/24", as: "10.7.0.0/24", peer_ids, groups: ["shops"] });
});
afterAll(() => office.remove());

/** Returns all that a command prints. */
async function said(line: string, code = 0): Promise<string> {
  const result = await office.founder.run(line);
  expect(result.code, `${line}: ${result.stderr}`).toBe(code);
  return result.stdout + result.stderr;
}

test("the first name says where clients ask, and rules follow its address", async () => {
  expect(await said("names list")).toContain("run no resolver");
  const first = await said("names add Wiki.Arctic.Internal. 10.1.0.10");
  expect(first).toContain("wiki.arctic.internal is 10.1.0.10.");
  expect(first).toContain("10.1.0.1 (peer-0)");
  expect(await said("names add wiki 10.1.0.10")).not.toContain("port 53");
  expect(await said("access allow --name web --from shop --to WIKI.arctic.internal. --ports https")).toContain(
    "→ wiki on",
  );
  const moved = await said("names update wiki 10.1.0.11,10.1.0.12 --dry-run");
  expect(moved).toContain("This opens shop (10.7.0.0/24) → hq (10.1.0.12/32): tcp/443");
  expect(moved).toContain("This closes shop (10.7.0.0/24) → hq (10.1.0.10/32): tcp/443");
  expect((await office.client.getServer("WIKI.")).addresses).toEqual(["10.1.0.10"]);
});

test("a forwarded domain opens only DNS, and the list has every kind of name", async () => {
  await said("names add dc1 10.1.0.5");
  const forwarded = await said("names forward Corp.Example. --to dc1.arctic.internal,10.1.0.6 --reverse");
  expect(forwarded).toContain("This opens all gateways → hq (10.1.0.5/32): tcp/53,udp/53");
  expect(await said("names forward corp.example --to dc1")).toContain("to dc1, with the reverse zones");
  const { public_key } = createDeviceKeys();
  await office.client.putDevice("anna", {
    peer_id: office.cluster.at(0).made.peer_id,
    public_key,
    address: "10.213.0.9",
  });
  const list = await said("names list");
  for (const row of [
    /wiki.arctic.internal +server/,
    /corp.example +domain/,
    /anna.arctic.internal +device +10.213.0.9/,
  ])
    expect(list).toMatch(row);
  expect(list).toMatch(/peer-0.arctic.internal +gateway +10.1.0.1/);
});

test.each([
  ["names add bad_name 10.1.0.9", 2, "is not a DNS name"],
  ["names add a\nserver=/x/ 10.1.0.9", 2, "is not a DNS name"],
  ["names add büro 10.1.0.9", 2, "xn--"],
  ["names add x 10.1.0.0/24", 2, "is not an IP address"],
  ["names add wiki 10.1.0.9", 1, "exists already"],
  ["names add arctic.internal 10.1.0.9", 1, "ends in the cluster domain"],
  ["names add x 8.8.8.8", 1, "is not inside a network"],
  ["names add x 192.168.7.9", 1, "use the mapped address 10.7.0.9"],
  ["names add hq 10.1.0.9", 1, "has the same name"],
  ["names add shops 10.1.0.9", 1, "has the same name"],
  ["names add anna 10.1.0.9", 1, "has the same name"],
  ["names add all 10.1.0.9", 1, "has the same name"],
  ["networks add 10.9.0.0/24 --peer peer-0 --name wiki", 1, "which a server has"],
  ["networks update shop --group dc1", 1, "which a server has"],
  ["devices update anna --group wiki", 1, "which a server has"],
  ["networks update hq --cidr 10.1.0.128/25", 1, "would no longer contain the server dc1 (10.1.0.5), the server wiki"],
  ["networks delete hq --yes", 1, "would no longer contain"],
  ["names delete wiki --yes", 1, "first change or delete the rule web"],
  ["names delete dc1 --yes", 1, "first change or delete the domain corp.example"],
  ["names delete anna --yes", 1, "there is no named server"],
  ["names update dc1 --alias corp.example", 1, "is a forwarded domain"],
  ["names update dc1 --alias a.*.example.org", 2, "--alias"],
  ["names forward x.example --to nobody", 1, "is not a named server"],
  ["names forward x.example", 2, "needs a DNS server"],
  ["names forward *.example --to dc1", 2, "wildcard"],
  ["names forward x.arctic.internal --to dc1", 1, "cannot be forwarded"],
  ["names domain example", 1, "would hide the forwarded domain corp.example"],
])("%j is refused", async (line, code, text) => {
  expect(await said(line, code)).toContain(text);
});

test("a write with an outdated entity tag is refused", async () => {
  const { client } = office;
  const wiki = await client.getServer("wiki");
  await client.ifMatch(wiki.etag).putServer("wiki", { ...wiki, description: "Handbook" });
  await expect(client.ifMatch(wiki.etag).putServer("wiki", wiki)).rejects.toMatchObject({ status: 412 });
  await expect(client.ifMatch(wiki.etag).putClusterDomain("x.example")).rejects.toMatchObject({ status: 412 });
});

test("a deleted device leaves its server as a problem, and no other device inherits the address", async () => {
  const { client, cluster } = office;
  await said("names add laptop 10.213.0.9");
  await client.deleteDevice("anna");
  const { problems } = await client.getOverview();
  expect(problems.find(({ code }) => code === "server_unusable")?.text).toMatch(/^the server laptop: its address/);
  expect(await said("compose export")).toContain("Not in the file: the server laptop");
  const device = { peer_id: cluster.at(0).made.peer_id, public_key: createDeviceKeys().public_key };
  await expect(client.putDevice("ben", { ...device, address: "10.213.0.9" })).rejects.toThrow(
    "inherit the server laptop",
  );
  await said("names delete laptop.arctic.internal --yes");
});

test("aliases are listed, exported, checked and rolled back", async () => {
  await said("names update wiki --alias Wiki.Example.org.,*.apps.example.org");
  expect(await said("names list")).toMatch(/wiki\.example\.org +server.*\n\*\.apps\.example\.org +server/);
  expect(await said("compose export")).toContain("*.apps.example.org");
  expect(await said("names update dc1 --alias wiki.example.org", 1)).toContain("would share the alias");
  await said("rollback --yes");
  expect((await office.client.getServer("wiki")).aliases).toBeUndefined();
});

test("a rollback restores the cluster domain and a deleted domain", async () => {
  await said("names domain VPN.example.com.");
  expect((await office.client.getServer("wiki")).full_name).toBe("wiki.vpn.example.com");
  expect(await said("history")).toContain("set the cluster domain to vpn.example.com");
  expect(await said("rollback --yes")).toContain("set the cluster domain to arctic.internal");
  expect(await said("names delete corp.example --yes")).toContain("This closes all gateways");
  expect(await said("rollback --yes")).toMatch(/create domain corp.example: .*grants access/);
});

test("a compose file renumbers a network with its servers, and prunes only the sections that it has", async () => {
  const file = office.at("cluster.yaml");
  await said(`compose export --out ${file}`);
  const text = readFileSync(file, "utf8");
  writeFileSync(file, text.replace(/^(names|domains):\n( .*\n)+/gm, "").replace("- wiki", "- hq"));
  expect(await said(`compose diff ${file} --prune`, 2)).not.toMatch(/delete (server|domain)/);
  writeFileSync(file, text.replace("- 10.1.0.10", "- 10.3.0.10").replace("- dc1", "- dc9"));
  expect(await said(`compose validate ${file}`, 3)).toMatch(/names\[1\] the server wiki: its address 10.3.0.10/);
  const renumbered = text.replaceAll("10.1.0.", "10.3.0.").replace("- wiki", "- Wiki.arctic.internal.");
  writeFileSync(file, renumbered.replace(/^domains:\n( .*\n)+/m, "domains: []\n"));
  const applied = await said(`compose apply ${file} --prune --yes`);
  expect(applied).toContain("update server wiki: 10.3.0.10 (addresses: -10.1.0.10 +10.3.0.10)  [grants access]");
  expect(applied).toContain("opens  shop (10.7.0.0/24) → hq (10.3.0.10/32): tcp/443");
  expect(applied).toContain("closes all gateways → hq (10.1.0.5/32)");
  await said(`compose diff ${file} --prune`);
});
