import { setImmediate as nextTurn } from "node:timers/promises";
import { afterEach, expect, test, vi } from "vitest";
import { parseAddress } from "../../../src/base/addresses/cidr.ts";
import { encodeSegmentHeader, MAX_UNACKNOWLEDGED_BYTES } from "../../../src/pegasus/flows/channel.ts";
import type { Flow } from "../../../src/pegasus/flows/flow.ts";
import type { PeerLink } from "../../../src/pegasus/flows/lane.ts";
import { MemoryBudget } from "../../../src/pegasus/flows/memory-budget.ts";
import { Session } from "../../../src/pegasus/flows/session.ts";
import * as TIMERS from "../../../src/pegasus/flows/timers.ts";
import { encodeCredit, encodeOpen, encodePool, INITIAL_WINDOW_BYTES } from "../../../src/pegasus/frames/frame.ts";
import { systemClock } from "../../../src/pegasus/link/system-network.ts";

afterEach(() => void vi.useRealTimers());

test("a session without a link ends after 10 minutes", () => {
  vi.useFakeTimers();
  const reasons: string[] = [];
  const session = new Session({
    id: "00",
    clock: systemClock,
    memory: new MemoryBudget(),
    onClosed: (reason) => void reasons.push(reason),
  });
  const link = { write: () => {}, close: () => {} } as unknown as PeerLink;
  session.join(0, link, 0);
  vi.advanceTimersByTime(2 * TIMERS.sessionResumeMs);
  expect([session.isUp, reasons]).toEqual([true, []]);
  session.lose(link);
  vi.advanceTimersByTime(TIMERS.sessionResumeMs - 1);
  expect([session.isUp, reasons]).toEqual([false, []]);
  vi.advanceTimersByTime(1);
  expect(reasons).toEqual([expect.stringContaining("no link for 10 minutes")]);
});

test("links that open and end again do not keep an unused session alive", () => {
  vi.useFakeTimers();
  const reasons: string[] = [];
  const session = new Session({
    id: "00",
    clock: systemClock,
    memory: new MemoryBudget(),
    onClosed: (reason) => void reasons.push(reason),
  });
  for (let waited = 0; waited < TIMERS.sessionResumeMs; waited += TIMERS.sessionResumeMs / 10) {
    session.leave(0);
    vi.advanceTimersByTime(TIMERS.sessionResumeMs / 10);
  }
  expect(reasons).toHaveLength(1);
});

test("a new link counts as an answer", () => {
  const session = new Session({ id: "00", clock: systemClock, memory: new MemoryBudget(), onClosed: () => {} });
  session.join(0, { write: () => {}, close: () => {} } as unknown as PeerLink, 0);
  expect(performance.now() - session.receivedAt).toBeLessThan(10_000);
  session.close("the test is over");
});

test("a peer that never acknowledges receives a bounded number of bytes", async () => {
  const address = parseAddress("10.0.0.1");
  if (address === undefined) throw new Error("no address");
  const source = { address, port: 1 };
  const destination = { address, port: 2 };
  const flows: Flow[] = [];
  const session = new Session({
    id: "00",
    clock: systemClock,
    memory: new MemoryBudget(),
    onClosed: () => {},
    onOpen: (flow) => {
      flow.attach({ accepted: () => {}, data: () => {}, ended: () => {}, reset: () => {}, writable: () => {} });
      flows.push(flow);
    },
  });
  let sent = 0;
  const write = (bytes: Buffer, written: () => void) => {
    sent += bytes.length;
    queueMicrotask(written);
  };
  const link = { writeBytes: 256 * 1024, roundTripMs: 1, write, close: () => {} };
  const [receive] = Array.from({ length: 2 }, (_, at) => session.join(at, { ...link } as unknown as PeerLink, 0));
  let offset = 0;
  const receiveFrames = (...frames: Buffer[]): void => {
    const bytes = Buffer.concat(frames);
    receive?.(Buffer.concat([encodeSegmentHeader(0, offset, bytes.length), bytes]));
    offset += bytes.length;
  };
  const serviceId = "svc_01ARZ3NDEKTSV4RRFFQ69G5FAV";
  const request = { serviceId, source, destination, transparent: false, byInterface: false };
  const startWindow = INITIAL_WINDOW_BYTES;
  receiveFrames(encodeOpen(1, request, { fromOpener: startWindow, toOpener: startWindow }));
  const piece = Buffer.alloc(256 * 1024);
  const most = 1.1 * (MAX_UNACKNOWLEDGED_BYTES + piece.length);
  let canWrite = true;
  for (let written = 0; written < 1.3 * MAX_UNACKNOWLEDGED_BYTES; written += piece.length) {
    canWrite = flows[0]?.write(piece) ?? false;
    receiveFrames(encodeCredit(1, piece.length), encodePool({ bytes: piece.length, startWindow }));
    await nextTurn();
  }
  expect(canWrite).toBe(false);
  expect(sent).toBeGreaterThanOrEqual(MAX_UNACKNOWLEDGED_BYTES);
  expect(sent).toBeLessThan(most);
  session.close("the test is over");
});
