/** Plays sequences on two players, confirms the differences by replaying them, and shrinks them. */
import { type Difference, judge } from "./judge.ts";
import type { KnownDifference } from "./known.ts";
import type { Snapshot } from "./observations.ts";
import type { Player } from "./player.ts";
import { burstsOf, type Sequence, sequenceText, stepsOf } from "./sequence.ts";
import { shrink } from "./shrink.ts";

export type Players = Readonly<Record<"routers" | "arctic", Pick<Player, "play">>>;

export interface Finding {
  readonly sequence: Sequence;
  readonly fault: Difference;
  readonly routers: readonly Snapshot[];
  readonly arctic: readonly Snapshot[];
}

export interface Findings {
  /** The shortest sequences come first. */
  readonly all: readonly Finding[];
  readonly known: ReadonlySet<KnownDifference>;
  /** The accepted connections of clients that had abandoned no handshake, and how many of them passed the proxy. */
  readonly connections: { readonly all: number; readonly proxied: number };
}

/** The findings that have the same text. */
export interface Group {
  readonly text: string;
  readonly count: number;
  /** Whether replays have repeated the difference. A busy machine causes differences that they do not repeat. */
  readonly isConfirmed: boolean;
  readonly examples: readonly Finding[];
}

/** A group is confirmed if one of its first findings repeats often enough in its replays. */
const CONFIRMATION = { findings: 12, replays: 5, repeats: 2 };
/** Equal texts can have different causes, so a group has several examples with different last calls. */
const EXAMPLES_PER_GROUP = 3;
const REPLAYING_LANES = 3;

/** @param lanes how many sequences are played at the same time. */
export async function search(players: Players, sequences: readonly Sequence[], lanes: number): Promise<Findings> {
  const all: Finding[] = [];
  const known = new Set<KnownDifference>();
  const connections = { all: 0, proxied: 0 };
  await inLanes(sequences, lanes, async (sequence) => {
    const { fault, known: listed, routers, arctic } = await playBoth(players, sequence);
    for (const difference of listed) known.add(difference);
    for (const { is_abandoned, accept } of arctic.at(-1)?.connections ?? []) {
      if (is_abandoned) break;
      connections.all += accept === null ? 0 : 1;
      connections.proxied += accept?.is_proxied ? 1 : 0;
    }
    if (fault !== undefined)
      all.push({ sequence: stepsOf(burstsOf(sequence).slice(0, fault.burst + 1)), fault, routers, arctic });
  });
  return { all: all.sort((one, other) => one.sequence.length - other.sequence.length), known, connections };
}

/** Groups the findings by their text, and replays them. Call it after the search, whose own load delays events. */
export async function confirm(players: Players, findings: readonly Finding[]): Promise<Group[]> {
  const groups: Group[] = [];
  await inLanes([...Map.groupBy(findings, ({ fault }) => fault.text)], REPLAYING_LANES, async ([text, all]) => {
    const varied = new Set([...distinct(all, lastCallOf), ...distinct(all, textOf)]);
    const sample = [...varied].slice(0, CONFIRMATION.findings);
    const isRepeated = await Promise.all(sample.map((finding) => repeats(players, finding)));
    const repeated = sample.filter((_, at) => isRepeated[at]);
    const examples = distinct(repeated.length > 0 ? repeated : all, lastCallOf).slice(0, EXAMPLES_PER_GROUP);
    groups.push({ text, count: all.length, isConfirmed: repeated.length > 0, examples });
  });
  return groups;
}

/** Shrinks the examples, first the first example of each group. Starts no round after `limitS`. */
export async function shrinkGroups(players: Players, groups: readonly Group[], limitS: number): Promise<Group[]> {
  const endsAt = performance.now() + limitS * 1000;
  const shrunk = new Map<Finding, Finding>();
  const ranks = Array.from({ length: EXAMPLES_PER_GROUP }, (_, rank) => rank);
  const findings = ranks.flatMap((rank) => groups.flatMap(({ examples }) => examples[rank] ?? []));
  await inLanes(findings, REPLAYING_LANES, async (finding) => {
    shrunk.set(finding, await shrinkFinding(players, finding, () => performance.now() < endsAt));
  });
  return groups.map((group) => {
    const examples = group.examples.map((finding) => shrunk.get(finding) ?? finding);
    return { ...group, examples: distinct(examples, textOf) };
  });
}

async function shrinkFinding(players: Players, finding: Finding, mayContinue: () => boolean): Promise<Finding> {
  const findingBySequence = new Map<Sequence, Finding>();
  const differs = async (sequence: Sequence): Promise<boolean> => {
    const { fault, routers, arctic } = await playBoth(players, sequence);
    if (fault?.text !== finding.fault.text) return false;
    findingBySequence.set(sequence, { sequence, fault, routers, arctic });
    return true;
  };
  return findingBySequence.get(await shrink(finding.sequence, differs, mayContinue)) ?? finding;
}

/** Replays one after the other, so that a single stall of the machine cannot confirm a difference. */
async function repeats(players: Players, { sequence, fault }: Finding): Promise<boolean> {
  let count = 0;
  for (let replay = 0; replay < CONFIRMATION.replays && count < CONFIRMATION.repeats; replay++)
    if ((await playBoth(players, sequence)).fault?.text === fault.text) count += 1;
  return count >= CONFIRMATION.repeats;
}

async function playBoth(players: Players, sequence: Sequence) {
  const [routers, arctic] = await Promise.all([players.routers.play(sequence), players.arctic.play(sequence)]);
  return { ...judge(routers, arctic), routers, arctic };
}

async function inLanes<Job>(jobs: readonly Job[], lanes: number, work: (job: Job) => Promise<void>): Promise<void> {
  const waiting = jobs.values();
  const lane = async (): Promise<void> => {
    for (const job of waiting) await work(job);
  };
  await Promise.all(Array.from({ length: lanes }, lane));
}

/** Keeps the first item for each key. */
const distinct = <Item>(items: readonly Item[], keyOf: (item: Item) => unknown): Item[] =>
  [...Map.groupBy(items, keyOf).values()].flatMap((same) => same.slice(0, 1));

const lastCallOf = ({ sequence }: Finding) => sequence.at(-1)?.call;
const textOf = ({ sequence }: Finding): string => sequenceText(sequence);
