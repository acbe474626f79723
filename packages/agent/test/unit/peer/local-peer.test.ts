import { base64urlFromBytes } from "@arctic/core";
import { StoreError } from "@arctic/core/host";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { crypto, foundedFor, metadataOf, newIdentity, newOperator } from "@arctic/testkit/agents/records.ts";
import { createMovedClock } from "@arctic/testkit/doubles/moved-clock.ts";
import { silentLog } from "@arctic/testkit/doubles/silent-log.ts";
import { expect, it } from "vitest";
import { LocalPeer } from "../../../src/peer/local-peer.ts";
import type { StoreChange } from "../../../src/storage/store/store.ts";
import { createMemoryStore } from "../../helpers/doubles/memory-store.ts";
import { createMemoryNetwork } from "../../helpers/doubles/memory-transport.ts";

const OWN_BODY = {
  name: "one",
  description: "",
  addresses: [],
  api_access: "full",
  tls_fingerprint: "ab".repeat(32),
  agent_version: "0.2.0",
  created_at: "2026-01-01T00:00:00.000Z",
};

it("a peer keeps its latest settings when a disk failure makes it create its node again", () => {
  const authority = createAuthority();
  const license = authority.issue();
  authority.remove();
  const identity = newIdentity();
  const { clusterId, records } = foundedFor(identity.peerId, newOperator(), license.customer_id);
  const metadata = { ...metadataOf(identity), cluster_id: clusterId, customer_id: license.customer_id };
  const memory = createMemoryStore();
  memory.commit({ metadata, license, records });
  let isFailing = false;
  const commit = (change: StoreChange) => {
    if (isFailing) throw new StoreError("failed", "the disk is gone");
    memory.commit(change);
  };
  const clock = createMovedClock();
  const peer = new LocalPeer({
    identity,
    metadata,
    crypto,
    clock,
    roots: authority.roots,
    store: { ...memory, commit },
    stateDir: "/nonexistent",
    transport: createMemoryNetwork().transport("192.0.2.1:1"),
    log: silentLog,
    heartbeatEveryMs: 1000,
    tlsFingerprint: "ab".repeat(32),
    answerCall: async () => "",
    apiPort: 1,
    defaultAddresses: () => [],
    resolve: () => Promise.reject(new Error("there is no DNS")),
    connectDataplane: () => Promise.reject(new Error("there is none")),
  });
  peer.start();
  const until = clock.now() + 60_000;
  peer.open(until, base64urlFromBytes(newIdentity().publicKey));
  const node = peer.node;
  isFailing = true;
  expect(() => peer.write("peer", identity.peerId, OWN_BODY)).toThrow(StoreError);
  expect(peer.node).not.toBe(node);
  expect(peer.node.cluster.openUntil).toBe(until);
  peer.stop();
});
