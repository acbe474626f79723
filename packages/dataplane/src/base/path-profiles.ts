/**
 * The intervals of everything that probes or dials a path, by the state of that path. activity/path-model.ts decides the
 * state. No probe has an interval of its own that depends on traffic or on cost.
 */

import { METERED_KEEPALIVE_S } from "./timing/tempest.ts";

/**
 * | state     | either end pays for the bytes | users' traffic |
 * | --------- | ----------------------------- | -------------- |
 * | `active`  | no                            | recent         |
 * | `idle`    | no                            | none           |
 * | `metered` | yes                           | enough         |
 * | `resting` | yes                           | little or none |
 */
export type PathState = "active" | "idle" | "metered" | "resting";

export interface PathProfile {
  /** Whether the path may carry padding, duplicates and dense probes of its loss. */
  readonly hasSpareBytes: boolean;
  readonly links: {
    /** The silence before a keepalive on the one link that watches the path. */
    readonly watchMs: number;
    /** Whether that link outlasts several lost keepalives, because a modem may have to wake up. */
    readonly isPatient: boolean;
    /** The shortest silence before a keepalive on the other links, which only keep their mappings in NATs. */
    readonly keepMappingMs: number;
    /** The limits of the backoff of dials, of reverse dials, of dials for a direct link, and of hole punches. */
    readonly redialLongestMs: number;
    readonly reverseRedialLongestMs: number;
    readonly betterLinkLongestMs: number;
    readonly punchLongestMs: number;
  };
  readonly tunnel: {
    /** The intervals of small and large probes without traffic, over UDP and over the links. */
    readonly probes: ProbePace;
    readonly probesOverLinks: ProbePace;
    /** Whether WireGuard's keepalives go on over the links, where no NAT has a UDP mapping to keep. */
    readonly keepsAliveOverLinks: boolean;
    /** A peer that leaves data unanswered for this long has lost its endpoint. */
    readonly silentMs: number;
    /** The pause between the searches for the endpoint of a peer that never answers. */
    readonly searchPauseMs: number;
  };
  /** The interval of the resolver's queries to a DNS server behind the path. */
  readonly dnsProbeEveryMs: number;
}

export interface ProbePace {
  readonly smallMs: number;
  readonly largeMs: number;
  /** For this long, the peer's probes may take the place of this host's probes. */
  readonly sharedMs?: number;
}

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

/** Some carriers' NATs forget UDP after 20 s. `largeMs` is the PMTU_RAISE_TIMER of RFC 8899. */
const ACTIVE_PROBES = { smallMs: 15_000, largeMs: 10 * MINUTE_MS } as const;
const IDLE_PROBES = { ...ACTIVE_PROBES, largeMs: HOUR_MS, sharedMs: MINUTE_MS } as const;
const METERED_PROBES = { ...ACTIVE_PROBES, largeMs: 12 * HOUR_MS } as const;

const active: PathProfile = {
  hasSpareBytes: true,
  links: {
    watchMs: 5000,
    isPatient: false,
    keepMappingMs: 15_000,
    redialLongestMs: 10_000,
    reverseRedialLongestMs: 4000,
    betterLinkLongestMs: 20_000,
    punchLongestMs: MINUTE_MS,
  },
  tunnel: {
    probes: ACTIVE_PROBES,
    probesOverLinks: ACTIVE_PROBES,
    keepsAliveOverLinks: true,
    // WireGuard answers data within ten seconds, if only with an empty packet.
    silentMs: 12_000,
    searchPauseMs: 0,
  },
  dnsProbeEveryMs: 30_000,
};

/** The links watch an idle path for the agents too. Some carriers' NATs forget TCP after a minute. */
const idle: PathProfile = {
  ...active,
  links: { ...active.links, watchMs: 15_000, keepMappingMs: 45_000 },
  tunnel: { ...active.tunnel, probes: IDLE_PROBES, probesOverLinks: IDLE_PROBES },
  dnsProbeEveryMs: 2 * MINUTE_MS,
};

const metered: PathProfile = {
  hasSpareBytes: false,
  links: {
    ...active.links,
    keepMappingMs: 4 * MINUTE_MS,
    redialLongestMs: 45_000,
    reverseRedialLongestMs: 45_000,
    betterLinkLongestMs: 30 * MINUTE_MS,
    punchLongestMs: HOUR_MS,
  },
  tunnel: {
    probes: METERED_PROBES,
    probesOverLinks: METERED_PROBES,
    keepsAliveOverLinks: false,
    // A peer that has a new address reveals it with its next keepalive, which needs the present session.
    silentMs: (METERED_KEEPALIVE_S + 4) * 1000,
    searchPauseMs: MINUTE_MS,
  },
  dnsProbeEveryMs: HOUR_MS,
};

const resting: PathProfile = {
  ...metered,
  links: { ...metered.links, watchMs: 95_000, isPatient: true },
  tunnel: {
    ...metered.tunnel,
    probes: { ...METERED_PROBES, smallMs: 105_000 },
    // The links have their own keepalives.
    probesOverLinks: { ...METERED_PROBES, smallMs: 15 * MINUTE_MS },
  },
};

export const PATH_PROFILES: Readonly<Record<PathState, PathProfile>> = { active, idle, metered, resting };

/** What a plan says about a path. Without traffic, a metered path rests, and any other path is idle. */
export interface PathFlags {
  readonly isMetered?: boolean | undefined;
  readonly isResting?: boolean | undefined;
  readonly isIdle?: boolean | undefined;
}

export function profileOf({ isMetered, isResting, isIdle }: PathFlags = {}): PathProfile {
  if (isMetered === true) return isResting === true ? resting : metered;
  return isIdle === true ? idle : active;
}
