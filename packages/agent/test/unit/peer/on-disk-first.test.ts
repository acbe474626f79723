import { admitPeer, rfc3339FromMs } from "@arctic/core";
import { until } from "@arctic/testkit/agents/agents.ts";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { crypto, foundedFor, newIdentity, newOperator } from "@arctic/testkit/agents/records.ts";
import { expect, it } from "vitest";
import type { Transport } from "../../../src/base/transport/websocket-transport.ts";
import type { Store, StoreChange } from "../../../src/storage/store/store.ts";
import { bareDriver } from "../../helpers/bare-driver.ts";
import { createMemoryStore } from "../../helpers/doubles/memory-store.ts";
import { createMemoryNetwork } from "../../helpers/doubles/memory-transport.ts";

const authority = createAuthority();
const license = authority.issue();
authority.remove();
const network = createMemoryNetwork();

/** A peer that records the order in which it stores and sends its own descriptions. */
function peerAt(address: string, told: string[]) {
  const identity = newIdentity();
  const operator = newOperator();
  const memory = createMemoryStore();
  const written: string[] = [];
  const onDisk = (words: readonly string[]) => told.push(...words.map((word) => `stored ${word}`));
  const store: Store = {
    ...memory,
    refusal: undefined,
    commit(change) {
      memory.commit(change);
      onDisk([...written.splice(0), ...wordsOf(change)]);
    },
    write(change) {
      memory.write(change);
      written.push(...wordsOf(change));
    },
    async flush() {
      const words = [...written];
      await new Promise((resolve) => setTimeout(resolve, 5));
      onDisk(words.filter((word) => written.includes(word)));
      written.splice(0, words.length);
    },
  };
  const wire = network.transport(address);
  const transport: Transport = {
    ...wire,
    send(link, text) {
      for (const word of descriptionsIn(text)) told.push(`sent ${word}`);
      wire.send(link, text);
    },
  };
  const { roots } = authority;
  const cluster = foundedFor(identity.peerId, operator, license.customer_id);
  const driver = bareDriver({ store, transport, identity, roots, license, cluster, openMs: 60_000 });
  const write = (description: string) =>
    driver.feed({
      type: "write",
      kind: "peer",
      id: identity.peerId,
      body: {
        name: "one",
        description,
        addresses: [address],
        api_access: "full",
        cluster_id: cluster.clusterId,
        tls_fingerprint: "ab".repeat(32),
        agent_version: "0.2.0",
        created_at: rfc3339FromMs(Date.now()),
      },
    });
  driver.start();
  return { driver, write, identity, operator };
}

const wordsOf = (change: StoreChange) => descriptionsIn(JSON.stringify(change));

const descriptionsIn = (text: string) =>
  [...text.matchAll(/"description":"(word \d+)"/g)].map((match) => match[1] ?? "");

it("a peer stores its own records before it sends them, and received records soon afterwards", async () => {
  const [near, far]: [string[], string[]] = [[], []];
  const one = peerAt("192.0.2.1:1", near);
  const two = peerAt("192.0.2.2:1", far);
  try {
    for (const { write } of [one, two]) write("");
    const by = { crypto, operator: one.operator, customerId: license.customer_id, now: Date.now() };
    const admission = admitPeer(by, two.identity.peerId);
    one.driver.feed({ type: "join", address: "192.0.2.2:1", admission });
    await until("they are one cluster", () => two.driver.node.peers.isMember(one.identity.peerId));
    await until("the one writes", () => one.write("word 0").rejection === undefined);
    for (let count = 1; count <= 5; count += 1) {
      one.write(`word ${count}`);
      // Wait for each send, because a record that is rewritten before it is sent goes out only once.
      await until("it was sent", () => near.includes(`sent word ${count}`));
    }
    await until("the other has it", () => far.includes("stored word 5"));
    for (let count = 1; count <= 5; count += 1) {
      const stored = near.indexOf(`stored word ${count}`);
      const sent = near.indexOf(`sent word ${count}`);
      expect(sent).toBeGreaterThan(-1);
      expect(stored).toBeGreaterThan(-1);
      expect(stored).toBeLessThan(sent);
    }
  } finally {
    for (const { driver } of [one, two]) driver.stop();
  }
});
