/** Crosses every resource with every route by which the policy changes. The tests build on each other. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { policyChangeSchema } from "@arctic/client/schema";
import {
  apply,
  changesOf,
  diff,
  RESOURCE_TYPES,
  RESOURCES,
  type ResourceType,
  type State,
  titleOf,
} from "@arctic/controlplane";
import { personIdOf } from "@arctic/core/internal";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { startIdentityProvider } from "@arctic/testkit/sign-in/identity-provider.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { observedState, readPolicy } from "../../../src/access/observe.ts";

const provider = await startIdentityProvider({ redirectUris: ["https://vpn.example/callback"] });
const PERSON = personIdOf(provider.issuer, "ben");
const newKey = () => randomBytes(32).toString("base64");

interface Sample {
  readonly command: string;
  /** The command that lifts a lock. */
  readonly lift?: string;
  readonly effects?: object;
}

const outdated = { outdated_files: expect.arrayContaining([expect.objectContaining({ device: "anna" })]) };
const opening = (text: string) => ({ opens: expect.arrayContaining([expect.stringContaining(text)]) });
const SAMPLES: Record<ResourceType, Sample> = {
  network: { command: "networks update shop --group branches", effects: opening("shop") },
  range: { command: "devices range 10.213.0.0/17" },
  defaults: { command: "devices defaults --mtu 1200", effects: outdated },
  failover: { command: "devices failover north-0,north-1" },
  device: { command: "devices update anna --group staff", effects: opening("anna → lab") },
  suspension: {
    command: "devices suspend mislaid",
    lift: "devices resume mislaid",
    effects: { locked_out: [{ device: "mislaid" }] },
  },
  revoked_key: { command: "devices delete lost", effects: { locked_out: [{ device: "lost" }] } },
  delegation: {
    command: `sign-in setup --issuer ${provider.issuer} --client-id arctic --public-client --peer north-0 --page-url https://vpn.example --group staff=Staff --group finance=cn=Finance`,
    effects: opening("people in staff"),
  },
  block: { command: `people block ${PERSON}`, lift: `people unblock ${PERSON}` },
  cluster_domain: { command: "names domain vpn.example" },
  server: { command: "names add dc1 10.2.0.53" },
  domain: { command: "names forward corp.example --to dc1", effects: opening("udp/53") },
  rule: { command: "access update work --ports ssh", effects: opening("tcp/22") },
};

let office: Office;
let north: Awaited<ReturnType<Office["secondCluster"]>>;
beforeAll(async () => {
  office = await startOffice(1);
  north = await office.secondCluster("north", 2);
  for (const line of [
    "networks add 10.2.0.0/24 --name lab --peer north-0",
    "networks add 10.3.0.0/24 --name shop --peer north-1",
    "networks add 10.4.0.0/24 --name depot --peer north-1 --group branches",
    `devices add mislaid --peer north-0 --group staff --expires 90d --public-key ${newKey()}`,
    `devices add lost --peer north-0 --group contractors --public-key ${newKey()}`,
    `devices add anna --peer north-0 --out ${office.at("anna.conf")}`,
    "access allow --name work --from branches,staff,contractors --to lab --ports https",
  ])
    await office.founder.ok(line);
  await north.settle();
});
afterAll(async () => {
  await office.remove();
  await provider.stop();
});

const read = async (client = north.at(0).client): Promise<State> => observedState(await readPolicy(client));
const contentOf = ({ subjects }: State) => Object.fromEntries(subjects.map((one) => [titleOf(one), one.settings]));

async function exported(name: string): Promise<string> {
  writeFileSync(office.at(name), await office.founder.ok("compose export"));
  return office.at(name);
}

test("the table has every type of change", () => {
  const types = policyChangeSchema.options.map(({ shape }) => shape.type.value);
  expect(RESOURCE_TYPES.map((type) => RESOURCES[type].change).sort()).toEqual(types.sort());
});

test.each(RESOURCE_TYPES)("a command, the API, a file and a rollback agree about a %s", async (type) => {
  const { command, lift, effects: expected = {} } = SAMPLES[type];
  const { ok, json, run } = office.founder;
  const before = await read();
  const oldFile = await exported("before.yaml");
  const effects = await json(`${command} --dry-run`);
  expect(effects).toMatchObject(expected);
  expect(await read()).toEqual(before);

  await ok(`${command} --yes`);
  const after = await read();
  const steps = diff(before, after);
  expect(steps.map((step) => step.type)).toContain(type);
  expect(contentOf(apply(before, steps))).toEqual(contentOf(after));
  const file = await exported("after.yaml");
  await ok(`compose validate ${file}`);
  expect(await json(`compose diff ${file} --prune`)).toMatchObject({ equal: true });

  if (RESOURCES[type].isLock) {
    await run(`compose apply ${oldFile} --prune --yes`);
    if (lift !== undefined) await run("rollback --yes");
    expect(contentOf(await read())).toEqual(contentOf(after));
  }
  await ok(lift ?? "rollback --yes");
  await north.settle();
  expect(contentOf(await read())).toEqual(contentOf(before));

  // The deletion of a device revokes its key.
  const changes = changesOf(steps.filter((step) => step.type !== "revoked_key"));
  expect((await north.at(0).client.checkChanges(changes)).effects).toEqual(effects);
  expect((await json("rollback --dry-run")).effects).toEqual(effects);
  expect((await json(`compose apply ${file} --prune --dry-run`)).access).toMatchObject(effects);
  await ok(`compose apply ${file} --prune --yes --undo all`);
  expect(contentOf(await read())).toEqual(contentOf(after));
});

test("a file without a section deletes nothing of that type", async () => {
  const whole = await office.founder.json("compose export");
  const { version, peers, networks } = whole;
  writeFileSync(office.at("old.yaml"), JSON.stringify({ version, peers, networks }));
  expect(await office.founder.json(`compose diff ${office.at("old.yaml")} --prune`)).toMatchObject({ steps: [] });
});

test("a merge carries every resource", async () => {
  const before = await read();
  expect(new Set(before.subjects.map(({ type }) => type))).toEqual(new Set(RESOURCE_TYPES));
  writeFileSync(office.at("secret"), "secret");
  await office.founder.ok(`sign-in setup --client-secret-file ${office.at("secret")}`);
  const { effects } = await office.founder.json(`cluster merge ${office.cluster.at(0).made.cluster_id} --yes`);
  expect(effects).toMatchObject({ ...opening("anna → lab"), closes: [] });
  expect(contentOf(await read(office.client))).toMatchObject(contentOf(before));
  const gateway = office.client.viaPeer(north.at(0).made.peer_id);
  await expect.poll(() => gateway.getSignInGateway()).toMatchObject({ is_delegated: true, has_secret: true });
});
