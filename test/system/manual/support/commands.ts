import { poll } from "@arctic/testkit/base/poll.ts";
import { expect } from "vitest";
import type { Sites } from "./sites.ts";

const WAIT_LIMIT_MS = 120_000;

export async function must(sites: Sites, machine: string, line: string): Promise<string> {
  const { code, output } = await sites.run(machine, line);
  expect(code, `${machine} # ${line}\n${output}`).toBe(0);
  return output;
}

/** Copies a file from one machine's home folder to another's. */
export async function copyFile(sites: Sites, from: string, name: string, to: string, copy = name): Promise<void> {
  await must(sites, to, `umask 077; cat >${copy} <<'END'\n${await must(sites, from, `cat ${name}`)}\nEND`);
}

/** Repeats a command line until it succeeds. */
export function eventually(sites: Pick<Sites, "run">, machine: string, line: string): Promise<void> {
  return poll(WAIT_LIMIT_MS, async () => {
    const { code, output } = await sites.run(machine, line);
    return code === 0 ? undefined : `${machine} # ${line}\nexited with ${code}:\n${output}`;
  });
}
