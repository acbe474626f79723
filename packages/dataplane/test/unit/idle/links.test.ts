import { describe, expect, test } from "vitest";
import { profileOf } from "../../../src/base/path-profiles.ts";
import type { PegasusPeer } from "../../../src/pegasus/contract.ts";
import * as TIMERS from "../../../src/pegasus/flows/timers.ts";
import { ExitWatch } from "../../../src/pegasus/paths/exit-watch.ts";
import { Keepalives, WATCHED_PACE } from "../../../src/pegasus/peers/keepalives.ts";
import type { AuthenticatedSocket, KeepalivePace, Network } from "../../../src/pegasus/peers/network.ts";
import type { Preface } from "../../../src/pegasus/peers/preface.ts";
import { RetryQueue } from "../../../src/pegasus/peers/retry-queue.ts";
import { ReverseDialer, type ReverseDialerOptions } from "../../../src/pegasus/peers/reverse-dialer.ts";
import { keepAlive, machine, simulateSites } from "../pegasus/lines/simulated-endpoints.ts";
import { simulate } from "../pegasus/lines/simulated-lines.ts";
import { randomFrom, Time } from "../pegasus/lines/simulated-network.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

describe("the keepalives of links", () => {
  /** A host whose workers each have two dialled and two accepted links on each path to one peer. */
  function hostWith(workers: number, isMetered: boolean, paths = ["a"], isIdle = false) {
    const time = new Time();
    let isResting = isMetered;
    const all = Array.from({ length: workers }, (_, worker) => {
      const onFailed = (fingerprint: string): void => {
        for (const one of all) one.check(fingerprint);
      };
      return new Keepalives({
        clock: time,
        workers,
        isWatcher: () => worker === 0,
        profileFor: () => profileOf({ isMetered, isResting, isIdle }),
        onFailed,
      });
    });
    const linkIn = (keepalives: Keepalives, path: string, isDialled: boolean) => {
      const link = { path, pace: WATCHED_PACE, end: (_hasFailed: boolean): void => {} };
      const setPace = (pace: KeepalivePace) => void Object.assign(link, { pace });
      const onEnded = (end: (hasFailed: boolean) => void) => void Object.assign(link, { end });
      keepalives.add({ fingerprint: "peer", keepalive: { path, setPace, onEnded } }, isDialled);
      return link;
    };
    const links = all.flatMap((keepalives) =>
      paths.flatMap((path) => [true, true, false, false].map((isDialled) => linkIn(keepalives, path, isDialled))),
    );
    const wake = (): void => {
      isResting = false;
      for (const one of all) one.update();
    };
    return { time, links, wake };
  }

  const detectionMs = ({ idleMs, retryMs, probes }: KeepalivePace): number => idleMs + retryMs * probes;

  test.each([1, 2, 4, 16])("of %i workers cost at most twice as much as those of one link", (workers) => {
    const perMs = hostWith(workers, false).links.reduce((sum, { pace }) => sum + 1 / pace.idleMs, 0);
    expect(perMs).toBeLessThanOrEqual(2 / WATCHED_PACE.idleMs);
  });

  test.each([
    [false, TIMERS.linkUserTimeoutMs],
    [true, 2 * MINUTE_MS],
  ])("watch one link of each path (metered: %s), which fails within %i ms", (isMetered, limitMs) => {
    const { links } = hostWith(4, isMetered, ["a", "b"]);
    const watched = () => links.filter(({ pace }) => detectionMs(pace) <= limitMs);
    expect(watched().map(({ path }) => path)).toEqual(["a", "b"]);
    links.shift()?.end(false);
    expect(watched().map(({ path }) => path)).toEqual(["a", "b"]);
  });

  test("probe the links of all workers once after one has failed", () => {
    const { time, links } = hostWith(4, true);
    time.run(MINUTE_MS);
    links.shift()?.end(true);
    expect(links.every(({ pace }) => pace === WATCHED_PACE)).toBe(true);
    time.run(MINUTE_MS);
    expect(links.some(({ pace }) => pace === WATCHED_PACE)).toBe(false);
  });

  test("watch a metered path closely when traffic begins", () => {
    const { links, wake } = hostWith(4, true);
    wake();
    expect(links.filter(({ pace }) => detectionMs(pace) === detectionMs(WATCHED_PACE))).toHaveLength(1);
  });

  test("of an idle path cost less than half, and still keep a mapping that lasts for a minute", () => {
    const costOf = (isIdle: boolean) =>
      hostWith(1, false, ["a"], isIdle).links.reduce((sum, { pace }) => sum + 1 / pace.idleMs, 0);
    expect(costOf(true)).toBeLessThan(costOf(false) / 2);
    const dialled = hostWith(1, false, ["a"], true).links.slice(0, 2);
    expect(dialled.filter(({ pace }) => pace.idleMs >= MINUTE_MS)).toEqual([]);
  });

  test("ignore a new link that the peer resets", () => {
    const { links } = hostWith(1, true);
    links.pop()?.end(true);
    expect(links.some(({ pace }) => pace === WATCHED_PACE)).toBe(false);
  });
});

