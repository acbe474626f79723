import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { ApiError, type Client, ConnectionError, createClient } from "@arctic/client";
import { type Authority, createAuthority } from "@arctic/testkit/agents/authority.ts";
import type { Command, Part, Progress, Started } from "./cluster-thread.ts";

/** An agent accepts 32 unauthenticated connections from one address, including those of this client. */
const ADDS_AT_ONCE = 24;
const POLL_EVERY_MS = 20;

/**
 * Runs real agents on several threads of this process, with SQLite, TLS, WebSocket and the API on loopback. The agents
 * start bootstrapped but unconnected. The first agent adds all the others, so it gets its own thread if there are
 * several threads.
 */
export class AgentCluster {
  readonly size: number;
  readonly #authority: Authority;
  readonly #threads: readonly Worker[];
  #first: { readonly client: Client; readonly others: readonly string[] };

  private constructor(size: number, authority: Authority, threads: readonly Worker[], started: readonly Started[]) {
    this.size = size;
    this.#authority = authority;
    this.#threads = threads;
    this.#first = firstOf(started);
  }

  static async start(size: number, threads: number): Promise<AgentCluster> {
    const authority = createAuthority();
    const { rootsPath } = authority;
    const license = authority.issue({ max_nodes: size + 10, max_services: 10_000 });
    const workers = bounds(size, threads).map(([firstNumber, end]) => {
      const part: Part = { size: end - firstNumber, firstNumber, rootsPath, license };
      return new Worker(new URL("cluster-thread.ts", import.meta.url), { workerData: part });
    });
    const started = await Promise.all(workers.map((worker) => answerOf<Started>(worker)));
    return new AgentCluster(size, authority, workers, started);
  }

  /** The first agent's client. */
  get client(): Client {
    return this.#first.client;
  }

  /** Replaces all agents. The threads keep running, so their code is already compiled. */
  async renew(): Promise<void> {
    this.client.close();
    this.#first = firstOf(await this.#ask<Started>({ type: "renew" }));
  }

  /**
   * Adds all other agents to the first agent at once. Resolves to the milliseconds until each agent has `links` links
   * and every record.
   */
  async joinAll(links: number, limitMs: number): Promise<number> {
    const startedAt = performance.now();
    const waiting = [...this.#first.others];
    const lane = async () => {
      for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) await this.#add(next);
    };
    await Promise.all(Array.from({ length: ADDS_AT_ONCE }, lane));
    while (!(await this.#isComplete(links))) {
      if (performance.now() - startedAt > limitMs) return Number.POSITIVE_INFINITY;
      await new Promise((resolve) => setTimeout(resolve, POLL_EVERY_MS));
    }
    return performance.now() - startedAt;
  }

  /** Resolves to the milliseconds from storing a service at its owner until `wanted` agents have stored it. */
  async spreadOf(write: () => Promise<unknown>, wanted: number): Promise<number> {
    const servicesAt: number[] = [];
    await this.#progress(0, 0);
    await write();
    while (servicesAt.length < wanted) {
      await new Promise((resolve) => setTimeout(resolve, POLL_EVERY_MS));
      for (const progress of await this.#progress(0, 0)) servicesAt.push(...progress.servicesAt);
    }
    servicesAt.sort((a, b) => a - b);
    return (servicesAt[wanted - 1] ?? Number.NaN) - (servicesAt[0] ?? Number.NaN);
  }

  async stop(): Promise<void> {
    this.client.close();
    await Promise.all(
      this.#threads.map((thread) => {
        thread.postMessage({ type: "stop" } satisfies Command);
        return once(thread, "exit");
      }),
    );
    this.#authority.remove();
  }

  /**
   * Retries adding a peer after a refusal or a timeout. Both can happen because all agents share a few event loops.
   */
  async #add(address: string): Promise<void> {
    for (;;) {
      try {
        await this.client.addPeer({ address });
        return;
      } catch (error) {
        if (error instanceof ApiError && error.code === "ALREADY_EXISTS") return;
        const canRetry = error instanceof ConnectionError || (error instanceof ApiError && error.status === 422);
        if (!canRetry) throw error;
        await new Promise((resolve) => setTimeout(resolve, 50));
      }
    }
  }

  async #isComplete(links: number): Promise<boolean> {
    // The peer record and the admission of every other peer.
    const records = 2 * (this.size - 1);
    const progress = await this.#progress(Math.min(links, this.size - 1), records);
    return progress.every(({ isComplete }) => isComplete);
  }

  #progress(links: number, records: number): Promise<Progress[]> {
    return this.#ask({ type: "progress", links, records });
  }

  #ask<T>(command: Command): Promise<T[]> {
    return Promise.all(
      this.#threads.map((thread) => {
        thread.postMessage(command);
        return answerOf<T>(thread);
      }),
    );
  }
}

/** A client of the first agent, and the addresses of the others. */
function firstOf(started: readonly Started[]) {
  const [first, ...others] = interleaved(started.map(({ addresses }) => addresses));
  const made = started[0]?.made;
  if (first === undefined || made === undefined) throw new Error("the cluster is empty");
  const client = createClient({
    endpoints: [`https://${first}`],
    trust: { type: "fingerprints", sha256: [made.tls_fingerprint] },
    auth: { type: "credentials", clientId: made.client_id, clientSecret: made.client_secret },
    timeoutMs: 30_000,
  });
  return { client, others };
}

/** The range of agents that each thread runs. */
function bounds(size: number, threads: number): [number, number][] {
  if (threads === 1) return [[0, size]];
  const startOf = (thread: number) => 1 + Math.floor(((thread - 1) * (size - 1)) / (threads - 1));
  const others = Array.from({ length: threads - 1 }, (_, index): [number, number] => [
    startOf(index + 1),
    startOf(index + 2),
  ]);
  return [[0, 1], ...others];
}

/** Interleaves the lists, so that all threads are busy at any time. */
function interleaved(lists: readonly (readonly string[])[]): string[] {
  const longest = Math.max(...lists.map(({ length }) => length));
  return Array.from({ length: longest }, (_, index) => lists.flatMap((list) => list[index] ?? [])).flat();
}

async function answerOf<T>(thread: Worker): Promise<T> {
  const [answer] = (await once(thread, "message")) as [T];
  return answer;
}
