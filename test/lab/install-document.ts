import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Host } from "./host.ts";

/**
 * Runs the first session in docs/tasks/install.md, each command on the host that the document names before `#`. Replaces the
 * document's shortened ticket with the ticket that an earlier command printed.
 */
export async function followInstallDocument(hosts: Readonly<Record<string, Host>>): Promise<void> {
  const document = (path: string) => readFileSync(join(import.meta.dirname, "../..", path), "utf8");
  const session = /```console\n([\s\S]*?)```/.exec(document("docs/tasks/install.md"))?.[1] ?? "";
  const commands = [...session.matchAll(/^(\S+) # (.+)$/gm)];
  if (commands.length === 0) throw new Error("docs/tasks/install.md shows no session");
  let ticket = "";
  for (const [, name = "", command = ""] of commands) {
    const host = hosts[name];
    if (host === undefined) throw new Error(`docs/tasks/install.md names a host ${name}`);
    const output = await host.run(command.replace("arctic1:…", ticket));
    ticket = /arctic1:[\w-]+/.exec(output)?.[0] ?? ticket;
  }
}
