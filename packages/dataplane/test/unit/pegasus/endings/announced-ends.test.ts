import { expect, test } from "vitest";
import type { Flow } from "../../../../src/pegasus/flows/flow.ts";
import * as TIMERS from "../../../../src/pegasus/flows/timers.ts";
import { machine, simulateSites } from "../lines/simulated-endpoints.ts";
import { FAR_ADDRESS, simulate } from "../lines/simulated-lines.ts";
import type { Line } from "../lines/simulated-network.ts";

const MINUTE = 60_000;
const BYTES = 250_000;

/** Records a flow's events, and how many bytes had arrived by each. */
function listen(flow: Flow): string[] {
  const events: string[] = [];
  let received = 0;
  flow.attach({
    accepted: () => {},
    writable: () => {},
    data: ({ length }) => {
      received += length;
      flow.consume(length);
    },
    ending: (end) => events.push(`ending ${end} after ${received < BYTES ? "a part" : "all"}`),
    ended: (isBroken) => events.push(`${isBroken ? "cut" : "ended"} at ${received}`),
    reset: () => events.push(`reset at ${received}`),
  });
  return events;
}

/** A client sends its bytes and its FIN, and is reset while most of the bytes still wait for the path. */
function closeAndReset(mbit: number) {
  const world = simulate([{ roundTripMs: 100, mbit, dead: [] }]);
  const { near, far } = world.connect();
  listen(near);
  const events = listen(far);
  world.time.run(1000);
  near.write(Buffer.alloc(BYTES));
  near.end();
  near.announce("reset");
  return { ...world, events, far };
}

test("a reset is announced ahead of the data, and all data follows, however slow the path is", () => {
  const { time, events } = closeAndReset(0.1);
  time.run(10 * MINUTE);
  expect(events).toEqual(["ending reset after a part", `ended at ${BYTES}`]);
});

test("a flow drops what is written for an endpoint that was reset, and frees its memory", () => {
  const { time, far, memories, sentBytes } = closeAndReset(10);
  time.run(MINUTE);
  const before = sentBytes();
  expect(far.write(Buffer.alloc(BYTES))).toBe(true);
  time.run(1000);
  expect(sentBytes() - before).toBeLessThan(1000);
  expect(memories.map(({ waitingBytes }) => waitingBytes)).toEqual([0, 0]);
});

test("a gateway stops probing after a FIN, until the far endpoint sends keepalives", () => {
  const { time, connect } = simulateSites();
  const { client, server } = connect(machine(1), machine(2));
  client.receiveFin();
  time.run(10 * MINUTE);
  expect([client.probes, client.keepsAlive]).toEqual([0, false]);
  client.machine.boots += 1;
  for (let count = 0; count < 20; count += 1) {
    server.receiveKeepalive();
    time.run(5000);
  }
  expect([client.keepsAlive, server.isReset]).toEqual([true, true]);
});

test("new connections wait during an outage, until the peer's host refuses or the outage has lasted long", () => {
  const line: Line = { roundTripMs: 40, mbit: 100, dead: [] };
  const { time, entry, refusing } = simulate([line]);
  const after = (ms: number) => {
    time.run(ms);
    const links = entry.linksTo("exit");
    return links?.mux !== undefined ? "up" : links?.mayReturnSoon ? "wait" : "refuse";
  };
  line.dead = [0, 1];
  expect(after(MINUTE)).toBe("wait");
  refusing.add(FAR_ADDRESS);
  expect(after(MINUTE)).toBe("refuse");
  refusing.clear();
  expect(after(MINUTE)).toBe("wait");
  expect(after(TIMERS.sessionResumeMs)).toBe("refuse");
  line.dead = [];
  expect(after(MINUTE)).toBe("up");
  line.dead = [0, 1];
  expect(after(MINUTE)).toBe("wait");
});

test.each([
  ["the peer's host", { dialDelayMs: 3000 }, false],
  ["a NAT or a firewall", { hidden: 1 }, true],
])("if the peer has dialled all links, a refusal by %s is recognised", (_, options, mayReturnSoon) => {
  const line: Line = { roundTripMs: 40, mbit: 100, dead: [] };
  const { time, entry, exit, refusing } = simulate([line], options);
  expect([exit.stateOf("entry"), exit.isDialledBy("entry")]).toEqual(["complete", false]);
  line.dead = [0, 1];
  refusing.add(FAR_ADDRESS);
  time.run(MINUTE);
  expect(entry.linksTo("exit")?.mayReturnSoon).toBe(mayReturnSoon);
});
