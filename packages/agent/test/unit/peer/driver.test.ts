import { revoke } from "@arctic/core";
import { StoreError } from "@arctic/core/host";
import { until } from "@arctic/testkit/agents/agents.ts";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { crypto, foundedFor, newClusterId, newIdentity, newOperator } from "@arctic/testkit/agents/records.ts";
import { createMovedClock } from "@arctic/testkit/doubles/moved-clock.ts";
import { describe, expect, it } from "vitest";
import type { Store } from "../../../src/storage/store/store.ts";
import { bareDriver } from "../../helpers/bare-driver.ts";
import { createMemoryStore } from "../../helpers/doubles/memory-store.ts";
import { createMemoryNetwork } from "../../helpers/doubles/memory-transport.ts";

function makeDriver() {
  const authority = createAuthority();
  const license = authority.issue();
  authority.remove();
  const identity = newIdentity();
  const memory = createMemoryStore();
  let failure: StoreError | undefined;
  const guard = () => {
    if (failure !== undefined) throw failure;
  };
  let refusal: StoreError | undefined;
  const store: Store = {
    ...memory,
    get refusal() {
      return refusal;
    },
    commit(change) {
      guard();
      memory.commit(change);
    },
    write(change) {
      guard();
      memory.write(change);
    },
    probe: guard,
  };
  const clock = createMovedClock();
  const network = createMemoryNetwork();
  const transport = network.transport("192.0.2.1:1");
  const operator = newOperator();
  const member = newIdentity().peerId;
  const cluster = foundedFor(identity.peerId, operator, license.customer_id, member);
  const revocation = revoke({ crypto, operator, customerId: license.customer_id, now: clock.now() }, member, "stolen");
  const driver = bareDriver({ cluster, store, clock, transport, identity, roots: authority.roots, license });
  const own = {
    name: "one",
    description: "",
    addresses: [],
    api_access: "full",
    cluster_id: newClusterId(),
    tls_fingerprint: "ab".repeat(32),
    agent_version: "0.2.0",
    created_at: "2026-01-01T00:00:00.000Z",
  };
  const write = (name: string) =>
    driver.feed({ type: "write", kind: "peer", id: identity.peerId, body: { ...own, name } });
  const storedNames = () =>
    memory.load().records.flatMap((record) => ("body" in record ? (record.body.name ?? []) : []));
  const nameIn = () => driver.node.registry.live("peer")[0]?.body.name;
  return {
    driver,
    member,
    revocation,
    memory,
    write,
    nameIn,
    storedNames,
    clock,
    network,
    fail: (next: StoreError | undefined) => (failure = next),
    refuse: (next: StoreError) => (refusal = next),
  };
}

describe("the driver", () => {
  it("has a write on disk when it answers", () => {
    const { driver, write, storedNames } = makeDriver();
    driver.start();
    expect(write("one").rejection).toBeUndefined();
    expect(storedNames()).toEqual(["one"]);
    driver.stop();
  });

  it("changes nothing if the disk fails, and refuses writes until it recovers", () => {
    const { driver, write, nameIn, fail, clock } = makeDriver();
    driver.start();
    write("one");
    fail(new StoreError("full", "there is no space on the disk"));
    expect(() => write("two")).toThrow(StoreError);
    expect(nameIn()).toBe("one");
    expect(driver.storageError?.reason).toBe("full");
    expect(() => write("three")).toThrow(StoreError);
    clock.pass(5000);
    expect(driver.storageError?.reason).toBe("full");
    fail(undefined);
    clock.pass(5000);
    expect(driver.storageError).toBeUndefined();
    expect(write("four").rejection).toBeUndefined();
    expect(nameIn()).toBe("four");
    driver.stop();
  });

  it("lets no operator's input reach the node while the store refuses writes, and keeps its links", async () => {
    const { driver, write, nameIn, refuse, network } = makeDriver();
    driver.start();
    write("one");
    const other = network.transport("192.0.2.2:1");
    const events: string[] = [];
    other.start((event) => events.push(event.type));
    refuse(new StoreError("full", "there is no space on the disk"));
    expect(() => write("two")).toThrow(StoreError);
    expect(() => driver.feed({ type: "join", address: "192.0.2.3:1" })).toThrow(StoreError);
    expect(() => driver.feed({ type: "leave" })).toThrow(StoreError);
    expect(nameIn()).toBe("one");
    expect(driver.storageError?.reason).toBe("full");
    other.dial({ dial: "d", address: "192.0.2.1:1" });
    await until("the link is open", () => events.includes("opened"));
    expect(driver.feed({ type: "wake" }).rejection).toBeUndefined();
    expect(events).not.toContain("closed");
    driver.stop();
  });

  it("keeps a revocation in effect that the disk refuses, and stores it when the disk recovers", () => {
    const { driver, member, revocation, memory, fail, clock } = makeDriver();
    driver.start();
    fail(new StoreError("full", "there is no space on the disk"));
    expect(() => driver.feed({ type: "decide", records: [revocation] })).toThrow(/the change is in effect/);
    clock.pass(5000);
    expect(driver.node.peers.isMember(member)).toBe(false);
    fail(undefined);
    clock.pass(5000);
    expect(memory.load().records).toContainEqual(revocation);
    driver.stop();
  });

  it("sends nothing after the disk failed", async () => {
    const { driver, write, fail, network } = makeDriver();
    driver.start();
    write("one");
    const other = network.transport("192.0.2.2:1");
    const events: string[] = [];
    other.start((event) => events.push(event.type));
    fail(new StoreError("full", "there is no space on the disk"));
    expect(() => write("two")).toThrow(StoreError);
    other.dial({ dial: "d", address: "192.0.2.1:1" });
    await until("the link is closed again", () => events.includes("closed"));
    expect(events).not.toContain("received");
    driver.stop();
  });
});
