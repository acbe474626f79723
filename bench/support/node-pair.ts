import { type ClusterNode, createClusterNode, type Identity, type Input, type SignedRecord } from "@arctic/core";
import { atBoth, clusterOf, crypto, identities, license, NOW, roots } from "./fixtures.ts";

const LINK = "link";
type Side = "a" | "b";

/** A frame from one node to the other. */
export interface SentFrame {
  readonly from: Side;
  readonly type: string;
  readonly length: number;
}

/** Two linked nodes of one cluster on a perfect link. `owners` are also members. */
export class NodePair {
  readonly a: ClusterNode;
  readonly b: ClusterNode;
  readonly sent: SentFrame[] = [];

  constructor(atA: readonly SignedRecord[], atB: readonly SignedRecord[], owners: readonly Identity[]) {
    const [a, b] = identities(2);
    if (a === undefined || b === undefined) throw new Error("expected two identities");
    const members = [a, b, ...owners];
    this.a = createNode(a, members, atA);
    this.b = createNode(b, members, atB);
    this.#link();
  }

  /** Passes an input to one node, and the resulting frames to both. */
  deliver(side: Side, input: Input, now = NOW): void {
    const queue = [{ side, input }];
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
      const from = next.side;
      for (const effect of this[from].handle(next.input, atBoth(now)).effects) {
        if (effect.type !== "send" || effect.link !== LINK) continue;
        const { type } = JSON.parse(effect.text) as { type: string };
        this.sent.push({ from, type, length: effect.text.length });
        queue.push({ side: from === "a" ? "b" : "a", input: { type: "received", link: LINK, text: effect.text } });
      }
    }
  }

  #link(): void {
    const { effects } = this.a.handle({ type: "join", address: "b.example:8080" }, atBoth(NOW));
    const dial = effects.find((effect) => effect.type === "dial");
    if (dial === undefined) throw new Error("a does not dial");
    const opened = { type: "opened" as const, link: LINK, binding: new Uint8Array(32) };
    this.b.handle({ ...opened, direction: "in", remoteHost: "a" }, atBoth(NOW));
    this.deliver("a", { ...opened, direction: "out", dial: dial.dial, address: dial.address });
  }
}

/** A node that holds these records and the decisions about its cluster's members. */
export function createNode(
  identity: Identity,
  members: readonly Identity[],
  records: readonly SignedRecord[],
): ClusterNode {
  const { clusterId, decisions } = clusterOf(members);
  return createClusterNode({
    crypto,
    identity,
    roots,
    license,
    cluster: clusterId,
    bootId: "bench",
    stored: { records: [...decisions, ...records], book: [], flags: {} },
    heartbeatEveryMs: 60_000,
    startedAt: atBoth(NOW),
  });
}
