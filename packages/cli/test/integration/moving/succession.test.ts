import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import type { HandOver, SuccessionClaim } from "@arctic/client/schema";
import { isEnded } from "@arctic/controlplane";
import { base64urlFromBytes, createIdentity, nobleCrypto, operatorKeyFrom } from "@arctic/core";
import { signObject } from "@arctic/core/internal";
import { type RunningAgent, startAgent } from "@arctic/testkit/cli/agents.ts";
import { personWith } from "@arctic/testkit/cli/arctic.ts";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { databasePath } from "../../../../agent/src/storage/state/agent-files.ts";
import { readRootKey } from "../../../src/license/root-key.ts";
import { openLocalAgent } from "../../../src/session/local-agent.ts";

vi.setConfig({ testTimeout: 180_000 });

const PATIENT = { timeout: 60_000, interval: 500 };
const directory = mkdtempSync(join(tmpdir(), "arctic-succession-"));
const at = (name: string) => join(directory, name);
const agents = new Map<string, RunningAgent>();
const person = personWith(() => ({ ARCTIC_CONFIG: at("config.yaml") }));
const run = (line: string) => person.arctic(...line.split(" "));
const json = (line: string) => person.json(...line.split(" "));
const flagsOf = (name: string) => ({
  url: `https://${agents.get(name)?.address}`,
  "recovery-token-file": at(`${name}/state/recovery.token`),
});
const on = (name: string) =>
  Object.entries(flagsOf(name))
    .map(([flag, value]) => `--${flag} ${value}`)
    .join(" ");
const portOf = (name: string) => agents.get(name) && Number(agents.get(name)?.address.split(":")[1]);
const start = async (name: string, port = portOf(name)) =>
  agents.set(name, await startAgent(at(name), undefined, port, undefined, { LOG_LEVEL: "debug" }));

async function found(name: string, branch: string, cidr: string): Promise<string> {
  const { ticket, cluster_id } = await json(
    `init ${on(name)} --name ${name} --network ${cidr} --license-key ${at(`${name}.key`)}`,
  );
  await json(`join ${ticket} ${on(branch)} --name ${branch}`);
  await json("peers list");
  return cluster_id;
}

const namesAt = async (name: string) => {
  const peers = await (await openLocalAgent(flagsOf(name))).client.allPeers();
  return peers
    .filter((peer) => !isEnded(peer))
    .map((peer) => peer.name)
    .sort();
};

/** Counts the claims that a member has read, and has refused. */
const refusalsBy = (name: string) =>
  readFileSync(at(`${name}/agent.log`), "utf8").match(/peer\.no_successor.*its claim/g)?.length ?? 0;

/** Either end of a link may dial, so a member need not have dialled any peer. */
function forgetDialledAddresses(name: string): void {
  const database = new DatabaseSync(databasePath(at(`${name}/state`)));
  database.exec("UPDATE book SET document = json_set(document, '$.provenAddresses', json('[]'))");
  database.close();
}

beforeAll(() => Promise.all(["hq", "lyon", "north", "oslo"].map((name) => start(name))));
afterAll(async () => {
  await Promise.all([...agents.values()].map((agent) => agent.stop()));
  rmSync(directory, { recursive: true, force: true });
});

test("clusters from init merge only with the younger one's key, and stay merged after a restart", async () => {
  const older = await found("hq", "lyon", "10.1.0.0/24");
  await found("north", "oslo", "10.2.0.0/24");
  await json("services create --name lab --source-peer oslo --target-peer north --dest-cidr 10.9.0.0/24");
  const merge = `cluster merge ${older} --yes`;
  expect((await run(merge)).stderr).toContain("add --license-key");
  expect((await run(`${merge} --license-key ${at("hq.key")}`)).stderr).toContain("is not the license key");
  await json(`${merge} --license-key ${at("north.key")}`);
  await agents.get("oslo")?.stop();
  await start("oslo");
  await expect.poll(() => namesAt("oslo"), PATIENT).toEqual(["hq", "lyon", "north", "oslo"]);
  expect(await json(`services get lab ${on("lyon")}`)).toMatchObject({ approval: "approved" });
  await json(`access allow --from hq --to north --url ${flagsOf("oslo").url}`);
});

