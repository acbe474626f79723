/** Builds the sentences of one code from the sentences of another. */

type Write<Read> = (facts: Read) => string;

/**
 * Returns the same causes, with each sentence set into a frame. Each cause then needs its own facts and the frame's.
 * @param frame receives the facts and the cause's sentence
 */
export function framed<Causes extends Record<string, Write<never>>, Outer>(
  causes: Causes,
  frame: (facts: Outer, sentence: string) => string,
): { [Cause in keyof Causes]: Causes[Cause] extends Write<infer Inner> ? Write<Inner & Outer> : never } {
  const entries = Object.entries(causes).map(([cause, write]) => [
    cause,
    (facts: Outer) => frame(facts, write(facts as never)),
  ]);
  return Object.fromEntries(entries);
}
