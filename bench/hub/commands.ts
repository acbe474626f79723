import { createInterface } from "node:readline";
import type { Child } from "@arctic/testkit/hosts/world.ts";

/** The benchmark sends each command to its processes as one line of JSON, and they reply with one line of JSON. */

export type Ask<Command> = <T>(command: Command) => Promise<T>;

/** Ends the process when its input ends. */
export async function answerCommands<Command>(perform: (command: Command) => Promise<unknown>): Promise<void> {
  for await (const line of createInterface({ input: process.stdin }))
    process.stdout.write(`${JSON.stringify((await perform(JSON.parse(line))) ?? null)}\n`);
  process.exit(0);
}

export function commandsTo<Command>(child: Child): Ask<Command> {
  const answers = createInterface({ input: child.process.stdout as NodeJS.ReadableStream })[Symbol.asyncIterator]();
  return async (command) => {
    child.process.stdin?.write(`${JSON.stringify(command)}\n`);
    const { value, done } = await answers.next();
    if (done === true) throw new Error(`a branch process exited:\n${child.output().slice(-2000)}`);
    return JSON.parse(value);
  };
}
