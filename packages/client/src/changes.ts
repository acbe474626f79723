/**
 * Turns the agent's events into typed changes. An event only triggers a reload of the affected lists, so a lost event
 * does not lose a change.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs } from "@arctic/core/internal/base";
import { ApiError, ConnectionError } from "./http/error.ts";
import type { Device } from "./schema/device.ts";
import type { ClusterEvent } from "./schema/event.ts";
import type { Network } from "./schema/network.ts";
import type { Peer } from "./schema/peer.ts";
import type { Rule } from "./schema/rule.ts";

/** The values that `changes` follows, by their type. */
export interface Resources {
  readonly network: Network;
  readonly rule: Rule;
  readonly device: Device;
  readonly peer: Peer;
}

/** A change to a network, rule, device or peer. For a removal, `value` is the resource's last value. */
export type ResourceChange<T extends keyof Resources = keyof Resources> = {
  [Type in T]:
    | { readonly type: Type; readonly action: "added" | "removed"; readonly value: Resources[Type] }
    | {
        readonly type: Type;
        readonly action: "changed";
        readonly value: Resources[Type];
        readonly previous: Resources[Type];
      };
}[T];

/**
 * `synced`: the changes so far add up to the current state. `disconnected`: that state may be stale until the next
 * `synced`.
 */
export type SyncState =
  { readonly type: "synced" } | { readonly type: "disconnected"; readonly error: ApiError | ConnectionError };

export interface ChangesOptions<T extends keyof Resources = keyof Resources> {
  /** Defaults to all four types. Peers require the scope `peers.read`; the other types also require `access.read`. */
  readonly types?: readonly T[] | undefined;
  /** Ends the stream without an error. */
  readonly signal?: AbortSignal | undefined;
}

/** The calls of the API that the changes are computed from. */
interface Source {
  readonly events: (signal: AbortSignal) => AsyncIterable<ClusterEvent>;
  readonly lists: { readonly [T in keyof Resources]: () => Promise<readonly Resources[T][]> };
  /** Finds an endpoint that answers. */
  readonly reconnect: () => Promise<unknown>;
  /** Aborts when the client is closed. */
  readonly closed: AbortSignal;
}

type Type = keyof Resources;
type Values = ReadonlyMap<string, Resources[Type]>;

const TYPES: readonly Type[] = ["peer", "network", "device", "rule"];
const FIRST_RETRY_MS = 250;
const LAST_RETRY_MS = 10_000;

/** Implements the client's method `changes`. */
export async function* followChanges<T extends Type>(
  source: Source,
  options: ChangesOptions<T>,
): AsyncGenerator<ResourceChange<T> | SyncState, void, undefined> {
  const types = TYPES.filter((type) => options.types?.includes(type as T) ?? true);
  const signal = AbortSignal.any([source.closed, ...(options.signal ? [options.signal] : [])]);
  const valuesByType = new Map<Type, Values>();
  let state: "starting" | SyncState["type"] = "starting";
  let pauses = 0;
  while (!signal.aborted) {
    try {
      await source.reconnect();
      for await (const outdated of outdatedTypes(source, signal)) {
        for (const type of types.filter((one) => outdated.has(one))) {
          const values = new Map((await source.lists[type]()).map((value) => [keyOf(type, value), value]));
          const changes = changesBetween(type, valuesByType.get(type) ?? new Map(), values);
          valuesByType.set(type, values);
          // The caller gets copies, because the next comparison needs the values as they were read.
          for (const change of changes) if (!signal.aborted) yield structuredClone(change) as ResourceChange<T>;
        }
        if (state !== "synced" && !signal.aborted) yield { type: "synced" };
        state = "synced";
        pauses = 0;
      }
    } catch (error) {
      if (signal.aborted) return;
      if (state === "starting" || !isTemporary(error)) throw error;
      if (state === "synced") yield { type: "disconnected", error };
      state = "disconnected";
    }
    await sleep(backoffMs(pauses, FIRST_RETRY_MS, LAST_RETRY_MS), undefined, { signal }).catch(() => undefined);
    pauses += 1;
  }
}

/** Reads one event stream continuously, and yields the types that events have affected since the previous yield. */
async function* outdatedTypes(source: Source, signal: AbortSignal): AsyncGenerator<ReadonlySet<Type>, void, undefined> {
  const stop = new AbortController();
  let outdated = new Set<Type>();
  let end: { readonly error?: unknown } | undefined;
  let wake = (): void => {};
  const read = async (): Promise<void> => {
    try {
      for await (const event of source.events(AbortSignal.any([signal, stop.signal]))) {
        for (const type of typesConcernedBy(event)) outdated.add(type);
        wake();
      }
      end = {};
    } catch (error) {
      end = { error };
    }
    wake();
  };
  void read();
  try {
    while (end === undefined) {
      if (outdated.size === 0) {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
        continue;
      }
      const taken = outdated;
      outdated = new Set();
      yield taken;
    }
    if (end.error !== undefined) throw end.error;
  } finally {
    stop.abort();
  }
}

function typesConcernedBy(event: ClusterEvent): readonly Type[] {
  if (event.type === "peer_state") return ["peer"];
  if (event.type === "service_state" || event.type === "closed") return [];
  if (event.type !== "record" && event.type !== "record_dropped") return TYPES;
  const { kind } = event.type === "record" ? event.record : event;
  if (kind === "peer") return ["peer"];
  if (kind === "policy") return ["network", "device", "rule"];
  // Other kinds of records admit and revoke peers, or can invalidate what an operator has signed.
  return kind === "service" || kind.startsWith("app.") ? [] : TYPES;
}

function changesBetween(type: Type, before: Values, after: Values): unknown[] {
  const removed = [...before].flatMap(([key, value]) => (after.has(key) ? [] : { type, action: "removed", value }));
  const others = [...after].flatMap(([key, value]) => {
    const previous = before.get(key);
    if (previous === undefined) return { type, action: "added", value };
    return settingsOf(previous) === settingsOf(value) ? [] : { type, action: "changed", value, previous };
  });
  return [...removed, ...others];
}

/** Returns the key that identifies a resource. A network keeps its key when it is renamed. */
function keyOf(type: Type, value: Resources[Type]): string {
  if (type === "peer") return (value as Peer).id;
  return (value as Network).first_name ?? value.name;
}

/**
 * Serializes the fields whose changes are reported. Counters, faults and last-contact times are left out, because they
 * change without an event.
 */
function settingsOf(value: Resources[Type]): string {
  if ("is_local" in value) {
    const { name, description, addresses, etag, state, is_down, agent_version, has_dataplane } = value;
    return JSON.stringify([name, description, addresses, etag, state, is_down, agent_version, has_dataplane]);
  }
  const {
    faults,
    problem,
    state,
    reason,
    overall_state,
    refused_by,
    route_via,
    status,
    file_status,
    is_expired,
    ...settings
  } = value as Network & Device;
  return JSON.stringify(settings);
}

function isTemporary(error: unknown): error is ApiError | ConnectionError {
  return (
    error instanceof ConnectionError || (error instanceof ApiError && (error.status >= 500 || error.status === 429))
  );
}
