/** A service opens nothing that somebody has closed, unless the request names it. The tests share one cluster. */
import { writeFileSync } from "node:fs";
import { type ApiError, type Client, createClient, type Service, type UndoneChange } from "@arctic/client";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

let office: Office;
let bob: Awaited<ReturnType<Office["colleague"]>>;
let program: Client;
beforeAll(async () => {
  office = await startOffice(3);
  bob = await office.colleague("bob");
  const { client_id, client_secret } = await office.founder.json("credentials create --name program --role operator");
  const peers = await office.client.allPeers();
  const hub = peers.find(({ name }) => name === "peer-0");
  program = createClient({
    endpoints: hub?.addresses ?? [],
    trust: { type: "fingerprints", sha256: [hub?.tls_fingerprint ?? ""] },
    auth: { type: "credentials", clientId: client_id, clientSecret: client_secret },
  });
});
afterAll(() => {
  program.close();
  return office.remove();
});

const UNDOES = { code: "UNDOES_CHANGES" };
const ok = (line: string) => office.founder.ok(line);
const refusal = async (line: string) => {
  const { code, stderr } = await office.founder.run(line);
  expect(code, line).toBe(1);
  return stderr;
};
const create = (name: string, flags: string): Promise<Service> =>
  office.founder.json(`services create --name ${name} --source-peer peer-0 --target-peer peer-1 ${flags}`);
const serviceNames = async () => (await office.client.allServices()).map(({ name }) => name);
const networkNames = async () => (await office.client.allNetworks()).map(({ name }) => name);

function applying(file: object): string {
  writeFileSync(office.at("file.yaml"), JSON.stringify(file));
  return `compose apply ${office.at("file.yaml")} --prune --yes`;
}

test("a program removes a route's limit only by naming the whole address space", async () => {
  const { id } = await create("limited", "--source-cidr 10.1.0.20/32 --dest-cidr 10.60.0.0/16");
  const route = { priority: 5, source_cidr: "10.1.0.20/32", dest_cidr: "10.60.0.0/16" };
  for (const field of ["source_cidr", "dest_cidr"]) {
    const wider = { ...route, [field]: undefined };
    const conflict = { code: "CONFLICT", message: expect.stringContaining(field) };
    await expect(program.updateRoute(id, 1, wider)).rejects.toMatchObject(conflict);
    await expect(program.updateService(id, { routes: [wider] })).rejects.toMatchObject(conflict);
  }
  await program.updateRoute(id, 1, route);
  await program.updateRoute(id, 1, { ...route, source_cidr: "0.0.0.0/0" });
  await program.updateRoute(id, 1, route);
  await ok("routes update --service limited --route 1 --source-cidr any");
  await ok("services delete limited --yes");
});

test("a program undoes a colleague's change of a service only by naming it", async () => {
  const { id, source_peer_id, target_peer_id } = await create("lab", "--dest-cidr 10.61.0.0/16 --no-follow-rules");
  const route = { priority: 0, dest_cidr: "10.61.0.0/16" };
  await bob.ok("services update lab --follow-rules");
  const error: ApiError = await program.updateService(id, { follows_rules: false }).catch((thrown) => thrown);
  expect(error).toMatchObject(UNDOES);
  await program.updateService(id, { bandwidth_limit_mbps: 5 });
  await expect(program.updateService(id, { follows_rules: false }, { undo: ["0"] })).rejects.toMatchObject(UNDOES);
  const undo = (error.details as { undoes: UndoneChange[] }).undoes.map((change) => String(change.id));
  await program.updateService(id, { follows_rules: false }, { undo });

  await bob.ok("routes update --service lab --route 1 --dest-cidr 10.61.1.0/24");
  await expect(program.updateRoute(id, 1, route)).rejects.toMatchObject(UNDOES);
  await expect(program.addRoutes(id, { routes: [route] })).rejects.toMatchObject(UNDOES);

  await bob.ok("services delete lab --yes");
  const body = { source_peer_id, target_peer_id, routes: [route] };
  for (const name of ["lab", "other", undefined])
    await expect(program.createService({ ...body, name })).rejects.toMatchObject(UNDOES);
  const again = await program.createService({ ...body, name: "lab" }, { undo: ["all"] });
  await program.deleteService(again.id);
  await program.deleteService((await program.createService({ ...body, name: "lab" })).id);
});

test("a file follows a service through its former names, and a rollback restores a colleague's deletion", async () => {
  await create("old", "--dest-cidr 10.62.0.0/16 --no-follow-rules");
  const file = await office.founder.json("compose export");
  await bob.ok("services update old --name new");
  await bob.ok("services update new --follow-rules");
  const named = /--undo \S+/.exec(await refusal(applying(file)));
  expect(await serviceNames()).toEqual(["new"]);
  await ok(`${applying(file)} ${named}`);
  expect(await serviceNames()).toEqual(["old"]);

  await bob.ok("services delete old --yes");
  await ok(`rollback --yes ${/--undo \S+/.exec(await refusal("rollback --yes"))}`);
  expect(await serviceNames()).toEqual(["old"]);
  await ok("services delete old --yes");
});

test("deleting or shrinking a network opens no service", async () => {
  await ok("networks add 10.2.0.0/24 --name lyon --peer peer-1");
  await ok("networks add 10.3.0.0/24 --name rome --peer peer-2");
  await create("slow", "--dest-cidr 10.2.0.0/24");
  await create("open", "--dest-cidr 10.63.0.0/16");
  for (const line of ["delete hq", "delete lyon", "update lyon --cidr 10.2.0.0/25"])
    expect(await refusal(`networks ${line} --yes`)).toContain("the service slow would open all ports");
  await expect(program.deleteNetwork("hq")).rejects.toMatchObject({ code: "CONFLICT" });
  await ok("networks delete rome --yes");
  await ok("networks update hq --cidr 10.1.0.0/23 --yes");
  await ok("routes update --service slow --route 1 --source-cidr 10.1.0.0/25");
  await ok("networks update hq --cidr 10.1.0.0/25 --yes");
  await ok("services delete open --yes");
});

test("a file or a rollback deletes a network together with its service", async () => {
  const file = await office.founder.json("compose export");
  const networks = file.networks.filter(({ name }: { name: string }) => name !== "lyon");
  const limited = { ...file.services[0], qos: { bandwidth_limit_mbps: 5 } };
  expect(await refusal(applying({ ...file, networks, services: [limited] }))).toContain("Nothing was changed");
  await ok(applying({ ...file, networks, services: [] }));
  expect([await networkNames(), await serviceNames()]).toEqual([["hq"], []]);
  await ok("rollback --yes");
  expect([await networkNames(), await serviceNames()]).toEqual([["hq", "lyon"], ["slow"]]);
  await ok("rollback --yes");
  expect([await networkNames(), await serviceNames()]).toEqual([["hq"], []]);
});

test("the network of a removed peer can be deleted", async () => {
  await ok("networks add 10.2.0.0/24 --name lyon --peer peer-1");
  await create("orphan", "--dest-cidr 10.2.0.0/24");
  await ok("peers delete peer-1 --yes");
  await ok("networks delete lyon --yes");
  await ok("networks delete hq --yes");
});
