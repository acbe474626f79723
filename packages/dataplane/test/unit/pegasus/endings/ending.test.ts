import * as fc from "fast-check";
import { describe, expect, test, vi } from "vitest";
import type { End } from "../../../../src/pegasus/frames/frame.ts";
import { Ending, type Outcome, UNHEEDED_BYTES } from "../../../../src/pegasus/splice/ending.ts";
import { Time } from "../lines/simulated-network.ts";

const DAY = 24 * 3_600_000;

/** One gateway's end of a connection, with a model of the socket's send queue. */
function connection(readMs = 0) {
  const time = new Time();
  /** The bytes for the endpoint: in the splice, unsent in the kernel, and unacknowledged. */
  const bytes = { held: 0, unsent: 0, inFlight: 0, acknowledged: 0 };
  const calls: string[] = [];
  let sentAt = Number.NEGATIVE_INFINITY;
  let isEndpointGone = false;
  const result: { outcome?: Outcome; lostBytes?: number } = {};
  const ending = new Ending(
    {
      isWritten: () => bytes.held === 0,
      delivery: () => ({
        hasUnsent: bytes.unsent > 0,
        hasUnacknowledged: bytes.inFlight > 0,
        acknowledgedBytes: bytes.acknowledged,
        sentAgoMs: time.nowMs() - sentAt,
      }),
      announce: (end) => calls.push(`announce ${end}`),
      passEnd: (end) => calls.push(`pass ${end}`),
      sendFin: () => {
        calls.push("FIN");
        if (bytes.unsent > 0) bytes.unsent += 1;
        else bytes.inFlight += 1;
      },
      stopWriting: () => {
        isEndpointGone = true;
        bytes.held = 0;
      },
      finish: (outcome) => {
        calls.push(outcome);
        result.outcome = outcome;
        result.lostBytes = isEndpointGone ? 0 : bytes.held + bytes.unsent + bytes.inFlight;
      },
    },
    time.after,
    readMs,
  );
  /** The kernel takes the splice's bytes, and reports that. */
  const write = (): void => {
    bytes.unsent += bytes.held;
    bytes.held = 0;
    ending.advance();
  };
  /** The endpoint's window opens. The kernel reports neither this nor an acknowledgement. */
  const send = (): void => {
    if (bytes.unsent > 0) sentAt = time.nowMs();
    bytes.inFlight += bytes.unsent;
    bytes.unsent = 0;
  };
  const acknowledge = (): void => {
    bytes.acknowledged += bytes.inFlight;
    bytes.inFlight = 0;
  };
  const deliver = (): void => {
    for (const step of [write, send, acknowledge]) step();
    time.run(1000);
  };
  return { time, bytes, calls, result, ending, write, send, acknowledge, deliver };
}

describe("the two directions", () => {
  test("end separately, and the second end closes the socket", () => {
    const { ending, calls, time } = connection();
    ending.readToEnd("fin");
    time.run(DAY);
    expect(calls).toEqual(["announce fin", "pass fin"]);
    ending.flowEnded("fin");
    expect(calls.slice(2)).toEqual(["closed"]);
  });

  test("keep the socket for a reader that pauses after both have ended", () => {
    const { ending, calls, bytes, time, deliver } = connection();
    bytes.unsent = 1000;
    ending.readToEnd("fin");
    ending.flowEnded("fin");
    time.run(DAY);
    expect(calls.at(-1)).toBe("FIN");
    deliver();
    expect(calls.at(-1)).toBe("closed");
  });
});

describe("the endpoint's reset", () => {
  test("is announced at once, even after its FIN", () => {
    const { ending, calls } = connection();
    ending.readToEnd("fin");
    ending.failed("fin");
    expect(calls).toEqual(["announce fin", "pass fin", "announce reset"]);
  });

  test.each<[string, End, End, End]>([
    ["a stream whose FIN came first stays complete", "fin", "fin", "fin"],
    ["a stream is cut if a write has taken the error", "reset", "fin", "reset"],
    ["a stream is cut if the last read finds the error", "fin", "reset", "reset"],
  ])("leaves the unread bytes to be read: %s", (_, error, lastRead, passed) => {
    const { ending, calls } = connection();
    ending.failed(error);
    expect([ending.isReading, ending.isWriting]).toEqual([true, false]);
    ending.readToEnd(lastRead);
    expect(calls).toEqual(["announce reset", `pass ${passed}`]);
  });
});

