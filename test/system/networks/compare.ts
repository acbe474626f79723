/**
 * Runs histories in two worlds: on a real cluster, and on plain routers that flush their connections before each round
 * of probes. After each step, the probes must see the same in both worlds, the wire must carry nothing unencrypted,
 * and Arctic's own answers and previews must match what the probes saw. After the last step, so must the flow logs.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { makeHosts } from "@arctic/testkit/hosts/world.ts";
import { PROBES } from "@arctic/testkit/probes/probes.ts";
import { type Cluster, formCluster, PROGRAMS } from "./cluster.ts";
import { AGENT_SETTINGS, type Owner, ownerAt } from "./devices/owner.ts";
import { type Tunnels, tunnelsOf } from "./devices/tunnels.ts";
import { type ExpectedRecord, expectedRecordsOf, wrongRecordsOf } from "./flow-log.ts";
import {
  differenceOf,
  type Expected,
  type Fate,
  failedControls,
  fateOf,
  type Inquiry,
  inquiriesOf,
  isOnMeteredPath,
  type Situation,
  wrongAnswerOf,
} from "./judge.ts";
import { type History, type Step, setupText, stepText } from "./model/history.ts";
import { type Host, PORT, type Setup } from "./model/layout.ts";
import { EMPTY, networkNamed, type State } from "./model/state.ts";
import { wrongAddressesUntil } from "./names/answers.ts";
import { wrongAnswersToPhone } from "./names/leavers.ts";
import { MANNERS, type Manner, type Operator, operatorOf, type Previews } from "./operator.ts";
import { wrongPreviews } from "./previews.ts";
import { newFlows, type Outcome, type Outcomes, type Probe, runningFlows } from "./probes.ts";
import { joinByRouters } from "./routers.ts";
import { type Call, callsTo, configure, moveCables, placesOf, type Sites, wireUp } from "./sites.ts";
import { clearPackets, type Packet, watchWire } from "./wire.ts";

export interface Options {
  /** How long a difference may last after a step. Gossip and failover take time, especially on a busy machine. */
  readonly settleLimitMs: number;
  /** Runs before the clean-up if a history has found a difference. */
  readonly onDifference?: (
    worlds: { readonly arctic: Sites; readonly plain: Sites },
    report: readonly string[],
  ) => Promise<void>;
}

/** Both worlds of one set-up. */
export interface Worlds {
  /**
   * Returns a human-readable report of the first step with a difference. After such a report, the worlds
   * cannot be reused.
   */
  play(history: History): Promise<string[]>;
  destroy(): Promise<void>;
}

interface Stage {
  readonly setup: Setup;
  readonly arctic: { readonly sites: Sites; readonly probes: Call; readonly cluster: Cluster };
  readonly plain: { readonly sites: Sites; readonly probes: Call; readonly apply: (state: State) => Promise<void> };
  readonly tunnels: Tunnels;
  readonly operator: Operator;
  readonly owner: Owner | undefined;
  readonly sentPackets: () => Promise<Packet[]>;
}

interface Observation {
  readonly outcomes: Outcomes;
  /** The serial number of each running flow's TCP connection, or 0. */
  readonly connections: Readonly<Record<string, number>>;
}

/** The state that one step passes to the next. */
interface Progress extends Observation {
  /**
   * The states since all gateways last worked, ending with the current state. A gateway that was down may still act on
   * the first state.
   */
  readonly states: readonly State[];
  readonly differences: readonly string[];
  /** When a gateway last returned from a failure, on the clock of `performance.now`. */
  readonly returnedAt: number;
}

/** Whether the time for these probes' differences is over. */
type IsOverdue = (differing: readonly Probe[]) => boolean;

/** What must hold after a step. */
interface Check {
  readonly now: Situation;
  readonly probes: readonly Probe[];
  readonly flows: readonly Probe[];
  readonly expected: Expected;
  /** What must happen to the TCP connections that were open before the step. */
  readonly fates: readonly { readonly name: string; readonly fate: Fate }[];
  readonly connections: Observation["connections"];
}

