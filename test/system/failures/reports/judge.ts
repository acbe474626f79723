/** Compares a site's reports with what the test has broken. Pure. Times are in milliseconds since the epoch. */

export type Cause =
  /** The site reaches nothing beyond its uplink. */
  | { readonly kind: "outage"; readonly site: string }
  | { readonly kind: "loss"; readonly from: string; readonly to: string }
  /** A fault of a host that leaves its paths working. Every site must list these problems. */
  | { readonly kind: "host"; readonly problems: readonly string[] };

export interface Incident {
  readonly cause: Cause;
  readonly beganAt: number;
  /** Undefined while the incident lasts. */
  endedAt: number | undefined;
}

export interface Truth {
  readonly sites: readonly string[];
  readonly incidents: readonly Incident[];
}

/** Each list of lines that a site reports. A line is a few words, such as `peer_down b` or `line_lossy a b`. */
export interface Lists {
  readonly "status's problems": readonly string[];
  readonly "status's sites": readonly string[];
  readonly "status's lossy paths": readonly string[];
  readonly "the map's sites": readonly string[];
  /** Only the paths that are broken or lossy. */
  readonly "the map's paths": readonly string[];
  readonly "the metrics' problems": readonly string[];
  readonly "the metrics' lossy paths": readonly string[];
  readonly "the history's ongoing outages": readonly string[];
  /** The paths that have been lossy at any time. */
  readonly "the history's lossy paths": readonly string[];
}

export interface Snapshot {
  readonly at: number;
  readonly lists: Lists;
  readonly outages: readonly { readonly peer: string; readonly start: number; readonly end: number }[];
}

/** An event that a site has posted to its webhook. */
export interface Posted {
  readonly site: string;
  readonly status: string;
  readonly problem: string;
}

/** How long a report may lag behind its cause, beyond the window on which the report is based. */
export const TOLERANCE_MS = 30_000;
/** The window of a path's loss. */
export const LOSS_WINDOW_MS = 30_000;
/** The link history takes a reading this often, and dates an outage from the reading before it. */
const READING_MS = 5_000;

/** Returns a sentence for each list that does not show the present incidents. A list may need some seconds. */
export function differences(site: string, { lists }: Snapshot, truth: Truth): string[] {
  // The packets that a failure has cost count as the loss of that minute.
  const hasOnlyLoss = truth.incidents.every(({ cause }) => cause.kind === "loss");
  // A post fails if it happens to be due while the site is cut off.
  const optional = canPost(site, truth) ? undefined : `webhook_failed ${site}`;
  return Object.entries(expectedLists(site, truth)).flatMap(([name, expected]) => {
    if (name === "the history's lossy paths" && !hasOnlyLoss) return [];
    const shown = textOf(lists[name as keyof Lists].filter((line) => line !== optional));
    return shown === textOf(expected) ? [] : `at ${site}, ${name} are ${shown} instead of ${textOf(expected)}`;
  });
}

/** Returns a sentence for each claim that no recent incident supports. Such a claim is wrong even for a moment. */
export function falseClaims(site: string, { at, lists, outages }: Snapshot, truth: Truth): string[] {
  const recent = truth.incidents.filter(({ cause, endedAt = at }) => {
    return at - endedAt < TOLERANCE_MS + (cause.kind === "loss" ? LOSS_WINDOW_MS : 0);
  });
  const problems = recent.flatMap(({ cause }) => problemsFrom(site, [cause], truth.sites));
  const supported = new Set([...problems, ...problems.map(withoutPeer)]);
  const claims = [
    ...lists["status's problems"],
    ...lists["the metrics' problems"],
    ...[...lists["status's sites"], ...lists["the map's sites"]].map((line) => line.replace(/^down/, "peer_down")),
  ].filter((line) => /^(peer_down|agent_down|site_cut_off|line_lossy)/.test(line));
  const isDuringOutage = (peer: string, time: number) =>
    truth.incidents.some(({ cause, beganAt, endedAt = at }) => {
      const isOnPath = cause.kind === "outage" && [site, peer].includes(cause.site);
      return isOnPath && time > beganAt - 2 * READING_MS && time < endedAt + TOLERANCE_MS;
    });
  return [
    ...claims.filter((claim) => !supported.has(claim)).map((claim) => `${site} claims ${claim}`),
    ...outages
      .filter(({ peer, start, end }) => !isDuringOutage(peer, start) || !isDuringOutage(peer, end))
      .map(({ peer, start }) => `${site} has recorded a false outage to ${peer} at ${new Date(start).toISOString()}`),
  ];
}

