/** Builds the sentences of one code from the sentences of another. */
import { type Advice, adviceFrom, atHost } from "./remedy.ts";

type Write<Read> = (facts: Read) => string | Advice;

/**
 * Returns the same causes, with each sentence set into a frame. Each cause then needs its own facts and the frame's.
 * @param frame receives the facts and the cause's sentence
 * @param hostIn names the host of the causes' remedies, if the frame is about another subject
 */
export function framed<Causes extends Record<string, Write<never>>, Outer>(
  causes: Causes,
  frame: (facts: Outer, sentence: string) => string,
  hostIn?: (facts: Outer) => string,
): { [Cause in keyof Causes]: Causes[Cause] extends Write<infer Inner> ? Write<Inner & Outer> : never } {
  const entries = Object.entries(causes).map(([cause, write]) => [
    cause,
    (facts: Outer): Advice => {
      const inner = adviceFrom(write(facts as never));
      return { ...(hostIn ? atHost(inner, hostIn(facts)) : inner), summary: frame(facts, inner.summary) };
    },
  ]);
  return Object.fromEntries(entries);
}
