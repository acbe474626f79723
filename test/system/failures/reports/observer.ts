/** Reads the reports of every site of a running cluster until they agree with the incidents, and receives its webhooks. */
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { Child, World } from "@arctic/testkit/hosts/world.ts";
import { type Call, callsTo } from "../../networks/sites.ts";
import {
  canPost,
  differences,
  expectedProblems,
  falseClaims,
  falsePosts,
  LOSS_WINDOW_MS,
  type Posted,
  problemLine,
  type Snapshot,
  TOLERANCE_MS,
  type Truth,
} from "./judge.ts";

/** What the webhook must show before a wait ends. A short incident is never posted, so `any` asks for nothing. */
export type Posts = "any" | "started" | "ended";

/** Called for each row of the matrix, with a sentence for each wrong report. */
export type OnResult = (name: string, faults: readonly string[]) => void;

interface Message {
  readonly site: { readonly name: string };
  readonly events: readonly {
    readonly status: string;
    readonly code: string;
    readonly subject: { readonly name: string };
    readonly facts: { readonly peer?: string };
  }[];
}

const RECEIVER_PORT = 9099;
/** The pause between two readings: while a report is still wrong, and while only a post is missing. */
const PAUSE_MS = { changing: 1_500, settled: 6_000 } as const;
/** How long the agent waits before it posts a problem's start and its end, including the wait for further events. */
const POST_DELAY_MS = { any: 0, started: 80_000, ended: 50_000 } as const;

export const webhookUrlAt = (wireAddress: string): string => `http://${wireAddress}:${RECEIVER_PORT}/hook`;

export class Observer<Site extends string> {
  readonly #world: Pick<World<Site | "wire">, "start" | "folder">;
  readonly #sites: readonly Site[];
  readonly #founder: Site;
  readonly #receiver: Child;
  #readers: readonly { readonly site: Site; readonly call: Call }[] | undefined;
  /** The problems that have lasted long enough to be posted. */
  readonly #due: Omit<Posted, "status">[] = [];

  /** Starts the webhook's receiver on the wire. The first site is the cluster's founder. */
  constructor(world: Pick<World<Site | "wire">, "start" | "folder">, sites: readonly [Site, ...Site[]]) {
    this.#world = world;
    this.#sites = sites;
    this.#founder = sites[0];
    this.#receiver = world.start(
      "wire",
      "/usr/bin/python3",
      "-Su",
      pathOf("./helpers.py"),
      "receive",
      `${RECEIVER_PORT}`,
    );
  }

  /**
   * Waits until every report is right. Returns the false claims that were made in the meantime, and the reports that are
   * still wrong at the time limit.
   */
  async untilRight(truth: Truth, posts: Posts = "any"): Promise<string[]> {
    if (posts === "started")
      for (const site of this.#sites)
        this.#due.push(...expectedProblems(site, truth).map((problem) => ({ site, problem })));
    const hasLoss = truth.incidents.some(({ cause }) => cause.kind === "loss");
    const reportsDueAt = Date.now() + TOLERANCE_MS + (hasLoss ? LOSS_WINDOW_MS : 0);
    const faults = new Set<string>();
    for (;;) {
      const isLate = Date.now() > reportsDueAt;
      const isOver = Date.now() > reportsDueAt + POST_DELAY_MS[posts];
      const { claims, wrong } = await this.#read(truth);
      const posted = this.#posted();
      for (const text of [...claims, ...falsePosts(posted, truth), ...(isLate ? wrong : [])]) faults.add(text);
      const missing = posts === "any" ? [] : this.#missingPosts(posted, truth, posts);
      if (isOver || (missing.length === 0 && (isLate || wrong.length === 0))) return [...faults, ...missing];
      await sleep(wrong.length > 0 ? PAUSE_MS.changing : PAUSE_MS.settled);
    }
  }

  async #read(truth: Truth): Promise<{ claims: string[]; wrong: string[] }> {
    this.#readers ??= this.#sites.map((site) => ({ site, call: this.#startReader(site) }));
    const results = await Promise.all(
      this.#readers.map(async ({ site, call }) => {
        const answer = await call<Snapshot | { readonly error: string }>("read");
        if ("error" in answer) return { claims: [], wrong: [`${site} cannot be read: ${answer.error}`] };
        return { claims: falseClaims(site, answer, truth), wrong: differences(site, answer, truth) };
      }),
    );
    return { claims: results.flatMap(({ claims }) => claims), wrong: results.flatMap(({ wrong }) => wrong) };
  }

  #startReader(site: Site): Call {
    const { folder } = this.#world;
    const node = [process.execPath, "--conditions=arctic-source"];
    const paths = [`${folder}/${this.#founder}.json`, `${folder}/${site}-agent`];
    return callsTo(this.#world.start(site, ...node, pathOf("./reader.ts"), ...paths));
  }

  #posted(): Posted[] {
    const lines = this.#receiver.output().match(/^\{.*(?=\n)/gm) ?? [];
    return lines.flatMap((line) => {
      const { site, events }: Message = JSON.parse(line);
      return events.map(({ status, code, subject, facts }) => ({
        site: site.name,
        status,
        problem: problemLine(code, subject.name, facts.peer),
      }));
    });
  }

  #missingPosts(posted: readonly Posted[], truth: Truth, posts: Posts): string[] {
    const latest = ({ site, problem }: Omit<Posted, "status">) =>
      posted.findLast((one) => one.site === site && one.problem === problem)?.status;
    const unposted = this.#due.filter((one) => canPost(one.site, truth) && latest(one) === undefined);
    const open = posts === "ended" ? posted.filter((one) => latest(one) !== "ended") : [];
    return [
      ...unposted.map(({ site, problem }) => `${site} has not posted ${problem}`),
      ...open.map(({ site, problem }) => `${site} has not posted the end of ${problem}`),
    ];
  }
}

export function pathOf(relative: string): string {
  return fileURLToPath(new URL(relative, import.meta.url));
}
