/** Compares sequences on one path, in two copies of the sites. */
import { COMPARE } from "@arctic/testkit/commands/searches.ts";
import { allOrThrow, inParallel } from "@arctic/testkit/sites/jobs.ts";
import type { Sites } from "@arctic/testkit/sites/sites.ts";
import { PATHS, type PathName } from "./paths.ts";
import { findingLines } from "./report.ts";
import { confirm, type Group, search, shrinkGroups } from "./search.ts";
import type { Sequence } from "./sequence.ts";
import { type Join, startPlayer } from "./sites.ts";

export interface Options {
  /** What joins the sites that are compared with routers. */
  readonly through: Join;
  /** How many sequences are played at the same time on each path. */
  readonly jobs: number;
  readonly shrinkS: number;
  /** A built checkout to run instead of this checkout. */
  readonly checkout?: string | undefined;
  /** Called for each path while its namespaces still exist. */
  onResult?(result: Result, routers: Sites, arctic: Sites): Promise<void>;
}

export interface Result {
  readonly path: PathName;
  readonly summary: string;
  /** One text of several lines for each kind of fault. */
  readonly faults: readonly string[];
  /** The listed differences that occurred, and the differences that replays did not repeat. */
  readonly notes: readonly string[];
}

const { jobs, shrink } = COMPARE.sockets.options;
export const DEFAULTS = {
  count: 200,
  through: "proxy",
  jobs: Number(jobs.default),
  shrinkS: Number(shrink.default),
} as const;

/** A comparison proves nothing about the proxy if the gateways divert its connections. */
const LEAST_PROXIED_SHARE = 0.95;

/** Plays each sequence on each path. The paths run at the same time. */
export async function compareSequences(
  sequences: readonly Sequence[],
  paths: readonly PathName[],
  options: Options,
): Promise<Result[]> {
  const results: Result[] = [];
  const errors: unknown[] = [];
  await inParallel(paths, paths.length, async (path, newSites) => {
    try {
      const routers = await newSites(1, ["line"]);
      const arctic = await newSites(1, ["line"]);
      const result = await compareOnPath(sequences, path, { routers, arctic }, options);
      results.push(result);
      await options.onResult?.(result, routers, arctic);
    } catch (error) {
      // An early end would remove the other path's namespaces while that path still starts programs in them.
      errors.push(error);
    }
  });
  if (errors.length > 0) throw errors[0];
  return results;
}

async function compareOnPath(
  sequences: readonly Sequence[],
  path: PathName,
  sites: Readonly<Record<"routers" | "arctic", Sites>>,
  { through, jobs, shrinkS, checkout }: Options,
): Promise<Result> {
  const routers = startPlayer(sites.routers, PATHS[path], "routers");
  const arctic = startPlayer(sites.arctic, PATHS[path], through, checkout);
  await allOrThrow([routers, arctic]);
  const players = { routers: await routers, arctic: await arctic };
  const { all, known, connections } = await search(players, sequences, jobs);
  const groups = await confirm(players, all);
  const confirmed = groups.filter(({ isConfirmed }) => isConfirmed);
  const replay = [
    `npm run compare -- sockets --path ${path}`,
    ...(through === "proxy" ? [] : [`--through ${through}`]),
    ...(checkout === undefined ? [] : [`--from ${checkout}`]),
  ].join(" ");
  const textOf = ({ text, count, examples }: Group): string =>
    [`${text} (${count} of the sequences)`, ...examples.flatMap((one) => findingLines(one, replay))].join("\n    ");
  const faults = (await shrinkGroups(players, confirmed, shrinkS)).map(textOf);
  if (through === "proxy" && connections.proxied < LEAST_PROXIED_SHARE * connections.all)
    faults.push("too many connections have bypassed the proxy");
  const notes = [
    ...[...known].map(({ text }) => `listed: ${text}`),
    ...groups.filter(({ isConfirmed }) => !isConfirmed).map((group) => `not repeated: ${textOf(group)}`),
  ];
  const summary =
    `${confirmed.reduce((sum, { count }) => sum + count, 0)} of ${sequences.length} sequences differ, ` +
    `and ${connections.proxied} of ${connections.all} connections passed the proxy`;
  return { path, summary, faults, notes };
}
