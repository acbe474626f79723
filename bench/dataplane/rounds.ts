import type { Target } from "../support/report.ts";
import { type Row, row } from "../support/report.ts";
import { foreignBetween, type Load, loadNow } from "./load.ts";

/** Runs every contender once per round, so that all run under the same conditions. */

export interface Contender<T> {
  readonly name: string;
  measure(): Promise<T>;
}

export interface Round<T> {
  readonly byName: ReadonlyMap<string, T>;
  /** The highest load that other programs caused during a sample of the round, in CPUs. */
  readonly foreign: number;
}

export interface RoundOptions {
  readonly namespaces: ReadonlySet<string>;
  /** Number of undisturbed rounds to collect. */
  readonly wanted: number;
  /** The maximum number of rounds. If too few are undisturbed, the least disturbed rounds count. */
  readonly most: number;
}

/** A round counts as disturbed if other programs cause more load than this, in CPUs. */
const MAX_FOREIGN_LOAD = 0.15;

export async function interleave<T>(
  contenders: readonly Contender<T>[],
  { namespaces, wanted, most }: RoundOptions,
): Promise<Round<T>[]> {
  const rounds: Round<T>[] = [];
  for (let tried = 0; tried < most && rounds.filter(isUndisturbed).length < wanted; tried += 1) {
    const byName = new Map<string, T>();
    let foreign = 0;
    // Reverse the order in every other round, because each run affects the next.
    for (const contender of tried % 2 === 0 ? contenders : [...contenders].reverse()) {
      const before: Load = loadNow(namespaces);
      byName.set(contender.name, await contender.measure());
      foreign = Math.max(foreign, foreignBetween(before, loadNow(namespaces)));
    }
    rounds.push({ byName, foreign });
  }
  const kept = rounds.sort((a, b) => a.foreign - b.foreign).slice(0, wanted);
  say(rounds.length, kept);
  return kept;
}

const isUndisturbed = ({ foreign }: Round<unknown>): boolean => foreign <= MAX_FOREIGN_LOAD;

function say(tried: number, kept: readonly Round<unknown>[]): void {
  const worst = Math.max(...kept.map(({ foreign }) => foreign));
  const noise =
    worst > MAX_FOREIGN_LOAD ? `; other programs kept ${worst.toFixed(2)} CPUs busy, so trust only the ratios` : "";
  process.stderr.write(`kept the ${kept.length} least disturbed of ${tried} rounds${noise}\n`);
}

export interface MedianRow<T> {
  readonly name: string;
  readonly unit: string;
  readonly rounds: readonly Round<T>[];
  /** Names of the two contenders. */
  readonly ours: string;
  readonly rival: string;
  readonly of: (value: T) => number;
  readonly target: Target;
}

/** Chooses the round with the median ratio, so that both values of a row come from the same round. */
export function medianRow<T>({ name, unit, rounds, ours, rival, of, target }: MedianRow<T>): Row {
  const pairs = rounds.flatMap(({ byName }) => {
    const one = byName.get(ours);
    const other = byName.get(rival);
    return one === undefined || other === undefined ? [] : [{ one: of(one), other: of(other) }];
  });
  const middle = pairs.sort((a, b) => a.one / a.other - b.one / b.other)[Math.floor(pairs.length / 2)];
  return row(name, unit, middle?.one ?? Number.NaN, rival, middle?.other ?? Number.NaN, target);
}
