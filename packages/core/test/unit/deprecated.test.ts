import { crypto, identityOf, licenseOf, NOW, peerBody, ROOT, recordOf } from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import {
  countingCredential,
  createClusterNode,
  createSharedRecords,
  type Effect,
  type OldInput,
  type OldNodeOptions,
  type SignedRecord,
} from "../../src/index.ts";

type Host = ReturnType<typeof hostOf>;

function hostOf(name: string, stored: Partial<OldNodeOptions["stored"]> = {}) {
  const identity = identityOf(name);
  const node = createClusterNode({
    crypto,
    identity,
    roots: [ROOT],
    license: licenseOf(),
    bootId: name,
    stored: { records: [], book: [], flags: {}, ...stored },
    heartbeatEveryMs: 60_000,
    fresh: { until: NOW + 3_600_000 },
    startedAt: NOW,
  });
  node.handle({ type: "write", kind: "peer", id: identity.peerId, body: peerBody(name) }, NOW);
  return { node, id: identity.peerId };
}

/** Makes one host add another with the 0.1 API, and returns the error codes of failed joins. */
function join(from: Host, to: Host): string[] {
  const link = `${from.id} ${to.id}`;
  const binding = new Uint8Array(32);
  const effects: Effect[] = [];
  const queue: [Host, OldInput][] = [[from, { type: "join", address: "other:1", hosts: [] }]];
  for (const [host, input] of queue)
    for (const effect of host.node.handle(input, NOW).effects) {
      effects.push(effect);
      if (effect.type === "send" && effect.link === link)
        queue.push([host === from ? to : from, { type: "received", link, text: effect.text }]);
      if (effect.type !== "dial" || input.type !== "join") continue;
      queue.push([to, { type: "opened", link, direction: "in", binding, remoteHost: "host" }]);
      queue.push([from, { type: "opened", link, direction: "out", binding, dial: effect.dial, address: "other:1" }]);
    }
  return effects.flatMap((one) =>
    one.type === "notify" && one.notice.type === "join_failed" ? one.notice.rejection.code : [],
  );
}

const revocation = { reason: "stolen", revoked_at: "2026-01-15T12:00:00Z" };
const revoke = (by: Host, { id }: Host) =>
  by.node.handle({ type: "write", kind: "revocation", id, body: revocation }, NOW);

describe("a node with the options of 0.1", () => {
  it("admits and revokes peers in the cluster that it founded", () => {
    const alice = hostOf("alice");
    const bob = hostOf("bob");
    expect(join(alice, bob)).toEqual([]);
    expect(bob.node.cluster).toMatchObject({ id: alice.node.cluster.id, mintedBy: alice.id, hasLeft: false });
    expect(revoke(alice, bob).rejection).toBeUndefined();
    expect(alice.node.peers.get(bob.id)?.standing).toBe("revoked");
  });

  it("has no power over others in a cluster that it joined", () => {
    const alice = hostOf("alice");
    const bob = hostOf("bob");
    const carol = hostOf("carol");
    join(alice, bob);
    expect(join(bob, carol)).toEqual(["decision_without_right"]);
    expect(revoke(bob, alice).rejection?.code).toBe("decision_without_right");
  });

  it("does not admit a peer that its records from 0.1 revoke", () => {
    const bob = hostOf("bob");
    const records = [recordOf(identityOf("alice"), "revocation", bob.id, { body: revocation })];
    const alice = hostOf("alice", { shared: createSharedRecords({ crypto, records }) });
    expect(join(alice, bob)).toEqual(["peer_ended"]);
  });
});

it("countingCredential prefers owners that are not revoked, then the lowest version", () => {
  const records = [3, 1, 2].map((version) => ({ owner: `peer_${version}` as SignedRecord["owner"], version }));
  expect(countingCredential(records, (owner) => owner === "peer_1")?.version).toBe(2);
});
