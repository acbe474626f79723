import { describe, expect, test } from "vitest";
import type { Deferral } from "../../../../src/pegasus/flows/clock.ts";
import type { Flow } from "../../../../src/pegasus/flows/flow.ts";
import { MemoryBudget } from "../../../../src/pegasus/flows/memory-budget.ts";
import { MAX_FLOWS, Mux } from "../../../../src/pegasus/flows/mux.ts";
import { MAX_CONTROL_FRAMES, type MuxChannel } from "../../../../src/pegasus/flows/scheduler.ts";
import { MAX_WINDOW_BYTES } from "../../../../src/pegasus/flows/window.ts";
import {
  encodeAccept,
  encodeCredit,
  encodeDataHeader,
  encodeFin,
  encodeOpen,
  encodePool,
  encodeReset,
  INITIAL_WINDOW_BYTES,
  ProtocolError,
} from "../../../../src/pegasus/frames/frame.ts";
import { FrameDecoder } from "../../../../src/pegasus/frames/frame-decoder.ts";
import { createPair, filled, PATH, record, request } from "./pair.ts";

describe("a mux", () => {
  test("carries bytes in both directions, ends each separately and then forgets the flow", () => {
    const { dialler, dialled, open, run } = createPair();
    const { entry, exit } = open();
    expect(exit.flow.request).toEqual(request);
    exit.flow.accept();
    entry.flow.write(filled(100_000));
    entry.flow.end();
    run();
    expect(entry.told).toEqual(["accepted"]);
    expect(exit.told).toEqual(["ended"]);
    expect(exit.received().equals(filled(100_000))).toBe(true);
    exit.flow.write(filled(50_000, 3));
    run();
    expect(entry.received().equals(filled(50_000, 3))).toBe(true);
    expect([dialler.flowCount, dialled.flowCount]).toEqual([1, 1]);
    exit.flow.end();
    run();
    expect(entry.told).toEqual(["accepted", "ended"]);
    expect([dialler.flowCount, dialled.flowCount]).toEqual([0, 0]);
    expect([dialler.queuedBytes, dialled.queuedBytes]).toEqual([0, 0]);
  });

  test("needs its link for a client's unanswered RESET, but not for that of a tunnel's packets", () => {
    const { dialler } = createPair();
    const packets = dialler.open({ type: "packets" });
    expect(dialler.needsLink).toBe(true);
    packets.reset("cancelled");
    expect([dialler.flowCount, dialler.needsLink]).toEqual([1, false]);
    dialler.open(request).reset("cancelled");
    expect(dialler.needsLink).toBe(true);
  });

  test("sends data after the OPEN without waiting for the ACCEPT", () => {
    const { dialler, run, writes } = createPair();
    const before = writes.length;
    const flow = dialler.open(request);
    record(flow, true);
    flow.write(filled(1000));
    run();
    expect(writes.length - before).toBe(1);
  });

  test("sends as much as the window allows and then waits for credit", () => {
    const { open, run } = createPair({ consume: false });
    const { entry, exit } = open();
    expect(entry.flow.write(Buffer.alloc(INITIAL_WINDOW_BYTES * 2))).toBe(false);
    run();
    expect(exit.received().length).toBe(INITIAL_WINDOW_BYTES);
    exit.flow.consume(INITIAL_WINDOW_BYTES);
    run();
    expect(exit.received().length).toBe(INITIAL_WINDOW_BYTES * 2);
    expect(entry.told).toEqual(["writable"]);
  });

  test("continues a flow while the reader of another one is stalled", () => {
    const { open, run } = createPair({ consume: false });
    const stalled = open();
    stalled.entry.flow.write(Buffer.alloc(10 * INITIAL_WINDOW_BYTES));
    run();
    const lively = open();
    for (let turn = 0; turn < 20; turn++) {
      lively.entry.flow.write(Buffer.alloc(INITIAL_WINDOW_BYTES));
      run();
      lively.exit.flow.consume(INITIAL_WINDOW_BYTES);
      run();
    }
    expect(lively.exit.received().length).toBe(20 * INITIAL_WINDOW_BYTES);
    expect(stalled.exit.received().length).toBe(INITIAL_WINDOW_BYTES);
  });

  test("sends a small flow between the frames of a bulk flow", () => {
    const { open, run, writes } = createPair();
    const bulk = open();
    const small = open();
    bulk.entry.flow.write(Buffer.alloc(INITIAL_WINDOW_BYTES));
    small.entry.flow.write(Buffer.from("ping"));
    const before = writes.length;
    run();
    const first = writes.slice(before).find(({ to }) => to === "dialled");
    expect(first?.bytes.indexOf("ping")).toBeLessThan(70_000);
    expect(first?.bytes.indexOf("ping")).toBeGreaterThan(0);
  });

  test("delivers a reset with its reason, and both sides forget the flow", () => {
    const { dialler, dialled, open, run } = createPair();
    const { entry, exit } = open();
    entry.flow.write(filled(1000));
    exit.flow.reset("connect_refused");
    run();
    expect(entry.told).toEqual(["reset connect_refused"]);
    expect(exit.told).toEqual([]);
    expect([dialler.flowCount, dialled.flowCount]).toEqual([0, 0]);
  });

  test("handles resets, ends and credit that cross each other", () => {
    const actions = ["write", "end", "reset"] as const;
    for (const ofEntry of actions) {
      for (const ofExit of actions) {
        for (const then of actions) {
          const { dialler, dialled, open, run } = createPair();
          const { entry, exit } = open();
          const act = (flow: Flow, action: (typeof actions)[number]) => {
            if (action === "write") flow.write(filled(200_000));
            else if (action === "end") flow.end();
            else flow.reset("cancelled");
          };
          act(entry.flow, ofEntry);
          act(exit.flow, ofExit);
          act(entry.flow, then);
          run();
          entry.flow.end();
          exit.flow.end();
          run();
          entry.flow.reset("cancelled");
          exit.flow.reset("cancelled");
          run();
          expect([dialler.flowCount, dialled.flowCount], `${ofEntry}, ${ofExit}, ${then}`).toEqual([0, 0]);
          expect([dialler.queuedBytes, dialled.queuedBytes]).toEqual([0, 0]);
        }
      }
    }
  });

  test("resets its flows when it is closed", () => {
    const { dialler, open, run } = createPair();
    const { entry } = open();
    dialler.close();
    run();
    expect(entry.told).toEqual(["reset link_lost"]);
  });

  test("refuses flows above the limit", () => {
    const { dialler, run } = createPair();
    for (let at = 0; at < MAX_FLOWS; at++) record(dialler.open(request), true);
    run();
    const last = record(dialler.open(request), true);
    run();
    expect(last.told).toEqual(["reset overloaded"]);
  }, 30_000);
});

