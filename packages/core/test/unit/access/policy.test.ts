import { by, operatorOf } from "@arctic/testkit/core/fixtures.ts";
import type { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Policy, type Subject, signNoProxy, signPolicy } from "../../../src/access.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../src/base/time.ts";
import type { OperatorKey } from "../../../src/identity/identity.ts";
import type { LiveRecord, SignedRecord } from "../../../src/registry/record.ts";
import type { Scope } from "../../../src/trust/scope.ts";
import { createClient, revoke } from "../../../src/trust/sign-decision.ts";
import { clusterOf } from "../../support/world.ts";

const ann = operatorOf("ann");
const web = (port: number) => ({ from: ["all"], to: ["all"], ports: [`tcp/${port}`] });
const portsAt = ({ node }: TestPeer) => new Policy(node).rules.flatMap(({ ports }) => ports);

function cluster(annsScopes: readonly Scope[] = ["access.write"]) {
  const made = clusterOf({ alice: {}, bob: {}, carol: {} });
  const { network, alice } = made;
  const decide = (record: SignedRecord) => network.feed(alice, { type: "decide", records: [record] }).rejection?.code;
  const sign = (operator: OperatorKey, value: object | undefined, subject: Subject = "rule:web") =>
    signPolicy({ ...by(operator, network.now), after: new Policy(alice.node).changedAt(subject) }, subject, value);
  decide(createClient(by(alice.operator, network.now), ann, annsScopes));
  return { ...made, decide, sign };
}

describe("policy records", () => {
  it("are replaced and deleted by any operator with the scope, also within one millisecond", () => {
    const { network, alice, bob, decide, sign } = cluster();
    const seen = (
      [
        [alice.operator, web(1)],
        [ann, web(2)],
        [alice.operator, undefined],
        [ann, web(3)],
      ] as const
    ).map(([operator, value]) => {
      expect(decide(sign(operator, value))).toBeUndefined();
      network.advance(0);
      return portsAt(alice);
    });
    expect(seen).toEqual([["tcp/1"], ["tcp/2"], [], ["tcp/3"]]);
    network.advance(MINUTE_MS);
    expect(portsAt(bob)).toEqual(["tcp/3"]);
  });

  it("take the proxy from one record of a rule only, whichever records have arrived and in whatever order", async () => {
    const { network, alice } = cluster();
    const edit = fc.record({ byAnn: fc.boolean(), at: fc.nat(3), kind: fc.constantFrom("delete", "proxy", "direct") });
    const edits = fc.uniqueArray(edit, { selector: ({ byAnn, at }) => `${byAnn} ${at}`, minLength: 2 });
    const arrivals = edits.chain((all) => {
      const records = all.flatMap(({ byAnn, at, kind }) => {
        const signer = by(byAnn ? ann : alice.operator, network.now + at);
        const rule = signPolicy(signer, "rule:web", kind === "delete" ? undefined : web(kind === "direct" ? 23 : 80));
        return kind === "direct" ? [rule, signNoProxy(signer, rule)] : [rule];
      }) as LiveRecord[];
      return fc.shuffledSubarray(records).map((some) => ({ some, records }));
    });
    const ruleFrom = (records: readonly LiveRecord[]) => {
      const registry = { live: (kind: string) => (kind === "policy" ? records : []) };
      const [rule] = new Policy({ registry, cluster: alice.node.cluster }).rules;
      return rule === undefined ? "none" : `${rule.ports} ${rule.proxy}`;
    };
    await fc.assert(
      fc.property(arrivals, ({ some, records }) => {
        expect(ruleFrom(some)).not.toBe("tcp/80 false");
        expect(["none", "tcp/80 undefined", "tcp/23 false"]).toContain(ruleFrom(records));
      }),
      { numRuns: 40 },
    );
  });

  it("need the scope of their subject, and no peer writes one", () => {
    const { network, alice, decide, sign } = cluster(["services.write"]);
    expect(decide(sign(ann, web(1)))).toBe("decision_without_right");
    expect(decide(sign(ann, undefined, "approval:svc_1"))).toBeUndefined();
    const { id, body } = sign(alice.operator, web(1)) as LiveRecord;
    expect(network.feed(alice, { type: "write", kind: "policy", id, body }).rejection).toBeDefined();
    expect(portsAt(alice)).toEqual([]);
  });

  it("close a rule if they have a field that this version does not know", () => {
    const { alice, decide, sign } = cluster();
    decide(sign(ann, web(1)));
    decide(sign(ann, { ...web(1), weekdays: ["monday"] }));
    expect(portsAt(alice)).toEqual([]);
  });

  it("stay when their author is revoked, and those after a named instant give way to the ones before", () => {
    const { network, alice, bob, decide, sign } = cluster();
    decide(sign(ann, web(1)));
    network.advance(MINUTE_MS);
    const stolenAt = network.now;
    network.advance(MINUTE_MS);
    decide(sign(ann, web(2)));
    network.advance(MINUTE_MS);
    expect(decide(revoke(by(alice.operator, network.now), ann.clientId, "left"))).toBeUndefined();
    expect([alice, bob].map(portsAt)).toEqual([["tcp/2"], ["tcp/2"]]);
    expect(decide(revoke(by(alice.operator, network.now), ann.clientId, "stolen", stolenAt))).toBeUndefined();
    expect([alice, bob].map(portsAt)).toEqual([["tcp/1"], ["tcp/1"]]);
  });

  it("shrink to one for each subject, and a peer that slept brings no deleted rule back", () => {
    const { network, alice, bob, carol, decide, sign } = cluster();
    for (let port = 1; port <= 20; port += 1) decide(sign(ann, web(port)));
    decide(sign(ann, web(99), "rule:kept"));
    network.advance(MINUTE_MS);
    for (const peer of [alice, bob]) network.cut(peer, carol);
    decide(sign(alice.operator, undefined));
    for (let hours = 0; hours < 40 * 24; hours += 6) {
      network.now += DAY_MS / 4;
      for (const peer of [alice, bob]) network.feed(peer, { type: "wake" });
    }
    network.advance(2 * HOUR_MS);
    const stored = (peer: TestPeer) => [...peer.stored.values()].filter(({ kind }) => kind === "policy").length;
    expect([alice, bob].map(stored)).toEqual([2, 2]);
    expect(portsAt(carol)).toEqual(["tcp/99", "tcp/20"]);
    carol.restart(network.now);
    for (const peer of [alice, bob]) network.heal(peer, carol);
    for (const peer of [carol, alice]) network.feed(peer, { type: "sync" });
    network.advance(10 * MINUTE_MS);
    expect([alice, bob, carol].map(portsAt)).toEqual([["tcp/99"], ["tcp/99"], ["tcp/99"]]);
    expect([alice, bob, carol].map(stored)).toEqual([2, 2, 2]);
  });

  it("have lower ids the later they are, so that a peer of 0.2 keeps the latest ones", () => {
    const { network, sign } = cluster();
    const earlier = sign(ann, web(1), "rule:a");
    network.advance(1);
    expect(sign(ann, undefined, "rule:z").id < earlier.id).toBe(true);
  });
});
