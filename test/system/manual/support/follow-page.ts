import { eventually } from "./commands.ts";
import type { Sites } from "./sites.ts";

/**
 * Runs a page of the manual. In its `console` blocks, `MACHINE # LINE` is a command, and the lines below it are its
 * output. A command must exit with 0, or with the code in its comment: `# exits with 2`.
 * `<!-- until MACHINE # LINE -->` repeats a line until it succeeds. `<!-- action NAME -->` calls a function of the test,
 * for what people do without a shell.
 */

const BLOCK = /^```console\n([\s\S]*?)^```$|^<!-- until (\S+) # (.+) -->$|^<!-- action (.+) -->$/gm;
const TICKET = /\barctic(?:-login)?1:[\w-]{100,}/g;
/** Values that differ between runs: ids, fingerprints and keys. */
const VARYING = [/\b[a-z]+_[0-9A-Z]{26}\b/g, /\b[0-9a-f]{64}\b/g, /(?<![\w/-])[\w-]{43}(?![\w-])/g];

/** The functions that a page calls, by name. */
export type Actions = Readonly<Record<string, (sites: Sites, command?: string) => Promise<unknown>>>;

/** The name of an action that runs without a comment on the page. */
export const AFTER_EACH_COMMAND = "after each command";

/** Returns the page with this run's output under each command that shows output. Throws if an exit code differs. */
export async function followPage(sites: Sites, page: string, actions: Actions = {}): Promise<string> {
  /** Maps each value on the page to the value that this run printed in its place. */
  const realByShown = new Map<string, string>();
  const parts: string[] = [];
  let end = 0;
  for (const { 0: whole, 1: session, 2: machine = "", 3: condition = "", 4: action, index } of page.matchAll(BLOCK)) {
    if (action !== undefined) {
      if (actions[action] === undefined) throw new Error(`the test has no action "${action}"`);
      await actions[action](sites);
      continue;
    }
    if (session === undefined) {
      await eventually({ run: sites.runInShell }, machine, condition);
      continue;
    }
    parts.push(page.slice(end, index), "```console\n");
    for (const step of session.split(/^(?=[\w-]+ # )/m)) {
      parts.push(await runStep(sites, step, realByShown));
      await actions[AFTER_EACH_COMMAND]?.(sites, step.split("\n")[0]);
    }
    parts.push("```");
    end = index + whole.length;
  }
  return [...parts, page.slice(end)].join("");
}

async function runStep(sites: Sites, step: string, realByShown: Map<string, string>): Promise<string> {
  const [, machine, written = "", shown = ""] = /^([\w-]+) # (.+)\n([\s\S]*)$/.exec(step) ?? [];
  if (machine === undefined) throw new Error(`a console block must begin with MACHINE # COMMAND:\n${step}`);
  const line = [...realByShown].reduce((text, [from, to]) => text.replaceAll(from, to), written);
  const { code, output } = await sites.runInShell(machine, line);
  if (code !== Number(/# exits with (\d+)$/.exec(line)?.[1] ?? 0))
    throw new Error(`${machine} # ${written}\nexited with ${code}:\n${output}`);
  for (const ticket of output.match(TICKET) ?? []) realByShown.set(shortened(ticket), ticket);
  for (const pattern of VARYING) {
    const real = output.match(pattern) ?? [];
    for (const [at, value] of (shown.match(pattern) ?? []).entries()) realByShown.set(value, real[at] ?? value);
  }
  return withoutSecrets(`${machine} # ${line}\n${shown === "" ? "" : `${output.trimEnd()}\n`}`);
}

const shortened = (ticket: string): string => ticket.replace(/:.*/, ":…");

const withoutSecrets = (text: string): string => text.replace(TICKET, shortened).replace(/\bsec_[\w-]{43}/g, "sec_…");

/** The words of a page, without the ids, numbers and padding that differ between runs. */
export function wordsOf(page: string): string {
  return VARYING.reduce((text, pattern) => text.replace(pattern, "ID"), page)
    .replace(/\b\d+s ago\b/g, "now")
    .replace(/\d+(?:\.\d+)?/g, "0")
    .replace(/ +/g, " ");
}
