/**
 * Asks other DNS servers for canaries at regular intervals. One query shows whether a server is alive, and whether it
 * forwards that name to Arctic.
 */
import type { Lookup } from "../plan/contract/lookup.ts";
import { CANARY_ADDRESS, PRIVATE_CANARY_ADDRESS } from "./configuration.ts";

export interface Probe {
  readonly server: string;
  readonly canary: string;
  /** If present, a server that has the resolver's own SOA record for this zone counts as knowing the canary. */
  readonly orZone?: string;
  /** The pause after an answer. A silent server is asked six times as often. */
  readonly everyMs: number;
}

/** `forwards`: the server knew the canary. `fails`: it refused, or reported a failure. `answers`: any other response. */
export type ProbeOutcome = "forwards" | "answers" | "fails" | "silent";

/** A path that has just been set up may lose the first queries. */
const MISSES_UNTIL_SILENT = 3;

interface ProbeState {
  outcome: ProbeOutcome | undefined;
  /** Whether the name existed in the last answer. */
  exists?: boolean;
  misses: number;
  /** When the last query ended. Infinite while a query is pending. */
  endedAt: number;
}

export class CanaryProbes {
  readonly #query: (probe: Probe) => Promise<Lookup>;
  #stateByKey = new Map<string, ProbeState>();

  constructor(query: (probe: Probe) => Promise<Lookup>) {
    this.#query = query;
  }

  /** Undefined until the first result. */
  outcomeOf(probe: Pick<Probe, "server" | "canary">): ProbeOutcome | undefined {
    return this.#stateByKey.get(keyOf(probe))?.outcome;
  }

  isKnown(probe: Pick<Probe, "server" | "canary">): boolean {
    return this.#stateByKey.get(keyOf(probe))?.exists === true;
  }

  /** Sends the probes that are due, and forgets the results of probes that are not listed. Call it every second. */
  async run(probes: readonly Probe[], now: () => number): Promise<void> {
    const known = this.#stateByKey;
    this.#stateByKey = new Map();
    const isDue = (probe: Probe, state: ProbeState): boolean => now() - state.endedAt >= pauseOf(state, probe);
    // Regular probes with the same interval leave together, so that their path stays idle.
    const dueIntervals = probes.flatMap((probe) => {
      const state = known.get(keyOf(probe));
      return state?.misses === 0 && isDue(probe, state) ? probe.everyMs : [];
    });
    const pending = probes.map(async (probe) => {
      const key = keyOf(probe);
      const state = known.get(key) ?? { outcome: undefined, misses: 0, endedAt: Number.NEGATIVE_INFINITY };
      if (this.#stateByKey.has(key)) return;
      this.#stateByKey.set(key, state);
      const isJoining = state.misses === 0 && Number.isFinite(state.endedAt) && dueIntervals.includes(probe.everyMs);
      if (!isJoining && !isDue(probe, state)) return;
      state.endedAt = Number.POSITIVE_INFINITY;
      const { status, addresses } = await this.#query(probe);
      state.endedAt = now();
      state.misses = status === "NOERROR" || status === "NXDOMAIN" ? 0 : state.misses + 1;
      if (state.misses === 0) state.exists = status === "NOERROR";
      if (state.misses === 0) state.outcome = addresses.some(isOfCanary) ? "forwards" : "answers";
      else if (state.misses >= MISSES_UNTIL_SILENT) state.outcome = status === "no_answer" ? "silent" : "fails";
    });
    await Promise.all(pending);
  }
}

function pauseOf({ misses }: ProbeState, { everyMs }: Probe): number {
  if (misses === 0) return everyMs;
  return misses < MISSES_UNTIL_SILENT ? 0 : everyMs / 6;
}

const isOfCanary = (address: string): boolean => address === CANARY_ADDRESS || address === PRIVATE_CANARY_ADDRESS;

const keyOf = ({ server, canary }: Pick<Probe, "server" | "canary">): string => `${server} ${canary}`;