describe("reverse dials", () => {
  const PEER: PegasusPeer = { peerId: "hq", tlsFingerprint: "hq", addresses: ["192.0.2.1"], port: 1 };

  function dialerFor(peer: PegasusPeer, result: object, options: Partial<ReverseDialerOptions>) {
    const time = new Time();
    const count = { dials: 0 };
    const network: Network = {
      clock: time,
      retries: new RetryQueue(time),
      random: () => 0.5,
      randomId: () => "",
      connect: (_target, done) => {
        count.dials += 1;
        return time.after(50, () => done(result as AuthenticatedSocket));
      },
    };
    const dialer = new ReverseDialer(peer, { network, isDialledBy: () => false, serve: () => {}, ...options });
    const dialsIn = (ms: number): number => {
      const before = count.dials;
      time.run(ms);
      return count.dials - before;
    };
    return { time, dialer, dialsIn };
  }

  test.each([1, 2, 4, 8])("reach all %i workers of a peer, and then rest", (workers) => {
    for (let seed = 0; seed < 20; seed += 1) {
      const random = randomFrom(seed);
      const linksByWorker = new Array<number>(workers).fill(0);
      const { time, dialsIn } = dialerFor(
        PEER,
        {},
        {
          stateOf: () => (linksByWorker.includes(2) && !linksByWorker.includes(1) ? "complete" : "incomplete"),
          serve: (_connection, used) => {
            const worker = random(workers);
            const links = linksByWorker[worker] ?? 0;
            if (links === 2) return;
            linksByWorker[worker] = links + 1;
            time.after(50, () => used({ worker, isResumed: links > 0 } as Preface));
          },
        },
      );
      time.run(20 * MINUTE_MS);
      expect(linksByWorker).toEqual(new Array(workers).fill(2));
      expect(dialsIn(3 * HOUR_MS)).toBeLessThanOrEqual(3);
    }
  });

  test("are rare once each worker of a restarted peer has its links again", () => {
    const channelsWanted = [0, 1];
    const { dialer, dialsIn } = dialerFor(
      PEER,
      {},
      {
        stateOf: () => "complete",
        serve: (_connection, used) => {
          const channel = channelsWanted.shift();
          if (channel !== undefined) used({ worker: 0, channel, isResumed: channel > 0 } as Preface);
        },
      },
    );
    const atFirst = dialsIn(10_000);
    dialsIn(10 * MINUTE_MS);
    channelsWanted.push(0, 1);
    dialer.wake();
    expect(dialsIn(10_000)).toBeLessThan(0.6 * atFirst);
    expect(channelsWanted).toEqual([]);
  });

  test("go on while the peer uses no link", () => {
    const { dialsIn } = dialerFor(PEER, {}, { stateOf: () => "incomplete" });
    dialsIn(HOUR_MS);
    expect(dialsIn(TIMERS.reverseDialLongestMs)).toBeGreaterThan(0);
  });

  test("of a worker that the peer does not need rest until the peer asks for it", () => {
    const { dialer, dialsIn } = dialerFor(PEER, {}, { isOptional: true });
    dialsIn(MINUTE_MS);
    expect(dialsIn(30 * MINUTE_MS)).toBe(0);
    dialer.wake();
    expect(dialsIn(1000)).toBeGreaterThan(0);
  });

  test.each([
    [false, "relayed", 180],
    [true, "relayed", 2],
    [true, "incomplete", 120],
  ] as const)("that fail (metered: %s, sessions: %s) are at most %i an hour", (isMetered, state, most) => {
    const { dialsIn } = dialerFor({ ...PEER, isMetered }, { error: "no answer" }, { stateOf: () => state });
    dialsIn(HOUR_MS);
    const dials = dialsIn(HOUR_MS);
    expect(dials).toBeGreaterThan(0);
    expect(dials).toBeLessThanOrEqual(most);
  });
});

