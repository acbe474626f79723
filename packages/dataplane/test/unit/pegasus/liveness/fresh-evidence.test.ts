import { expect, test } from "vitest";
import { EVIDENCE_MS } from "../../../../src/base/timing/nftables.ts";
import { FreshEvidence } from "../../../../src/pegasus/liveness/fresh-evidence.ts";
import { Time } from "../lines/simulated-network.ts";

const PATH = { serviceId: "svc_office", peerId: "peer_exit" };
const SERVER = { address: { family: 4, value: 1n }, port: 80 } as const;
const MARK = 0x10011;

/** Simulates the clients of one server, and the kernel's sets as nftables/endpoint-chains.ts maintains them. */
function site(roundTripMs: number) {
  const time = new Time();
  const state = { isServerUp: true, isLinked: true, renewals: 0 };
  let answeredUntil = 0;
  let failedUntil = 0;
  const evidence = new FreshEvidence({
    clock: time,
    isLinked: () => state.isLinked,
    renew: (_server, mark) => {
      state.renewals += 1;
      if (mark === MARK) answeredUntil = time.nowMs() + EVIDENCE_MS;
    },
    revoke: () => {
      failedUntil = time.nowMs() + EVIDENCE_MS;
    },
  });
  /** Returns whether the client is accepted early. */
  const connect = (): boolean => {
    const isEarly = time.nowMs() < answeredUntil && time.nowMs() >= failedUntil;
    const isConnected = state.isServerUp;
    time.after(roundTripMs, () => {
      if (!state.isLinked) return;
      if (!isConnected) evidence.failed(PATH, SERVER, isEarly);
      else if (isEarly) evidence.connectedLater(PATH, SERVER);
      else {
        answeredUntil = time.nowMs() + EVIDENCE_MS;
        evidence.connectedFirst(PATH, SERVER, MARK);
      }
    });
    return isEarly;
  };
  /** Returns how many of the clients were accepted early. */
  const connectEvery = (intervalMs: number, count: number): number =>
    Array.from({ length: count }, () => {
      time.run(intervalMs);
      return connect();
    }).filter(Boolean).length;
  return { state, evidence, connectEvery };
}

test.each([1, 100, 600])("a busy server's clients are all accepted early, at a round trip of %i ms", (roundTripMs) => {
  const { state, connectEvery } = site(roundTripMs);
  connectEvery(10, 100);
  state.renewals = 0;
  expect(connectEvery(10, 6000)).toBe(6000);
  expect(state.renewals).toBeLessThanOrEqual(5 * 60 + 1);
});

test("clients that come more than a second after the last answer connect first", () => {
  expect(site(30).connectEvery(1040, 50)).toBe(0);
});

test("after a busy server has stopped, clients are accepted early for one round trip", () => {
  const { state, connectEvery } = site(50);
  connectEvery(10, 300);
  state.isServerUp = false;
  expect(connectEvery(10, 1000)).toBe(5);
  state.isServerUp = true;
  connectEvery(10, 150);
  expect(connectEvery(10, 100)).toBe(100);
});

test("the evidence ends with the link, before it would expire", () => {
  const { state, connectEvery } = site(50);
  connectEvery(10, 300);
  state.isLinked = false;
  connectEvery(10, 20);
  expect(connectEvery(10, 1000)).toBe(0);
});

test("an answer by another service renews nothing", () => {
  const { state, evidence, connectEvery } = site(1);
  connectEvery(1, 1);
  connectEvery(500, 1);
  evidence.connectedLater({ ...PATH, serviceId: "svc_other" }, SERVER);
  expect(state.renewals).toBe(0);
});
