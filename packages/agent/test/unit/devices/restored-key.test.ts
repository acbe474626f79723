/** A gateway's own record may hold the last copy of a failover's key. */
import { randomBytes } from "node:crypto";
import type { Identity, PeerBody, PeerId } from "@arctic/core";
import { type Failover, SessionClaims, wireguardPublicKey } from "@arctic/core/access";
import type { DataplaneIdentity } from "@arctic/dataplane";
import { expect, test } from "vitest";
import { announcedKeysOf } from "../../../../controlplane/src/records/device-service.ts";
import { DeviceSync } from "../../../src/gateway/failover/device-sync.ts";
import { GatewayKeys } from "../../../src/gateway/failover/gateway-keys.ts";
import { updatedPeerBody } from "../../../src/peer/own-record.ts";

const FIRST: PeerId = `peer_${"1".repeat(26)}`;
const SPARE: PeerId = `peer_${"2".repeat(26)}`;
const DATAPLANE: DataplaneIdentity = {
  version: "0.0.0",
  pegasus: { port: 61_000, tls_fingerprint: "ab".repeat(32) },
  tunnel: { public_key: "A".repeat(43), port: 51_840 },
  tunnel_backend: "userspace",
  relay_engine: "none",
};

/** The records that a gateway has received. */
interface Records {
  failover?: Failover | undefined;
  readonly bodies: Map<PeerId, PeerBody>;
}

/** Returns a function that starts the gateway's agent. Every start uses the same secrets, as a restore does. */
function gateway(peerId: PeerId, ownKey = randomBytes(32)) {
  const identity = { peerId, secretKey: randomBytes(32) } as unknown as Identity;
  return (records: Records) => {
    const keys = new GatewayKeys(identity, ownKey);
    const sync = new DeviceSync(
      { identity, policy: { allDevices: [], sessions: new SessionClaims([], []) } },
      () => keys.stateFrom({ failover: records.failover, bodyOfMember: (peer) => records.bodies.get(peer) }),
      { now: () => 0 },
    );
    const offerKey = () =>
      sync.offerKey({
        devices: async () => ({
          port: 51_830,
          peers: [],
          history: { complete_since: "2026-01-01T00:00:00Z", handshakes: {} },
        }),
      });
    const writeRecord = () => {
      const current = records.bodies.get(peerId) ?? ({ name: peerId, agent_version: "0.0.0" } as PeerBody);
      const dataplane = { ...DATAPLANE, devices: sync.service, deviceKeys: sync.announced };
      records.bodies.set(peerId, updatedPeerBody(current, { addresses: [], tlsFingerprint: "", dataplane }) ?? current);
    };
    const round = () => offerKey().then(writeRecord);
    return { sync, offerKey, writeRecord, round };
  };
}

async function sharedKey() {
  const key = randomBytes(32);
  const failover = { name: "hq", public_key: wireguardPublicKey(key), peer_ids: [FIRST, SPARE] };
  const records: Records = { failover, bodies: new Map() };
  const startSpare = gateway(SPARE);
  const first = gateway(FIRST, key)(records);
  const spare = startSpare(records);
  for (const agent of [spare, first, first, spare]) await agent.round();
  expect(spare.sync.service?.public_key).toBe(failover.public_key);
  return { failover, records, spare, startSpare };
}

test.each(["before", "after"])(
  "a restored gateway gets the key from its own record if the failover arrives %s its first write",
  async (when) => {
    const { failover, records, startSpare } = await sharedKey();
    const received: Records = { bodies: new Map() };
    const restored = startSpare(received);
    await restored.offerKey();
    received.bodies.set(SPARE, records.bodies.get(SPARE) as PeerBody);
    if (when === "before") received.failover = failover;
    restored.writeRecord();
    received.failover = failover;
    await restored.round();
    expect(restored.sync.service?.public_key).toBe(failover.public_key);
  },
);

test("a gateway that is removed from the failover erases its sealed keys", async () => {
  const { records, spare } = await sharedKey();
  records.failover = undefined;
  await spare.round();
  expect(announcedKeysOf(records.bodies.get(SPARE))?.sealed).toEqual({});
});
