/**
 * The notifier's state machine: which events are queued, when they are posted, and when a failed post is retried. Pure.
 */

import { rfc3339FromMs } from "@arctic/core";
import type { Fault } from "@arctic/core/faults";
import { backoffMs } from "@arctic/core/internal/base";
import type { ProblemEvent } from "./events.ts";
import type { Observation } from "./observation.ts";
import { createTracker, type OpenProblem, openProblems, type Tracker, track } from "./tracker.ts";

/** The first event of a burst waits this long for the others. */
const GROUP_MS = 10_000;
/** Chat services accept about one message a second. */
const NEXT_PART_MS = 1_000;
const LASTING_FAILURES = 2;
const FIRST_RETRY_MS = 5_000;
const LONGEST_RETRY_MS = 300_000;
const LONGEST_RETRY_AFTER_MS = 3_600_000;
/** A longer time between two observations means that the process was paused, so only this much of it counts. */
const LONGEST_TICK_MS = 15_000;
const EVENTS_PER_MESSAGE = 200;
const QUEUE_EVENTS = 1_000;
/** These statuses refuse the message itself, so a retry cannot succeed. */
const REFUSING_STATUSES: readonly number[] = [400, 413, 422];
/** 403 usually concerns the URL. But a web application firewall also gives it for a message whose words it dislikes. */
const FORBIDDEN = { status: 403, attempts: 9 } as const;

/** Undelivered events, oldest first. */
export interface Batch {
  readonly events: readonly ProblemEvent[];
  /** The number of problems that started and ended without a message, because the queue was full. */
  readonly dropped: number;
  /** The number of events that the receiver has refused for good since the last delivery. */
  readonly refused?: number | undefined;
  /** When this peer first failed to reach both the other sites and the receiver. */
  readonly cut_off_at?: string | undefined;
}

/** The part of the state that survives a restart. */
export interface Saved {
  readonly open: readonly OpenProblem[];
  readonly queue: Batch;
}

export interface DeliveryFailure {
  /** The facts contain no part of the URL. */
  readonly fault: Fault;
  /** False if the receiver sent no HTTP answer. */
  readonly wasAnswered: boolean;
  readonly status?: number;
  readonly retryAfterMs?: number | undefined;
}

export interface State {
  readonly tracker: Tracker;
  readonly queue: Batch;
  readonly observedAtMs: number;
  readonly isAlone: boolean;
  /** The next message is not posted before this time. */
  readonly dueAtMs: number;
  /** The message in flight. Its events stay in the queue until it is delivered. */
  readonly posted?: Batch | undefined;
  /** A lower limit for the events of a message, which holds from a refusal until the queue is empty. */
  readonly maxEvents?: number | undefined;
  /** The latest of the consecutive failures, and their number. */
  readonly failure?: (DeliveryFailure & { readonly count: number }) | undefined;
}

export type Input =
  | { readonly type: "observed"; readonly observation: Observation }
  | { readonly type: "delivered" }
  | { readonly type: "failed"; readonly failure: DeliveryFailure }
  | { readonly type: "test_delivered" }
  /** The caller has cancelled the post to the previous URL, and reports no outcome for it. */
  | { readonly type: "url_changed" };

/** Durations use the monotonic `elapsedMs`. The wall clock only dates events. */
export interface Now {
  readonly elapsedMs: number;
  readonly wallMs: number;
}

export const NOTHING_SAVED: Saved = { open: [], queue: { events: [], dropped: 0 } };

export function initialState({ open, queue }: Saved, { elapsedMs }: Now): State {
  return { tracker: createTracker(open), queue, observedAtMs: elapsedMs, isAlone: false, dueAtMs: elapsedMs };
}

export function savedPart({ tracker, queue }: State): Saved {
  return { open: openProblems(tracker), queue };
}

/**
 * Returns the reason to report the webhook as failing. A single failure is not reported, because the retry usually
 * succeeds.
 */
export function lastingFailure({ failure }: State): Fault | undefined {
  return failure !== undefined && failure.count >= LASTING_FAILURES ? failure.fault : undefined;
}

/** Returns the next state. The caller saves it, then sends `post` if present, and reports the outcome as an input. */
export function step(before: State, input: Input, now: Now): { state: State; post?: Batch } {
  const state = apply(before, input, now);
  const { queue, posted, dueAtMs } = state;
  if (posted !== undefined || queue.events.length === 0 || now.elapsedMs < dueAtMs) return { state };
  const post = { ...queue, events: queue.events.slice(0, state.maxEvents ?? EVENTS_PER_MESSAGE) };
  return { state: { ...state, posted: post }, post };
}