describe("a session on a metered path", () => {
  const longLine = () => [{ roundTripMs: 300, mbit: 20, dead: [] }];

  test("sends no padding", () => {
    const bytesOf = (isMetered: boolean): number => {
      const world = simulate(longLine(), { isMetered });
      world.time.run(MINUTE_MS);
      return world.sentBytes();
    };
    expect(bytesOf(false)).toBeGreaterThan(500_000);
    expect(bytesOf(true)).toBeLessThan(1000);
  });

  test("checks the path for its flows, unless the path rests", () => {
    const bytesOfCheck = (isResting: boolean): number => {
      const world = simulate(longLine(), { isMetered: true, isResting });
      const { near } = world.connect();
      world.time.run(MINUTE_MS);
      const before = world.sentBytes();
      expect(near.checkPath(world.time.nowMs(), TIMERS.endpointProbeMs)).toBe(true);
      world.time.run(1000);
      return world.sentBytes() - before;
    };
    expect(bytesOfCheck(true)).toBe(0);
    expect(bytesOfCheck(false)).toBeGreaterThan(0);
  });

  test("sends nothing for an idle connection with keepalives while the path rests", () => {
    const { time, connect, sentBytes } = simulateSites({ isMetered: true, isResting: true });
    const { server } = connect(machine(1), machine(2));
    keepAlive(time, { idleS: 15, intervalS: 15, count: 9 }, () => server.receiveKeepalive());
    time.run(2 * MINUTE_MS);
    const before = sentBytes();
    time.run(HOUR_MS);
    expect(sentBytes()).toBe(before);
  });
});

test("a resting exit is pinged seldom, and is watched closely again when traffic begins", () => {
  let now = 0;
  let pings = 0;
  const answers: boolean[] = [];
  const ping = (): void => {
    pings += 1;
  };
  const watch = new ExitWatch({
    nowMs: () => now,
    sessionWith: () => ({ receivedAt: 0, roundTripMs: 200, lostServiceIds: [], mux: { ping } }),
    onReports: (reports) => answers.push(...reports.map(({ isAnswering }) => isAnswering)),
  });
  const run = (ms: number, resting: readonly string[]): void => {
    watch.watch(new Set(["exit"]), new Set(resting));
    watch.stop();
    for (const until = now + ms; now < until; now += TIMERS.exitWatchEveryMs) watch.tick();
  };
  run(10 * MINUTE_MS, ["exit"]);
  expect(pings).toBeLessThanOrEqual(6);
  run(TIMERS.exitSilentMs, []);
  expect(answers).toEqual([true]);
  run(300, []);
  expect(answers).toEqual([true, false]);
});
