/** Runs the real `@arctic/team` in virtual time, on simulated clocks, disks and connections. */
import { existsSync } from "node:fs";
import { registerHooks } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { clock, Platform } from "@arctic/host/internal";
import type { Backend } from "@arctic/team";
import type { Random } from "@arctic/testkit/base/random.ts";
import type { Acceptor, Pipe } from "../../../packages/host/src/transport/pipe.ts";
import type { openTeamOn } from "../../../packages/team/src/team/open-team.ts";
import { createFakeCrypto } from "../fake-crypto.ts";

/** The code under test. */
export interface Library {
  readonly openTeamOn: typeof openTeamOn;
  readonly clock: typeof clock;
}

export interface Computer {
  readonly name: string;
  clockOffsetMs: number;
  disk: Map<string, string>;
  isDiskFull: boolean;
}

/** One run of the application on a computer. */
export class Process {
  isKilled = false;
  /** Processes on different sides of a partition do not reach each other. */
  side = 0;
  /** How long a connection to this process takes to open. */
  acceptDelayMs = 0;
  /** As after SIGSTOP, the process runs nothing until then. */
  pausedUntilMs = 0;
  /** A machine without power does not even refuse a connection. */
  isUnplugged = false;
  readonly computer: Computer;
  readonly pipes = new Set<Pipe>();

  constructor(computer: Computer) {
    this.computer = computer;
  }
}

interface Event {
  readonly at: number;
  readonly process: Process | undefined;
  run: (() => void) | undefined;
}

interface Listener {
  readonly process: Process;
  readonly acceptor: Acceptor;
}

const STARTS_AT = Date.UTC(2030, 0, 1);
const DIAL_TIMEOUT_MS = { member: 4_000, search: 8_000 };

/** Loads the sources from a checkout of this repository, which may be an older version. */
export async function loadLibrary(checkout: string): Promise<Library> {
  usePlainChannel();
  const load = (file: string) => import(pathToFileURL(join(checkout, "packages", file)).href);
  const hasHost = existsSync(join(checkout, "packages/host"));
  const clockFile = hasHost ? "host/src/base/clock.ts" : "team/src/team/platform.ts";
  const packing = "host/src/collections/packed-deletions.ts";
  if (existsSync(join(checkout, "packages", packing))) (await load(packing)).PACKED.from = 2;
  return { ...(await load("team/src/team/open-team.ts")), ...(await load(clockFile)) };
}

/** Call it before the library is loaded. */
export function usePlainChannel(): void {
  const channel = new URL("plain-channel.ts", import.meta.url).href;
  registerHooks({ resolve: (name, context, next) => next(name === "@arctic/core/channel" ? channel : name, context) });
}

export class World {
  /** Each connection draws its delay up to this. */
  longestDelayMs = 20;
  messagesLeft = Number.POSITIVE_INFINITY;
  elapsedMs = 0;
  readonly #random: Random;
  /** Sorted with the latest event first. */
  readonly #events: Event[] = [];
  readonly #listenerByAddress = new Map<string, Listener>();
  /** The process that is currently running. Its promises settle before the next event. */
  #running: Process | undefined;

