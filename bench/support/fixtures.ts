import * as nodeCrypto from "node:crypto";
import {
  admitPeer,
  type Crypto,
  createIdentity,
  cryptoFromNode,
  foundCluster,
  type Identity,
  issueRecord,
  type JsonObject,
  type Now,
  operatorKeyFrom,
  rfc3339FromMs,
  type SignedRecord,
} from "@arctic/core";
import { createRandom } from "@arctic/testkit/base/random.ts";
import { createAuthority } from "../../test/simulation/world.ts";

export const NOW = Date.UTC(2026, 0, 1);
/** The time at which a node that started at NOW begins to write. */
export const LATER = NOW + 60_000;
const random = createRandom(1);
/** node:crypto with seeded randomness. */
export const crypto: Crypto = { ...cryptoFromNode(nodeCrypto), randomBytes: (length) => random.bytes(length) };
export const { license, roots } = createAuthority(crypto);

export function identities(count: number): Identity[] {
  return Array.from({ length: count }, () => createIdentity(crypto, NOW));
}

const operator = operatorKeyFrom(crypto, "the operator of the bench", { now: NOW - 3_600_000 });
const decider = { crypto, operator, customerId: license.customer_id, now: NOW - 3_600_000 };

/** The benchmark's cluster, and the decisions that make these peers its members. */
export function clusterOf(members: readonly Identity[]) {
  const [first, ...others] = members.map(({ peerId }) => peerId);
  if (first === undefined) throw new Error("a cluster needs members");
  const { clusterId, records } = foundCluster(decider, first);
  return { clusterId, decisions: [...records, ...others.map((peer) => admitPeer(decider, peer))] };
}

/** Services that were written an hour ago, assigned to the owners round-robin. */
export function services(owners: readonly Identity[], count: number): SignedRecord[] {
  return Array.from({ length: count }, (_, index) => {
    const owner = owners[index % owners.length];
    if (owner === undefined) throw new Error("there are no owners");
    return issue(owner, "service", serviceId(index), serviceBody(owner, index), index);
  });
}

export function serviceId(index: number): string {
  return `svc_0${index.toString().padStart(25, "0")}`;
}

export function serviceBody(target: Identity, index: number): JsonObject {
  return {
    name: `service ${index}`,
    target_peer_id: target.peerId,
    transport_type: "tcp",
    requires_interface: false,
    fully_transparent: false,
    bandwidth_limit_mbps: 0,
    routes: [{ route_id: 1, priority: 0, dest_cidr: `10.${index % 250}.${(index >> 8) % 250}.0/24` }],
    created_at: rfc3339FromMs(NOW),
  };
}

function issue(owner: Identity, kind: string, id: string, body: JsonObject, index: number): SignedRecord {
  const head = { kind, id, version: (NOW - 3_600_000) * 1024 + index, customerId: license.customer_id };
  return issueRecord(crypto, owner, head, { body });
}

/** One instant, as read from both clocks of a host. */
export function atBoth(time: number): Now {
  return { wall: time, monotonic: time };
}