test("a host at the lost address learns nothing without a valid claim", async () => {
  const reader = await json("credentials create --name reader --scopes peers.read");
  const former = await json("credentials create --name former --role admin");
  const admin = await json("credentials create --name admin --role admin");
  await json(`credentials delete ${former.client_id} --yes`);
  const { cluster_id } = await json("cluster status");
  await agents.get("hq")?.stop();
  await start("new", portOf("hq"));

  const { client, tlsFingerprint } = await openLocalAgent(flagsOf("new"));
  const { peerId, publicKey } = createIdentity(nobleCrypto, Date.now());
  const terms = { peer_id: peerId, public_key: base64urlFromBytes(publicKey), tls_fingerprint: tlsFingerprint };
  const signedBy = ({ client_id, client_secret }: typeof admin, change = {}) => {
    const { secretKey, keyId } = operatorKeyFrom(nobleCrypto, client_secret, { clientId: client_id });
    return signObject(nobleCrypto, "succession", secretKey, { ...terms, key_id: keyId, ...change });
  };
  const answers = async (claim: SuccessionClaim) => (await client.claimSuccession({ claim, cluster_id })).hand_overs;
  await expect.poll(() => answers(signedBy(admin)), PATIENT).not.toEqual([]);
  const [genuine] = await answers(signedBy(admin));
  await expect(client.handOver({ ...(genuine as HandOver), address: "192.0.2.1:8080" })).rejects.toThrow(
    "no such hand-over",
  );

  const other = createIdentity(nobleCrypto, Date.now());
  Object.assign(terms, { peer_id: other.peerId, public_key: base64urlFromBytes(other.publicKey) });
  const byFormerRoot = signObject(nobleCrypto, "succession", readRootKey(at("north.key")).secretKey, terms);
  for (const claim of [
    signedBy(reader),
    signedBy(former),
    byFormerRoot,
    signedBy(admin, { tls_fingerprint: "0".repeat(64) }),
  ]) {
    await answers(claim);
    // One member comes from each of the merged clusters.
    await Promise.all(
      ["lyon", "north"].map((name) => expect.poll(() => refusalsBy(name)).toBeGreaterThan(refusalsBy(name))),
    );
    expect(await answers(claim)).toEqual([]);
  }
});

test("the license key replaces a revoked host, the command can be repeated, and an offline member follows", async () => {
  await json("credentials create --name script --role operator");
  await agents.get("oslo")?.stop();
  await json(`peers delete hq --yes --url ${flagsOf("lyon").url}`);
  await agents.get("north")?.stop();
  const replace = `peers replace hq ${on("new")} --license-key ${at("hq.key")} --config ${at("new.yaml")} --yes`;
  expect(await run(replace)).toMatchObject({ code: 2, stderr: expect.stringMatching(/script.*--keep-created/s) });
  const { peer_id } = await json(`${replace} --keep-created --keep-devices`);
  expect(await run(`peers list --url ${flagsOf("lyon").url}`)).toMatchObject({ code: 5 });
  await json(`peers update hq --description edited --config ${at("new.yaml")}`);
  expect(await json(replace)).toMatchObject({ peer_id, done: [] });
  await agents.get("lyon")?.stop();
  // At another port, the successor cannot dial this member.
  agents.delete("oslo");
  forgetDialledAddresses("oslo");
  await start("oslo");
  await expect.poll(() => json(`networks get hq ${on("oslo")}`), PATIENT).toMatchObject({ peer_ids: [peer_id] });
});

test("a member that has missed the successor's credential follows the successor", async () => {
  await agents.get("new")?.stop();
  await start("newer", portOf("new"));
  const { peer_id } = await json(`peers replace hq ${on("newer")} --config ${at("new.yaml")} --yes`);
  agents.delete("north");
  await start("north");
  await expect.poll(() => json(`networks get hq ${on("north")}`), PATIENT).toMatchObject({ peer_ids: [peer_id] });
});
