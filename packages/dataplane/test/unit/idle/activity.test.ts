import { describe, expect, test } from "vitest";
import { PathChecks } from "../../../src/paths/activity/path-checks.ts";
import { PathModel } from "../../../src/paths/activity/path-model.ts";
import { WaitingClients } from "../../../src/pegasus/liveness/waiting-clients.ts";
import { randomFrom, Time } from "../pegasus/lines/simulated-network.ts";

const STEP_MS = 500;
const MINUTE_MS = 60_000;
/** The fast probes of two uplinks. */
const FAST_BYTES_PER_MS = (2 * 188) / 20;

/** The packets that pass in each direction during the step at this time. */
type Traffic = (nowMs: number) => { sent?: number; received?: number; bytes?: number };

/** Plays tunnelled traffic, and reads the activity as the data plane does. */
function play(traffic: Traffic, durationMs: number, isMetered = true) {
  const activity = new PathModel();
  activity.isMetered = isMetered;
  const counters = { bytesIn: 0, bytesOut: 0, packetsIn: 0, packetsOut: 0 };
  const seen = { userBytes: 0, watchedMs: 0, fastMs: 0, checksAt: [] as number[] };
  activity.noteTunnel({ ...counters }, 0);
  for (let now = 0; now < durationMs; now += STEP_MS) {
    const { sent = 0, received = 0, bytes = 100 } = traffic(now);
    counters.packetsOut += sent;
    counters.bytesOut += sent * bytes;
    counters.packetsIn += received;
    counters.bytesIn += received * bytes;
    seen.userBytes += (sent + received) * (bytes + 100);
    activity.noteTunnel({ ...counters }, now);
    if (!activity.isResting(now)) seen.watchedMs += STEP_MS;
    if (activity.budget.uplinkAllowance(now) >= FAST_BYTES_PER_MS) seen.fastMs += STEP_MS;
    if (activity.takeCheck(now)) seen.checksAt.push(now);
  }
  return seen;
}

const call: Traffic = () => ({ sent: 25, received: 25, bytes: 214 });
const pingEvery =
  (ms: number): Traffic =>
  (now) =>
    now % ms === 0 ? { sent: 1, received: 1 } : {};

describe("a metered path", () => {
  test("gets no probes beyond those of an idle path for a ping every 30 s", () => {
    expect(play(pingEvery(30_000), 60 * MINUTE_MS)).toMatchObject({ watchedMs: 0, fastMs: 0, checksAt: [] });
  });

  test("is watched like any other path during a call, and gets one check after it", () => {
    const seen = play((now) => (now < MINUTE_MS ? call(now) : {}), 10 * MINUTE_MS);
    expect(seen.fastMs).toBeGreaterThan(MINUTE_MS - 3000);
    expect(seen.watchedMs).toBeGreaterThan(MINUTE_MS);
    expect(seen.watchedMs).toBeLessThan(2 * MINUTE_MS);
    expect(seen.checksAt).toEqual([62_000]);
  });

  test("is checked within three seconds if a packet gets no answer, and then at the usual interval", () => {
    expect(play((now) => (now === 10_000 ? { sent: 1 } : {}), MINUTE_MS).checksAt).toEqual([12_500]);
    expect(play(() => ({ sent: 25 }), 10_000).checksAt).toEqual([2500, 5500, 8500]);
  });

  test.each([1, 2, 3, 4, 5, 6, 7, 8])("never pays more for a purpose than for its traffic (seed %i)", (seed) => {
    const random = randomFrom(seed);
    const everyMs = STEP_MS * 2 ** random(8);
    const most = 2 ** random(9);
    const isAnswered = random(2) === 0;
    const traffic: Traffic = (now) => {
      const sent = now % everyMs === 0 ? 1 + random(most) : 0;
      return { sent, received: isAnswered ? sent : 0, bytes: 60 + random(1300) };
    };
    const { userBytes, watchedMs, fastMs, checksAt } = play(traffic, 60 * MINUTE_MS);
    // The rates are read just after each packet, when they are highest.
    const allowedBytes = 1.15 * userBytes;
    expect(watchedMs).toBeLessThanOrEqual(allowedBytes);
    expect(fastMs * FAST_BYTES_PER_MS).toBeLessThanOrEqual(allowedBytes);
    expect(checksAt.length * 3000).toBeLessThanOrEqual(userBytes + 15_000);
  });
});

