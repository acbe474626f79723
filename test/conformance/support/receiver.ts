import { createTestCrypto } from "@arctic/testkit/core/crypto.ts";
import { clusterOf, identityOf, licenseOf, NOW, operatorOf, ROOT } from "@arctic/testkit/core/fixtures.ts";
import { HOUR_MS } from "../../../packages/core/src/base/time.ts";
import { kindTable } from "../../../packages/core/src/kinds/kinds.ts";
import type { NodeOptions } from "../../../packages/core/src/node/contract/cluster-node.ts";
import { Apply } from "../../../packages/core/src/node/replication/apply.ts";
import { OwnRecords } from "../../../packages/core/src/node/replication/own-records.ts";
import type { Link } from "../../../packages/core/src/node/state/link.ts";
import { NodeState } from "../../../packages/core/src/node/state/state.ts";
import type { SignedRecord } from "../../../packages/core/src/registry/record.ts";

export const RECEIVER = identityOf("self");
/** The operator who founded the receiver's cluster. */
export const FOUNDER = operatorOf("founder");
export const STARTED_AT = NOW - 2 * HOUR_MS;

/** The options of a node with the key of `self` that holds these records. */
export function receiverOptions(held: readonly SignedRecord[]): NodeOptions {
  return {
    crypto: createTestCrypto("receiver"),
    identity: RECEIVER,
    roots: [ROOT],
    license: licenseOf(),
    cluster: clusterOf(FOUNDER),
    bootId: "boot",
    stored: { records: held, book: [], flags: { time: { agreed: { at: STARTED_AT }, settled: { at: STARTED_AT } } } },
    heartbeatEveryMs: 60_000,
    startedAt: { wall: STARTED_AT, monotonic: STARTED_AT },
  };
}

/**
 * Passes core one frame of records from a member or a guest. Returns the refusal codes, and the registry keys whose
 * records became current.
 */
export function validate(
  held: readonly SignedRecord[],
  records: readonly unknown[],
  from: "member" | "guest" = "member",
) {
  const state = new NodeState(receiverOptions(held), kindTable());
  state.enter({ wall: NOW, monotonic: NOW });
  const peer = from === "member" ? RECEIVER.peerId : identityOf("a guest").peerId;
  state.links.add({ id: "link", peer } as Link);
  const current: string[] = [];
  const own = new OwnRecords(state, { apply: () => undefined } as unknown as Apply);
  const apply = new Apply(state, {
    onApplied: ({ key }) => void current.push(key),
    onHeld: () => undefined,
    onOwnSuperseded: () => undefined,
    onOwnReceived: (record) => own.received(record),
  });
  const codes = apply.applyAll(records, "link", 20).map(({ code }) => code);
  return { codes: codes.sort(), current: current.sort() };
}
