import { adviceIn, commandText, remedyLines, type Words } from "@arctic/core/faults";
import { oneLine } from "./table.ts";

/** Writes a line to stderr. Use it for everything but the requested data: progress, plans, warnings and errors. */
export function say(text: string): void {
  process.stderr.write(process.stderr.isTTY ? `${CLEAR_LINE}${text}\n` : `${text}\n`);
}

/** Shows the current activity on a terminal. The next output replaces it. */
export function showProgress(text: string): void {
  if (process.stderr.isTTY) process.stderr.write(`${CLEAR_LINE}  …  ${text}`);
}

/** Returns a problem or a hop, with each of its commands on a line of its own. */
export function findingText(finding: Words, indent: number): string {
  const { summary, remedies } = adviceIn(finding);
  return [summary, ...remedyLines(remedies)].map(oneLine).join(`\n${" ".repeat(indent)}`);
}

/** Returns an instruction to run a long command. On a terminal, the command has a line of its own, for copying. */
export function instructionText(lead: string, argv: readonly string[], note: string): string {
  const command = commandText(argv);
  return process.stdout.isTTY ? `${lead}:\n    ${command}\n(${note})` : `${lead}:  ${command}  (${note})`;
}

const CLEAR_LINE = "\r\u001b[K";