test("flows that wait for a link read little when the worker is short of memory, and none is reset", () => {
  const memory = new MemoryBudget();
  const sessions = [1, 2].map(() => new Mux({ ...PATH, memory, defer: () => {}, onStuck: () => {} }));
  const read = Buffer.alloc(256 * 1024);
  const flows = Array.from({ length: 10_000 }, (_, at) => record((sessions[at % 2] as Mux).open(request), true));
  for (const { flow } of flows) while (flow.write(read.subarray(0, flow.readBytes)));
  expect(sessions.reduce((sum, { queuedBytes }) => sum + queuedBytes, 0)).toBeLessThan(256 * 1024 * 1024);
  expect(flows.flatMap(({ told }) => told)).toEqual([]);
});

/** One side of a session. Its channel accepts every write, and the test runs the deferred tasks. */
async function createEnd(role: "dialler" | "dialled") {
  const deferred: { until: Deferral; task: () => void }[] = [];
  const writes: Buffer[] = [];
  const opened: Flow[] = [];
  const mux: Mux = new Mux({
    ...PATH,
    memory: new MemoryBudget(),
    defer: (task, until) => void deferred.push({ task, until }),
    onStuck: () => {},
    ...(role === "dialler" ? {} : { onOpen: (flow: Flow) => void opened.push(flow) }),
  });
  const channel: MuxChannel = {
    role: "first",
    isUp: true,
    writeBytes: 256 * 1024,
    isReady: true,
    write: (pieces) => {
      writes.push(Buffer.concat(pieces));
      queueMicrotask(() => mux.resume(channel));
    },
  };
  mux.add(channel);
  /** Runs the tasks deferred so far. Returns the bytes that they wrote. */
  const runUntil = async (until: Deferral): Promise<Buffer> => {
    const due = deferred.filter((one) => one.until === until);
    deferred.splice(0, deferred.length, ...deferred.filter((one) => one.until !== until));
    const before = writes.length;
    for (const { task } of due) task();
    await Promise.resolve();
    return Buffer.concat(writes.slice(before));
  };
  mux.begin();
  receiverOf(mux)(encodePool({ bytes: INITIAL_WINDOW_BYTES, startWindow: INITIAL_WINDOW_BYTES }));
  await runUntil("turn");
  const untils = () => deferred.map(({ until }) => until);
  return { mux, opened, runUntil, untils, receive: receiverOf(mux) };
}

