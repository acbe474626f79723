import { describe, expect, test } from "vitest";
import { type Keepalive, keepAlive, machine, simulateSites } from "./simulated-endpoints.ts";

const SECOND = 1000;
const HOUR = 3600 * SECOND;

type Side = "client" | "server";
type Failure = "peer" | "path";

/**
 * One idle connection. The application on `side` uses keepalive. A second application does the same behind routers.
 */
function idleConnection(side: Side, keepalive: Keepalive, failure: Failure) {
  const sites = simulateSites();
  const sockets = sites.connect(machine(1), machine(2));
  const peer = sockets[side === "client" ? "server" : "client"].machine;
  const setFailed = (hasFailed: boolean): void => {
    if (failure === "peer") peer.isUp = !hasFailed;
    else sites.line.dead = hasFailed ? [0, 1] : [];
  };
  return {
    time: sites.time,
    sockets,
    setFailed,
    proxied: keepAlive(sites.time, keepalive, () => sockets[side].receiveKeepalive()),
    routed: keepAlive(sites.time, keepalive, () => peer.isUp && sites.line.dead.length === 0),
  };
}

/** How many seconds later the application gives up than it would behind plain routers. */
function secondsLate(side: Side, keepalive: Keepalive, failure: Failure, failsAfterS: number): number {
  const { time, setFailed, proxied, routed } = idleConnection(side, keepalive, failure);
  time.run(failsAfterS * SECOND);
  setFailed(true);
  time.run(HOUR, () => proxied.timedOutAt !== undefined && routed.timedOutAt !== undefined);
  return ((proxied.timedOutAt ?? Number.POSITIVE_INFINITY) - (routed.timedOutAt ?? 0)) / SECOND;
}

describe.each<[Side, Failure]>([
  ["client", "peer"],
  ["server", "peer"],
  ["client", "path"],
  ["server", "path"],
])("a %s with keepalive whose %s fails", (side, failure) => {
  test.each([1, 5, 7, 15])("with an idle time of %i s, it gives up at most 15 s later than behind routers", (idleS) => {
    for (let failsAfterS = 0.3; failsAfterS < 100; failsAfterS += 4.7) {
      const lateS = secondsLate(side, { idleS, intervalS: 2, count: 3 }, failure, failsAfterS);
      expect(lateS, `failure after ${failsAfterS} s`).toBeGreaterThanOrEqual(0);
      expect(lateS, `failure after ${failsAfterS} s`).toBeLessThanOrEqual(15);
    }
  });

  test.each([30, 60, 300])(
    "with an idle time of %i s, it gives up on time unless a keepalive was just due",
    (idleS) => {
      const keepalive = { idleS, intervalS: 5, count: 3 };
      const failuresAfterS = [1, idleS / 2, idleS + 1, 3 * idleS - 8];
      expect(failuresAfterS.map((afterS) => secondsLate(side, keepalive, failure, afterS))).toEqual([0, 0, 0, 0]);
      // The gateway answers a keepalive in the seconds before it knows of the failure.
      expect(secondsLate(side, keepalive, failure, 3 * idleS - 0.5)).toBeCloseTo(idleS);
    },
  );

  test("it survives a failure that is shorter than its own patience", () => {
    const { time, setFailed, proxied } = idleConnection(side, { idleS: 5, intervalS: 5, count: 9 }, failure);
    for (let round = 0; round < 5; round += 1) {
      time.run(13 * SECOND);
      setFailed(true);
      time.run(40 * SECOND);
      setFailed(false);
    }
    time.run(100 * SECOND);
    expect(proxied.timedOutAt).toBeUndefined();
  });
});

test.each<[Side, number]>([
  ["server", 10],
  ["server", 15],
  ["server", 45],
  ["client", 15],
  ["client", 120],
])("if a %s sends a keepalive every %i s, the other end gets about as many", (side, idleS) => {
  const { time, sockets } = idleConnection(side, { idleS, intervalS: 5, count: 3 }, "peer");
  const other = sockets[side === "client" ? "server" : "client"];
  time.run(3 * idleS * SECOND);
  const before = other.probes;
  time.run(HOUR);
  // Every endpoint gets a probe each minute.
  const expected = 3600 / Math.min(idleS, 60);
  expect(other.probes - before).toBeGreaterThanOrEqual(0.9 * expected);
  expect(other.probes - before).toBeLessThanOrEqual(1.2 * expected);
});

test("if an application stops its keepalives, the other end is probed once a minute", () => {
  const { time, connect } = simulateSites();
  const { client, server } = connect(machine(1), machine(2));
  for (let keepalives = 0; keepalives < 5; keepalives += 1) {
    time.run(15 * SECOND);
    server.receiveKeepalive();
  }
  time.run(600 * SECOND);
  const before = client.probes;
  time.run(HOUR);
  expect(client.probes - before).toBeLessThanOrEqual(60);
});

test("a keepalive after an outage still finds a dead client on time", () => {
  const keepalive = { idleS: 60, intervalS: 5, count: 9 };
  const { time, connect, line } = simulateSites();
  const { client, server } = connect(machine(1), machine(2));
  const application = keepAlive(time, keepalive, () => server.receiveKeepalive());
  time.run(290 * SECOND);
  line.dead = [0, 1];
  time.run(27 * SECOND);
  line.dead = [];
  time.run(200 * SECOND);
  expect(application.timedOutAt).toBeUndefined();
  client.machine.isUp = false;
  const failedAt = time.nowMs();
  time.run(HOUR, () => application.timedOutAt !== undefined);
  expect((application.timedOutAt ?? HOUR) - failedAt).toBeLessThanOrEqual((60 + 9 * 5) * SECOND);
});