function apply(state: State, input: Input, now: Now): State {
  switch (input.type) {
    case "observed":
      return observed(state, input.observation, now);
    case "delivered":
      return delivered(state, now);
    case "failed":
      return isRefusal(state, input.failure) ? refused(state, input.failure, now) : failed(state, input.failure, now);
    case "test_delivered":
      return state.failure === undefined ? state : { ...state, failure: undefined, dueAtMs: now.elapsedMs };
    case "url_changed":
      return { ...state, posted: undefined, maxEvents: undefined, failure: undefined, dueAtMs: now.elapsedMs };
  }
}

function observed(state: State, observation: Observation, { elapsedMs, wallMs }: Now): State {
  const passedMs = Math.min(elapsedMs - state.observedAtMs, LONGEST_TICK_MS);
  const { tracker, events } = track(state.tracker, observation, { passedMs, at: rfc3339FromMs(wallMs) });
  const { isAlone } = observation;
  let { dueAtMs } = state;
  if (state.queue.events.length === 0) dueAtMs = elapsedMs + GROUP_MS;
  // Retry at once: the uplink is back, so the receiver is probably reachable again.
  else if (state.isAlone && !isAlone && state.failure?.wasAnswered === false) dueAtMs = elapsedMs;
  const queue = bounded({ ...state.queue, events: [...state.queue.events, ...events] });
  return { ...state, tracker, queue, isAlone, dueAtMs, observedAtMs: elapsedMs };
}

function delivered(state: State, { elapsedMs }: Now): State {
  const { queue, posted } = state;
  if (posted === undefined) return state;
  const rest = { events: queue.events.slice(posted.events.length), dropped: queue.dropped - posted.dropped };
  const maxEvents = rest.events.length === 0 ? undefined : state.maxEvents;
  const dueAtMs = elapsedMs + (maxEvents === undefined ? GROUP_MS : NEXT_PART_MS);
  return { ...state, queue: rest, posted: undefined, maxEvents, failure: undefined, dueAtMs };
}

function isRefusal({ failure: earlier }: State, { status = 0 }: DeliveryFailure): boolean {
  if (status !== FORBIDDEN.status) return REFUSING_STATUSES.includes(status);
  return earlier?.status === status && earlier.count >= FORBIDDEN.attempts;
}

/** Halves a refused message, because it may be too large. Drops an event that is refused alone, and reports the failure. */
function refused(state: State, failure: DeliveryFailure, { elapsedMs }: Now): State {
  const { queue, posted } = state;
  if (posted === undefined) return state;
  const next = { ...state, posted: undefined, dueAtMs: elapsedMs + NEXT_PART_MS };
  if (posted.events.length > 1) return { ...next, maxEvents: Math.ceil(posted.events.length / 2) };
  const rest = { ...queue, events: queue.events.slice(1), refused: (queue.refused ?? 0) + 1 };
  const count = Math.max(LASTING_FAILURES, (state.failure?.count ?? 0) + 1);
  return { ...next, queue: rest, maxEvents: undefined, failure: { ...failure, count } };
}

function failed(state: State, failure: DeliveryFailure, { elapsedMs, wallMs }: Now): State {
  const count = (state.failure?.count ?? 0) + 1;
  const pauseMs = backoffMs(count - 1, FIRST_RETRY_MS, LONGEST_RETRY_MS);
  const waitMs = Math.max(pauseMs, Math.min(failure.retryAfterMs ?? 0, LONGEST_RETRY_AFTER_MS));
  const isCutOff = state.isAlone && !failure.wasAnswered;
  const queue = isCutOff
    ? { ...state.queue, cut_off_at: state.queue.cut_off_at ?? rfc3339FromMs(wallMs) }
    : state.queue;
  return { ...state, queue, posted: undefined, failure: { ...failure, count }, dueAtMs: elapsedMs + waitMs };
}

/**
 * Shortens a full queue by dropping the oldest problems that both start and end in it. The events of the first message
 * stay, because the receiver may have them already. The rest is bounded by the number of problems that exist at once.
 */
function bounded(queue: Batch): Batch {
  const excess = queue.events.length - QUEUE_EVENTS;
  if (excess <= 0) return queue;
  const occurrenceOf = ({ id, started_at }: ProblemEvent): string => `${started_at} ${id}`;
  const neverPosted = Map.groupBy(queue.events.slice(EVENTS_PER_MESSAGE), occurrenceOf);
  const droppable = [...neverPosted.values()]
    .filter((events) => events[0]?.status === "started" && events.at(-1)?.status === "ended")
    .slice(0, Math.ceil(excess / 2));
  const droppedEvents = new Set(droppable.flat());
  const events = queue.events.filter((event) => !droppedEvents.has(event));
  return { ...queue, events, dropped: queue.dropped + droppable.length };
}
