import { createRandom } from "@arctic/testkit/base/random.ts";
import { type Scenario, scenarioFrom } from "./compare.ts";
import type { ConfigurationName } from "./configurations.ts";

/**
 * Draws a sample of scenarios. The same seed gives the same scenarios. Each choice cycles through all its values
 * before it repeats a value.
 */
export function sampleOf(seed: number, count: number, names: readonly ConfigurationName[]): Scenario[] {
  const random = createRandom(seed);
  const decks: unknown[][] = [];
  return Array.from({ length: count }, () => {
    let at = 0;
    return scenarioFrom(<T>(values: readonly T[]): T => {
      const left = (decks[at] ?? []).filter((value) => values.includes(value as T));
      const deck = left.length > 0 ? left : [...values];
      decks[at] = deck;
      at += 1;
      return deck.splice(Math.floor(random.next() * deck.length), 1)[0] as T;
    }, names);
  });
}
