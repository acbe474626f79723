import type { Change, Peer } from "@arctic/client";
import type { Settings } from "@arctic/client/portable";
import {
  changesSince,
  entriesOf,
  type Plan,
  reasonForReplacing,
  rollbackPlan,
  type Subject,
  stepText,
} from "@arctic/controlplane";
import { peerId, samplePeer } from "@arctic/testkit/cli/samples.ts";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { legaciesIn, replacementPlan } from "../../../src/history/replacement-plan.ts";

const alpha = samplePeer("alpha");
const beta = samplePeer("beta");
const service = (name: string, more: Settings = {}): Settings => ({
  name,
  source_peer_id: alpha.id,
  target_peer_id: beta.id,
  ...more,
});
const change = (type: string, subject_id: string, before?: Settings, after?: Settings, revoked?: string) =>
  ({
    type,
    subject_id,
    name: (after ?? before)?.name,
    summary: `${type} ${subject_id}`,
    before,
    after,
    revoked,
  }) as Change;
const texts = ({ steps }: Plan, peers: readonly Peer[]) => steps.map((step) => stepText(step, peers).split(":")[0]);

test("a rollback to any point of any history gives the services of that point", async () => {
  const edit = fc.record({ name: fc.constantFrom("a", "b", "c"), limit: fc.option(fc.nat(2)) });
  await fc.assert(
    fc.property(fc.array(edit, { minLength: 1, maxLength: 20 }), fc.nat(), (edits, point) => {
      const byId = new Map<string, Settings>();
      const sorted = () => [...byId.values()].map((one) => JSON.stringify(one)).sort();
      const states: string[][] = [];
      const changes = edits.map(({ name, limit }, index) => {
        states.push(sorted());
        const [id = `svc_${index}`, before] = [...byId].find(([, one]) => one.name === name) ?? [];
        const after = limit === null && before !== undefined ? undefined : service(name, { limit });
        if (after === undefined) byId.delete(id);
        else byId.set(id, after);
        return change("service", id, before, after);
      });
      const from = point % edits.length;
      const subjects = [...byId].map(([id, settings]) => ({ type: "service", id, settings }));
      for (const { present, wanted } of rollbackPlan(changes.slice(from).reverse(), { subjects, peers: [] }).steps) {
        byId.delete(present?.id ?? "");
        if (wanted !== undefined) byId.set(present?.id ?? `new ${wanted.name}`, wanted);
      }
      expect(sorted()).toEqual(states[from]);
    }),
  );
});

test("a rollback restores nothing that a revocation has ended", () => {
  const peers = [alpha, { ...beta, state: "revoked" as const }];
  const changes = [
    change("rule", "by-a-thief", { name: "by-a-thief" }, undefined, "cli_thief"),
    change("client", "cli_thief", { name: "thief" }, undefined, "cli_thief"),
    change("peer", beta.id, { name: "beta" }, undefined, beta.id),
    change("service", "svc_1", service("web")),
  ];
  const plan = rollbackPlan(changes, { subjects: [], peers });
  expect([plan.steps, plan.notes.length]).toEqual([[], 4]);
});

test("a rollback past the replacement of a host restores its services on the new host", () => {
  const heir = samplePeer("alpha", { id: peerId("n") });
  const peers = [{ ...alpha, state: "revoked" as const, reason: reasonForReplacing("alpha") }, beta, heir];
  const moved = service("web", { source_peer_id: heir.id, limit: 2 });
  const changes = [
    change("service", "svc_2", undefined, moved),
    change("service", "svc_1", service("web", { limit: 2 }), undefined, alpha.id),
    change("service", "svc_1", service("web", { limit: 1 }), service("web", { limit: 2 })),
  ];
  const subjects = [{ type: "service", id: "svc_2", settings: moved }];
  expect(rollbackPlan(changes, { subjects, peers }).steps).toMatchObject([
    { present: { id: "svc_2" }, wanted: { ...moved, limit: 1 } },
  ]);
});

