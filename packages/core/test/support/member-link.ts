import { admissionOf, crypto, identityOf, operatorOf } from "@arctic/testkit/core/fixtures.ts";
import { RawLink } from "@arctic/testkit/core/raw-link.ts";
import { TestPeer, type TestPeerOptions } from "@arctic/testkit/core/test-peer.ts";
import { rfc3339FromMs } from "../../src/base/time.ts";
import type { Identity } from "../../src/identity/identity.ts";
import { licenseHash } from "../../src/license/license.ts";

/**
 * Returns bob and a live link to him. The test acts as the member alice on the link, and has already sent her first
 * heartbeat.
 */
export function memberLink(options: TestPeerOptions & { readonly others?: readonly Identity[] } = {}) {
  const alice = identityOf("alice");
  const { others = [], records = [], operator = operatorOf("bob"), ...rest } = options;
  const admissions = [alice, ...others].map(({ peerId }) => admissionOf(operator, peerId));
  const bob = new TestPeer("bob", { ...rest, operator, records: [...admissions, ...records] });
  const link = new RawLink(bob, options.startedAt === undefined ? {} : { now: options.startedAt });
  if (!link.handshake(alice, options.license)) throw new Error("the node refused a member");
  // The heartbeat shows that alice holds the same records as bob, so bob starts writing.
  const { license } = bob.node.cluster;
  link.say({
    type: "heartbeat",
    boot: "alice's first",
    seq: 1,
    time: rfc3339FromMs(link.now),
    cluster_id: bob.node.cluster.id,
    license_id: license.license_id,
    license_hash: licenseHash(crypto, license),
    license_issued_at: license.issued_at,
    hashes: bob.node.registry.hashes,
    records: [],
  });
  return { alice, bob, link, operator };
}

/** The refusals that the node reported to its host, as `code × count`. */
export function refusalsOf(peer: TestPeer): string[] {
  return peer.notices.flatMap((notice) =>
    notice.type === "refused" ? [`${notice.rejection.code} × ${notice.count}`] : [],
  );
}