/** The problems that a site must list now. */
export function expectedProblems(site: string, truth: Truth): string[] {
  return problemsFrom(site, presentCauses(truth), truth.sites);
}

/** Whether the site can reach the webhook's receiver now. */
export function canPost(site: string, truth: Truth): boolean {
  return !sitesOut(presentCauses(truth)).includes(site);
}

/** Returns a sentence for each problem that a site has posted although no incident supports it. */
export function falsePosts(posts: readonly Posted[], { incidents, sites }: Truth): string[] {
  const wasOut = sitesOut(incidents.map(({ cause }) => cause));
  return posts
    .filter(({ problem }) => !wasOut.some((site) => problem === `webhook_failed ${site}`))
    .filter(({ site, problem }) => !incidents.some(({ cause }) => problemsFrom(site, [cause], sites).includes(problem)))
    .map(({ site, status, problem }) => `${site} has posted that ${problem} ${status}`);
}

function expectedLists(site: string, truth: Truth): Lists {
  const causes = presentCauses(truth);
  const out = sitesOut(causes);
  const others = truth.sites.filter((other) => other !== site);
  const unreached = others.filter((other) => out.includes(site) || out.includes(other));
  const stateOfUnreached = out.includes(site) && others.length > 1 ? "unknown" : "down";
  const sites = truth.sites.map((one) => `${unreached.includes(one) ? stateOfUnreached : "up"} ${one}`);
  const reached = truth.sites.filter((one) => !unreached.includes(one));
  const broken = reached.flatMap((one) => unreached.map((other) => pathLine("broken", one, other)));
  const lossy = causes.flatMap((cause) =>
    cause.kind === "loss" && reached.includes(cause.from) ? pathLine("lossy", cause.from, cause.to) : [],
  );
  const problems = expectedProblems(site, truth);
  const lossyPeers = (all: readonly Cause[]) =>
    all.flatMap((one) => (one.kind === "loss" && one.from === site ? one.to : []));
  return {
    "status's problems": problems,
    "status's sites": sites,
    "status's lossy paths": lossyPeers(causes),
    "the map's sites": sites,
    "the map's paths": [...broken, ...lossy],
    "the metrics' problems": problems.map(withoutPeer),
    "the metrics' lossy paths": lossyPeers(causes),
    "the history's ongoing outages": unreached,
    "the history's lossy paths": lossyPeers(truth.incidents.map(({ cause }) => cause)),
  };
}

function problemsFrom(site: string, causes: readonly Cause[], sites: readonly string[]): string[] {
  if (sitesOut(causes).includes(site))
    // With two sites, neither can tell which of them has failed.
    return sites.length > 2 ? ["site_cut_off"] : sites.filter((one) => one !== site).map((one) => `peer_down ${one}`);
  return causes.flatMap((cause) => {
    if (cause.kind === "host") return cause.problems;
    return cause.kind === "outage" ? `peer_down ${cause.site}` : `line_lossy ${cause.from} ${cause.to}`;
  });
}

/** @param words a problem's code, its subject if it has one, and the peer at the other end of its path. */
export const problemLine = (...words: (string | undefined)[]): string => words.filter(Boolean).join(" ");

/** The metric `arctic_problems` has no label for the other end of a path. */
const withoutPeer = (line: string): string => line.split(" ", 2).join(" ");

export const pathLine = (condition: string, ...ends: string[]): string => `${condition} ${ends.sort().join(" ")}`;

const presentCauses = ({ incidents }: Truth): Cause[] =>
  incidents.filter(({ endedAt }) => endedAt === undefined).map(({ cause }) => cause);

const sitesOut = (causes: readonly Cause[]): string[] =>
  causes.flatMap((cause) => (cause.kind === "outage" ? cause.site : []));

const textOf = (lines: readonly string[]): string => `[${[...new Set(lines)].sort().join(", ")}]`;
