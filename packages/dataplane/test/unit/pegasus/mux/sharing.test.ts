/** Tests how a mux shares its memory and its channels between flows. */
import { describe, expect, test } from "vitest";
import type { MuxFlow } from "../../../../src/pegasus/flows/mux-flow.ts";
import {
  encodeDataHeader,
  encodeReturn,
  type Frame,
  INITIAL_WINDOW_BYTES,
  ProtocolError,
} from "../../../../src/pegasus/frames/frame.ts";
import { FrameDecoder } from "../../../../src/pegasus/frames/frame-decoder.ts";
import { createPair, filled } from "./pair.ts";

const MB = 1024 * 1024;

type Pair = ReturnType<typeof createPair>;

/** The frames that one side has received, each with its channel. */
function framesTo(side: "dialler" | "dialled", writes: Pair["writes"]): (Frame & { channel: number })[] {
  const frames: (Frame & { channel: number })[] = [];
  for (const { to, channel, bytes } of writes)
    if (to === side) new FrameDecoder().push(bytes, (frame) => void frames.push({ ...frame, channel }));
  return frames;
}

test("the exit gets the client's DSCP and hop limit", () => {
  expect(createPair().open({ dscp: 46, hopLimit: 61 }).exit.flow.request).toMatchObject({ dscp: 46, hopLimit: 61 });
});

test("an answer fills the first channel's congestion window, and only the rest takes a bulk channel", () => {
  const sentOn = (at: number) =>
    framesTo("dialler", writes).reduce(
      (sum, frame) => sum + (frame.type === "data" && frame.channel === at ? frame.bytes.length : 0),
      0,
    );
  const { open, run, writes } = createPair({ channels: 2, roomBytes: (at) => (at === 0 ? 20_000 - sentOn(0) : MB) });
  const { entry, exit } = open();
  exit.flow.accept();
  entry.flow.write(filled(100));
  run();
  exit.flow.write(filled(60_000));
  run();
  expect([sentOn(0), sentOn(1)]).toEqual([20_000, 40_000]);
  expect(entry.received()).toEqual(filled(60_000));
});

describe("the pool of credit", () => {
  /** Opens flows one at a time. Their readers do not read, and they send more data than the exit has memory for. */
  function stall() {
    const pair = createPair({ consume: false, memoryBytes: 8 * MB });
    const data = filled(INITIAL_WINDOW_BYTES);
    const flows = Array.from({ length: 40 }, () => {
      const flow = pair.open();
      flow.entry.flow.write(data);
      pair.run();
      return flow;
    });
    return { ...pair, flows, data };
  }

  test("keeps stalled flows within the memory, resets none, and delivers everything once they read", () => {
    const { dialled, flows, run, data } = stall();
    expect(dialled.waitingBytes).toBeGreaterThan(MB);
    expect(dialled.waitingBytes).toBeLessThanOrEqual(4 * MB);
    for (let turn = 0; turn < 1000 && dialled.waitingBytes > 0; turn++) {
      for (const { exit } of flows) exit.read();
      run();
    }
    expect(flows.flatMap(({ exit }) => exit.told)).toEqual([]);
    expect(flows.filter(({ exit }) => !exit.received().equals(data))).toHaveLength(0);
  });

  test("starts new flows with smaller windows, and holds stalled ones, when memory is short", () => {
    const { writes } = stall();
    const windows = framesTo("dialled", writes).flatMap((frame) =>
      frame.type === "open" ? [frame.windows.fromOpener] : [],
    );
    expect(windows[0]).toBe(INITIAL_WINDOW_BYTES);
    expect(windows.at(-1)).toBeLessThan(INITIAL_WINDOW_BYTES);
    expect(framesTo("dialler", writes).map(({ type }) => type)).toContain("hold");
  });

  test("shrinks again when the sender has been idle", () => {
    const { dialler, open, run, memory } = createPair();
    const { entry } = open();
    entry.flow.write(Buffer.alloc(16 * MB));
    run();
    const whileBusy = memory.freeBytes;
    dialler.returnUnusedCredit();
    dialler.returnUnusedCredit();
    run();
    expect(memory.freeBytes).toBeGreaterThan(whileBusy);
  });

  test("is freed when the session ends", () => {
    const { dialled, memory } = createPair({ memoryBytes: 8 * MB });
    expect(memory.freeBytes).toBeLessThan(4 * MB);
    dialled.close();
    expect(memory.freeBytes).toBe(4 * MB);
  });

  test.each([
    [
      "data beyond it, although the flow has credit",
      Buffer.concat([encodeDataHeader(1, 0, 65_536), Buffer.alloc(65_536)]),
    ],
    ["a RETURN of more than it has granted", encodeReturn(MB)],
  ])("refuses %s", (_, bytes) => {
    const { dialled, open } = createPair({ memoryBytes: 8 * MB });
    open();
    expect(() => new FrameDecoder().push(bytes, (frame) => dialled.receive(frame))).toThrow(ProtocolError);
  });
});

