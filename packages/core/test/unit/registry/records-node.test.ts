import { createTestCrypto } from "@arctic/testkit/core/crypto.ts";
import {
  clusterOf,
  foundingOf,
  identityOf,
  licenseOf,
  NOW,
  operatorOf,
  ROOT,
  recordOf,
  serviceBody,
  serviceIdOf,
} from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import type { JsonObject } from "../../../src/encoding/json.ts";
import type { ClusterNode, NodeOptions } from "../../../src/node/contract/cluster-node.ts";
import type { Input } from "../../../src/node/contract/input.ts";
import { createClusterNode } from "../../../src/node/node.ts";
import { createRecordsNode } from "../../../src/node/records-node.ts";
import type { SignedRecord } from "../../../src/registry/record.ts";

const alice = identityOf("alice");
const bob = identityOf("bob");
const founder = operatorOf("founder");
const license = licenseOf({ max_services: 0 });
const now = { wall: NOW, monotonic: 0 };

function nodeOf(create: (options: NodeOptions) => ClusterNode, held: readonly SignedRecord[] = []): ClusterNode {
  return create({
    crypto: createTestCrypto("records node"),
    identity: alice,
    roots: [ROOT],
    license,
    cluster: clusterOf(founder),
    bootId: "boot",
    stored: { records: [...foundingOf(founder, alice.peerId, bob.peerId), ...held], book: [], flags: {} },
    writesAtOnce: true,
    heartbeatEveryMs: 60_000,
    startedAt: now,
  });
}

function service(id: string, body: JsonObject = serviceBody(bob.peerId)): Input {
  return { type: "write", kind: "service", id, body };
}

describe("a node that only shares records", () => {
  it.each<[string, Input]>([
    ["service_limit_exceeded", service(serviceIdOf("web"))],
    ["write_refused", service("web")],
    ["license_not_successor", { type: "license", document: license }],
    ["license_signature_invalid", { type: "license", document: { ...license, max_services: 9 } }],
  ])("answers %s as a full node does", (code, input) => {
    const { rejection } = nodeOf(createRecordsNode).handle(input, now);
    expect(rejection?.code).toBe(code);
    expect(rejection).toEqual(nodeOf(createClusterNode).handle(input, now).rejection);
  });

  it.each<Input>([
    { type: "open", until: NOW + 1_000 },
    { type: "move", cluster: clusterOf(operatorOf("other")), records: foundingOf(operatorOf("other"), alice.peerId) },
    { type: "call", peer: bob.peerId, call: "1", body: "" },
  ])("refuses the input $type, which a full node takes", (input) => {
    expect(nodeOf(createRecordsNode).handle(input, now).rejection?.message).toMatch(/only shares records/);
    expect(nodeOf(createClusterNode).handle(input, now).rejection).toBeUndefined();
  });

  it("refuses a malformed service by the license, too", () => {
    const { rejection } = nodeOf(createRecordsNode).handle(service(serviceIdOf("web"), {}), now);
    expect(rejection?.code).toBe("service_limit_exceeded");
  });

  it("has a full node's hashes for the services of others", () => {
    const held = [serviceBody(alice.peerId), {}].map((body, at) =>
      recordOf(bob, "service", serviceIdOf(`service ${at}`), { body }),
    );
    const { hashes } = nodeOf(createRecordsNode, held).registry;
    expect(hashes).toEqual(nodeOf(createClusterNode, held).registry.hashes);
    expect(hashes.services).not.toBe(nodeOf(createRecordsNode).registry.hashes.services);
  });
});
