import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Bootstrapped } from "@arctic/client";
import { bootstrapped, clientOf, startTestAgent, testConfig } from "@arctic/testkit/agents/agents.ts";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { loneAgent } from "../helpers/lone-agent.ts";

describe("a copy of a running agent's state directory", () => {
  const original = loneAgent();
  let made: Bootstrapped;
  let revoked = "";

  beforeAll(async () => {
    made = await bootstrapped(original.agent, original.authority.issue(), "original");
    const client = clientOf(original.agent, made);
    const { client_id } = await client.createCredential({ scopes: ["admin"] });
    await client.deleteCredential(client_id);
    revoked = client_id;
    client.close();
  });

  /** Copies the state directory with changes: `null` omits a file, and a string replaces the file's content. */
  function copyWith(changes: Readonly<Record<string, string | null>>): string {
    const { stateDir } = testConfig(undefined);
    onTestFinished(() => rmSync(stateDir, { recursive: true }));
    cpSync(original.agent.config.stateDir, stateDir, { recursive: true });
    for (const [name, content] of Object.entries(changes)) {
      if (content === null) rmSync(join(stateDir, name));
      else writeFileSync(join(stateDir, name), content, { mode: 0o600 });
    }
    return stateDir;
  }

  async function start(stateDir: string) {
    const copy = await startTestAgent(original.authority.rootsPath, { stateDir });
    onTestFinished(() => copy.agent.stop());
    return copy;
  }

  it.each([
    { "arctic.sqlite-wal": null, "arctic.sqlite-shm": null },
    { "arctic.sqlite-wal": "torn", "arctic.sqlite-shm": "torn" },
    { "arctic.sqlite.lock": "garbage ".repeat(100), reserve: "", "recovery.token": "" },
  ])("with %j starts, and has every acknowledged change", async (changes) => {
    const client = clientOf(await start(copyWith(changes)), made);
    const credentials = await client.allCredentials({ include_revoked: "true" });
    client.close();
    expect(credentials.find(({ client_id }) => client_id === revoked)?.revoked_by).toBe(made.client_id);
  });

  it.each(["tls.pem", "tickets.json"])("with a damaged %s starts, and keeps and names that file", async (name) => {
    const stateDir = copyWith({ [name]: "torn" });
    const { logLines } = await start(stateDir);
    expect(readFileSync(join(stateDir, `${name}.damaged`), "utf8")).toBe("torn");
    expect(logLines.find((line) => line.includes("storage.file_damaged"))).toContain(name);
  });

  it.each([{ "arctic.sqlite": null }, { "arctic.sqlite": "" }, { "arctic.sqlite": "", "peer.key": null }])(
    "with %j is no fresh start, and its log is kept",
    async (changes) => {
      const stateDir = copyWith(changes);
      const log = () => readFileSync(join(stateDir, "arctic.sqlite-wal"), "base64");
      const before = log();
      await expect(start(stateDir)).rejects.toThrow(/arctic.sqlite is missing or empty/);
      expect(log()).toBe(before);
    },
  );
});
