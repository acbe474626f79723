import { setImmediate } from "node:timers/promises";
import type { PeerBody } from "@arctic/core";
import type { DataplaneIdentity, NetworkPlan, Observation } from "@arctic/dataplane";
import { createMovedClock } from "@arctic/testkit/doubles/moved-clock.ts";
import { silentLog } from "@arctic/testkit/doubles/silent-log.ts";
import { expect, test } from "vitest";
import type { DataplaneLink } from "../../src/gateway/network/dataplane-link.ts";
import { DataplaneSync } from "../../src/gateway/network/dataplane-sync.ts";
import { updatedPeerBody } from "../../src/peer/own-record.ts";

const identityWith = (publicKey: string): DataplaneIdentity => ({
  version: "0.0.0",
  pegasus: { port: 61_000, tls_fingerprint: "ab".repeat(32) },
  tunnel: { public_key: publicKey, port: 51_840 },
  tunnel_backend: "userspace",
  relay_engine: "none",
});
const PLAN: NetworkPlan = {
  format: 1,
  peer_id: `peer_${"0".repeat(26)}`,
  peers: [],
  services: [],
  cluster_endpoints: [],
  agent_ports: [],
};
const OBSERVATION: Observation = { observed_at: "2026-01-01T00:00:00Z", flows_at_most: 1_000, services: [], peers: [] };

/** Starts a sync with a data plane that the test controls through `state`. */
async function started(plan: NetworkPlan) {
  const clock = createMovedClock();
  const state = { plan, identity: identityWith("A".repeat(43)), isUp: true, busy: Promise.resolve(), close: () => {} };
  const site: { idleRevision?: number | undefined } = {};
  const [asked, reported, connectedAt]: [string[], string[], number[]] = [[], [], []];
  const answer = (call: string) => async () => {
    asked.push(call);
    await state.busy;
    return OBSERVATION;
  };
  const link: DataplaneLink = {
    identity: async () => state.identity,
    apply: answer("apply"),
    observe: answer("observe"),
    gateway: () => Promise.reject(new Error("it failed")),
    repairs: () => Promise.reject(new Error("it failed")),
    faults: () => Promise.reject(new Error("it failed")),
    activity: async () => ({ peers: [], idle_peer_ids: [], dropped_values: 0, idle_revision: site.idleRevision }),
    devices: () => Promise.reject(new Error("it failed")),
    onClose: (listener) => {
      state.close = listener;
    },
    close: () => state.close(),
  };
  const sync = new DataplaneSync({
    connect: async () => {
      connectedAt.push(clock.elapsedMs());
      if (state.isUp) return link;
      throw new Error("no data plane answers");
    },
    plan: () => state.plan,
    twins: () => [],
    clock,
    log: silentLog,
    onIdentity: ({ tunnel }) => reported.push(tunnel.public_key.slice(0, 1)),
    onObserved: () => {},
  });
  const pass = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 50) {
      clock.pass(50);
      await setImmediate();
    }
  };
  sync.start();
  await setImmediate();
  return { sync, state, site, clock, asked, reported, connectedAt, pass };
}

test("each key of the data plane is reported once", async () => {
  const { sync, state, reported, pass } = await started(PLAN);
  await pass(2_000);
  state.identity = identityWith("B".repeat(43));
  await pass(2_000);
  expect(reported).toEqual(["A", "B"]);
  expect(sync.status).toMatchObject({ type: "connected", identity: state.identity });
});

test("the record of a host without WireGuard has no tunnel, so that other peers can report it", () => {
  const identity = identityWith("A".repeat(43));
  const facts = { addresses: [], tlsFingerprint: "ab".repeat(32) };
  const body: PeerBody = {
    name: "a",
    description: "",
    addresses: [],
    api_access: "full",
    tls_fingerprint: "",
    agent_version: "",
    created_at: "2026-01-01T00:00:00Z",
  };
  const before = updatedPeerBody(body, { ...facts, dataplane: identity });
  expect(before?.tunnel).toEqual(identity.tunnel);
  const after = updatedPeerBody(before ?? body, { ...facts, dataplane: { ...identity, tunnel_backend: "none" } });
  expect(after?.tunnel).toBeUndefined();
  expect(after?.pegasus).toEqual(identity.pegasus);
});

test("a change during a slow round is applied right after that round", async () => {
  const { sync, state, asked, pass } = await started(PLAN);
  const slow = Promise.withResolvers<void>();
  state.busy = slow.promise;
  await pass(1_000);
  state.plan = { ...PLAN, agent_ports: [1] };
  sync.changed();
  await pass(100);
  expect(asked).toEqual(["apply", "observe"]);
  slow.resolve();
  await setImmediate();
  expect(asked).toEqual(["apply", "observe", "apply"]);
});

test("a lost data plane is dialled with backoff, and gets the plan again", async () => {
  const { sync, state, clock, asked, connectedAt, pass } = await started(PLAN);
  state.isUp = false;
  state.close();
  sync.changed();
  await pass(2_000);
  expect(sync.status.type).toBe("absent");
  state.isUp = true;
  await pass(1_500);
  expect(connectedAt).toEqual([0, 500, 1_500, 3_500]);
  expect(asked).toEqual(["apply", "apply"]);
  sync.stop();
  expect(clock.waiting).toBe(0);
});

test("a large plan is polled less often, and only a change that alters it reaches the data plane at once", async () => {
  const services = Array.from({ length: 1_000 }, (_, at) => ({ service_id: `svc_${at}`, routes: [] }));
  const plan = { ...PLAN, services: services as unknown as NetworkPlan["services"] };
  const { sync, state, asked, pass } = await started(plan);
  sync.changed();
  await pass(4_000);
  expect(asked).toEqual(["apply"]);
  await pass(1_500);
  expect(asked).toEqual(["apply", "observe"]);
  state.plan = { ...plan, agent_ports: [1] };
  sync.changed();
  await pass(150);
  expect(asked).toEqual(["apply", "observe", "apply"]);
});

test.each(["an event", "traffic", "a change of the registry"])(
  "an idle site is seldom observed, but %s is noticed as soon as ever",
  async (cause) => {
    const { sync, state, site, asked, pass } = await started(PLAN);
    site.idleRevision = 7;
    await pass(2_000);
    asked.length = 0;
    await pass(20_000);
    expect(asked).toEqual(Array(4).fill("observe"));
    if (cause === "a change of the registry") {
      state.plan = { ...PLAN, agent_ports: [1] };
      sync.changed();
    } else site.idleRevision = cause === "traffic" ? undefined : 8;
    await pass(1_100);
    expect(asked.length).toBeGreaterThan(4);
  },
);