describe("message channels", () => {
  /** Four flows each send three pieces of this size. Returns the channels of each flow's DATA frames. */
  function channelsOf(bytes: number): number[][] {
    const { dialler, open, run, writes } = createPair({ messageChannels: 2 });
    dialler.reschedule();
    const flows = Array.from({ length: 4 }, () => open());
    for (const { exit } of flows) exit.flow.accept();
    for (let turn = 0; turn < 3; turn++) {
      for (const { entry } of flows) entry.flow.write(filled(bytes, turn));
      run();
    }
    const sent = Buffer.concat([0, 1, 2].map((turn) => filled(bytes, turn)));
    for (const { exit } of flows) expect(exit.received().equals(sent)).toBe(true);
    const frames = framesTo("dialled", writes);
    return flows.map((_, at) =>
      frames.filter((one) => one.type === "data" && one.flowId === at + 1).map(({ channel }) => channel),
    );
  }

  test("carry short messages after a flow's first, and each flow stays on one channel", () => {
    expect(channelsOf(100)).toEqual([
      [0, 9, 9],
      [0, 8, 8],
      [0, 9, 9],
      [0, 8, 8],
    ]);
  });

  test("carry no bursts over 4 KiB", () => {
    expect(new Set(channelsOf(5000).flat())).toEqual(new Set([0]));
  });
});

test("short messages count as interactive, but the end of a transfer does not", () => {
  const pair = createPair({ channels: 2 });
  const shell = pair.open().exit.flow as MuxFlow;
  const download = pair.open().exit.flow as MuxFlow;
  download.write(filled(200_000));
  pair.run();
  for (const flow of [shell, download]) flow.write(filled(100));
  pair.run();
  expect({ shell: shell.isInteractive, download: download.isInteractive }).toEqual({ shell: true, download: false });
});

test.each([
  { bytes: 100, firstRoomBytes: 0, channels: [0] },
  { bytes: 60_000, firstRoomBytes: 14_000, channels: [0] },
  { bytes: 60_000, firstRoomBytes: 0, channels: [] },
])(
  "only a write that ends a message on channel 0 is interactive: $bytes bytes, with room for $firstRoomBytes",
  ({ bytes, firstRoomBytes, channels }) => {
    const pair = createPair({ channels: 2, roomBytes: (channel) => (channel === 0 ? firstRoomBytes : 1_000_000) });
    const { entry, exit } = pair.open();
    exit.flow.write(filled(bytes));
    pair.run();
    expect(entry.received().length).toBe(bytes);
    expect(pair.interactiveWrites).toEqual(channels);
  },
);

test("both ends tell the tunnel's packets from the data of a connection", () => {
  const pair = createPair({ channels: 2 });
  const tunnel = pair.dialler.open({ type: "packets" });
  tunnel.write(filled(100));
  pair.run();
  pair.open().exit.flow.write(filled(100));
  pair.run();
  expect(pair.tunnelOnlyWrites).toEqual([true, false]);
  expect([1, 2].map((flowId) => pair.dialled.carriesTunnel(flowId))).toEqual([true, false]);
});
