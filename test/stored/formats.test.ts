/**
 * Checks that the current code opens the data stored in each earlier format version. `samples/README.md` says where
 * the samples come from.
 */

import { readFileSync } from "node:fs";
import { createClient, type Rule } from "@arctic/client";
import { successorOf } from "@arctic/controlplane";
import { base64urlFromBytes } from "@arctic/core";
import { defineKind, openNode } from "@arctic/host";
import { clientOf, startTestAgent } from "@arctic/testkit/agents/agents.ts";
import { freePort } from "@arctic/testkit/cli/agents.ts";
import { personWith } from "@arctic/testkit/cli/arctic.ts";
import { createMovedClock } from "@arctic/testkit/doubles/moved-clock.ts";
import { reportWith, startScriptedDataplane } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { silentLog } from "@arctic/testkit/doubles/silent-log.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import * as z from "zod";
import { LinkRecorder } from "../../packages/agent/src/monitoring/link-history/link-recorder.ts";
import { LinkStore } from "../../packages/agent/src/monitoring/link-history/link-store.ts";
import { StateFile } from "../../packages/agent/src/monitoring/notifications/state-file.ts";
import { SecretStore } from "../../packages/agent/src/sign-in/people/secret-store.ts";
import { restore } from "../../packages/agent/src/storage/state/restore.ts";
import { MIGRATIONS } from "../../packages/agent/src/storage/store/migrations.ts";
import { loginTicketFrom, sharedTicketFrom } from "../../packages/cli/src/ticket/ticket.ts";
import { clientSecretOf, proofOf } from "../../packages/client/src/portable/ticket.ts";
import { createLog } from "../../packages/dataplane/src/base/linux/log.ts";
import { openStateDir } from "../../packages/dataplane/src/base/linux/state-dir.ts";
import { readPlan } from "../../packages/dataplane/src/kernel/reconcile/state-files.ts";
import { FlowFile } from "../../packages/dataplane/src/monitoring/traffic/flow-file.ts";
import { KnownRates } from "../../packages/dataplane/src/paths/activity/known-rates.ts";
import { HandshakeLog } from "../../packages/dataplane/src/tempest/handshake-log.ts";
import { storedOffersSchema } from "../../packages/dataplane/src/tempest/plain-offers.ts";
import { openTeam } from "../../packages/team/src/index.ts";
import { type Sample, unpack } from "./unpack.ts";

function open(name: string): Sample {
  const sample = unpack(name);
  onTestFinished(sample.remove);
  return sample;
}