  constructor({ clock }: Pick<Library, "clock">, random: Random) {
    this.#random = random;
    clock.now = () => STARTS_AT + this.elapsedMs + (this.#running?.computer.clockOffsetMs ?? 0);
    clock.elapsedMs = () => this.elapsedMs;
    clock.after = (delayMs, callback) => this.#schedule(this.#running, delayMs, callback);
    clock.afterTurn = (callback) => void this.#schedule(this.#running, 0, callback);
  }

  /**
   * Runs code in a process, and advances time until the code finishes. Rejects if that takes longer than `withinMs`.
   */
  call<T>(process: Process, code: () => T | Promise<T>, withinMs = 600_000): Promise<T> {
    return this.finish(this.start(process, code), withinMs);
  }

  /** Schedules code in a process, without advancing time. */
  start<T>(process: Process, code: () => T | Promise<T>, delayMs = 0): Promise<T> {
    return new Promise<T>((resolve) => this.#schedule(process, delayMs, () => resolve((async () => code())())));
  }

  /** Advances time until a promise settles. Rejects if that takes longer than `withinMs`. */
  async finish<T>(work: Promise<T>, withinMs = 600_000): Promise<T> {
    let isDone = false;
    const result = work.finally(() => {
      isDone = true;
    });
    result.catch(() => undefined);
    await this.#runUntil(this.elapsedMs + withinMs, () => isDone);
    if (!isDone) throw new Error(`not done after ${withinMs} ms`);
    return result;
  }

  pass(ms: number): Promise<void> {
    return this.#runUntil(this.elapsedMs + ms, () => false);
  }

  /** Like `kill -9`: timers and unfinished writes end with the process. */
  kill(process: Process): void {
    process.isKilled = true;
    for (const pipe of process.pipes) pipe.close();
  }

  platformOf(process: Process): Platform<true> {
    return {
      crypto: createFakeCrypto(this.#random.fork()),
      openBackend: async () => this.#backendOf(process),
      connect: async (address, cluster, isSearch) => {
        const { process: other, acceptor } = await this.#reach(process, address, isSearch);
        if ((acceptor.cluster ?? cluster) !== cluster) throw new Error("the connection was closed");
        const [near, far] = this.#pipesBetween(process, other);
        this.#schedule(other, 0, () => acceptor.accept(far, process.computer.name));
        return near;
      },
      ask: async (address, cluster, sealed) => {
        const { process: other, acceptor } = await this.#reach(process, address, true);
        this.#schedule(other, 0, () => acceptor.onSealedInvites?.(sealed));
        return { is_member: acceptor.cluster === cluster, sealed: acceptor.sealedInvites ?? [], listener: address };
      },
      listen: async (_, given) => {
        // Version 0.4 passes the function itself.
        const acceptor = typeof given === "function" ? ({ accept: given } as unknown as Acceptor) : given;
        const address = `${process.computer.name}:1`;
        this.#listenerByAddress.set(address, { process, acceptor });
        return { addresses: [address], close: async () => void this.#listenerByAddress.delete(address) };
      },
    };
  }

  /** Waits for as long as a connection takes to open. Rejects if it is refused, or times out. */
  async #reach(process: Process, address: string, isSearch = false): Promise<Listener> {
    const wait = (ms: number) => new Promise<void>((resolve) => this.#schedule(process, ms, resolve));
    await wait(1);
    const listener = this.#listenerByAddress.get(address);
    if (listener === undefined || (listener.process.isKilled && !listener.process.isUnplugged))
      throw new Error("connection refused");
    const { side, acceptDelayMs, pausedUntilMs, isUnplugged } = listener.process;
    const timeoutMs = isSearch ? DIAL_TIMEOUT_MS.search : DIAL_TIMEOUT_MS.member;
    const takesMs =
      side === process.side && !isUnplugged ? Math.max(acceptDelayMs, pausedUntilMs - this.elapsedMs) : timeoutMs;
    if (takesMs > 0) await wait(Math.min(takesMs, timeoutMs));
    if (takesMs >= timeoutMs) throw new DOMException("no answer in time", "TimeoutError");
    if (listener.process.isKilled) throw new Error("connection reset");
    return listener;
  }

  #backendOf(process: Process): Backend {
    const { computer } = process;
    return {
      read: async () => new Map(computer.disk),
      write: async (entries) => {
        await new Promise<void>((resolve) => this.#schedule(process, this.#random.between(1, 5), resolve));
        if (computer.isDiskFull) throw new Error("database or disk is full");
        for (const [key, text] of entries)
          if (text === undefined) computer.disk.delete(key);
          else computer.disk.set(key, text);
      },
      close: async () => undefined,
    };
  }

  #pipesBetween(a: Process, b: Process): readonly [Pipe, Pipe] {
    const delayMs = this.#random.between(1, this.longestDelayMs);
    const endOf = (process: Process) => ({ process, onMessage: (_: Uint8Array) => {}, onClose: () => {} });
    const ends = [endOf(a), endOf(b)] as const;
    let isOpen = true;
    /** A connection that has lost a message stays silent. Each end has to notice that by itself. */
    let isCut = false;
    const pipeOf = (near: (typeof ends)[0], far: (typeof ends)[0]) => {
      const pipe: Pipe = {
        start: (onMessage, onClose) => void Object.assign(near, { onMessage, onClose }),
        send: (message) => {
          this.messagesLeft -= 1;
          isCut ||= a.side !== b.side;
          if (isOpen && !isCut) this.#schedule(far.process, delayMs, () => far.onMessage(message));
        },
        close: () => {
          isCut ||= a.side !== b.side;
          for (const end of isCut ? [near] : isOpen ? ends : [])
            this.#schedule(end.process, delayMs, () => end.onClose());
          isOpen &&= isCut;
          near.process.pipes.delete(pipe);
        },
        bufferedBytes: 0,
      };
      near.process.pipes.add(pipe);
      return pipe;
    };
    return [pipeOf(ends[0], ends[1]), pipeOf(ends[1], ends[0])];
  }

  #schedule(process: Process | undefined, delayMs: number, run: () => void): () => void {
    const event: Event = { at: this.elapsedMs + Math.max(0, Math.ceil(delayMs)), process, run };
    this.#events.splice(this.#events.findLastIndex(({ at }) => at > event.at) + 1, 0, event);
    return () => {
      event.run = undefined;
    };
  }

  async #runUntil(endMs: number, isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      const event = this.#events.at(-1);
      if (event === undefined || event.at > endMs) {
        this.elapsedMs = endMs;
        return;
      }
      this.#events.pop();
      if (this.messagesLeft < 0) throw new Error("the messages do not end");
      if (event.run === undefined || event.process?.isKilled) continue;
      this.elapsedMs = event.at;
      if (event.process !== undefined && event.process.pausedUntilMs > event.at) {
        this.#schedule(event.process, event.process.pausedUntilMs - event.at, () => event.run?.());
        continue;
      }
      this.#running = event.process;
      event.run();
      // Node runs this callback once the microtask queue is empty.
      await new Promise((resolve) => queueMicrotask(() => globalThis.process.nextTick(resolve)));
    }
  }
}
