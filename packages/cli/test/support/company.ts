import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { advertisedBy } from "@arctic/testkit/agents/layout.ts";
import { type RunningAgent, startAgent } from "@arctic/testkit/cli/agents.ts";
import { personWith } from "@arctic/testkit/cli/arctic.ts";

/**
 * Starts real agents on loopback, with simulated users who type command lines. The first host runs `init`, and
 * `members` join its cluster.
 */
export async function startCompany(members: readonly string[], spares: readonly string[] = []) {
  const directory = mkdtempSync(join(tmpdir(), "arctic-company-"));
  const at = (name: string) => join(directory, name);
  const agents = new Map<string, RunningAgent>();
  await Promise.all(
    [...members, ...spares].map(async (name) =>
      agents.set(name, await startAgent(at(name), undefined, undefined, advertisedBy(members.indexOf(name)))),
    ),
  );
  const person = (name: string) => {
    const { arctic, ok, json } = personWith(() => ({ ARCTIC_CONFIG: at(`${name}.yaml`) }));
    const words = (line: string) => line.split(" ");
    return {
      run: (line: string) => arctic(...words(line)),
      ok: (line: string) => ok(...words(line)),
      json: (line: string) => json(...words(line)),
    };
  };
  const addressOf = (name: string) => agents.get(name)?.address ?? "";
  const on = (name: string) =>
    `--name ${name} --url https://${addressOf(name)} --recovery-token-file ${at(`${name}/state/recovery.token`)}`;
  const admin = person("admin");
  const [first = "", ...others] = members;
  await admin.ok(`init ${on(first)} --license-key ${at("license.key")}`);
  for (const name of others) await admin.ok(`join ${(await admin.json("peers invite")).ticket} ${on(name)}`);
  const stop = async (name: string) => agents.get(name)?.stop();
  /** Starts a stopped agent again, on the same port. */
  const restart = async (name: string) =>
    agents.set(
      name,
      await startAgent(at(name), undefined, Number(addressOf(name).split(":")[1]), advertisedBy(members.indexOf(name))),
    );
  const remove = async () => {
    await Promise.all([...agents.values()].map((agent) => agent.stop()));
    rmSync(directory, { recursive: true, force: true });
  };
  return { admin, person, at, on, addressOf, stop, restart, remove };
}

export type Company = Awaited<ReturnType<typeof startCompany>>;
