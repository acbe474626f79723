import { createInterface } from "node:readline";
import type { Child } from "../../../packages/dataplane/test/system/support/world.ts";

/** Calls a function of a helper program. Calls must not overlap. */
export type Call = <T>(name: string, ...parameters: unknown[]) => Promise<T>;

/** Speaks to a program that answers each JSON line on its input with one on its output. */
export function callsTo(child: Child): Call {
  const { stdin, stdout } = child.process;
  if (stdin === null || stdout === null) throw new Error("the helper has no pipes");
  // If the program has ended, the next call says so.
  stdin.on("error", () => {});
  const lines = createInterface({ input: stdout })[Symbol.asyncIterator]();
  return async (...request) => {
    stdin.write(`${JSON.stringify(request)}\n`);
    const { done, value } = await lines.next();
    if (done !== true) return JSON.parse(value);
    await child.ended;
    throw new Error(`a helper has ended: ${child.output().slice(-1500)}`);
  };
}
