import { parseAddress } from "../../../../src/base/addresses/cidr.ts";
import type { Flow, FlowHandler } from "../../../../src/pegasus/flows/flow.ts";
import { FIRST_MESSAGE_CHANNEL, roleOf } from "../../../../src/pegasus/flows/lane.ts";
import { MemoryBudget } from "../../../../src/pegasus/flows/memory-budget.ts";
import { Mux } from "../../../../src/pegasus/flows/mux.ts";
import type { MuxChannel } from "../../../../src/pegasus/flows/scheduler.ts";
import type { OpenRequest } from "../../../../src/pegasus/frames/frame.ts";
import { FrameDecoder } from "../../../../src/pegasus/frames/frame-decoder.ts";

const loopback = parseAddress("10.0.0.1");
if (loopback === undefined) throw new Error("no address");
const endpoint = { address: loopback, port: 1 };
export const request: OpenRequest = {
  serviceId: "svc_01ARZ3NDEKTSV4RRFFQ69G5FAV",
  source: endpoint,
  destination: endpoint,
  transparent: false,
  byInterface: false,
};

/** Records the events of a flow in order. If `consume` is set, passes on received bytes at once. */
export function record(flow: Flow, consume: boolean) {
  const told: string[] = [];
  const bytes: Buffer[] = [];
  let unread = 0;
  const handler: FlowHandler = {
    accepted: () => void told.push("accepted"),
    data: (piece) => {
      bytes.push(Buffer.from(piece));
      if (consume) flow.consume(piece.length);
      else unread += piece.length;
    },
    ended: () => void told.push("ended"),
    reset: (code) => void told.push(`reset ${code}`),
    writable: () => void told.push("writable"),
  };
  flow.attach(handler);
  /** Passes on the bytes that have arrived. */
  const read = (): void => {
    flow.consume(unread);
    unread = 0;
  };
  return { flow, told, read, received: () => Buffer.concat(bytes) };
}

export const PATH = { nowMs: () => 0, roundTripMs: () => 100 };

export interface PairOptions {
  readonly consume?: boolean;
  /** The first channel, and the others for bulk data. */
  readonly channels?: number;
  readonly messageChannels?: number;
  /** The budget of each side. */
  readonly memoryBytes?: number;
  /** The free part of a channel's congestion window, on a path of 100 ms. By default, the channels have no path. */
  readonly roomBytes?: (channel: number) => number;
}

/** Two muxes, and channels that carry one write at a time when `run` is called. */
export function createPair(options: PairOptions = {}) {
  const { consume = true, channels = 1, messageChannels = 0, memoryBytes = 256 * 1024 * 1024 } = options;
  const tasks: (() => void)[] = [];
  const writes: { to: "dialler" | "dialled"; channel: number; bytes: Buffer }[] = [];
  /** The channel of each write that has counted as interactive. */
  const interactiveWrites: number[] = [];
  /** For each write with data of flows, whether it had only the tunnel's packets. */
  const tunnelOnlyWrites: boolean[] = [];
  const atExit: ReturnType<typeof record>[] = [];
  const common = {
    ...PATH,
    defer: (task: () => void) => void tasks.push(task),
    onStuck: () => {},
  };
  const memory = new MemoryBudget(memoryBytes);
  const dialler = new Mux({ ...common, memory: new MemoryBudget(memoryBytes) });
  const dialled = new Mux({ ...common, memory, onOpen: (flow) => atExit.push(record(flow, consume)) });
  const join = (from: Mux, to: "dialler" | "dialled", at: number): void => {
    const decoder = new FrameDecoder();
    let isReady = true;
    const channel: MuxChannel = {
      role: roleOf(at),
      isUp: true,
      writeBytes: 256 * 1024,
      get isReady() {
        return isReady;
      },
      noteData: (_bytes, isInteractive, isTunnelOnly) => {
        if (isInteractive) interactiveWrites.push(at);
        tunnelOnlyWrites.push(isTunnelOnly);
      },
      write: (pieces, bytes) => {
        isReady = false;
        const whole = Buffer.concat(pieces);
        if (whole.length !== bytes) throw new Error(`a write of ${whole.length} bytes claims ${bytes}`);
        writes.push({ to, channel: at, bytes: whole });
        tasks.push(() => {
          decoder.push(whole, (frame) => (to === "dialled" ? dialled : dialler).receive(frame));
          isReady = true;
          from.resume(channel);
        });
      },
    };
    const { roomBytes } = options;
    if (roomBytes)
      Object.defineProperties(channel, { roundTripMs: { value: 100 }, roomBytes: { get: () => roomBytes(at) } });
    from.add(channel);
  };
  const numbers = (count: number, first: number) => Array.from({ length: count }, (_, at) => first + at);
  for (const at of [...numbers(channels, 0), ...numbers(messageChannels, FIRST_MESSAGE_CHANNEL)]) {
    join(dialler, "dialled", at);
    join(dialled, "dialler", at);
  }
  /** @param nextOf chooses which waiting task runs next. By default the first task does. */
  const run = (nextOf: (count: number) => number = () => 0) => {
    while (tasks.length > 0) tasks.splice(nextOf(tasks.length), 1)[0]?.();
  };
  for (const mux of [dialler, dialled]) mux.begin();
  run();
  const open = (more: Partial<OpenRequest> = {}) => {
    const entry = record(dialler.open({ ...request, ...more }), consume);
    run();
    const exit = atExit.at(-1);
    if (exit === undefined) throw new Error("no flow came out");
    return { entry, exit };
  };
  return { dialler, dialled, run, open, writes, interactiveWrites, tunnelOnlyWrites, memory };
}

export function filled(length: number, start = 0): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  for (let at = 0; at < length; at++) bytes[at] = start + at * 7;
  return bytes;
}
