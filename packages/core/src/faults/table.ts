/** The form of a table of faults. To add a table, write a file like `networks.ts` and list it in `fault.ts`. */
import type { Advice } from "./remedy.ts";

/** Strings by name. Names are in snake_case, because facts travel. */
export type Facts<Name extends string = string> = Readonly<Record<Name, string>>;

/**
 * Writes a fault's sentence, with its remedies if commands cure it. The type of the argument declares the facts. Every fact is required: pass the empty string
 * for a fact that does not apply. Returns undefined if a fact has a value that only another release knows.
 */
export type Sentence = (facts: never) => string | Advice | undefined;

/** Maps each code to its sentence. A code with several causes has one sentence for each value of the fact `cause`. */
export type FaultTable = Readonly<Record<string, Sentence | Readonly<Record<string, Sentence>>>>;

/** Looks up a key that may come from another host. Inherited properties such as `constructor` count as absent. */
export function lookUp<Value>(table: Readonly<Record<string, Value>>, key: string): Value | undefined {
  return Object.hasOwn(table, key) ? table[key] : undefined;
}
