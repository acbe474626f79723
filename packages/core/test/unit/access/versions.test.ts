import { by } from "@arctic/testkit/core/fixtures.ts";
import type { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  keyTarget,
  Policy,
  removalSubject,
  SUSPENDED_EXPIRY,
  type Subject,
  signedPartsOfDevice,
  signPolicy,
} from "../../../src/access.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../src/base/time.ts";
import { base64urlFromBytes } from "../../../src/encoding/base64url.ts";
import type { LiveRecord } from "../../../src/registry/record.ts";
import { clusterOf } from "../../support/world.ts";

const keyOf = (number: number) => base64urlFromBytes(new Uint8Array(32).fill(number));
const rule = (port: number) => ({ from: ["all"], to: ["all"], ports: [`tcp/${port}`] });

/** Two sites that exchange their records only in `heal`. */
function sites() {
  const { network, alice, bob } = clusterOf({ alice: {}, bob: {} });
  const policyFrom = (records: readonly LiveRecord[]) =>
    new Policy({ registry: { live: (kind) => (kind === "policy" ? records : []) }, cluster: alice.node.cluster });
  let elapsedMs = 0;

  function siteAt(peer: TestPeer) {
    const site = {
      records: [] as LiveRecord[],
      skewMs: 0,
      write(
        subject: Subject,
        value?: object,
        { reinstates = false, isOldRelease = false, notes = {} as object, batch = "" } = {},
      ) {
        const policy = policyFrom(site.records);
        elapsedMs += 1_000;
        const signer = {
          ...by(alice.operator, network.now + elapsedMs + site.skewMs),
          after: policy.changedAt(subject),
          batch,
        };
        const basis = isOldRelease ? undefined : policy.basisFor(subject, value, reinstates);
        const targets = [
          ...(value === undefined ? [subject] : []),
          ...policy.keysEndedBy(subject, value).map(keyTarget),
        ];
        const removals = targets.map((target) =>
          signPolicy(signer, removalSubject(target, peer.identity.peerId), undefined),
        );
        const records = [signPolicy(signer, subject, value, notes, basis), ...(isOldRelease ? [] : removals)];
        site.records.push(...(records as LiveRecord[]));
      },
    };
    return site;
  }

  const hq = siteAt(alice);
  const branch = siteAt(bob);
  const heal = () => {
    hq.records = [...new Set([...hq.records, ...branch.records])];
    branch.records = hq.records.toReversed();
    expect(policyFrom(branch.records).conflicts).toEqual(policyFrom(hq.records).conflicts);
    return policyFrom(hq.records);
  };
  const laptop = (key: number, groups: string[] = []) => ({
    peer_id: alice.identity.peerId,
    public_key: keyOf(key),
    address: "10.213.0.1",
    groups,
  });
  return { network, alice, bob, hq, branch, heal, laptop, policyFrom };
}

const keysIn = (policy: Policy) => policy.devices.map(({ public_key }) => public_key);