const START: Progress = { states: [EMPTY], outcomes: {}, connections: {}, differences: [], returnedAt: -Infinity };
const SHOWN_DIFFERENCES = 12;
const GIVE_WAY_MS = 15_000;
/**
 * wireguard-go keeps its old source address for 15 s after a move. TCP backs off meanwhile, and may not retransmit
 * until 51 s have passed.
 */
const ROAMING_MS = 60_000;
/**
 * A metered path may take a minute to notice that a peer is back (docs/tasks/metered.md). A failure gets no extra time,
 * because the probes are traffic.
 */
const METERED_REDIAL_MS = 60_000;
const FIRST_PAUSE_MS = 800;
const PAUSE_MS = 150;
const LEAST_LOOKS = 5;

/** Begins to build the worlds. */
export function makeWorlds(setup: Setup, options: Options): Worlds {
  const making = [makeHosts(placesOf(setup)), makeHosts([...placesOf(setup), "core"])] as const;
  const staging = Promise.all(making).then(([arctic, plain]) => makeStage(setup, arctic, plain));
  let state = EMPTY;
  return {
    play: async (history) => {
      const stage = await staging;
      await clear(stage, state);
      const start = state.failure === undefined ? START : { ...START, returnedAt: performance.now() };
      const report = await play(stage, history, start, options);
      if (report.length > 0)
        await options.onDifference?.({ arctic: stage.arctic.sites, plain: stage.plain.sites }, report);
      state = history.steps.at(-1)?.state ?? EMPTY;
      return report;
    },
    destroy: async () => {
      await staging.catch(() => {});
      await Promise.all(making.map(async (one) => (await one.catch(() => undefined))?.destroy()));
    },
  };
}

async function makeStage(setup: Setup, sites: Sites, plainSites: Sites): Promise<Stage> {
  await Promise.all([wireUp(sites, setup), wireUp(plainSites, setup)]);
  const startProbes = (world: Sites) => {
    const namespaces = Object.fromEntries(placesOf(setup).map((place) => [place, world.name(place)]));
    const parameters = [namespaces, Object.values(PORT)].map((value) => JSON.stringify(value));
    return callsTo(world.start("wire", "python3", PROBES, "world", ...parameters));
  };
  const probes = startProbes(sites);
  const plainProbes = startProbes(plainSites);
  const plain = { sites: plainSites, probes: plainProbes, apply: await joinByRouters(plainSites, setup) };
  const sentPackets = await watchWire(sites, setup);
  const enrolling = setup.isPhoneEnrolled ? setup.deviceGateways?.phone : undefined;
  const cluster = await formCluster(sites, setup, enrolling && { [enrolling]: AGENT_SETTINGS });
  const owner = enrolling && (await ownerAt(sites, cluster, enrolling));
  const tunnels = tunnelsOf(sites);
  const operator = operatorOf(cluster, tunnels, sites.folder, owner);
  return { setup, plain, tunnels, operator, owner, sentPackets, arctic: { sites, probes, cluster } };
}

/** Removes what the last history has left. */
async function clear(stage: Stage, state: State): Promise<void> {
  if (state === EMPTY) return;
  await stage.arctic.probes("run_flows", [], []);
  const working = { ...state, failure: undefined };
  for (const [before, after] of [[state, working] as const, [working, EMPTY] as const]) {
    await moveCables(stage.plain.sites, before, after);
    // The first command may not yet reach a gateway that has just returned.
    await act(stage, before, { state: after }, "commands", true);
  }
}