function receiverOf(mux: Mux) {
  const decoder = new FrameDecoder();
  return (bytes: Buffer) => decoder.push(bytes, (frame) => mux.receive(frame));
}

const WINDOWS = { fromOpener: INITIAL_WINDOW_BYTES, toOpener: INITIAL_WINDOW_BYTES };
const opening = (id: number) => encodeOpen(id, request, WINDOWS);

const dataOf = (flowId: number, text: string) =>
  Buffer.concat([encodeDataHeader(flowId, 0, text.length), Buffer.from(text)]);

describe("a mux sends", () => {
  test("an OPEN a turn later, together with the client's first data", async () => {
    const { mux, runUntil, untils } = await createEnd("dialler");
    const flow = mux.open(request);
    expect(untils()).toEqual(["next_turn"]);
    flow.write(Buffer.from("hello"));
    expect(await runUntil("next_turn")).toEqual(Buffer.concat([opening(1), dataOf(1, "hello")]));
    expect(untils()).toEqual([]);
  });

  test("the bytes of several flows in one write at the end of the turn", async () => {
    const { mux, runUntil, untils } = await createEnd("dialler");
    const one = mux.open(request);
    const other = mux.open(request);
    await runUntil("next_turn");
    one.write(Buffer.from("one"));
    other.write(Buffer.from("other"));
    expect(untils()).toEqual(["turn"]);
    expect(await runUntil("turn")).toEqual(Buffer.concat([dataOf(1, "one"), dataOf(2, "other")]));
  });

  test("an ACCEPT together with the data that follows it", async () => {
    const { receive, opened, runUntil } = await createEnd("dialled");
    receive(opening(1));
    opened[0]?.accept();
    opened[0]?.write(Buffer.from("pong"));
    expect(await runUntil("turn")).toEqual(Buffer.concat([encodeAccept(1), dataOf(1, "pong")]));
    expect(await runUntil("delayed")).toEqual(Buffer.alloc(0));
  });

  test("an ACCEPT alone if no data follows for a few milliseconds", async () => {
    const { receive, opened, runUntil, untils } = await createEnd("dialled");
    receive(opening(1));
    opened[0]?.accept();
    expect(untils()).toEqual(["delayed"]);
    expect(await runUntil("delayed")).toEqual(encodeAccept(1));
  });

  test("a refusal by the destination at once, and a cancellation by the client later", async () => {
    const { receive, opened, runUntil } = await createEnd("dialled");
    receive(Buffer.concat([opening(1), opening(2)]));
    opened[0]?.reset("cancelled");
    expect(await runUntil("delayed")).toEqual(encodeReset(1, "cancelled"));
    opened[1]?.reset("connect_refused");
    expect(await runUntil("turn")).toEqual(encodeReset(2, "connect_refused"));
  });
});