describe("a deletion", () => {
  it.each(["rule:x", "network:x", "device:x", "approval:x"] as const)(
    "of %s wins over an unaware edit, whatever the clocks show",
    (subject) => {
      for (const skewMs of [-MINUTE_MS, 0, MINUTE_MS]) {
        const { hq, branch, heal } = sites();
        hq.write(subject, { edit: 0 });
        heal();
        branch.skewMs = skewMs;
        hq.write(subject);
        branch.write(subject, { edit: 1 });
        branch.write(subject, { edit: 2 });
        expect(heal().recordOf(subject)?.body).toEqual({ deleted: true });
        expect(heal().conflicts).toMatchObject([{ subject, discarded: [{ value: { edit: 2 } }] }]);

        branch.write(subject, { edit: 3 });
        expect(heal().recordOf(subject)?.body).toEqual({ value: { edit: 3 } });
        expect(heal().conflicts).toEqual([]);
      }
    },
  );

  it("is not undone by an operator who has only seen another deletion", () => {
    const { hq, branch, heal, laptop } = sites();
    hq.write("device:x", laptop(1));
    heal();
    hq.write("device:x");
    branch.write("device:x");
    branch.write("device:y", laptop(1), { reinstates: true });
    expect(keysIn(heal())).toEqual([]);
  });

  it("agrees with a model in which every write remembers all that its site had seen", async () => {
    const step = fc.tuple(fc.constantFrom("edit", "edit", "delete", "heal"), fc.constantFrom("hq", "branch"));
    const world = sites();
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 12 }), fc.constantFrom(-MINUTE_MS, MINUTE_MS), (steps, skewMs) => {
        world.hq.records = [];
        world.branch.records = [];
        world.branch.skewMs = skewMs;
        const writes: { port: number | undefined; seen: unknown[] }[] = [];
        let known: Record<"hq" | "branch", unknown[]> = { hq: [], branch: [] };
        for (const [action, site] of steps) {
          if (action === "heal") {
            world.heal();
            known = { hq: [...writes], branch: [...writes] };
            continue;
          }
          const write = { port: action === "edit" ? writes.length + 1 : undefined, seen: [...known[site]] };
          world[site].write("rule:x", write.port === undefined ? undefined : rule(write.port));
          writes.push(write);
          known[site].push(write);
        }
        const heads = writes.filter(
          (write) => write.port !== undefined && !writes.some(({ seen }) => seen.includes(write)),
        );
        const aware = heads.filter(({ seen }) =>
          writes.every((write) => write.port !== undefined || seen.includes(write)),
        );
        const portsOf = (some: typeof writes) => some.map(({ port }) => `tcp/${port}`);
        const { rules, conflicts } = world.heal();
        const inForce = rules.flatMap(({ ports }) => ports);
        const discarded = conflicts.flatMap((conflict) => conflict.discarded.flatMap(({ value }) => value?.ports));
        expect(inForce).toHaveLength(Math.min(1, aware.length));
        expect(portsOf(aware)).toEqual(expect.arrayContaining(inForce));
        expect([...inForce, ...discarded].sort()).toEqual(portsOf(heads).sort());
      }),
      { seed: 1, numRuns: 150 },
    );
  });
});

describe("concurrent edits of a rule", () => {
  const base = { from: ["a", "b"], to: ["hq"], ports: ["tcp/22", "tcp/80"] };
  const expiry = { expires_at: "2090-01-01T00:00:00.000Z" };

  it.each([
    [{ ports: ["tcp/80"] }, expiry, { ports: ["tcp/80"], ...expiry }, 0],
    [{ from: ["a"] }, { from: ["a", "b", "c"] }, { from: ["a", "c"] }, 0],
    [{ except: ["x"] }, { except: ["y"] }, { except: ["y", "x"] }, 0],
    [{ ports: ["tcp/443"] }, { ports: ["tcp/22", "tcp/8080"] }, { ports: ["tcp/8080"] }, 1],
    [{ ports: ["tcp/22"] }, { ports: ["tcp/80"] }, undefined, 1],
    [{ ports: ["tcp/80"] }, { ports: ["tcp/20-90", "udp/53"] }, { ports: ["tcp/80", "udp/53"] }, 1],
    [{ ports: ["tcp/80"] }, { ports: undefined }, { ports: ["tcp/80"] }, 1],
    [{ to: ["10.1.0.10/32"] }, { to: ["10.1.0.0/25"] }, { to: ["10.1.0.10/32"] }, 1],
    [{ from: ["a"] }, { from: ["a", "renamed-b"] }, { from: ["a"] }, 1],
    [expiry, { expires_at: "2091-01-01T00:00:00.000Z" }, expiry, 1],
  ])("%j and then %j give %j, with %i conflicts", (earlier, later, merged, conflictCount) => {
    const { hq, branch, heal } = sites();
    hq.write("rule:x", base);
    heal();
    hq.write("rule:x", { ...base, ...earlier });
    branch.write("rule:x", JSON.parse(JSON.stringify({ ...base, ...later })));
    const { rules, conflicts } = heal();
    expect(rules).toMatchObject(merged ? [{ ...base, ...merged }] : []);
    expect(conflicts).toHaveLength(conflictCount);
  });

  it("are merged again if both sites edit the result", () => {
    const { hq, branch, heal } = sites();
    hq.write("rule:x", base);
    heal();
    hq.write("rule:x", { ...base, from: ["a"] });
    branch.write("rule:x", { ...base, ...expiry });
    heal();
    hq.write("rule:x", { ...base, from: ["a"] });
    branch.write("rule:x", { ...base, from: ["a"], ...expiry, ports: ["tcp/80"] });
    expect(heal().rules.map(({ from, ports, expires_at }) => [from, ports, expires_at])).toEqual([
      [["a"], ["tcp/80"], undefined],
    ]);
  });
});

