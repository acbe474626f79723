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
  readonly confirmed: Finding[];
  /** The differences that replays did not repeat. A busy machine causes these, and so does a rare race. */
  readonly unconfirmed: Finding[];
  readonly known: Set<KnownDifference>;
  /** The accepted connections of clients that had abandoned no handshake, and how many of them passed the proxy. */
  readonly connections: { all: number; proxied: number };
}

/** A shrunk finding, and how many sequences had a difference with the same text. */
export interface Group {
  readonly count: number;
  readonly examples: readonly Finding[];
}

/** A difference counts if this many of the replays repeat it. */
const CONFIRMATION = { replays: 5, repeats: 2 };
/** Equal texts can have different causes, so each group shrinks its shortest sequences with different last calls. */
const EXAMPLES_PER_GROUP = 3;
const SHRINKING_LANES = 4;

/** @param lanes how many sequences are played at the same time. */
export async function search(players: Players, sequences: readonly Sequence[], lanes: number): Promise<Findings> {
  const findings: Findings = { confirmed: [], unconfirmed: [], known: new Set(), connections: { all: 0, proxied: 0 } };
  const confirmedTexts = new Set<string>();
  await inLanes(sequences, lanes, async (sequence) => {
    const { fault, known, routers, arctic } = await playBoth(players, sequence);
    for (const difference of known) findings.known.add(difference);
    for (const { is_abandoned, accept } of arctic.at(-1)?.connections ?? []) {
      if (is_abandoned) break;
      findings.connections.all += accept === null ? 0 : 1;
      findings.connections.proxied += accept?.is_proxied ? 1 : 0;
    }
    if (fault === undefined) return;
    const finding = { sequence: stepsOf(burstsOf(sequence).slice(0, fault.burst + 1)), fault, routers, arctic };
    // The run has failed already if the same text is confirmed, and replays of a frequent fault take long.
    const isConfirmed = confirmedTexts.has(fault.text) || (await repeats(players, finding));
    if (isConfirmed) confirmedTexts.add(fault.text);
    findings[isConfirmed ? "confirmed" : "unconfirmed"].push(finding);
  });
  const rare = findings.unconfirmed.filter(({ fault }) => !confirmedTexts.has(fault.text));
  return { ...findings, unconfirmed: rare };
}

/** Groups the findings by their text. Starts no round of shrinking after `limitS`. */
export async function groupAndShrink(players: Players, findings: readonly Finding[], limitS: number): Promise<Group[]> {
  const endsAt = performance.now() + limitS * 1000;
  const shortestFirst = findings.toSorted((one, other) => one.sequence.length - other.sequence.length);
  const groups = [...Map.groupBy(shortestFirst, ({ fault }) => fault.text).values()].map((all) => ({
    count: all.length,
    examples: distinct(all, ({ sequence }) => sequence.at(-1)?.call).slice(0, EXAMPLES_PER_GROUP),
  }));
  const jobs = groups.flatMap(({ examples }) => examples.map((finding, rank) => ({ examples, finding, rank })));
  jobs.sort((one, other) => one.rank - other.rank);
  await inLanes(jobs, SHRINKING_LANES, async ({ examples, finding, rank }) => {
    examples[rank] = await shrinkFinding(players, finding, () => performance.now() < endsAt);
  });
  return groups.map(({ count, examples }) => ({
    count,
    examples: distinct(examples, ({ sequence }) => sequenceText(sequence)),
  }));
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