async function play(stage: Stage, history: History, start: Progress, options: Options): Promise<string[]> {
  const told = [`set-up: ${setupText(history.setup)}`];
  let progress = start;
  for (const [at, step] of history.steps.entries()) {
    told.push(`step ${at}, by ${mannerOf(history, at)}: ${stepText(progress.states.at(-1) ?? EMPTY, step)}`);
    const failed = (error: Error): Progress => ({ ...START, differences: [error.message] });
    progress = await playStep(stage, history, at, progress, options).catch(failed);
    const { differences } = progress;
    if (differences.length === 0) continue;
    const more = differences.length - SHOWN_DIFFERENCES;
    const shown = differences.slice(0, SHOWN_DIFFERENCES).map((text) => `! ${text}`);
    return [...told, ...shown, ...(more > 0 ? [`! and ${more} more`] : [])];
  }
  return [];
}

const mannerOf = ({ seed }: History, at: number): Manner => MANNERS[(seed + at) % MANNERS.length] as Manner;

async function playStep(
  stage: Stage,
  history: History,
  at: number,
  last: Progress,
  options: Options,
): Promise<Progress> {
  const { setup, arctic, plain } = stage;
  const step = history.steps[at] as Step;
  const before = last.states.at(-1) ?? EMPTY;
  const state = step.state;
  const now = { setup, state };
  const probes = newFlows(setup, state);
  const flows = runningFlows(history, state);
  await Promise.all([moveCables(plain.sites, before, state), plain.apply(state)]);
  const expected = await betweenRouters(plain.probes, [...probes, ...flows], 15);

  const oldFlows = runningFlows(history, before);
  const fates = flows.flatMap((flow) => {
    const fate = fateOf(flow, before, state, last.outcomes[flow.name], expected[0][flow.name]);
    const old = oldFlows.find(({ name }) => name === flow.name);
    return fate === undefined || old?.destination !== flow.destination ? [] : [{ name: flow.name, fate }];
  });
  const patient = fates.map(({ name }) => name);
  // The flows of the first step begin before there is any network.
  await arctic.probes("run_flows", at === 0 ? flows : oldFlows, patient);
  const { ofChanges, ofRollback } = await act(stage, before, step, mannerOf(history, at));
  await arctic.probes("run_flows", flows, patient);

  const giveWayMs = state.failure?.kind === "cut-off" ? GIVE_WAY_MS : 0;
  const roamingMs = isDeepStrictEqual(before.location, state.location) ? 0 : ROAMING_MS;
  const endsAt = performance.now() + options.settleLimitMs + giveWayMs + roamingMs;
  const returnedAt = before.failure !== undefined && state.failure === undefined ? performance.now() : last.returnedAt;
  const meteredEndsAt = Math.max(endsAt, returnedAt + METERED_REDIAL_MS + options.settleLimitMs);
  const isOverdue: IsOverdue = (differing) =>
    performance.now() > (differing.every((probe) => isOnMeteredPath(now, probe)) ? meteredEndsAt : endsAt);
  const seen = await settle(stage, { now, probes, flows, expected, fates, connections: last.connections }, isOverdue);
  const differences = [...seen.differences];
  if (differences.length === 0) {
    const was = { state: before, outcomes: at === 0 ? undefined : last.outcomes };
    const is = { state, outcomes: seen.outcomes };
    differences.push(...wrongPreviews(setup, was, is, ofChanges));
    if (ofRollback !== undefined) differences.push(...wrongPreviews(setup, is, was, [ofRollback]));
    const inquiries = inquiriesOf(now, probes, seen.outcomes, history.seed * 100 + at);
    differences.push(...(await wrongAnswersUntil(arctic.cluster, inquiries, isOverdue)));
    differences.push(...(await wrongAddressesUntil(arctic.sites, setup, state, meteredEndsAt)));
    const namesEndAt = Math.max(endsAt, performance.now() + options.settleLimitMs);
    differences.push(...(await wrongAnswersToPhone(arctic.sites, now, stage.owner, namesEndAt)));
    if (at === 0) differences.push(...(await acceptedRulesWithinSite(arctic.cluster, state)));
  }
  if (differences.length === 0 && at === history.steps.length - 1)
    differences.push(...(await wrongRecordsUntil(stage, expectedRecordsOf(now, probes, seen.outcomes), isOverdue)));
  const states = [...last.states, state];
  const clear = await clearPacketsUntil(stage, probes, states, endsAt);
  return { ...seen, returnedAt, states: state.failure ? states : [state], differences: [...clear, ...differences] };
}