describe("a mux refuses", () => {
  const opened = opening(1);
  const data = (flowId: number, offset: number, length: number) =>
    Buffer.concat([encodeDataHeader(flowId, offset, length), Buffer.alloc(length)]);
  const beyond = Array.from({ length: 5 }, (_, at) => data(1, at * 64 * 1024, 64 * 1024));
  const muxThat = (onOpen?: (flow: Flow) => void, onStuck = () => {}) => {
    const mux = new Mux({
      ...PATH,
      memory: new MemoryBudget(),
      defer: () => {},
      onStuck,
      ...(onOpen === undefined ? {} : { onOpen }),
    });
    mux.begin();
    return mux;
  };

  test.each<[string, Buffer[]]>([
    ["a flow opened twice", [opened, opened]],
    ["a flow opened out of order", [opening(2), opened]],
    ["data of a flow that was not opened", [data(1, 0, 1)]],
    ["credit for a flow that was not opened", [encodeCredit(1, 1)]],
    ["a reset of a flow that was not opened", [encodeReset(1, "cancelled")]],
    ["data after the end", [opened, encodeFin(1, 0), data(1, 0, 1)]],
    ["data that it has received before", [opened, data(1, 0, 10), data(1, 0, 10)]],
    [
      "data that it has received before and that still waits for earlier data",
      [opened, data(1, 5, 10), data(1, 5, 10)],
    ],
    ["two ends", [opened, encodeFin(1, 0), encodeFin(1, 0)]],
    ["an end before data that has already arrived", [opened, data(1, 0, 10), encodeFin(1, 5)]],
    ["data beyond the credit", [opened, ...beyond]],
    ["credit beyond the largest window", [opened, encodeCredit(1, MAX_WINDOW_BYTES)]],
    ["an ACCEPT from the side that dialled", [opened, encodeAccept(1)]],
  ])("%s", (_, frames) => {
    const receive = receiverOf(muxThat((flow) => void record(flow, false)));
    expect(() => {
      for (const frame of frames) receive(frame);
    }).toThrow(ProtocolError);
  });

  test("a flow opened by the side that was dialled", () => {
    expect(() => receiverOf(muxThat())(opened)).toThrow(ProtocolError);
  });

  test("a peer that causes control frames and does not read them", () => {
    let stuck = 0;
    const receive = receiverOf(
      muxThat(
        (flow) => flow.reset("not_admitted"),
        () => {
          stuck += 1;
        },
      ),
    );
    for (let id = 1; id <= MAX_CONTROL_FRAMES + 1; id++) {
      receive(opening(id));
      receive(encodeReset(id, "cancelled"));
    }
    expect(stuck).toBeGreaterThan(0);
  }, 30_000);

  test("no late data of a flow that was reset", () => {
    const receive = receiverOf(muxThat((flow) => void record(flow, false)));
    for (const frame of [opened, encodeReset(1, "cancelled"), data(1, 0, 1), encodeFin(1, 1)]) receive(frame);
  });
});

describe("several channels", () => {
  test("pause their flows if one stalls, before so much waits that a flow is reset", () => {
    const { open, run, dialled } = createPair({ channels: 2 });
    const flows = Array.from({ length: 4 }, () => open());
    // The first frame of each flow never arrives.
    const receive = dialled.receive.bind(dialled);
    dialled.receive = (frame) => (frame.type === "data" && frame.offset === 0 ? undefined : receive(frame));
    const piece = Buffer.alloc(40 * 1024 * 1024);
    for (const { entry } of flows) entry.flow.write(piece);
    run();
    expect(flows.flatMap(({ exit }) => exit.told)).toEqual([]);
    expect(dialled.waitingBytes).toBeGreaterThan(4 * INITIAL_WINDOW_BYTES);
    expect(dialled.waitingBytes).toBeLessThan(80 * 1024 * 1024);
  });

  test("carry one bulk flow together, and deliver it in order, whichever is faster", () => {
    let seed = 3;
    const anyOf = (count: number) => {
      seed = (seed * 1103515245 + 12345) % 2 ** 31;
      return seed % count;
    };
    const { open, run, writes } = createPair({ channels: 3 });
    const { entry, exit } = open();
    exit.flow.accept();
    run();
    for (let turn = 0; turn < 60; turn++) {
      entry.flow.write(filled(100_000, turn));
      if (turn % 7 === 0) run(anyOf);
    }
    entry.flow.end();
    run(anyOf);
    const whole = Buffer.concat(Array.from({ length: 60 }, (_, turn) => filled(100_000, turn)));
    expect(exit.received().equals(whole)).toBe(true);
    expect(exit.told).toEqual(["ended"]);
    const used = writes.filter(({ bytes }) => bytes.length > 10_000).map(({ channel }) => channel);
    expect(new Set(used)).toEqual(new Set([1, 2]));
  });

  test("keep the first one for small flows", () => {
    const { open, run, writes } = createPair({ channels: 2 });
    const bulk = open();
    const small = open();
    bulk.exit.flow.accept();
    for (let turn = 0; turn < 10; turn++) {
      bulk.entry.flow.write(Buffer.alloc(INITIAL_WINDOW_BYTES));
      run();
    }
    const before = writes.length;
    bulk.entry.flow.write(Buffer.alloc(INITIAL_WINDOW_BYTES));
    small.entry.flow.write(Buffer.from("ping"));
    run();
    const channelOf = (holds: (bytes: Buffer) => boolean) =>
      writes
        .slice(before)
        .filter(({ to, bytes }) => to === "dialled" && holds(bytes))
        .map(({ channel }) => channel);
    expect(channelOf((bytes) => bytes.includes("ping"))).toEqual([0]);
    expect(new Set(channelOf((bytes) => bytes.length > 10_000))).toEqual(new Set([1]));
  });
});