test("an idle connection without keepalive survives a sleeping client and an outage", () => {
  const { time, line, connect } = simulateSites();
  const { client, server } = connect(machine(1), machine(2));
  time.run(10 * SECOND);
  client.machine.isUp = false;
  time.run(HOUR);
  expect(server.mute).toBe("everything");
  client.machine.isUp = true;
  time.run(3 * SECOND);
  expect(server.mute).toBe("nothing");
  line.dead = [0, 1];
  time.run(300 * SECOND);
  expect([client.mute, server.mute]).toEqual(["everything", "everything"]);
  line.dead = [];
  time.run(10 * SECOND);
  expect([client.receiveByte(), server.receiveByte()]).toEqual([true, true]);
  time.run(SECOND);
  expect([client.deliveredBytes, server.deliveredBytes]).toEqual([1, 1]);
});

test.each([0, 1, 2, 3, 10])(
  "if both ends fall silent %i s apart, the connection works when both are back",
  (apartS) => {
    const { time, connect } = simulateSites();
    const { client, server } = connect(machine(1), machine(2));
    for (const isUp of [true, false, true]) {
      client.machine.isUp = isUp;
      time.run(apartS * SECOND);
      server.machine.isUp = isUp;
      time.run(20 * SECOND);
    }
    expect([client.mute, server.mute]).toEqual(["nothing", "nothing"]);
  },
);

test("a sender gets no more acknowledgements a few seconds after its receiver has died", () => {
  const { time, connect } = simulateSites();
  const { client, server } = connect(machine(1), machine(2));
  const sendFor = (seconds: number): boolean[] =>
    Array.from({ length: 2 * seconds }, () => {
      time.run(SECOND / 2);
      return client.receiveByte();
    });
  expect(sendFor(20)).not.toContain(false);
  server.machine.isUp = false;
  sendFor(4);
  expect(sendFor(100)).not.toContain(true);
});

test("a server that ignores keepalives still gets its requests", () => {
  const { time, connect } = simulateSites();
  const { client, server } = connect(machine(1), { ...machine(2), ignoresKeepalives: true });
  for (let requests = 1; requests <= 5; requests += 1) {
    time.run(20 * SECOND);
    client.receiveByte();
    time.run(2 * SECOND);
    expect([server.deliveredBytes, client.mute]).toEqual([requests, "nothing"]);
  }
});

test("a paused reader is not silent, and gets the data of a sender that has died meanwhile", () => {
  const { time, connect } = simulateSites();
  const { client, server } = connect(machine(1), machine(2));
  client.isPaused = true;
  server.receiveByte();
  time.run(100 * SECOND);
  expect(server.mute).toBe("nothing");
  server.machine.isUp = false;
  time.run(100 * SECOND);
  client.isPaused = false;
  time.run(3 * SECOND);
  expect([client.deliveredBytes, client.mute]).toEqual([1, "everything"]);
});

describe("a server with 300 idle connections", () => {
  function crowd() {
    const { time, connect } = simulateSites();
    const server = machine(1);
    const connections = Array.from({ length: 300 }, () => connect(machine(2), server));
    time.run(10 * SECOND);
    return { time, server, connections };
  }

  test("it gets about one probe a minute on each", () => {
    const { time, connections } = crowd();
    time.run(600 * SECOND);
    const probes = connections.map(({ server }) => server.probes);
    expect(Math.max(...probes)).toBeLessThanOrEqual(13);
    expect(Math.min(...probes)).toBeGreaterThanOrEqual(9);
  });

  test("all its clients are muted within seconds of its death, and heard within seconds of its return", () => {
    const { time, server, connections } = crowd();
    const mutedCount = () => connections.filter(({ client }) => client.mute !== "nothing").length;
    server.isUp = false;
    time.run(8 * SECOND);
    expect(mutedCount()).toBe(300);
    server.isUp = true;
    time.run(5 * SECOND);
    expect(mutedCount()).toBe(0);
  });

  test("all its clients are reset within seconds if another machine takes its address", () => {
    const { time, server, connections } = crowd();
    server.boots += 1;
    time.run(5 * SECOND);
    expect(connections.filter(({ client }) => client.isReset)).toHaveLength(300);
  });
});

test.each([
  ["server", "client"],
  ["client", "server"],
] as const)("a %s may send again within a round after a late retransmission has reached its %s", (from, to) => {
  for (const others of [0, 5, 50]) {
    const { time, connect } = simulateSites();
    const machines = { client: machine(1), server: machine(2) };
    const transfer = connect(machines.client, machines.server);
    for (let count = 0; count < others; count += 1) connect(machines.client, machines.server);
    time.run(5000);
    machines[to].isUp = false;
    transfer[to].retransmitEveryMs = 26_000;
    transfer[from].receiveByte();
    time.run(15_000);
    machines[to].isUp = true;
    time.run(10_000);
    expect(transfer[from].mute).toBe("everything");
    time.run(2200);
    expect(transfer[to].deliveredBytes).toBe(1);
    expect(transfer[from].mute, `beside ${others} idle connections`).toBe("nothing");
  }
});
