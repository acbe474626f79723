import { createHash } from "node:crypto";
import { parseAddress } from "../../../../src/addresses/cidr.ts";
import type { Clock } from "../../../../src/pegasus/flows/clock.ts";
import type { Flow } from "../../../../src/pegasus/flows/flow.ts";
import type { Receiver, SessionLink } from "../../../../src/pegasus/flows/lane.ts";
import { MemoryBudget } from "../../../../src/pegasus/flows/memory-budget.ts";
import { Session } from "../../../../src/pegasus/flows/session.ts";

/** Two sessions, joined by simulated lines in simulated time. */

export interface Line {
  readonly roundTripMs: number;
  readonly mbit: number;
  /** The directions in which nothing arrives: 0 from the entry, 1 from the exit. */
  dead: number[];
}

export function randomFrom(seed: number): (below: number) => number {
  let state = createHash("sha256").update(String(seed)).digest().readUInt32BE();
  return (below) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}

class Time implements Clock {
  #now = 0;
  readonly #tasks: { at: number; task: (() => void) | undefined }[] = [];
  nowMs = () => this.#now;
  defer: Clock["defer"] = (task, until) => void this.after(until === "delayed" ? 2 : 0.01, task);
  after: Clock["after"] = (ms, task) => {
    const entry: { at: number; task: (() => void) | undefined } = { at: this.#now + ms, task };
    this.#tasks.splice(this.#tasks.findLastIndex(({ at }) => at > entry.at) + 1, 0, entry);
    return () => {
      entry.task = undefined;
    };
  };

  run(ms: number, isDone = () => false): void {
    const until = this.#now + ms;
    while ((this.#tasks.at(-1)?.at ?? Number.POSITIVE_INFINITY) <= until && !isDone()) {
      const next = this.#tasks.pop();
      this.#now = next?.at ?? until;
      next?.task?.();
    }
    if (!isDone()) this.#now = until;
  }
}

const address = parseAddress("10.0.0.1") ?? { family: 4, value: 0n };
const endpoint = { address, port: 1 };
const REQUEST = {
  ...{ serviceId: "svc_01ARZ3NDEKTSV4RRFFQ69G5FAV", transparent: false, byInterface: false },
  ...{ source: endpoint, destination: endpoint },
};
const PERIOD = 251;
const PATTERN = Buffer.from(Array.from({ length: 256 * 1024 + PERIOD }, (_, at) => at % PERIOD));
const patternAt = (offset: number, length: number) => PATTERN.subarray(offset % PERIOD, (offset % PERIOD) + length);

/** One end of a flow. It sends a pattern, and checks the one that it receives. */
export function drive(flow: Flow, bytes: number, nowMs: () => number) {
  const end = { received: 0, unread: 0, isStalled: false, outcome: "open", longestPauseMs: 0, resume };
  let [sent, receivedAt] = [0, Number.NaN];
  function resume() {
    end.isStalled = false;
    const { unread } = end;
    end.unread = 0;
    flow.consume(unread);
  }
  const send = () => {
    for (let hasRoom = true; hasRoom && sent < bytes; ) {
      const piece = patternAt(sent, Math.min(bytes - sent, flow.readBytes ?? 0));
      sent += piece.length;
      hasRoom = flow.write(piece);
    }
    if (sent === bytes) flow.end();
  };
  flow.attach({
    accepted: () => {},
    data: (piece, giveBack) => {
      if (!piece.equals(patternAt(end.received, piece.length))) end.outcome = "corrupt";
      end.received += piece.length;
      end.unread += piece.length;
      giveBack?.();
      end.longestPauseMs = Math.max(end.longestPauseMs, nowMs() - receivedAt || 0);
      receivedAt = nowMs();
      if (!end.isStalled) resume();
    },
    ended: () => {
      if (end.outcome === "open") end.outcome = "ended";
    },
    reset: (code) => {
      end.outcome = code;
    },
    writable: send,
  });
  send();
  return end;
}

export function simulate(lines: readonly Line[], { version = 3, memoryBytes = undefined as number | undefined } = {}) {
  const time = new Time();
  const closed: string[] = [];
  const memories = [new MemoryBudget(memoryBytes), new MemoryBudget(memoryBytes)] as const;
  const expected: ((flow: Flow) => void)[] = [];
  const common = { id: "00", clock: time, onClosed: (reason: string) => void closed.push(reason) };
  const entry = new Session({ ...common, memory: memories[0] });
  const exit = new Session({ ...common, memory: memories[1], onOpen: (flow) => expected.shift()?.(flow) });
  const freeAt = new Map(lines.map((line) => [line, [0, 0]]));
  const sentByLine = new Map(lines.map((line) => [line, 0]));

  /** Like TCP: what a dead line swallows arrives when it is back, and a link that stays dead times out. */
  function dial(at: number): void {
    const line = lines[at - 1] ?? lines.find(({ dead }) => dead.length === 0) ?? lines[0];
    if (line === undefined || closed.length > 0) return;
    if (line.dead.length > 0) return void time.after(200, () => dial(at));
    const receivers: (Receiver | undefined)[] = [];
    const isOpen = [true, true];
    const pipe = (from: number) => {
      const queue: (() => void)[] = [];
      const deliver = (waitedMs: number): void => {
        if (!line.dead.includes(from)) for (const task of queue.splice(0)) task();
        else time.after(200, () => deliver(waitedMs + 200));
        if (waitedMs === 8000) links[from]?.close("timeout");
      };
      return (afterMs: number, task: () => void) =>
        time.after(afterMs + line.roundTripMs / 2, () => {
          if (queue.push(task) === 1) deliver(0);
        });
    };
    const pipes = [pipe(0), pipe(1)];
    const links: SessionLink[] = [entry, exit].map((session, from) => ({
      ...{ version: version as 2 | 3, roundTripMs: line.roundTripMs, writeBytes: 32 * 1024 },
      write: (bytes, written) => {
        const [copy, free] = [Buffer.from(bytes), freeAt.get(line) ?? []];
        free[from] = Math.max(free[from] ?? 0, time.nowMs()) + bytes.length / (line.mbit * 125);
        const waitMs = (free[from] ?? 0) - time.nowMs();
        sentByLine.set(line, (sentByLine.get(line) ?? 0) + bytes.length);
        pipes[from]?.(waitMs, () => isOpen[1 - from] && receivers[1 - from]?.(copy));
        const takeNext = (): void =>
          void (line.dead.length > 0 && isOpen[from] ? time.after(200, takeNext) : written());
        time.after(Math.max(0.01, waitMs - 5), takeNext);
      },
      close: () => {
        if (!isOpen[from]) return;
        isOpen[from] = false;
        session.lose(links[from] as SessionLink);
        pipes[from]?.(0, () => links[1 - from]?.close("closed"));
        if (from === 0) time.after(100 + 2 * line.roundTripMs, () => dial(at));
      },
    }));
    const received = entry.leave(at);
    pipes[0]?.(0, () => {
      if (!isOpen[0]) return;
      const theirs = exit.leave(at);
      pipes[1]?.(0, () => {
        if (isOpen[0]) receivers[0] = entry.join(at, links[0] as SessionLink, theirs);
      });
      receivers[1] = exit.join(at, links[1] as SessionLink, received);
    });
    time.after(4000, () => receivers[0] === undefined && links[0]?.close("no reply"));
  }

  for (let at = 0; at <= lines.length; at += 1) dial(at);
  time.run(2500);
  /** Opens a flow. `far` is set when it has reached the exit. */
  const open = (upBytes: number, downBytes: number) => {
    const flow = { near: drive(entry.mux.open(REQUEST), upBytes, time.nowMs), far: undefined as End | undefined };
    expected.push((opened) => {
      opened.accept();
      flow.far = drive(opened, downBytes, time.nowMs);
    });
    return flow;
  };
  return { time, entry, exit, memories, closed, open, sentByLine };
}

type End = ReturnType<typeof drive>;
