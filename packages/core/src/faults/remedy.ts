/** Commands that cure a fault, as data, and the one place that turns them into text for a shell. */

import { groupBy } from "../base/collections.ts";

/** One command. */
export interface Remedy {
  /** When or why to run it, such as `If it is lost`. Consecutive commands with the same purpose belong together. */
  readonly purpose: string;
  /** The machine on which it runs. Absent for a command that an operator can run on any host. */
  readonly host?: string | undefined;
  readonly argv: readonly string[];
}

/** What is wrong, and the commands that cure it. */
export interface Advice {
  readonly summary: string;
  readonly remedies: readonly Remedy[];
}

/** As the `host` of a remedy: the host that has the fault, whose name the fault does not know. */
export const ITS_HOST = "that host";

export function advice(summary: string, ...remedies: readonly Remedy[]): Advice {
  return { summary, remedies };
}

export function adviceFrom(said: string | Advice): Advice {
  return typeof said === "string" ? advice(said) : said;
}

/** A command of the CLI. */
export function arctic(purpose: string, ...args: readonly string[]): Remedy {
  return { purpose, argv: ["arctic", ...args] };
}

/** A command for root on the host that has the fault. */
export function onItsHost(purpose: string, ...argv: readonly string[]): Remedy {
  return { purpose, host: ITS_HOST, argv };
}

/** The command that gives a router a static route, if it runs Linux. */
export function onRouter(router: string, destination: string, via: string): Remedy {
  return {
    purpose: "To add the static route",
    host: `the router ${router}`,
    argv: ["ip", "route", "replace", destination, "via", via],
  };
}

/** Names the host that has the fault. */
export function atHost({ summary, remedies }: Advice, host: string): Advice {
  return { summary, remedies: remedies.map((one) => (one.host === ITS_HOST ? { ...one, host } : one)) };
}

/** Returns the line that makes a POSIX shell run these arguments. The line of `sh -c LINE` needs no second shell. */
export function commandText(argv: readonly string[]): string {
  const [program, flag, line, ...more] = argv;
  if (program === "sh" && flag === "-c" && line !== undefined && more.length === 0) return line;
  return argv
    .map((word) => (/^[\p{L}\d_.,:/@%+=-]+$/u.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`))
    .join(" ");
}

/** Returns the advice as one line. */
export function adviceText({ summary, remedies }: Advice): string {
  const steps = remedySteps(remedies).map(({ heading, commands }) => `${heading}: ${commands.join("; ")}`);
  return [summary, ...steps].join(". ");
}

/** Advice as the API carries it. The summary and the remedies are the parts of a text that names commands. */
export interface Words {
  readonly text: string;
  readonly summary?: string | undefined;
  readonly remedies?: readonly Remedy[] | undefined;
}

/** Sets every field, so that the result can replace the words of another finding. */
export function wordsOf(said: string | Advice): Words {
  const { summary, remedies } = adviceFrom(said);
  const text = adviceText({ summary, remedies });
  return remedies.length > 0 ? { text, summary, remedies } : { text, summary: undefined, remedies: undefined };
}

export function adviceIn({ text, summary = text, remedies = [] }: Words): Advice {
  return { summary, remedies };
}

/** Rewrites the summary of a finding, and keeps its remedies. */
export function reworded<Finding extends Words>(finding: Finding, write: (summary: string) => string): Finding {
  const { summary, remedies } = adviceIn(finding);
  return { ...finding, ...wordsOf({ summary: write(summary), remedies }) };
}

/** Returns the lines that follow a summary, with each command on a line of its own. */
export function remedyLines(remedies: readonly Remedy[]): string[] {
  return remedySteps(remedies).flatMap(({ heading, commands }) => [
    `${heading}:`,
    ...commands.map((line) => `    ${line}`),
  ]);
}

/** Groups the commands under their purpose and their host. */
export function remedySteps(remedies: readonly Remedy[]): { heading: string; commands: string[] }[] {
  const byHeading = groupBy(remedies, ({ purpose, host }) =>
    host === undefined ? purpose : `On ${host}, ${purpose.charAt(0).toLowerCase()}${purpose.slice(1)}`,
  );
  return Array.from(byHeading, ([heading, group]) => ({
    heading,
    commands: group.map(({ argv }) => commandText(argv)),
  }));
}
