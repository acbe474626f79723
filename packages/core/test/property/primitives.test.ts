/** Tests the handshake and the merge as used by a program that has no node. */

import { bytesOf, crypto, identityOf, NOW, recordOf, versionOf } from "@arctic/testkit/core/fixtures.ts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  answerHandshake,
  type KindDefinition,
  mergeRecords,
  type Result,
  type SignedRecord,
  startHandshake,
  verifyRecord,
} from "../../src/index.ts";
import { memberLink } from "../support/member-link.ts";

const alice = { crypto, identity: identityOf("alice"), binding: bytesOf("channel") };
const bob = { ...alice, identity: identityOf("bob") };

function accepted<T>(result: Result<T>): T {
  if (!result.ok) throw new Error(result.rejection.message);
  return result.value;
}

describe("a handshake without a node", () => {
  it("fails if a man in the middle relays it between two channels", () => {
    const started = startHandshake(alice);
    const answered = accepted(answerHandshake({ ...bob, binding: bytesOf("other channel") }, started.hello));
    expect(started.finish(answered.welcome)).toMatchObject({ rejection: { code: "handshake_signature_invalid" } });
  });

  it("refuses the proof of an earlier handshake, and a reflected signature", () => {
    const started = startHandshake(alice);
    const first = accepted(answerHandshake(bob, started.hello));
    const { proof } = accepted(started.finish(first.welcome));
    const second = accepted(answerHandshake(bob, started.hello));
    expect(accepted(first.finish(proof)).peerId).toBe(alice.identity.peerId);
    expect(second.finish(proof).ok).toBe(false);
    expect(second.finish(second.welcome).ok).toBe(false);
  });

  it("refuses a message with any field replaced, and does not throw", async () => {
    const started = startHandshake(alice);
    const answered = accepted(answerHandshake(bob, started.hello));
    const check = (field: string, value: unknown) => {
      expect([answerHandshake(bob, value).ok, started.finish(value).ok, answered.finish(value).ok]).not.toContain(true);
      fc.pre(value !== Reflect.get(answered.welcome, field));
      expect(started.finish({ ...answered.welcome, [field]: value }).ok).toBe(false);
    };
    await fc.assert(fc.property(fc.constantFrom(...Object.keys(answered.welcome)), fc.anything(), check));
  });
});

describe("a merge without a node", () => {
  const ranked: KindDefinition = {
    name: "app.ranked",
    group: "others",
    retention: "window",
    isDeletable: true,
    limitPerOwner: 1,
    checkId: () => undefined,
    checkBody: () => undefined,
    compare: (a, b) => Number(a.body.rank) - Number(b.body.rank),
  };
  const contents = fc.oneof(
    { weight: 8, arbitrary: fc.record({ body: fc.record({ rank: fc.nat(1), text: fc.constantFrom("a", "b") }) }) },
    fc.constant({ deleted: true as const }),
  );

  it("keeps the record that a node keeps, in the opposite order of arrival", async () => {
    const writes = fc.array(fc.record({ content: contents, tick: fc.nat(2) }), { minLength: 1, maxLength: 5 });
    await fc.assert(
      fc.property(writes, (all) => {
        const { bob: receiver, link, alice: member } = memberLink({ kinds: [ranked] });
        const records = all.map(({ content, tick }) =>
          recordOf(member, ranked.name, "a", content, { version: versionOf(NOW) + tick }),
        );
        for (const record of records) link.push(record);
        const merged = records.reduceRight<SignedRecord | undefined>(
          (held, record) => mergeRecords(crypto, held, accepted(verifyRecord(crypto, record, ranked)), ranked),
          undefined,
        );
        expect(receiver.node.registry.get(ranked.name, member.peerId, "a")).toEqual(merged);
      }),
      { numRuns: 30 },
    );
  });

  it("throws for records of different owners", () => {
    const recordBy = ({ identity }: typeof alice) => recordOf(identity, "app.note", "a", { body: {} });
    expect(() => mergeRecords(crypto, recordBy(alice), recordBy(bob))).toThrow(TypeError);
  });
});
