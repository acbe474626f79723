import { expect, onTestFinished, test, vi } from "vitest";
import { HolePunch } from "../../../src/pegasus/paths/hole-punch.ts";
import type { TunnelSocket } from "../../../src/pegasus/paths/tunnel-socket.ts";

test("a peer cannot make this host flood an address by repeating its answer", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const ask = vi.fn();
  const socket = { ask, answer: () => {} } as unknown as TunnelSocket;
  const path = new HolePunch({ socket, stunServers: () => [], announced: () => [], signal: () => {} });
  const answer = { type: "answer", name: "peer", endpoints: [{ address: "192.0.2.1", port: 53 }], after_ms: 1e9 };
  const repeatAnswer = () => {
    for (let sent = 0; sent < 50; sent += 1) {
      path.receive(Buffer.from(JSON.stringify(answer)));
      vi.advanceTimersByTime(1);
    }
  };
  repeatAnswer();
  expect(ask).toHaveBeenCalledTimes(0);
  path.offer();
  repeatAnswer();
  expect(ask).toHaveBeenCalledTimes(1);
});
