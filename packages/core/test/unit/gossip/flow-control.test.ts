import { identityOf, licenseOf, NOW, recordOf, serviceBody, serviceIdOf } from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import * as LIMITS from "../../../src/base/limits.ts";
import { SECOND_MS } from "../../../src/base/time.ts";
import { memberLink } from "../../support/member-link.ts";
import { worldOf } from "../../support/world.ts";

const owner = identityOf("alice");
const license = licenseOf({ max_services: 5000 });
const services = (count: number, tag: string) =>
  Array.from({ length: count }, (_, index) =>
    recordOf(
      owner,
      "service",
      serviceIdOf(`${tag}${index}`),
      { body: serviceBody(identityOf("bob").peerId) },
      { at: NOW },
    ),
  );

/** bob has many records that his neighbour alice lacks. She asks for all of them. */
function asked(count: number) {
  const records = services(count, "s");
  const world = memberLink({ records, license });
  const keys = records.map(({ kind, owner: of, id }) => [kind, of, id] as const);
  const said = (step: { readonly effects: readonly { readonly type: string }[] }) =>
    step.effects.flatMap((effect) =>
      effect.type === "send"
        ? [
            JSON.parse((effect as { text?: string }).text ?? "{}") as {
              type: string;
              nonce?: string;
              records?: { id: string }[];
            },
          ]
        : [],
    );
  const recordsIn = (messages: ReturnType<typeof said>) => messages.flatMap((message) => message.records ?? []);
  return { ...world, keys, said, recordsIn, total: count };
}

describe("many records for one link", () => {
  it("come one window at a time, each after the answer to the previous ping", () => {
    const { bob, link, keys, said, recordsIn, total } = asked(500);
    let messages = said(link.say({ type: "want", keys }));
    const first = JSON.stringify(recordsIn(messages)).length;
    expect(first).toBeGreaterThan(LIMITS.windowChars / 2);
    expect(first).toBeLessThan(LIMITS.windowChars + LIMITS.pageChars);
    const ids = recordsIn(messages).map(({ id }) => id);
    for (let windows = 0; windows < 20 && ids.length < total; windows += 1) {
      const nonce = messages.findLast(({ type }) => type === "ping")?.nonce;
      if (nonce === undefined) throw new Error("no ping followed the window");
      expect(recordsIn(said(bob.handle({ type: "wake" }, link.now + 100)))).toEqual([]);
      messages = said(link.say({ type: "pong", nonce }));
      ids.push(...recordsIn(messages).map(({ id }) => id));
    }
    expect(ids).toHaveLength(total);
    expect(new Set(ids).size).toBe(total);
  });

  it("do not delay a few new records", () => {
    const { bob, link, keys, said, recordsIn } = asked(500);
    link.say({ type: "want", keys });
    const id = serviceIdOf("news");
    const messages = said(
      bob.handle({ type: "write", kind: "service", id, body: serviceBody(owner.peerId) }, link.now + 20 * SECOND_MS),
    );
    expect(recordsIn(messages).map((record) => record.id)).toEqual([id]);
  });

  it("are sent once: the registries are compared soon after the last one", () => {
    const { bob, link, keys, said, recordsIn, total } = asked(500);
    let messages = said(link.say({ type: "want", keys }));
    const ids: string[] = [];
    const hashes = new Array(256).fill("A".repeat(11));
    for (let turns = 0; turns < 10 && ids.length < total; turns += 1) {
      ids.push(...recordsIn(messages).map(({ id }) => id));
      // The receiver reports that it has almost no records yet.
      expect(said(link.say({ type: "buckets", group: "services", hashes, is_answer: true }))).toEqual([]);
      const nonce = messages.findLast(({ type }) => type === "ping")?.nonce ?? "";
      messages = said(link.say({ type: "pong", nonce }));
    }
    expect([ids.length, new Set(ids).size]).toEqual([total, total]);
    const heartbeats = said(bob.handle({ type: "wake" }, link.now + 2 * SECOND_MS)).filter(
      ({ type }) => type === "heartbeat",
    );
    expect(heartbeats).toHaveLength(1);
  });

  it("all arrive, at a first contact and after anti-entropy, and no peer is reported as gone meanwhile", () => {
    const { network, alice, bob } = worldOf({ alice: { license }, bob: { license } });
    const write = (peer: typeof alice, tag: string) => {
      for (let index = 0; index < 350; index += 1)
        peer.handle(
          { type: "write", kind: "service", id: serviceIdOf(`${tag}${index}`), body: serviceBody(peer.id) },
          network.now,
        );
    };
    write(alice, "a");
    write(bob, "b");
    network.join(alice, bob);
    network.advance(30 * SECOND_MS);
    expect([alice, bob].map(({ node }) => node.registry.live("service").length)).toEqual([700, 700]);
    expect(alice.node.registry.hashes).toEqual(bob.node.registry.hashes);
    const unlinked = [alice, bob].flatMap(({ notices }) => notices.filter(({ type }) => type === "peer_unlinked"));
    expect(unlinked).toEqual([]);
  }, 30_000);
});