test("a rollback points a rule back at the network that it restores, and leaves a peer's new address alone", () => {
  const subjects: Subject[] = [
    { type: "network", id: "new", settings: { name: "new" } },
    { type: "rule", id: "web", settings: { name: "web", from: ["all"], to: ["new"] } },
    { type: "peer", id: beta.id, settings: { name: "typo", addresses: ["now"] } },
  ];
  const changes = [
    change("peer", beta.id, { name: "beta", addresses: ["then"] }, { name: "typo", addresses: ["then"] }),
    change("rule", "web", { name: "web", from: ["all"], to: ["old"] }),
    change("network", "new", undefined, { name: "new" }),
    change("network", "old", { name: "old" }),
  ];
  const plan = rollbackPlan(changes, { subjects, peers: [] });
  expect(texts(plan, [])).toEqual(["delete network new", "create network old", "change rule web", "change peer typo"]);
  expect(plan.steps.at(-1)?.wanted).toEqual({ name: "beta", addresses: ["now"] });
});

test("a replacement that is run again makes only the missing steps, and approves no service", () => {
  const heir = samplePeer("spare");
  const peers = [{ ...alpha, state: "revoked" as const }, beta, heir];
  const [legacy] = legaciesIn([
    change("peer", alpha.id, { name: "alpha", addresses: ["old"] }, undefined, alpha.id),
    { ...change("service", "rogue", service("rogue"), undefined, alpha.id), was_blocked: true },
    ...["one", "two"].map((name) => change("service", name, service(name), undefined, alpha.id)),
  ]);
  const subjects: Subject[] = [
    { type: "peer", id: heir.id, settings: { name: "alpha", addresses: ["new"] } },
    { type: "service", id: "svc_1", settings: service("one", { source_peer_id: heir.id }) },
    { type: "network", id: "hq", settings: { name: "hq", peer_ids: [alpha.id, beta.id] } },
  ];
  const plan = replacementPlan(legacy as NonNullable<typeof legacy>, heir.id, { subjects, peers });
  expect(texts(plan, peers)).toEqual(["change network hq", "create service two"]);
  expect(plan.steps[0]?.wanted?.peer_ids).toEqual([heir.id, beta.id]);
});

test("a rollback never undoes a part of a command, also if two commands ran at once", async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(4), { minLength: 1 }), fc.nat(), (commands, pick) => {
      const changes = commands.map(
        (id, at) => ({ id: `step ${at}`, batch: { id: `${id}`, command: "apply" } }) as Change,
      );
      const entries = entriesOf(changes);
      const undone = changesSince(changes, entries[pick % entries.length] as (typeof entries)[number]);
      expect(undone.length).toBeGreaterThan(0);
      for (const { steps } of entries) expect(new Set(steps.map((step) => undone.includes(step))).size).toBe(1);
    }),
  );
});

test("a rollback reinstates a key only if the operator names its latest deletion", () => {
  const laptop = { name: "laptop", public_key: "key", address: "10.213.0.1", groups: [] };
  const at = "2026-01-01T00:00:00.000Z";
  const batch = { id: "apply", command: "compose apply" };
  const deletion = { ...change("device", "laptop", laptop), id: "step", action: "deleted" as const, at, batch };
  const other = { ...change("service", "svc_1", undefined, service("web")), id: "other", batch };
  const reinstates = (target: string | undefined, revokedAt: readonly string[], fields: Partial<Change> = {}) => {
    const revokedKeys = revokedAt.map((revoked_at) => ({
      public_key: "key",
      device: "laptop",
      revoked_at,
      revoked_by: "bob",
    }));
    const { steps } = rollbackPlan(
      [other, { ...deletion, ...fields }],
      { subjects: [], peers: [] },
      { revokedKeys, target },
    );
    return steps.some(({ type }) => type === "device");
  };
  const later = "2026-01-01T00:01:00.000Z";
  expect(reinstates("step", [at])).toBe(true);
  expect(reinstates("step", [later], { signed_at: later }), "the author's clock was ahead").toBe(true);
  expect(reinstates("step", [later]), "it was revoked again").toBe(false);
  expect(reinstates("apply", [at]), "the command did more").toBe(false);
  expect(reinstates(undefined, [at]), "with --to").toBe(false);
  expect(reinstates("other", []), "through a 0.4 agent").toBe(false);
});
