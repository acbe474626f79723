import type { PeerBody } from "@arctic/core";
import type { DataplaneIdentity, NetworkPlan, Observation } from "@arctic/dataplane";
import { expect, test } from "vitest";
import type { Clock } from "../../src/host/clock.ts";
import { type DataplaneLink, DataplaneSync } from "../../src/network/dataplane-sync.ts";
import { updatedPeerBody } from "../../src/peer/own-record.ts";
import { silentLog } from "../helpers/doubles/silent-log.ts";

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

test("a key that the data plane announces later is reported once, as the first was", async () => {
  const reported: string[] = [];
  let identity = identityWith("A".repeat(43));
  let poll = (): void => {};
  const link: DataplaneLink = {
    identity: async () => identity,
    apply: async () => OBSERVATION,
    observe: async () => OBSERVATION,
    onClose: () => {},
    close: () => {},
  };
  const clock: Clock = {
    now: () => 0,
    elapsedMs: () => 0,
    after: () => () => {},
    every: (_, callback) => {
      poll = callback;
      return () => {};
    },
  };
  const dataplaneSync = new DataplaneSync({
    connect: async () => link,
    plan: () => PLAN,
    clock,
    log: silentLog,
    onIdentity: ({ tunnel }) => reported.push(tunnel.public_key.slice(0, 1)),
    onObserved: () => {},
  });
  const pollOnce = async (): Promise<void> => {
    poll();
    await new Promise((resolve) => setImmediate(resolve));
  };
  dataplaneSync.start();
  await pollOnce();
  await pollOnce();
  identity = identityWith("B".repeat(43));
  await pollOnce();
  await pollOnce();
  expect(reported).toEqual(["A", "B"]);
  expect(dataplaneSync.status).toMatchObject({ type: "connected", identity });
  dataplaneSync.stop();
});

test("the record of a host without WireGuard has no tunnel, so that other peers can report it", () => {
  const identity = identityWith("A".repeat(43));
  const facts = { addresses: [], tlsFingerprint: "ab".repeat(32), agentVersion: "0.0.0" };
  const body: PeerBody = {
    ...{ name: "a", description: "", addresses: [], api_access: "full", tls_fingerprint: "", agent_version: "" },
    created_at: "2026-01-01T00:00:00Z",
  };
  const before = updatedPeerBody(body, { ...facts, dataplane: identity });
  expect(before?.tunnel).toEqual(identity.tunnel);
  const after = updatedPeerBody(before ?? body, { ...facts, dataplane: { ...identity, tunnel_backend: "none" } });
  expect(after?.tunnel).toBeUndefined();
  expect(after?.pegasus).toEqual(identity.pegasus);
});

test("without a reliable plan, the data plane keeps its last one", async () => {
  const asked: string[] = [];
  let poll = (): void => {};
  let plan: NetworkPlan | undefined;
  const answer = (call: string) => async () => {
    asked.push(call);
    return OBSERVATION;
  };
  const link: DataplaneLink = {
    identity: async () => identityWith("A".repeat(43)),
    apply: answer("apply"),
    observe: answer("observe"),
    onClose: () => {},
    close: () => {},
  };
  const clock: Clock = {
    now: () => 0,
    elapsedMs: () => 0,
    after: () => () => {},
    every: (_, callback) => {
      poll = callback;
      return () => {};
    },
  };
  const options = { connect: async () => link, clock, log: silentLog, onIdentity: () => {}, onObserved: () => {} };
  new DataplaneSync({ ...options, plan: () => plan }).start();
  const turn = () => new Promise((resolve) => setImmediate(resolve));
  await turn();
  expect(asked).toEqual(["observe"]);
  plan = PLAN;
  poll();
  await turn();
  expect(asked).toEqual(["observe", "apply"]);
});