describe("a revoked key", () => {
  it("works under no name until a record reinstates it, and then survives edits", () => {
    const { hq, heal, laptop } = sites();
    hq.write("device:x", laptop(1));
    hq.write("device:x");
    hq.write("device:x", laptop(1));
    hq.write("device:y", laptop(1));
    hq.write("device:z", laptop(1), { isOldRelease: true });
    expect(keysIn(heal())).toEqual([]);
    expect([...heal().revokedKeys.keys()]).toEqual([keyOf(1)]);

    hq.write("device:x", laptop(1), { reinstates: true });
    hq.write("device:x", laptop(1, ["staff"]));
    hq.write("device:y");
    expect(heal().devices).toMatchObject([{ name: "x", groups: ["staff"] }]);
    expect(heal().revokedKeys.size).toBe(0);
  });

  it.each([
    { oldRekey: false, oldEdit: false },
    { oldRekey: false, oldEdit: true },
    { oldRekey: true, oldEdit: false },
  ])("does not displace the new key through a later edit: %o", ({ oldRekey, oldEdit }) => {
    const { hq, branch, heal, laptop } = sites();
    hq.write("device:x", laptop(1));
    heal();
    hq.write("device:x", laptop(2), { isOldRelease: oldRekey });
    branch.write("device:x", laptop(1, ["staff"]), { isOldRelease: oldEdit });
    expect(keysIn(heal())).toEqual([keyOf(2)]);
    // Only edits with a basis can be merged.
    expect(heal().conflicts).toHaveLength(oldRekey || oldEdit ? 1 : 0);
  });

  it("includes the key of a discarded version, also after the conflict has ended", () => {
    const { hq, branch, heal, laptop } = sites();
    hq.write("device:x", laptop(1));
    heal();
    hq.write("device:x", laptop(2));
    branch.write("device:x", laptop(3));
    expect(heal().revokedKeys.has(keyOf(2))).toBe(true);
    hq.write("device:x", laptop(3));
    expect(heal().conflicts).toEqual([]);
    expect([...heal().revokedKeys.keys()].sort()).toEqual([keyOf(1), keyOf(2)]);
  });

  it("stays revoked, and merged edits stay in force, after replaced records are erased", () => {
    const { network, alice, bob, hq, branch, heal, laptop } = sites();
    hq.write("device:x", laptop(1));
    hq.write("rule:x", rule(1));
    heal();
    hq.write("device:x", laptop(2));
    hq.write("rule:x");
    branch.write("device:x", laptop(1, ["staff"]));
    branch.write("rule:x", rule(2));
    heal();
    expect(network.feed(alice, { type: "decide", records: hq.records }).rejection).toBeUndefined();
    for (let hours = 0; hours < 40 * 24; hours += 6) {
      network.now += DAY_MS / 4;
      for (const peer of [alice, bob]) network.feed(peer, { type: "wake" });
    }
    network.advance(2 * HOUR_MS);
    for (const { node } of [alice, bob]) {
      expect(node.registry.live("policy")).toHaveLength(hq.records.length - 1);
      expect(new Policy(node).devices).toMatchObject([{ groups: ["staff"] }]);
      expect(keysIn(new Policy(node))).toEqual([keyOf(2)]);
      expect(new Policy(node).rules).toEqual([]);
    }
  });
});

it("records of 0.4 alone give the result of 0.4: the latest record of each subject", async () => {
  const { hq, laptop, policyFrom } = sites();
  const step = fc.tuple(fc.constantFrom("x", "y"), fc.nat(2));
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 8 }), (steps) => {
      hq.records = [];
      for (const [name, key] of steps)
        hq.write(`device:${name}`, key === 0 ? undefined : laptop(key), { isOldRelease: true });
      const latest = [...new Map(steps)].flatMap(([name, key]) => (key === 0 ? [] : `${name} ${keyOf(key)}`));
      const { devices, conflicts } = policyFrom(hq.records);
      expect(devices.map(({ name, public_key }) => `${name} ${public_key}`).sort()).toEqual(latest.sort());
      expect(conflicts).toEqual([]);
    }),
    { seed: 1, numRuns: 60 },
  );
});