test("an ordinary path never rests, and gets fast probes of its uplinks for ten pings a second but not for one", () => {
  const slow = play(pingEvery(1000), MINUTE_MS, false);
  expect(slow).toMatchObject({ watchedMs: MINUTE_MS, fastMs: 0, checksAt: [] });
  expect(play(() => ({ sent: 5, received: 5 }), MINUTE_MS, false).fastMs).toBeGreaterThan(MINUTE_MS - 2000);
});

test("two hosts that ask each other for checks do not keep each other busy", () => {
  let now = 0;
  const log: string[] = [];
  const hostOf = (name: string, other: () => PathChecks): PathChecks =>
    new PathChecks({
      checkLinks: () => log.push(`${name} at ${now}`),
      askPeer: () => other().check("peer", "peer_asks", now),
    });
  const hq: PathChecks = hostOf("hq", () => branch);
  const branch: PathChecks = hostOf("branch", () => hq);
  for (; now < 3000; now += 100) hq.check("peer", "own_doubt", now);
  expect(log).toEqual(["hq at 0", "branch at 0", "hq at 2000", "branch at 2000"]);
  expect(branch.counts).toEqual([{ peer_id: "peer", checks: 2 }]);
});

describe("a new client", () => {
  /** Returns the times at which the path is doubted. */
  function doubtsWith(exit: "answers" | "answers only PING" | "is silent" | "has no link"): number[] {
    const time = new Time();
    const doubtsAt: number[] = [];
    const answer = () => time.after(50, () => Object.assign(session, { receivedAt: time.nowMs() }));
    const ping = (): void => void (exit === "is silent" || answer());
    const session = { receivedAt: -MINUTE_MS, roundTripMs: 50, mux: { ping } };
    const startedAt = time.nowMs();
    const clients = new WaitingClients(time, () => doubtsAt.push(time.nowMs() - startedAt));
    for (let client = 0; client < 100; client += 1) clients.note("peer", exit === "has no link" ? undefined : session);
    if (exit === "answers") answer();
    time.run(MINUTE_MS);
    return doubtsAt;
  }

  test("raises no doubt if the exit answers, even if the server does not", () => {
    expect([doubtsWith("answers"), doubtsWith("answers only PING")]).toEqual([[], []]);
  });

  test("makes the host doubt a path without a link at once, and a silent path within two seconds", () => {
    expect([doubtsWith("has no link"), doubtsWith("is silent")]).toEqual([[0], [1300]]);
  });
});

test.each([
  ["sends", { sent: 100, received: 0 }],
  ["receives", { sent: 0, received: 100 }],
])("a path is idle after a long pause, and active as soon as a user %s", (_, bytes) => {
  const path = new PathModel();
  const states = [path.review(0), path.review(44_000), path.review(46_000)];
  path.noteProxied({ ...bytes, isInteractive: false }, 100_000);
  expect([...states, path.review(100_000), path.review(146_000)]).toEqual([
    "active",
    "active",
    "idle",
    "active",
    "idle",
  ]);
});

test.each([
  ["the resolver's probes", "idle", (now: number) => (now % 30_000 === 0 ? 4 : 0)],
  ["a ping each second", "active", (now: number) => (now % 1000 === 0 ? 1 : 0)],
  ["a ping every ten seconds", "active", (now: number) => (now % 10_000 === 0 ? 1 : 0)],
  ["a burst every 30 s", "active", (now: number) => (now % 30_000 === 0 ? 50 : 0)],
])("a path with only %s is %s", (_, state, packetsAt) => {
  const path = new PathModel();
  let packets = 0;
  for (let now = 0; now < 3 * MINUTE_MS; now += STEP_MS) {
    packets += packetsAt(now);
    path.noteTunnel({ packetsIn: packets, packetsOut: packets, bytesIn: 100 * packets, bytesOut: 100 * packets }, now);
    path.review(now);
  }
  expect(path.state).toBe(state);
});

test("a path stays idle while its links carry only the tunnel's keepalives", () => {
  const path = new PathModel();
  for (let now = 0; now < 3 * MINUTE_MS; now += 10_000) {
    path.noteProxied({ sent: 34, received: 98, isInteractive: true, isTunnelOnly: true }, now);
    path.review(now);
  }
  expect(path.state).toBe("idle");
});
