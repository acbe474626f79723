import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { expect, onTestFinished, test, vi } from "vitest";
import { hasBbr } from "../../src/base/linux/bbr.ts";
import { libc } from "../../src/base/linux/libc.ts";
import { fdOf } from "../../src/pegasus/link/node-internals.ts";
import { tuneLinkSocket, withoutPacing } from "../../src/pegasus/link/socket.ts";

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
  const write = vi.fn();
  tuneLinkSocket(socket);
  withoutPacing(socket, write);
  expect(write).toHaveBeenCalledOnce();
  expect(congestionControlOf(socket)).toBe(before);
});

describeUnlessMissing(hasBbr() ? undefined : "this user cannot select BBR", "with BBR", () => {
  test("a link uses Reno only during a write without pacing", async () => {
    const socket = await openSocket();
    const seen: string[] = [];
    tuneLinkSocket(socket);
    withoutPacing(socket, () => seen.push(congestionControlOf(socket)));
    expect([...seen, congestionControlOf(socket)]).toEqual(["reno", "bbr"]);
  });
});