/** Records expire, so set the clock to one minute after the sample was written. */
function travelTo(now: number): void {
  vi.useFakeTimers({ toFake: ["Date"], now: now + 60_000, shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
}

/** A restored agent waits for its peers, which the samples lack. */
async function endHold(agent: { address(): string }, stateDir: string): Promise<void> {
  const token = readFileSync(`${stateDir}/recovery.token`, "utf8").trim();
  const root = createClient({ endpoints: [`http://${agent.address()}`], auth: { type: "recovery", token } });
  await root.dismissConflict({ subject: "lost-removals", kept: {} as never });
}

const agentSamples = MIGRATIONS.flatMap(({ to }) => [
  { version: to, form: "database" },
  ...(to === 1 ? [] : [{ version: to, form: "backup" }]),
]);

it.each(agentSamples)("an agent opens the $form of version $version", async ({ version, form }) => {
  const { at, json } = open(`agent-${version}`);
  const { now, customer_id, operator, accepted, refused, peers, services } = json("expected.json");
  travelTo(now);
  const stateDir = at(form === "backup" ? "restored" : "state");
  if (form === "backup") restore(at("agent.backup"), stateDir);
  // The sample's other peers had addresses on loopback, and must not be dialled.
  const agent = await startTestAgent(at("roots.json"), { stateDir, allowLoopbackPeers: false });
  onTestFinished(agent.remove);
  if (form === "backup") await endHold(agent, stateDir);
  const client = clientOf(agent, operator);
  const stranger = agent.stranger();
  const old = { clientId: operator.client_id, clientSecret: operator.client_secret, customerId: customer_id };
  if (version < 4) await stranger.upgradeCluster(old, [peers[0].id]);

  expect(await client.allPeers()).toMatchObject(peers);
  expect(await client.allServices()).toMatchObject(services);
  for (const credential of accepted) expect(await clientOf(agent, credential).allPeers()).toHaveLength(peers.length);
  for (const credential of refused)
    await expect(clientOf(agent, credential).getToken()).rejects.toMatchObject({ code: "UNAUTHORIZED" });
});

it("an agent opens a history of version 1, and continues it", async () => {
  const { at, json } = open("history-1");
  const { now, operator, changes } = json("expected.json");
  travelTo(now);
  const agent = await startTestAgent(at("roots.json"), { stateDir: at("state"), allowLoopbackPeers: false });
  onTestFinished(agent.remove);
  const client = clientOf(agent, operator);
  const history = async () => (await client.getHistory()).changes;
  expect(await history()).toMatchObject(changes);
  const [web] = await client.allServices();
  await client.deleteService(web?.id ?? "svc_");
  await expect.poll(history).toMatchObject([{ action: "deleted", subject_id: web?.id }, ...changes]);
});

it("an agent opens a link history of version 1", () => {
  const { at, json } = open("link-history-1");
  const { since, now, history } = json("expected.json");
  const store = new LinkStore(at("link-history.sqlite"), silentLog);
  const recorder = new LinkRecorder(store, createMovedClock(now), silentLog);
  onTestFinished(() => recorder.close());
  expect(recorder.query({ since, withPoints: true })).toMatchObject(history);
});

it.each([1, 2])("an agent opens the sign-in secrets of version %i, with a killed agent's last token", (version) => {
  const { at, json } = open(`sign-in-${version}`);
  const { client, secret, renewals } = json("expected.json");
  const store = new SecretStore(at("sign-in.sqlite"), silentLog);
  onTestFinished(() => store.close());
  store.use(client);
  expect(store.secretOf(client)).toBe(secret);
  expect(store.secretOf({ ...client, issuer: "https://other.example" })).toBeUndefined();
  expect(Object.fromEntries(store.renewals)).toMatchObject(renewals);
  expect(store.renewals.size).toBe(Object.keys(renewals).length);
  for (const [id, { signedInAt, renewedAt }] of store.renewals)
    expect(signedInAt).toBe(renewals[id].signedInAt ?? renewedAt);
});

/** Starts an agent on a sample's state, without a data plane. */
async function agentOn(sample: string) {
  const { at, json } = open(sample);
  const { now, operator, ...expected } = json("expected.json");
  travelTo(now);
  const agent = await startTestAgent(at("roots.json"), { stateDir: at("state"), allowLoopbackPeers: false });
  onTestFinished(agent.remove);
  return { client: clientOf(agent, operator), expected };
}

it("an agent opens the state of 0.4, whose records have no basis and name a successor only in a sentence", async () => {
  const { client, expected } = await agentOn("cluster-0.4");
  expect((await client.allNetworks()).map(({ name }) => name)).toEqual(["office"]);
  expect((await client.allDevices()).map(({ name }) => name)).toEqual(["kept", "rekeyed"]);
  expect((await client.allRevokedKeys()).map(({ public_key }) => public_key).sort()).toEqual(expected.revoked_keys);
  expect(successorOf(expected.replaced, await client.allPeers())).toBe(expected.successor);
});

it("an agent opens the suspensions of 0.7: one that a 0.6 CLI has ended, and one with a stand-in", async () => {
  const { client } = await agentOn("suspensions-0.7");
  const devices = await client.allDevices();
  expect(devices).toMatchObject([{ name: "phone", is_expired: false }]);
  expect(devices[0]?.suspension).toBeUndefined();
});

it("a cluster that 0.2 has founded requires no approvals", async () => {
  const { client } = await agentOn("agent-4");
  expect(await client.getAccess()).toMatchObject({ requires_approval: false });
});

it("an agent opens the state of 0.5, with its revoked keys, device files and failover", async () => {
  const { at, json } = open("cluster-0.5");
  const { now, operator, device_key, ...expected } = json("expected.json");
  travelTo(now);
  const dataplaneSocket = at("dataplane.sock");
  const dataplane = startScriptedDataplane(dataplaneSocket, reportWith(["10.1.0.2/24"]));
  onTestFinished(dataplane.close);
  dataplane.devicePort = 51_830;
  const config = { stateDir: at("state"), allowLoopbackPeers: false, dataplaneSocket };
  const agent = await startTestAgent(at("roots.json"), config);
  onTestFinished(agent.remove);
  const client = clientOf(agent, operator);

  expect({
    peers: await client.allPeers(),
    devices: await client.allDevices(),
    defaults: await client.getDeviceDefaults(),
    revoked_keys: await client.allRevokedKeys(),
    failovers: await client.allFailovers(),
    rules: await client.allRules(),
  }).toMatchObject(expected);
  // The other gateway sealed this key for the sample's peer.
  await expect.poll(() => dataplane.deviceKey, { timeout: 60_000 }).toBe(device_key);
});

it("an agent opens the state of 0.6, with its names, expiring rule, people and shared ticket", async () => {
  const { at, json } = open("cluster-0.6");
  const { now, operator, ...expected } = json("expected.json");
  travelTo(now);
  const agent = await startTestAgent(at("roots.json"), {
    stateDir: at("state"),
    signInPort: 0,
    signInHost: "127.0.0.1",
  });
  onTestFinished(agent.remove);
  const client = clientOf(agent, operator);
  expect({
    networks: await client.allNetworks(),
    servers: await client.allServers(),
    domains: await client.allDomains(),
    rules: await client.allRules(),
    devices: await client.allDevices(),
    people: await client.allPeople(),
    delegation: (await client.getSignIn()).delegation,
    tickets: await client.listTickets(),
  }).toMatchObject(expected);
});

it("an agent opens the state of 0.7, with its suspension, rules for a gateway and imported server", async () => {
  const { at, json } = open("cluster-0.7");
  const { now, operator, secrets, ...expected } = json("expected.json");
  // A rule's faults are not stored. These were about the data plane that ran when the sample was written.
  expected.rules = expected.rules.map(({ faults: _, problem: __, ...stored }: Rule) => stored);
  travelTo(now);
  const dataplane = startScriptedDataplane(at("dataplane.sock"), reportWith(["10.1.0.1/24"]));
  dataplane.devicePort = 51_830;
  onTestFinished(() => dataplane.close());
  const agent = await startTestAgent(at("roots.json"), {
    stateDir: at("state"),
    dataplaneSocket: at("dataplane.sock"),
    signInPort: 0,
    signInHost: "127.0.0.1",
  });
  onTestFinished(agent.remove);
  await expect.poll(() => dataplane).toMatchObject(secrets);
  const client = clientOf(agent, operator);
  expect({
    servers: await client.allServers(),
    rules: await client.allRules(),
    devices: await client.allDevices(),
    delegation: (await client.getSignIn()).delegation,
    emptyGroups: (await client.getAccess()).empty_groups,
  }).toMatchObject(expected);
});

it("an agent opens the state of 0.8, with its own address, rule for a host's id and log of devices", async () => {
  const { at, json } = open("cluster-0.8");
  const { now, operator, plan, ...expected } = json("expected.json");
  travelTo(now);
  const dataplane = startScriptedDataplane(at("dataplane.sock"), reportWith(["10.1.0.1/24"]));
  dataplane.devicePort = 51_830;
  onTestFinished(() => dataplane.close());
  const agent = await startTestAgent(at("roots.json"), {
    stateDir: at("state"),
    allowLoopbackPeers: false,
    dataplaneSocket: at("dataplane.sock"),
    signInPort: 0,
    signInHost: "127.0.0.1",
  });
  onTestFinished(agent.remove);
  const client = clientOf(agent, operator);
  expect({
    networks: await client.allNetworks(),
    rules: await client.allRules(),
    devices: await client.allDevices(),
  }).toMatchObject(expected);
  // The plan has the device that a person has enrolled, but not the one that the person has deleted.
  const { own_addresses, devices } = plan;
  await expect.poll(() => dataplane.plan?.access, { timeout: 60_000 }).toMatchObject({ own_addresses, devices });
});

it.each(["state", "backup"])("an agent opens the %s of 0.9, with a rule's exception and the history", async (form) => {
  const { at, json } = open("cluster-0.9");
  const { now, operator, rules, services, changes } = json("expected.json");
  travelTo(now);
  if (form === "backup") restore(at("agent.backup"), at(form));
  const agent = await startTestAgent(at("roots.json"), { stateDir: at(form), allowLoopbackPeers: false });
  onTestFinished(agent.remove);
  if (form === "backup") await endHold(agent, at(form));
  const client = clientOf(agent, operator);
  expect(await client.allRules()).toMatchObject(rules);
  expect(await client.allServices()).toMatchObject(services);
  expect((await client.getHistory()).changes.slice(-changes.length)).toMatchObject(changes);
});

it("the CLI reads a shared ticket of version 1", () => {
  const { at, json } = open("shared-ticket-1");
  const ticket = sharedTicketFrom(readFileSync(at("ticket.txt"), "utf8"));
  expect(ticket && { ...ticket, secret: base64urlFromBytes(ticket.secret) }).toMatchObject(json("expected.json"));
});

it("a node opens the store of a fleet of 0.6, honours its invite, and keeps a forgotten member out", async () => {
  const { at, json } = open("fleet-0.6");
  const { now, secret, invite, names, things } = json("expected.json");
  travelTo(now);
  const kinds = { things: defineKind("thing", z.json()) };
  const seed = await openNode({ kinds, secret, store: at("seed.db"), listen: { host: "127.0.0.1" } });
  onTestFinished(() => seed.close());
  expect(seed.things.list()).toMatchObject(things);
  expect(
    seed
      .peers()
      .map(({ name }) => name)
      .sort(),
  ).toEqual(names);

  const connect = () => {
    const { port1, port2 } = new MessageChannel();
    seed.accept(port1);
    return port2;
  };
  const newcomer = await openNode({ kinds, invite, connection: connect() });
  onTestFinished(() => newcomer.close());
  await expect.poll(() => newcomer.things.list()).toMatchObject(things);
  const forgotten = await openNode({ kinds, store: at("forgotten.db"), connection: connect() });
  onTestFinished(() => forgotten.close());
  await expect.poll(() => forgotten.things.put("back", 3).then(String, String)).toContain("was removed");
});

it("a node opens the store of a fleet of 0.7, and gives its shared values to a holder of the changed secret", async () => {
  const { at, json } = open("fleet-0.7");
  const { now, secret } = json("expected.json");
  travelTo(now);
  const options = { kinds: {}, shared: { flags: z.boolean() }, secret };
  const port = await freePort();
  const seed = await openNode({ ...options, store: at("seed.db"), listen: { host: "127.0.0.1", port } });
  onTestFinished(() => seed.close());
  const newcomer = await openNode({ ...options, seeds: [`127.0.0.1:${port}`] });
  onTestFinished(() => newcomer.close());
  await expect.poll(() => newcomer.flags.get("checkout")).toBe(false);
});

it.each(["0.8", "0.9"])(
  "a node opens the store of a fleet of %s, whose deleted values stay deleted",
  async (release) => {
    const { at, json } = open(`fleet-${release}`);
    const { now, secret, flags } = json("expected.json");
    travelTo(now);
    const node = await openNode({ shared: { flags: z.boolean() }, secret, store: at("seed.db") });
    onTestFinished(() => node.close());
    expect(node.flags.list()).toMatchObject(flags);
    await node.flags.delete(flags[0].id);
    expect(node.flags.list()).toMatchObject(flags.slice(1));
  },
);

it("an agent reads the notifications of version 1", () => {
  const { at, json } = open("notifications-1");
  expect(new StateFile(at("notifications.json"), silentLog).read()).toMatchObject(json("expected.json"));
});

it("the CLI reads a login ticket of version 1, and derives the same secret from it", () => {
  const { at, json } = open("login-ticket-1");
  const expected = json("expected.json");
  const ticket = loginTicketFrom(readFileSync(at("ticket.txt"), "utf8"));
  expect(ticket).toMatchObject(expected.ticket);
  expect(base64urlFromBytes(proofOf(ticket.secret))).toBe(expected.proof);
  expect(clientSecretOf(ticket.secret, expected.key_half)).toBe(expected.client_secret);
});

it.each(["team-1", "team-2", "team-0.9"])("a team opens the store in %s", async (name) => {
  const { at, json } = open(name);
  const { now, items, members, invites } = json("expected.json");
  travelTo(now);
  const team = await openTeam({ store: at("anna.db"), collections: { items: z.json() } });
  onTestFinished(() => team.close());
  expect(team.items.list()).toMatchObject(items);
  if (invites !== undefined) expect(team.invites()).toMatchObject(invites);
  expect(
    team
      .members()
      .map(({ name }) => name)
      .sort(),
  ).toEqual(members);
});

it.each(["plan-1", "dataplane-0.5", "dataplane-0.6", "dataplane-0.7", "dataplane-0.8", "dataplane-0.9"])(
  "the data plane reads the plan of version 1 in %s",
  async (name) => {
    const { at, json } = open(name);
    expect(await readPlan(await openStateDir(at(".")))).toMatchObject(json("plan.json"));
  },
);

it("the data plane reads the devices' handshakes of 0.5", async () => {
  const { at, json } = open("dataplane-0.5");
  const { handshakes } = await new HandshakeLog(await openStateDir(at("."))).history();
  expect(handshakes).toEqual(json("expected.json").handshakes);
});

it("the data plane reads the peers' offers of 0.6", async () => {
  const { at, json } = open("dataplane-0.6");
  const state = await openStateDir(at("."));
  expect(await state.recall("peer-offers.json", storedOffersSchema)).toEqual(json("peer-offers.json"));
});

it("the data plane reads the paths' rates of version 1", async () => {
  const { at, json } = open("path-rates-1");
  const rates = new KnownRates(await openStateDir(at(".")));
  await rates.recall();
  expect(rates.all).toEqual(json("path-rates.json").rates);
});

it("the data plane opens a flow log of version 1", async () => {
  const { at, json } = open("flows-1");
  const { now, found } = json("expected.json");
  const file = new FlowFile(at("flows.db"), 16_000_000, createLog({ format: "json", level: "error" }));
  onTestFinished(() => file.close());
  expect(await file.search({ limit: 100 }, true, now)).toMatchObject(found);
});

it("the CLI reads the configuration, compose file, license and key of 0.1", async () => {
  const { at, json: file } = open("cluster-0.1");
  const { ok, json } = personWith(() => ({ ARCTIC_CONFIG: at("config.yaml") }));
  expect(await ok("config", "view")).toContain("127.29.0.2:18080");
  expect(await json("compose", "validate", "--file", at("cluster.yaml"))).toMatchObject({ peers: 2, services: 1 });
  const renewal = ["--key", at("root.key"), "--license", at("license.json"), "--expires", "37000d"];
  await ok("license", "renew", ...renewal, "--out", at("next.json"));
  await ok("license", "verify", at("next.json"), "--roots", at("roots.json"));
  expect(file("next.json").customer_id).toBe(file("license.json").customer_id);
});
