import { expect, test } from "vitest";
import * as TIMERS from "../../../../src/pegasus/flows/timers.ts";
import { ConnectionOrder } from "../../../../src/pegasus/splice/connection-order.ts";
import { Time } from "../lines/simulated-network.ts";
import { request } from "../mux/pair.ts";

function exit() {
  const time = new Time();
  const order = new ConnectionOrder(time.after);
  const opened: string[] = [];
  const open = (name: string, ends = request) => order.open(ends, () => opened.push(name));
  /** A connection that its client has closed. */
  const closed = (isWaitingForPath = false) => {
    let isDelivered = false;
    let notify = (): void => {};
    const isEndDelivered = (then: () => void): boolean => {
      notify = then;
      return isDelivered;
    };
    const leave = order.closed(request, { isWaitingForPath, isEndDelivered });
    const deliver = (): void => {
      isDelivered = true;
      notify();
    };
    return { deliver, leave };
  };
  return { time, opened, open, closed };
}

test("each connection opens after the end of the connection before it", () => {
  const { opened, open, closed } = exit();
  const ends = ["a", "b", "c"].map((name) => {
    open(name);
    return closed();
  });
  expect(opened).toEqual(["a"]);
  ends[0]?.deliver();
  expect(opened).toEqual(["a", "b"]);
  ends[1]?.leave();
  expect(opened).toEqual(["a", "b", "c"]);
});

test("an end delays no other client, server, port or service", () => {
  const { opened, open, closed } = exit();
  const other = { ...request.source, address: { family: 4, value: 7n } } as const;
  closed();
  open("another port of the client", { ...request, source: { ...request.source, port: 2 } });
  open("client", { ...request, source: other });
  open("server", { ...request, destination: other });
  open("port", { ...request, destination: { ...request.destination, port: 2 } });
  open("service", { ...request, serviceId: "svc_other" });
  expect(opened).toEqual(["client", "server", "port", "service"]);
});

test("an end that was delivered earlier, or that comes later, delays nothing", () => {
  const { opened, open, closed } = exit();
  closed().deliver();
  open("a");
  const first = closed();
  open("b");
  closed();
  first.deliver();
  expect(opened).toEqual(["a", "b"]);
});

test("a server that does not read delays the client once, and briefly", () => {
  const { time, opened, open, closed } = exit();
  closed();
  open("a");
  time.run(TIMERS.orderWaitMs);
  open("b");
  expect(opened).toEqual(["a", "b"]);
});

test("a slow path delays the next connection for longer, but not for ever", () => {
  const { time, opened, open, closed } = exit();
  closed(true);
  open("a");
  time.run(TIMERS.orderWaitLongestMs - 1);
  expect(opened).toEqual([]);
  time.run(1);
  expect(opened).toEqual(["a"]);
});

test.each([1, 2, 3, 4].map((checks) => (checks * TIMERS.orderWaitMs) / 2))(
  "an end that the path has delayed until just before %d ms keeps the later connections in order",
  (ms) => {
    const { time, opened, open, closed } = exit();
    const slow = closed(true);
    open("a");
    const next = closed();
    open("b");
    time.run(ms - 1);
    slow.deliver();
    time.run(2);
    expect(opened).toEqual(["a"]);
    next.deliver();
    expect(opened).toEqual(["a", "b"]);
  },
);

test("a cancelled connection never opens", () => {
  const { time, opened, open, closed } = exit();
  const end = closed();
  open("a")?.();
  open("b");
  end.deliver();
  time.run(TIMERS.orderWaitLongestMs);
  expect(opened).toEqual(["b"]);
});
