import type { Decider, Input, LicenseTerms, Millis, SignedRecord } from "@arctic/core";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { crypto, foundedFor, newIdentity, newOperator } from "@arctic/testkit/agents/records.ts";
import { systemClock } from "../../src/base/host/clock.ts";
import type { LocalPeer } from "../../src/peer/local-peer.ts";
import { bareDriver } from "./bare-driver.ts";
import { createMemoryStore } from "./doubles/memory-store.ts";
import { createMemoryNetwork } from "./doubles/memory-transport.ts";

/** Creates a real in-memory node for a single peer, as the API sees it, and the operator who founded its cluster. */
export function loneNode(terms: Partial<LicenseTerms> = {}) {
  const authority = createAuthority();
  const license = authority.issue(terms);
  authority.remove();
  const identity = newIdentity();
  const founder = newOperator();
  const store = createMemoryStore();
  const transport = createMemoryNetwork().transport("192.0.2.1:1");
  const cluster = foundedFor(identity.peerId, founder, license.customer_id);
  const driver = bareDriver({ store, transport, identity, roots: authority.roots, license, cluster });
  const { node } = driver;
  const peer = {
    identity,
    node,
    metadata: { customer_id: license.customer_id },
    licenseState: "valid",
    feed: (input: Input) => driver.feed(input).rejection,
    ownBody: () => ({ api_access: "full" }),
    clock: systemClock,
    policy: { access: { networks: [] } },
    restoreHold: { answer: () => undefined, settled: async () => undefined },
    hasNoticed: () => false,
    otherAgents: () => [],
    peerRecord: () => undefined,
    initialSync: async () => undefined,
    subscribe: () => () => undefined,
  } as unknown as LocalPeer;
  return { peer, node, founder, customerId: license.customer_id };
}

/** Applies the founder's decision. Throws an Error if the node refuses it. */
export function decideOn(
  { node, founder, customerId }: ReturnType<typeof loneNode>,
  sign: (by: Decider) => SignedRecord,
  now: Millis = Date.now(),
): void {
  const record = sign({ crypto, operator: founder, customerId, now });
  const { rejection } = node.handle({ type: "decide", records: [record] }, { wall: now, monotonic: performance.now() });
  if (rejection !== undefined) throw new Error(rejection.message);
}
