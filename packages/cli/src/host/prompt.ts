import { createInterface, type Interface } from "node:readline";
import { Writable } from "node:stream";
import { EXIT, Failure, usageFailure } from "./failure.ts";

/**
 * Asks for confirmation on the terminal, unless `--yes` was given. Throws a Failure if the answer is not yes, or if
 * there is no terminal.
 * @param next the advice to show if there is no terminal
 */
export async function confirm(
  question: string,
  flags: { readonly yes: boolean },
  next = "Add --yes to confirm.",
): Promise<void> {
  if (flags.yes) return;
  if (!process.stdin.isTTY)
    throw usageFailure(`this needs a confirmation, and there is no terminal: ${question}`, next);
  if (!(await ask(question))) throw notConfirmed();
}

/** Asks on the terminal. Anything but yes means no. Throws a Failure if the user presses Ctrl-C or Ctrl-D. */
export async function ask(question: string): Promise<boolean> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const answer = await answerTo(terminal, `${question} [y/N] `);
  if (answer !== undefined) return /^y(es)?$/i.test(answer.trim());
  process.stderr.write("\n");
  throw notConfirmed();
}

/** Reads a line from the terminal. Throws a Failure if the user presses Ctrl-C or Ctrl-D. */
export async function askText(prompt: string): Promise<string> {
  const answer = await answerTo(createInterface({ input: process.stdin, output: process.stderr }), prompt);
  if (answer !== undefined) return answer.trim();
  process.stderr.write("\n");
  throw notConfirmed();
}

/** Reads a line from the terminal without showing it. Throws a Failure if the user presses Ctrl-C or Ctrl-D. */
export async function askHidden(prompt: string): Promise<string> {
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  const terminal = createInterface({ input: process.stdin, output, terminal: true, historySize: 0 });
  process.stderr.write(prompt);
  const answer = await answerTo(terminal, "");
  process.stderr.write("\n");
  if (answer === undefined) throw notConfirmed();
  return answer;
}

/** Reads one line, and closes the terminal. Returns `undefined` if the user interrupts, or if the input ends. */
function answerTo(terminal: Interface, prompt: string): Promise<string | undefined> {
  return new Promise<string | undefined>((resolve) => {
    terminal.once("close", () => resolve(undefined));
    terminal.question(prompt, resolve);
  }).finally(() => terminal.close());
}

function notConfirmed(): Failure {
  return new Failure(EXIT.general, "NOT_CONFIRMED", "nothing was changed.");
}
