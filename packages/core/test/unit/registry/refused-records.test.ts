import type { TestPeerOptions } from "@arctic/testkit/core/test-peer.ts";
import { describe, expect, it } from "vitest";
import { MINUTE_MS } from "../../../src/base/time.ts";
import type { KindDefinition } from "../../../src/registry/kind.ts";
import { clusterOf } from "../../support/world.ts";

const note: KindDefinition = {
  name: "app.note",
  group: "others",
  retention: "window",
  isDeletable: true,
  limitPerOwner: 2000,
  checkId: () => undefined,
  checkBody: () => undefined,
};

/** alice has written notes, and bob has received them. bob uses a different definition of the kind. */
function notesAt(count: number, bob: TestPeerOptions) {
  const world = clusterOf({ alice: { kinds: [note] }, bob });
  for (let index = 0; index < count; index += 1) write(world, index);
  world.network.advance(MINUTE_MS);
  return world;
}

function write({ network, alice }: ReturnType<typeof notesAt>, index: number): void {
  const id = `n-${String(index).padStart(5, "0")}`;
  const step = network.feed(alice, { type: "write", kind: "app.note", id, body: { text: "x".repeat(50) } });
  if (step.rejection !== undefined) throw new Error(step.rejection.message);
}

function heldBy({ bob }: ReturnType<typeof notesAt>): number {
  return [...bob.stored.values()].filter(({ kind }) => kind === "app.note").length;
}

describe("records that one side refuses for a reason of its own", () => {
  it.each<[string, number, TestPeerOptions, number]>([
    ["the kind is not known there, and the owner has more than its share", 300, {}, 256],
    ["the kind is not known there, and the owner has far more", 600, {}, 256],
    ["fewer are allowed there", 300, { kinds: [{ ...note, limitPerOwner: 50 }] }, 50],
    ["the ids are not allowed there", 300, { kinds: [{ ...note, checkId: () => "not one of ours" }] }, 0],
  ])("are not sent again and again: %s", (_, count, bob, held) => {
    const world = notesAt(count, bob);
    expect(heldBy(world)).toBe(held);
    const { network, alice } = world;
    const allOnce = [...alice.stored.values()].reduce((sum, record) => sum + JSON.stringify(record).length, 0);
    network.frames.length = 0;
    network.transcript.length = 0;
    // The application keeps writing in the meantime.
    for (let minute = 0; minute < 80; minute += 1) {
      write(world, 0);
      network.advance(MINUTE_MS);
    }
    const pushes = network.frames.filter(({ text }) => text.startsWith('{"type":"push"'));
    const bytes = pushes.reduce((sum, { text }) => sum + text.length, 0);
    expect(bytes).toBeLessThan(9 * allOnce);
    expect(network.transcript.filter((line) => line.includes("closes"))).toEqual([]);
  });
});