/**
 * Sends all probes, and repeats the probes that differ until they agree. If any probe differed, the step had not yet
 * reached every gateway, so the whole procedure runs once more.
 */
async function settle(
  { arctic, plain }: Stage,
  check: Check,
  isOverdue: IsOverdue,
): Promise<Omit<Progress, "states" | "returnedAt">> {
  const { now, probes, flows, fates } = check;
  let { expected } = check;
  let pending = [...flows, ...probes];
  let isLastPass = false;
  const outcomes: Record<string, Outcome | undefined> = {};
  for (let look = 1; ; look += 1) {
    await sleep(look === 1 ? FIRST_PAUSE_MS : PAUSE_MS);
    const sent = pending.filter((probe) => !flows.includes(probe));
    const limitMs = Math.min(500 * look, 3_000);
    const seen = await arctic.probes<Observation>("observe", sent, awaitedOf(pending, expected), limitMs);
    for (const { name } of pending) outcomes[name] = seen.outcomes[name];
    pending = pending.filter((probe) => differenceOf(now, probe, expected, outcomes) !== undefined);
    const connections = fates.flatMap(({ name, fate }) => {
      const isOpen = seen.connections[name] === check.connections[name];
      return fate === "stalls" || isOpen === (fate === "lasts")
        ? []
        : [{ name, text: `${name}: the connection ${isOpen ? "is still open" : "has ended"}` }];
    });
    const isEqual = pending.length + connections.length === 0;
    const wrongFlows = flows.filter((flow) => connections.some(({ name }) => name === flow.name));
    if (isEqual ? look === 1 || isLastPass : isOverdue([...pending, ...wrongFlows]) && look >= LEAST_LOOKS) {
      const differing = pending.filter(({ name, partner = name }) => name <= partner);
      const texts = differing.flatMap((probe) => differenceOf(now, probe, expected, outcomes) ?? []);
      return {
        outcomes,
        connections: seen.connections,
        differences: [...failedControls(now, probes, expected), ...connections.map(({ text }) => text), ...texts],
      };
    }
    if (isEqual) [pending, isLastPass, look] = [[...flows, ...probes], true, 1];
    else {
      // A connection that is allowed to end may also continue unchanged. Only its successor has to match.
      const outdated = pending.filter(
        (one) => one.kind === "tcp" && flows.includes(one) && !fates.some(({ name }) => name === one.name),
      );
      await arctic.probes(
        "reconnect",
        outdated.map(({ name }) => name),
      );
    }
    // On a busy machine, the routers may have been too slow for their short wait.
    if (look === LEAST_LOOKS - 1) expected = await betweenRouters(plain.probes, [...probes, ...flows], 200);
  }
}

/** A rule between two networks of one gateway could not be enforced, so it must be refused. */
async function acceptedRulesWithinSite(cluster: Cluster, state: State): Promise<string[]> {
  if (networkNamed(state, "guests") === undefined) return [];
  const line = "access allow --from guests --to a --ports icmp --dry-run";
  return (await cluster.run(line)).code === 0 ? [`arctic ${line} accepts a rule that can have no effect`] : [];
}

/** Repeats the questions with wrong answers: a peer may not yet have heard of the step. */
async function wrongAnswersUntil(
  cluster: Cluster,
  inquiries: readonly Inquiry[],
  isOverdue: IsOverdue,
): Promise<string[]> {
  let pending = inquiries;
  for (let look = 1; ; look += 1) {
    const answers = await cluster.ask(pending.map(({ question }) => question));
    const texts = pending.map((inquiry, at) => wrongAnswerOf(inquiry, answers[at]));
    pending = pending.filter((_, at) => texts[at] !== undefined);
    if (pending.length === 0 || (isOverdue(pending.map(({ probe }) => probe)) && look >= LEAST_LOOKS))
      return texts.flatMap((text) => text ?? []);
    await sleep(FIRST_PAUSE_MS);
  }
}

