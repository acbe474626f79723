import { execFileSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { setTimeout } from "node:timers/promises";
import type { Bootstrapped, Conflict } from "@arctic/client";
import {
  type AgentProcess,
  loopbackEnvironment,
  runAgentCommand,
  startAgentProcess,
} from "@arctic/testkit/agents/agent-process.ts";
import { until } from "@arctic/testkit/agents/agents.ts";
import { type Authority, createAuthority } from "@arctic/testkit/agents/authority.ts";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { backUp, peerIn, snapshotIn } from "../../src/storage/state/backup.ts";
import { restore } from "../../src/storage/state/restore.ts";
import { applyStagedState } from "../../src/storage/state/staged-state.ts";

describe("a backup and its restore", () => {
  let directory = "";
  let authority: Authority;
  const running: AgentProcess[] = [];
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "arctic-restore-"));
    authority = createAuthority();
  });
  afterEach(async () => {
    await Promise.all(running.splice(0).map((agent) => agent.end("SIGKILL")));
    authority.remove();
    rmSync(directory, { recursive: true, force: true });
  });

  const stateOf = (name: string) => join(directory, name);
  const start = async (name: string, port = 0) => {
    const environment = loopbackEnvironment(stateOf(name), authority.rootsPath, port);
    const agent = await startAgentProcess({ environment: { ...environment, LOG_LEVEL: "debug" } });
    running.push(agent);
    return agent;
  };
  const command = (verb: "backup" | "restore", file: string, name: string) =>
    runAgentCommand([verb, file], { ARCTIC_STATE_DIR: stateOf(name) });
  const authOf = (made: Bootstrapped) => ({
    type: "credentials" as const,
    clientId: made.client_id,
    clientSecret: made.client_secret,
  });
  /** Starts three linked peers. Returns their processes and the bootstrap results of the first two. */
  const cluster = async () => {
    const license = authority.issue();
    const agents = [];
    const made = [];
    for (const name of ["a", "b", "c"]) {
      const agent = await start(name);
      const addresses = [`127.0.0.1:${agent.port}`];
      made.push(await agent.client().bootstrap({ license, name, addresses, accept_anybody: true }));
      agents.push(agent);
    }
    const [a, b, c] = agents as [AgentProcess, AgentProcess, AgentProcess];
    const [madeA, madeB] = made as [Bootstrapped, Bootstrapped];
    const client = a.client(authOf(madeA));
    await client.addPeer({ address: `127.0.0.1:${b.port}` });
    await client.addPeer({ address: `127.0.0.1:${c.port}` });
    client.close();
    return { a, b, c, madeA, madeB };
  };

  it("recovers later writes and deletions from other peers, and never uses a version twice", async () => {
    const { a, b, madeA, madeB } = await cluster();
    const auth = authOf(madeA);
    const client = a.client(auth);
    const create = async (name: string) =>
      client.createService({
        name,
        target_peer_id: madeB.peer_id,
        transport_type: "tcp",
        requires_interface: false,
        fully_transparent: false,
        bandwidth_limit_mbps: 0,
      });
    const kept = await create("kept");
    const changed = await create("before");
    const deleted = await create("deleted");
    const file = join(directory, "backup.arctic");
    const backup = await command("backup", file, "a");
    expect(backup).toMatchObject({ code: 0, output: expect.stringContaining(madeA.peer_id) });
    expect(statSync(file).mode & 0o777).toBe(0o600);

    await client.updateService(changed.id, { name: "after" });
    await client.deleteService(deleted.id);
    const later = await create("later");
    const other = b.client(auth);
    const namesOn = async (at: typeof client) =>
      (await at.listServices()).services.map((service) => service.name).sort();
    await until("b has all of it", async () => (await namesOn(other)).join() === "after,kept,later");
    const versions = () => versionsIn(join(stateOf("b"), "arctic.sqlite"), madeA.peer_id);
    const before = versions();
    client.close();
    await a.end("SIGKILL");

    expect(await command("restore", file, "restored")).toMatchObject({
      code: 0,
      output: expect.stringContaining("until a member has returned the later changes"),
    });
    const restored = await start("restored", a.port);
    const again = restored.client(auth);
    // The first write waits for the initial sync.
    const written = await again.createService({
      name: "written",
      target_peer_id: madeB.peer_id,
      transport_type: "tcp",
      requires_interface: false,
      fully_transparent: false,
      bandwidth_limit_mbps: 0,
    });
    expect(await namesOn(again)).toEqual(["after", "kept", "later", "written"]);
    await again.updateService(later.id, { name: "later still" });
    await until("b has it", async () => (await namesOn(other)).join() === "after,kept,later still,written");
    const after = versions();
    for (const [key, version] of Object.entries(before)) expect(after[key], key).toBeGreaterThanOrEqual(version);
    expect(after[`service|${later.id}`]).toBeGreaterThan(before[`service|${later.id}`] ?? 0);
    expect(after[`service|${written.id}`]).toBeGreaterThan(Math.max(...Object.values(before)));
    expect(kept.id).not.toBe(written.id);
    for (const agent of running) {
      expect(agent.lines("registry.equivocation")).toEqual([]);
      expect(agent.lines("identity.duplicate")).toEqual([]);
    }
    again.close();
    other.close();
  });

  /** Opens a restored peer, as root on its host. */
  const accept = async (agent: AgentProcess, name: string): Promise<void> => {
    const token = readFileSync(join(stateOf(name), "recovery.token"), "utf8").trim();
    const root = agent.client({ type: "recovery", token });
    await root.dismissConflict({ subject: "lost-removals", kept: {} as Conflict["kept"] });
    root.close();
  };

  it("replaces the state of a running agent, keeps that state, and admits no credential until root accepts", async () => {
    const original = await start("a");
    const made = await original.client().bootstrap({ license: authority.issue(), name: "before" });
    await original.client(authOf(made)).updatePeer(made.peer_id, { name: "saved" });
    const file = join(directory, "a.backup");
    await command("backup", file, "a");
    await original.client(authOf(made)).updatePeer(made.peer_id, { name: "later" });
    const restoring = command("restore", file, "a");
    await until("the agent has stopped", () => original.lines("agent.stopped")[0]);
    await original.end("SIGKILL");
    const closed = await start("a");
    expect(await restoring).toMatchObject({ code: 0, output: expect.stringContaining("The agent has restarted") });
    const [replaced = ""] = readdirSync(join(stateOf("a"), "replaced"));
    expect(peerIn(join(stateOf("a"), "replaced", replaced))).toBe(made.peer_id);
    await closed.end("SIGKILL");

    const agent = await start("a");
    const client = agent.client(authOf(made));
    const refused = { code: "CONFLICT", message: expect.stringContaining("lost-removals") };
    await expect(client.getToken()).rejects.toMatchObject(refused);
    await expect(client.allPeers()).rejects.toMatchObject(refused);
    await accept(agent, "a");
    expect((await client.getPeer(made.peer_id)).name).toBe("later");
    expect(JSON.stringify((await client.getHistory()).changes)).toContain("saved");
    client.close();
  });

  it("stays on hold while the only member that knows of a removal is down", async () => {
    const { a, b, c, madeA } = await cluster();
    const client = a.client(authOf(madeA));
    await client.putNetwork("lab", { cidr: "10.7.0.0/24", peer_ids: [madeA.peer_id] });
    const atC = c.client(authOf(madeA));
    await until("c has the network", async () => (await atC.allNetworks()).length === 1);
    const file = join(directory, "a.backup");
    await command("backup", file, "a");
    for (const agent of [a, b]) await agent.end("SIGKILL");
    await atC.deleteNetwork("lab");
    await c.end("SIGKILL");

    restore(file, stateOf("a"));
    const restored = await start("a", a.port);
    await start("b", b.port);
    await setTimeout(5_000);
    expect(restored.lines("peer.released_after_restore")).toEqual([]);
    await start("c", c.port);
    await until("a is released", () => restored.lines("peer.released_after_restore")[0]);
    const again = restored.client(authOf(madeA));
    expect(await again.allNetworks()).toEqual([]);
    for (const one of [client, atC, again]) one.close();
  });

  it.each([1, 2])("keeps closed what only the replaced state had closed, after %i restores", async (restores) => {
    const { a, b, c, madeA, madeB } = await cluster();
    const client = a.client(authOf(madeA));
    const leaver = await client.createCredential({ name: "leaver", scopes: ["peers.read"] });
    await client.putNetwork("lab", { cidr: "10.7.0.0/24", peer_ids: [madeA.peer_id] });
    await client.createService({ name: "old", target_peer_id: madeB.peer_id });
    const file = join(directory, "a.backup");
    await command("backup", file, "a");
    for (const agent of [b, c]) await agent.end("SIGKILL");
    await client.deleteNetwork("lab");
    await client.deleteCredential(leaver.client_id);
    for (const { id } of await client.allServices()) await client.deleteService(id);
    await client.updatePeer(madeA.peer_id, { is_relay: false, description: "closed" });
    await client.putResolver({ is_off: true });
    client.close();
    await a.end("SIGKILL");

    for (let count = 0; count < restores; count += 1) restore(file, stateOf("a"));
    const restored = await start("a", a.port);
    await start("b", b.port);
    await start("c", c.port);
    await until("a is released", () => restored.lines("peer.released_after_restore")[0]);
    const again = restored.client(authOf(madeA));
    expect(await again.allNetworks()).toEqual([]);
    expect(await again.allServices()).toEqual([]);
    expect((await again.allCredentials()).map(({ name }) => name)).not.toContain("leaver");
    expect(await again.getPeer(madeA.peer_id)).toMatchObject({ description: "closed" });
    expect(snapshotIn(stateOf("a")).metadata?.resolver).toMatchObject({ is_off: true });
    expect(restored.lines("identity.duplicate")).toEqual([]);
    again.close();
  });

  it("starts from the backup alone if the replaced state is damaged", async () => {
    const original = await start("a");
    const made = await original.client().bootstrap({ license: authority.issue(), name: "saved" });
    const file = join(directory, "a.backup");
    await command("backup", file, "a");
    await original.end("SIGKILL");
    rmSync(join(stateOf("a"), "arctic.sqlite-wal"), { force: true });
    writeFileSync(join(stateOf("a"), "arctic.sqlite"), Buffer.alloc(9000, 7));
    restore(file, stateOf("a"));
    const agent = await start("a");
    await accept(agent, "a");
    expect((await agent.client(authOf(made)).getPeer(made.peer_id)).name).toBe("saved");
    expect(agent.lines("storage.replaced_state_unreadable")).toHaveLength(1);
  });

  it("is not released by a member that was restored too, but by one that was not", async () => {
    const { a, b, c } = await cluster();
    await until("b knows c", () => b.lines("gossip.peer_linked").length > 1);
    for (const name of ["a", "b"]) await command("backup", join(directory, `${name}.backup`), name);
    for (const agent of [a, b, c]) await agent.end("SIGKILL");
    for (const name of ["a", "b"]) await command("restore", join(directory, `${name}.backup`), name);
    const [again] = [await start("a", a.port), await start("b", b.port)];
    await until("a and b are linked", () => again.lines("gossip.peer_linked")[0]);
    // A release would follow three quiet seconds.
    await setTimeout(5_000);
    expect(again.lines("peer.released_after_restore")).toEqual([]);
    await start("c", c.port);
    await until("a is released", () => again.lines("peer.released_after_restore")[0]);
  });

  it.each([
    ["while the old files move aside", { "restore.staged": ["a", "b"], "replaced/partial": ["a"], ".": ["b"] }],
    ["while the new files move in", { "restore.moving": ["b"], "replaced/earlier": ["a", "b"], ".": ["a"] }],
  ])("loses neither state if it is killed %s", (_, namesByFolder) => {
    const stateDir = stateOf("a");
    for (const [folder, names] of Object.entries(namesByFolder)) {
      const isNew = folder.startsWith("restore.") || (folder === "." && "restore.moving" in namesByFolder);
      mkdirSync(join(stateDir, folder), { recursive: true });
      for (const name of names) writeFileSync(join(stateDir, folder, name), isNew ? "new" : "old");
    }
    applyStagedState(stateDir);
    const textsIn = (folder: string): string[] => ["a", "b"].map((name) => readFileSync(join(folder, name), "utf8"));
    expect(textsIn(stateDir)).toEqual(["new", "new"]);
    const replaced = join(stateDir, "replaced");
    expect(readdirSync(replaced).map((name) => textsIn(join(replaced, name)))).toEqual([["old", "old"]]);
  });

  it.runIf(process.getuid?.() === 0)("works for root, with the settings and an agent of another user", async () => {
    const agent = await start("a");
    await agent.client().bootstrap({ license: authority.issue(), name: "a" });
    await agent.end("SIGKILL");
    const [file, settings] = [join(directory, "backup"), join(directory, "etc")];
    chmodSync(directory, 0o755);
    mkdirSync(settings);
    for (const name of ["license.key", "agent.yaml", "newer"])
      writeFileSync(join(settings, name), name, { mode: 0o600 });
    writeFileSync(join(stateOf("a"), "sign-in.sqlite"), "", { mode: 0o600 });
    execFileSync("chown", ["-R", "65534:65534", stateOf("a")]);
    backUp(stateOf("a"), file, Date.now(), [settings]);
    rmSync(join(settings, "license.key"));
    writeFileSync(join(settings, "agent.yaml"), "# the package's file\n");
    writeFileSync(join(settings, "newer"), "changed");
    restore(file, stateOf("a"));
    const texts = readdirSync(settings).map((name) => readFileSync(join(settings, name), "utf8"));
    expect(texts).toEqual(["agent.yaml", "license.key", "changed", "newer"]);
    expect(statSync(join(settings, "license.key"))).toMatchObject({ uid: 0, mode: 0o100600 });
    for (const name of ["arctic.sqlite", "peer.key", "history.sqlite", "sign-in.sqlite"])
      expect(statSync(join(stateOf("a"), name)).uid).toBe(65_534);
    chownSync(file, 65_534, 65_534);
    expect(() => restore(file, stateOf("a"))).toThrow(/belongs to another user/);
  });

  it("is a consistent snapshot of an agent that keeps writing", async () => {
    const agent = await start("a");
    const made = await agent.client().bootstrap({ license: authority.issue(), name: "zero" });
    const client = agent.client(authOf(made));
    let isDone = false;
    let writes = 0;
    const writing = (async () => {
      while (!isDone) {
        await client.updatePeer(made.peer_id, { name: `name-${writes}` });
        writes += 1;
      }
    })();
    await until("it writes", () => writes > 5);
    for (const name of ["one", "two"])
      expect(await command("backup", join(directory, name), "a")).toMatchObject({ code: 0 });
    isDone = true;
    await writing;
    expect(await command("restore", join(directory, "two"), "copy")).toMatchObject({ code: 0 });
    await agent.end("SIGKILL");
    // A backup includes the write-ahead log that the kill left behind.
    expect(await command("backup", join(directory, "of the dead"), "a")).toMatchObject({ code: 0 });
    expect(await command("restore", join(directory, "of the dead"), "revived")).toMatchObject({ code: 0 });
    const revived = await start("revived");
    await accept(revived, "revived");
    expect((await revived.client(authOf(made)).getPeer(made.peer_id)).name).toBe(`name-${writes - 1}`);
    await revived.end("SIGKILL");
    const copy = await start("copy");
    await accept(copy, "copy");
    expect((await copy.client(authOf(made)).getPeer(made.peer_id)).name).toMatch(/^name-\d+$/);
    client.close();
  });

  it("makes both hosts warn if the original still runs, and stops neither", async () => {
    const { a, b, madeA, madeB } = await cluster();
    const file = join(directory, "backup.arctic");
    expect(await command("backup", file, "a")).toMatchObject({ code: 0 });
    expect(await command("restore", file, "twin")).toMatchObject({ code: 0 });
    // The members drop each twin's link for the other's, so none might stay long enough to release the copy.
    rmSync(join(stateOf("twin"), "restored.json"));
    const twin = await start("twin");
    const auth = authOf(madeA);
    const names: string[] = [];
    for (const [index, agent] of [a, twin].entries()) {
      await until("it knows of its twin", () => agent.lines("identity.duplicate")[0]);
      const client = agent.client(auth);
      const ready = await client.getReady();
      expect(ready.checks).toContainEqual({
        name: "identity",
        status: "warning",
        reason: expect.stringMatching(/another running host used this peer's key.*stop one of them/),
      });
      expect((await client.getStatus()).duplicate_identity_at).toMatch(/Z$/);
      const { name } = await client.createService({ name: `by host ${index}`, target_peer_id: madeB.peer_id });
      names.push(name);
      client.close();
    }
    const witness = b.client(auth);
    await until("what both wrote is everywhere", async () => {
      const seen = (await witness.allServices()).map(({ name }) => name).sort();
      return seen.join() === names.join();
    });
    witness.close();
  });

  it("never overwrites a file or another peer, and says what to do instead", async () => {
    const agent = await start("a");
    await expectFailure(command("backup", join(directory, "early"), "a"), /is not bootstrapped/);
    expect(existsSync(join(directory, "early"))).toBe(false);
    await agent.client().bootstrap({ license: authority.issue(), name: "one" });
    const file = join(directory, "backup");
    expect(await command("backup", file, "a")).toMatchObject({ code: 0 });
    await expectFailure(command("backup", file, "a"), /already exists/);
    await expectFailure(command("backup", join(directory, "x"), "nowhere"), /is not the state directory of an agent/);
    await (await start("b")).client().bootstrap({ license: authority.issue(), name: "other" });
    const key = readFileSync(join(stateOf("b"), "peer.key"));
    await expectFailure(command("restore", file, "b"), /contains the peer .*mv /);
    expect(readFileSync(join(stateOf("b"), "peer.key")).equals(key)).toBe(true);

    // A database without a peer was never bootstrapped, so overwriting it loses nothing.
    const fresh = await start("fresh");
    await fresh.end("SIGKILL");
    expect(await command("restore", file, "fresh")).toMatchObject({ code: 0 });
    const restored = await start("fresh");
    await until("the restored peer runs", () => restored.lines("peer.started")[0]);
  });

  it("refuses a file that other users can read, that is damaged, or that is not a backup", async () => {
    const agent = await start("a");
    await agent.client().bootstrap({ license: authority.issue(), name: "one" });
    const file = join(directory, "backup");
    expect(await command("backup", file, "a")).toMatchObject({ code: 0 });
    chmodSync(file, 0o644);
    await expectFailure(command("restore", file, "x"), /other users can read .*: run chmod 600/);
    writeFileSync(join(directory, "damaged"), Buffer.alloc(9000, 7), { mode: 0o600 });
    await expectFailure(command("restore", join(directory, "damaged"), "x"), /damaged is damaged|not a backup/);
    const plain = join(directory, "plain");
    writeFileSync(plain, readFileSync(join(stateOf("a"), "arctic.sqlite")), { mode: 0o600 });
    await expectFailure(command("restore", plain, "x"), /is not a backup of arctic-agent/);
    mkdirSync(stateOf("y"), { mode: 0o700 });
    await expectFailure(command("restore", join(directory, "none"), "y"), /does not exist/);
    expect(existsSync(join(stateOf("x"), "peer.key"))).toBe(false);
    expect(existsSync(join(stateOf("x"), "arctic.sqlite"))).toBe(false);
  });
});

async function expectFailure(running: ReturnType<typeof runAgentCommand>, text: RegExp): Promise<void> {
  const { code, output } = await running;
  expect(output).toMatch(text);
  expect(code).toBe(1);
}

/** Returns the versions of an owner's records in a peer's database, by kind and id. */
function versionsIn(path: string, owner: string): Record<string, number> {
  const database = new DatabaseSync(path, { readOnly: true });
  try {
    const rows = database.prepare("SELECT kind, id, version FROM record WHERE owner = ?").all(owner);
    return Object.fromEntries(rows.map(({ kind, id, version }) => [`${kind}|${id}`, Number(version)]));
  } finally {
    database.close();
  }
}