describe("the settings of a device's file", () => {
  const settings = { routes: ["10.0.0.0/8"], dns: [], search_domains: ["corp.example"], mtu: 1400 };

  it("stay out of the signed value, which 0.4 peers would otherwise discard", () => {
    const { hq, heal, laptop } = sites();
    const { value, notes } = signedPartsOfDevice({ ...laptop(1), ...settings });
    expect(JSON.parse(JSON.stringify(value))).toEqual(laptop(1));
    hq.write("device:x", value, { notes });
    expect(heal().devices).toMatchObject([settings]);
  });

  it("are merged with a concurrent edit of the value", () => {
    const { hq, branch, heal, laptop } = sites();
    hq.write("device:x", laptop(1));
    heal();
    hq.write("device:x", laptop(1), { notes: { file: { mtu: 1400 } } });
    branch.write("device:x", laptop(1, ["staff"]));
    const { devices, conflicts } = heal();
    expect(devices.map(({ groups, mtu }) => [groups, mtu])).toEqual([[["staff"], 1400]]);
    expect(conflicts).toEqual([]);
  });

  it("cannot replace a field of the value, and malformed ones leave the device in force", () => {
    const { hq, heal, laptop } = sites();
    hq.write("device:x", laptop(1), { notes: { file: { network: "10.9.0.0/24", mtu: 1400 } } });
    expect(heal().devices.map(({ network, mtu }) => [network, mtu])).toEqual([[undefined, 1400]]);
    hq.write("device:x", laptop(1), { notes: { file: { routes: ["10.0.0.0/8\nPostUp = true"] } } });
    expect(heal().devices.map(({ routes }) => routes)).toEqual([undefined]);
  });
});

describe("the record of an issued file", () => {
  const file = (key: number, mtu: number) => ({
    public_key: keyOf(key),
    address: "10.213.0.1",
    gateway_key: keyOf(9),
    endpoint: "203.0.113.1:51830",
    routes: [],
    dns: [],
    search_domains: [],
    mtu,
  });
  const withoutBasis = { isOldRelease: true };

  it("counts only for its own key, and neither conflicts with a new key nor undoes it", () => {
    const { hq, branch, heal, laptop } = sites();
    hq.write("device:x", laptop(1));
    heal();
    hq.write("device:x", laptop(2));
    hq.write("issued:x", file(2, 1300), withoutBasis);
    branch.write("issued:x", file(1, 1400), withoutBasis);
    const policy = heal();
    expect(keysIn(policy)).toEqual([keyOf(2)]);
    expect([...policy.revokedKeys.keys()]).toEqual([keyOf(1)]);
    expect(policy.issuedFileOf({ name: "x", public_key: keyOf(2) })?.mtu).toBe(1300);
    expect(policy.issuedFileOf({ name: "x", public_key: keyOf(3) })).toBeUndefined();
    expect(policy.conflicts).toEqual([]);
  });
});

describe("a suspension", () => {
  const suspension = `suspension:${keyOf(1)}` as const;
  const expiriesIn = ({ devices }: Policy) => devices.map(({ expires_at }) => expires_at);

  it.each([-MINUTE_MS, MINUTE_MS])("wins over an edit and a resumption that have not seen it (skew %d)", (skewMs) => {
    const { hq, branch, heal, laptop } = sites();
    hq.write("device:anna", laptop(1));
    heal();
    branch.skewMs = skewMs;
    hq.write(suspension, {});
    branch.write(suspension, {});
    branch.write(suspension, { resumed: true });
    branch.write("device:anna", laptop(1, ["staff"]), { batch: "00000001 devices resume", notes: { resumes: true } });
    expect(expiriesIn(heal())).toEqual([SUSPENDED_EXPIRY]);
    branch.write(suspension, { resumed: true });
    expect(expiriesIn(heal())).toEqual([undefined]);
  });

  it("ends with a 0.6 CLI's resumption, but not with its other edits", () => {
    const { hq, heal, laptop } = sites();
    hq.write(suspension, {});
    hq.write("device:anna", laptop(1), { batch: "00000001 devices update" });
    expect(expiriesIn(heal())).toEqual([SUSPENDED_EXPIRY]);
    hq.write("device:anna", laptop(1), { batch: "00000002 devices resume" });
    expect(expiriesIn(heal())).toEqual([undefined]);
    hq.write(suspension, {});
    expect(expiriesIn(heal())).toEqual([SUSPENDED_EXPIRY]);
  });
});
