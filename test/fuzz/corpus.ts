import { serviceBody } from "@arctic/testkit/core/fixtures.ts";
import type { SimPeer } from "../simulation/sim-peer.ts";
import { World } from "../simulation/world.ts";

/** Frames and documents of a small cluster that forms, writes, loses frames and restarts. */
export interface Corpus {
  /** At least one frame of each type. */
  readonly frames: readonly string[];
  /** Validly signed records and a license, as JSON. */
  readonly documents: readonly string[];
  readonly world: World;
  readonly peers: readonly SimPeer[];
}

const FRAMES_PER_TYPE = 40;

export function recordCorpus(seed: number): Corpus {
  const world = new World(seed);
  const framesByType = new Map<string, string[]>();
  const documents = new Set<string>();
  world.watch((_, input, effects) => {
    if (input.type === "received") {
      const type = /^\{"type":"(\w+)"/.exec(input.text)?.[1] ?? "none";
      const known = framesByType.get(type) ?? [];
      if (known.length < FRAMES_PER_TYPE) framesByType.set(type, [...known, input.text]);
    }
    for (const effect of effects)
      if (effect.type === "persist") for (const record of effect.records) documents.add(JSON.stringify(record));
  });
  const peers = [0, 1, 2, 3].map(() => world.addPeer());
  const [a, b, c, d] = peers;
  if (a === undefined || b === undefined || c === undefined || d === undefined) throw new Error("expected four peers");
  for (const other of [b, c, d]) {
    world.join(a, other);
    world.runFor(3000);
  }
  world.plan = { ...world.plan, loss: 0.1 };
  for (const [index, peer] of peers.entries()) write(world, peer, index);
  world.feed(a, { type: "call", peer: b.identity.peerId, call: "a call", body: '{"method":"GET"}' });
  world.feed(b, { type: "answer", peer: a.identity.peerId, call: "a call", body: "{}" });
  world.feed(a, { type: "delete", kind: "service", id: a.newServiceId(world.now) });
  world.runFor(40_000);
  world.restart(d, 500);
  world.runFor(20_000);
  world.plan = { ...world.plan, loss: 0 };
  world.runFor(40_000);
  const extra = ["buckets", "want", "voucher_wanted", "duplicate", "guest"].map((type) => sample(type));
  documents.add(JSON.stringify(a.node.cluster.license));
  return { frames: [...[...framesByType.values()].flat(), ...extra], documents: [...documents], world, peers };
}

function write(world: World, peer: SimPeer, index: number): void {
  const body = serviceBody(peer.identity.peerId, { name: `service ${index}` });
  for (let count = 0; count < 3; count += 1)
    world.feed(peer, { type: "write", kind: "service", id: peer.newServiceId(world.now + count), body });
}

/** Returns a frame of a type that a healthy cluster rarely sends. */
function sample(type: string): string {
  const byType: Record<string, object> = {
    buckets: { type, group: "peers", hashes: new Array(256).fill("A".repeat(11)), is_answer: false },
    want: { type, keys: [] },
    voucher_wanted: { type },
    duplicate: { type, boots: ["one", "another"] },
    guest: { type, standing: "revoked" },
  };
  return JSON.stringify(byType[type]);
}
