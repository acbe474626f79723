import { setTimeout as sleep } from "node:timers/promises";
import { type BranchDataplane, startBranchDataplane } from "./branch-dataplane.ts";
import { answerCommands } from "./commands.ts";
import type { Failure } from "./tcp-request.ts";

/** A process with the data planes of several branches, and their requests. */

export type Command =
  | { readonly type: "start"; readonly numbers: readonly number[]; readonly folder: string }
  /**
   * Waits until every branch has had a reply over TCP and over UDP. Returns both times for each branch, or `null` for
   * a missing reply.
   */
  | { readonly type: "reach"; readonly limitMs: number }
  /** Every branch sends one TCP and one UDP request per second. Returns their {@link Outcome}s. */
  | { readonly type: "requests"; readonly seconds: number };

export type Protocol = "TCP" | "UDP";

export interface Outcome {
  readonly protocol: Protocol;
  readonly ms: number;
  readonly failure?: Failure;
}

const REQUEST_LIMIT_MS = 5000;
const RETRY_MS = 500;
const branches: BranchDataplane[] = [];

const asksOf = (branch: BranchDataplane) => [branch.askByTcp, branch.askByUdp];

async function reachedAfterMs(ask: BranchDataplane["askByTcp"], limitMs: number): Promise<number | null> {
  const startedAt = performance.now();
  let afterMs: number | null = null;
  for (; afterMs === null && performance.now() < startedAt + limitMs; await sleep(RETRY_MS))
    void ask(REQUEST_LIMIT_MS).then((failure) => {
      if (failure === undefined) afterMs ??= performance.now() - startedAt;
    });
  return afterMs;
}

function requests(protocol: Protocol, ask: BranchDataplane["askByTcp"], seconds: number): Promise<Outcome>[] {
  const offsetMs = Math.random() * 1000;
  return Array.from({ length: seconds }, async (_, second) => {
    await sleep(offsetMs + second * 1000);
    const startedAt = performance.now();
    const failure = await ask(REQUEST_LIMIT_MS);
    return { protocol, ms: performance.now() - startedAt, failure };
  });
}

async function perform(command: Command): Promise<unknown> {
  switch (command.type) {
    case "start":
      for (const number of command.numbers)
        branches.push(await startBranchDataplane(number, `${command.folder}/branch${number}`));
      return;
    case "reach":
      return Promise.all(
        branches.map((branch) => Promise.all(asksOf(branch).map((ask) => reachedAfterMs(ask, command.limitMs)))),
      );
    case "requests":
      return Promise.all(
        branches.flatMap(({ askByTcp, askByUdp }) => [
          ...requests("TCP", askByTcp, command.seconds),
          ...requests("UDP", askByUdp, command.seconds),
        ]),
      );
  }
}

await answerCommands(perform);