describe("the far endpoint's reset", () => {
  test("reaches the endpoint at once if no bytes wait", () => {
    const { ending, calls } = connection(100);
    ending.farReset();
    ending.flowEnded("reset");
    expect(calls).toEqual(["reset"]);
  });

  test.each<End>(["fin", "reset"])("waits for a slow path and a paused reader, if the stream ends with %s", (end) => {
    const { ending, calls, bytes, time, deliver } = connection();
    ending.farReset();
    time.run(DAY);
    bytes.held = 1000;
    ending.flowEnded(end);
    time.run(DAY);
    expect(calls).toEqual([]);
    deliver();
    expect(calls).toEqual(end === "fin" ? ["FIN", "reset"] : ["reset"]);
  });

  test("leaves a sending client time to read an early answer", () => {
    const { ending, calls, bytes, time, send, acknowledge } = connection(100);
    bytes.unsent = 100;
    send();
    acknowledge();
    ending.farReset();
    ending.flowEnded("reset");
    time.run(99);
    expect(calls).toEqual([]);
    time.run(100);
    expect(calls).toEqual(["reset"]);
  });

  test.each([
    ["does not wait for an endpoint that writes on and reads nothing", 0, ["reset"]],
    ["waits for an endpoint that writes while it reads", 1, []],
  ])("%s", (_, readBytes, expected) => {
    const { ending, calls, bytes } = connection();
    bytes.unsent = 1000;
    ending.farReset();
    for (let round = 0; round < 100; round += 1) {
      bytes.acknowledged += readBytes;
      ending.dropped(UNHEEDED_BYTES);
    }
    expect(calls).toEqual(expected);
  });
});

test("an end counts as delivered once its FIN has left, and a reset once it is sent", () => {
  const { ending, bytes, time, send, deliver } = connection();
  const report = vi.fn();
  const isDelivered = () => ending.isEndDelivered(report);
  expect([isDelivered(), ending.isWaitingForPath]).toEqual([false, true]);
  bytes.unsent = 1000;
  ending.flowEnded("fin");
  time.run(1000);
  expect([report.mock.calls.length, ending.isWaitingForPath]).toEqual([0, false]);
  send();
  time.run(1000);
  expect([report.mock.calls.length, isDelivered()]).toEqual([1, true]);
  ending.farReset();
  expect(isDelivered()).toBe(false);
  deliver();
  expect(isDelivered()).toBe(true);
});

/** What the splice can observe of an endpoint that ends in each way, and of each way in which the far endpoint ends. */
const NEAR = {
  "stays open": [],
  closes: ["arrives", "reads fin"],
  resets: ["arrives", "error event", "reads reset"],
  "resets under a write": ["write fails", "reads fin"],
  "closes, then resets": ["arrives", "reads fin", "error event"],
  "closes and resets before the read": ["arrives", "error event", "reads fin"],
} as const;
const FAR = {
  "stays open": [],
  closes: ["data", "flow fin"],
  resets: ["far reset", "data", "flow reset"],
  "closes, then resets": ["data", "flow fin", "far reset"],
  "closes, and the reset overtakes the data": ["far reset", "data", "flow fin"],
} as const;

test("in any order of events, no byte for a living endpoint is lost, and a cut stream never looks complete", async () => {
  const kinds = <T extends object>(table: T) => fc.constantFrom(...(Object.keys(table) as (keyof T)[]));
  const turns = fc.array(fc.constantFrom("near", "far", "write", "send", "acknowledge", "wait"), { maxLength: 20 });
  const property = fc.property(kinds(NEAR), kinds(FAR), turns, (near, far, order) => {
    const { ending, calls, bytes, result, time, deliver, ...kernel } = connection(100);
    const events = {
      arrives: () => ending.endArrived(),
      "reads fin": () => ending.readToEnd("fin"),
      "reads reset": () => ending.readToEnd("reset"),
      "error event": () => ending.failed("fin"),
      "write fails": () => ending.failed("reset"),
      data: () => Object.assign(bytes, { held: ending.isWriting ? 1000 : 0 }),
      "flow fin": () => ending.flowEnded("fin"),
      "flow reset": () => ending.flowEnded("reset"),
      "far reset": () => ending.farReset(),
    };
    const left = { near: [...NEAR[near]], far: [...FAR[far]] };
    for (const turn of [...order, ...left.near.map(() => "near" as const), ...left.far.map(() => "far" as const)]) {
      if (turn === "wait") time.run(60_000);
      else if (turn !== "near" && turn !== "far") kernel[turn]();
      else {
        const event = left[turn].shift();
        if (event !== undefined) events[event]();
      }
    }
    deliver();
    deliver();

    const isReset = (kind: string) => kind.includes("reset");
    const hasEnded = isReset(far) || (far === "closes" && near !== "stays open");
    const outcomes = calls.filter((call) => ["closed", "reset", "released"].includes(call));
    expect(outcomes).toEqual(hasEnded ? [calls.at(-1)] : []);
    if (!isReset(near)) expect(result.lostBytes ?? 0).toBe(0);
    if (far === "resets") expect(calls.filter((call) => call === "FIN" || call === "closed")).toEqual([]);
    if (near.startsWith("resets")) expect(calls).not.toContain("pass fin");
    if (near.startsWith("closes")) expect(calls).not.toContain("pass reset");
    if (isReset(near) && far === "stays open") expect(calls).toContain("announce reset");
  });
  await fc.assert(property, { numRuns: 5000 });
});
