import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { expect, onTestFinished, test, vi } from "vitest";
import { hasBbr } from "../../src/base/linux/bbr.ts";
import { libc } from "../../src/base/linux/libc.ts";
import { yieldForMs } from "../../src/pegasus/flows/timers.ts";
import { PathRate } from "../../src/pegasus/link/congestion/path-rate.ts";
import { LinkControl } from "../../src/pegasus/link/link-control.ts";
import { fdOf } from "../../src/pegasus/link/node-internals.ts";
import { restartBbr, slowStart, tuneLinkSocket } from "../../src/pegasus/link/socket.ts";
import { measurePath, modelOf } from "../../src/pegasus/link/tcp-info.ts";

const IPPROTO_TCP = 6;
const TCP_CONGESTION = 13;

async function openSocket(): Promise<Socket> {
  const server = createServer((accepted) => accepted.resume()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  onTestFinished(() => {
    socket.destroy();
    server.close();
  });
  await once(socket, "connect");
  return socket;
}

function congestionControlOf(socket: Socket): string {
  const name = Buffer.alloc(16);
  const length = Buffer.from(Uint32Array.of(name.length).buffer);
  libc().getsockopt(fdOf(socket) ?? -1, IPPROTO_TCP, TCP_CONGESTION, name, length);
  return name.toString().replaceAll("\0", "");
}

test("without BBR, a link keeps the host's congestion control after a write without pacing", async () => {
  const socket = await openSocket();
  const before = congestionControlOf(socket);
  const { setsockopt } = libc();
  const refusingBbr = vi
    .spyOn(libc(), "setsockopt")
    .mockImplementation((...args) => (String(args[3]) === "bbr" ? -1 : setsockopt(...args)));
  onTestFinished(() => refusingBbr.mockRestore());
  tuneLinkSocket(socket);
  restartBbr(socket);
  slowStart(socket);
  expect(congestionControlOf(socket)).toBe(before);
});

test.each(["the call has ended", "the connection has ended"])(
  "a link stops holding back writes if %s",
  async (event) => {
    const socket = await openSocket();
    const control = new LinkControl(socket, new PathRate());
    const idle = measurePath(socket) ?? expect.unreachable();
    const congested = {
      ...idle,
      isIdle: false,
      leastRoundTripMs: 50,
      roundTripMs: 400,
      inFlightBytes: 100 * idle.segmentBytes,
    };
    const startMs = performance.now();
    control.yieldToInteractive();
    for (const afterMs of [0, 300]) control.adapt(congested, startMs + afterMs);
    expect(control.roomBytes).toBeLessThan(2 * idle.segmentBytes);

    if (event === "the call has ended") control.adapt(congested, startMs + yieldForMs + 60_000);
    else socket.destroy();
    const ready = vi.fn();
    control.pass(ready);
    expect(ready).toHaveBeenCalledOnce();
  },
);

describeUnlessMissing(hasBbr() ? undefined : "this user cannot select BBR", "with BBR", () => {
  test("a restart discards BBR's model, and keeps BBR", async () => {
    const socket = await openSocket();
    tuneLinkSocket(socket);
    restartBbr(socket);
    expect([congestionControlOf(socket), modelOf(socket)?.bytesPerMs]).toEqual(["bbr", 0]);
  });

  test("a takeover selects Reno without a slow-start threshold, and ends BBR's model", async () => {
    const socket = await openSocket();
    tuneLinkSocket(socket);
    expect(modelOf(socket)).toBeDefined();
    slowStart(socket);
    expect([congestionControlOf(socket), modelOf(socket)]).toEqual(["reno", undefined]);
    expect(measurePath(socket)?.thresholdBytes).toBeGreaterThan(2 ** 32);
  });
});