/**
 * Sends the probes, and searches the flow logs for them. Repeats the probes with wrong records: a lossy uplink may drop
 * a probe, and a gateway that has returned may not yet have taken over.
 */
async function wrongRecordsUntil(
  { arctic }: Stage,
  records: readonly ExpectedRecord[],
  isOverdue: IsOverdue,
): Promise<string[]> {
  let pending = records;
  for (let look = 1; pending.length > 0; look += 1) {
    const since = Date.now();
    const awaited = pending.flatMap(({ probe, isCarried }) => (isCarried ? [[probe.name, "isAnswered"]] : []));
    await arctic.probes("observe", [...new Set(pending.map(({ probe }) => probe))], awaited, 3_000);
    const wrong = await wrongRecordsOf(arctic.cluster, pending, since);
    pending = wrong.map(({ record }) => record);
    if (isOverdue(pending.map(({ probe }) => probe)) && look >= LEAST_LOOKS) return wrong.map(({ text }) => text);
  }
  return [];
}

/**
 * Packets that the earlier states allow may continue until every gateway has learned of the step. Any other packet
 * counts as a difference immediately.
 */
async function clearPacketsUntil(
  stage: Stage,
  probes: readonly Probe[],
  states: readonly State[],
  endsAt: number,
): Promise<string[]> {
  for (let look = 1; ; look += 1) {
    const packets = await stage.sentPackets();
    const always = clearPackets(packets, states);
    const now = clearPackets(packets, states.slice(-1));
    if (always.length > 0) return always;
    if (now.length === 0 || (performance.now() > endsAt && look >= LEAST_LOOKS)) return now;
    if (look > 1) await sleep(FIRST_PAUSE_MS);
    await stage.arctic.probes(
      "observe",
      probes.filter(({ kind }) => kind === "udp"),
      [],
      0,
    );
  }
}

async function betweenRouters(call: Call, probes: readonly Probe[], quietMs: number): Promise<Expected> {
  const first = await call<Outcomes>("fresh", probes, quietMs, false);
  const paired = probes.filter(({ partner }) => partner !== undefined);
  const withPairs = async (ordered: readonly Probe[], isCrossing: boolean): Promise<Outcomes> => {
    const outcomes = await call<Outcomes>("fresh", ordered, quietMs, isCrossing);
    return { ...first, ...Object.fromEntries(paired.map(({ name }) => [name, outcomes[name]])) };
  };
  return [first, await withPairs(paired.toReversed(), false), await withPairs(paired, true)];
}

/** Returns, for each outcome, the field that is set last. */
const awaitedOf = (probes: readonly Probe[], expected: Expected): [string, string][] =>
  probes.flatMap(({ name }) =>
    expected.every((outcomes) => outcomes[name]) ? [[name, expected[0][name]?.isAnswered ? "isAnswered" : "at"]] : [],
  );

async function act(
  { setup, arctic, tunnels, operator }: Stage,
  before: State,
  { state, event }: Step,
  manner: Manner,
  mayRetry = false,
): Promise<Previews> {
  const { sites, cluster } = arctic;
  if (event?.type === "reload")
    await configure(sites, setup, setup.hosts.find(({ name }) => name === event.gateway) as Host, true);
  if (event?.type === "restart") {
    await cluster.stop(event.gateway, event.program, event.signal);
    await cluster.start(event.gateway, event.program);
  }
  const [returning, failing] = before.failure === state.failure ? [] : [before.failure, state.failure];
  await moveCables(sites, before, state);
  if (failing?.kind === "crashed")
    await Promise.all(PROGRAMS.map((one) => cluster.stop(failing.gateway, one, "SIGKILL")));
  if (returning?.kind === "crashed") await Promise.all(PROGRAMS.map((one) => cluster.start(returning.gateway, one)));
  const previews = await operator.change(before, state, manner, mayRetry);
  await tunnels.follow(state, cluster);
  return previews;
}
