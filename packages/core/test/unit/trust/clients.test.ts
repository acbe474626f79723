import { by, foundingOf, NOW, operatorOf, recordOf } from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import { DAY_MS, HOUR_MS, MINUTE_MS, rfc3339FromMs } from "../../../src/base/time.ts";
import { base64urlFromBytes } from "../../../src/encoding/base64url.ts";
import { recordKey, type SignedRecord } from "../../../src/registry/record.ts";
import type { AuthorityInput } from "../../../src/trust/authority.ts";
import type { Scope } from "../../../src/trust/scope.ts";
import { createClient, revoke, rotateKey } from "../../../src/trust/sign-decision.ts";
import { authorityOf } from "../../support/authority.ts";

const founder = operatorOf("founder");
const ann = operatorOf("ann");
const ben = operatorOf("ben");
const cem = operatorOf("cem");
const founding = foundingOf(founder);
const START = NOW - 10 * HOUR_MS;
/** Returns the decision by which `maker` creates a client, `minute` minutes after the start. */
const made = (maker: typeof ann, key: typeof ann, minute: number, ...scopes: readonly Scope[]) =>
  createClient(by(maker, START + minute * MINUTE_MS), key, scopes.length === 0 ? ["admin"] : scopes);
const clientsOf = (records: readonly SignedRecord[], input?: Partial<Pick<AuthorityInput, "license">>) =>
  authorityOf(founder, [...founding, ...records], input).clients;
const idsOf = (records: readonly SignedRecord[]) => [...clientsOf(records).all()].map(({ clientId }) => clientId);

describe("the tree of clients", () => {
  it("begins with the founder, and contains every client that another one created", () => {
    expect(idsOf([])).toEqual([founder.clientId]);
    const records = [made(founder, ann, 1), made(ann, ben, 2), made(ben, cem, 3)];
    expect(idsOf(records)).toEqual([founder, ann, ben, cem].map(({ clientId }) => clientId));
    expect(idsOf(records.slice(1))).toEqual([founder.clientId]);
  });
  it("is empty without the credential that the founder signed itself", () => {
    expect([...authorityOf(founder, [made(founder, ann, 1)]).clients.all()]).toEqual([]);
    const byAnother = createClient(by(ann), founder, ["admin"]);
    expect([...authorityOf(founder, [byAnother]).clients.all()]).toEqual([]);
  });
  it("tells which client stands above which", () => {
    const clients = clientsOf([made(founder, ann, 1), made(ann, ben, 2), made(founder, cem, 3)]);
    const isAbove = (above: typeof ann, below: typeof ann) => {
      const client = clients.get(below.clientId);
      return client !== undefined && clients.isAbove(above.clientId, client);
    };
    expect([isAbove(founder, ben), isAbove(ann, ben), isAbove(ben, ann)]).toEqual([true, true, false]);
    expect([isAbove(cem, ben), isAbove(ben, ben)]).toEqual([false, false]);
  });
  it("contains a client once if two created it: the one nearer to the founder stands above it", () => {
    const records = [made(founder, ann, 1), made(ann, ben, 2), made(founder, cem, 3), made(ben, cem, 1)];
    expect(clientsOf(records).get(cem.clientId)?.madeBy).toBe(founder.clientId);
    expect(clientsOf(records.toReversed()).get(cem.clientId)?.madeBy).toBe(founder.clientId);
  });
});

describe("a client's scopes", () => {
  it("are no more than those of the client that created it", () => {
    const narrow = made(founder, ann, 1, "credentials.write", "services.read");
    expect(clientsOf([narrow, made(ann, ben, 2, "services.read")]).get(ben.clientId)?.scopes).toEqual([
      "services.read",
    ]);
    for (const scope of ["admin", "services.write", "peers.write"] as const)
      expect(clientsOf([narrow, made(ann, ben, 2, scope)]).get(ben.clientId), scope).toBeUndefined();
  });
  it("allow it to create clients if they include credentials.write", () => {
    const isMade = (scope: Scope) =>
      clientsOf([made(founder, ann, 1, scope, "peers.read"), made(ann, ben, 2, "peers.read")]).get(ben.clientId);
    expect(isMade("credentials.write")).toBeDefined();
    expect(isMade("credentials.read")).toBeUndefined();
    expect(isMade("peers.write")).toBeUndefined();
  });
});

describe("the consent of a new key", () => {
  const credential = made(founder, ann, 1);
  const body = "body" in credential ? credential.body : {};

  it("is missing if another key signed it: the client is not created", () => {
    const { consent } = (made(founder, ben, 1) as typeof credential & { body: { consent: string } }).body;
    const claimed = recordOf(founder, "credential", ann.clientId, { body: { ...body, consent } });
    expect(clientsOf([claimed]).get(ann.clientId)).toBeUndefined();
    expect(clientsOf([credential]).get(ann.clientId)).toBeDefined();
  });
  it("names one decider: another client cannot claim the key with it", () => {
    const stolen = recordOf(ben, "credential", ann.clientId, { body });
    const records = [made(founder, ben, 1), stolen];
    expect(clientsOf(records).get(ann.clientId)).toBeUndefined();
  });
  it("must be signed by the key that the id commits to", () => {
    const other = { ...ann, publicKey: ben.publicKey, secretKey: ben.secretKey };
    expect(clientsOf([made(founder, other, 1)]).get(ann.clientId)).toBeUndefined();
  });
  it("is needed for a rotation as well", () => {
    const key = operatorOf("ann's second", ann.clientId);
    const rotation = rotateKey(by(ann), key, [ann.keyId]);
    const shown = "body" in rotation ? rotation.body : {};
    const forged = recordOf(ann, "rotation", key.keyId, { body: { ...shown, consent: "A".repeat(86) } });
    expect(clientsOf([credential, forged]).key(key.keyId)).toBeUndefined();
    expect(clientsOf([credential, forged]).key(ann.keyId)?.opensUntil).toBe(Number.POSITIVE_INFINITY);
    expect(clientsOf([credential, rotation]).key(key.keyId)?.clientId).toBe(ann.clientId);
  });
});

describe("a rotation", () => {
  const at = START + HOUR_MS;
  const second = operatorOf("second", ann.clientId);
  const third = operatorOf("third", ann.clientId);
  const credential = made(founder, ann, 1);
  const opening = (records: readonly SignedRecord[], now: number) =>
    (clientsOf(records).get(ann.clientId)?.keys ?? [])
      .filter(({ opensUntil }) => opensUntil > now)
      .map(({ keyId }) => keyId);

  it("with grace lets the replaced key open the API and decide for that long", () => {
    const records = [credential, rotateKey(by(ann, at), second, [ann.keyId], DAY_MS)];
    expect(opening(records, at + DAY_MS - 1)).toEqual([ann.keyId, second.keyId]);
    expect(opening(records, at + DAY_MS)).toEqual([second.keyId]);
    const later = (ms: number) => createClient(by(ann, at + ms), ben, ["admin"]);
    expect(clientsOf([...records, later(DAY_MS)]).get(ben.clientId)).toBeDefined();
    expect(clientsOf([...records, later(DAY_MS + 1)]).get(ben.clientId)).toBeUndefined();
  });
  it("without grace ends the replaced key at once, and its earlier decisions stay", () => {
    const records = [credential, made(ann, ben, 30), rotateKey(by(ann, at), second, [ann.keyId], 0)];
    expect(opening(records, at)).toEqual([second.keyId]);
    expect(clientsOf(records).get(ben.clientId)).toBeDefined();
    expect(clientsOf([...records, made(ann, cem, 61)]).get(cem.clientId)).toBeUndefined();
    expect(clientsOf([...records, made(second, cem, 61)]).get(cem.clientId)?.madeBy).toBe(ann.clientId);
  });
  it.each([
    ["at one instant, without grace", 0, 0],
    ["a minute apart, with grace", MINUTE_MS, DAY_MS],
  ])("concurrent with another one, %s: both new keys work", (_, apartMs, graceMs) => {
    const records = [
      credential,
      rotateKey(by(ann, at), second, [ann.keyId], graceMs),
      rotateKey(by(ann, at + apartMs), third, [ann.keyId], graceMs),
    ];
    const expected = [second.keyId, third.keyId].sort();
    expect(opening(records, at + 2 * DAY_MS).sort()).toEqual(expected);
    expect(opening(records.toReversed(), at + 2 * DAY_MS).sort()).toEqual(expected);
  });
  it("by a key that was replaced without grace does not count", () => {
    const records = [
      credential,
      rotateKey(by(ann, at), second, [ann.keyId], 0),
      rotateKey(by(ann, at + 1), third, [ann.keyId, second.keyId], 0),
    ];
    expect(opening(records, at + 1)).toEqual([second.keyId]);
  });
  it("may be signed by the client itself and by clients above it", () => {
    const others = [credential, made(founder, ben, 2), made(ann, cem, 3)];
    const isRotatedBy = (decider: typeof ann) =>
      clientsOf([...others, rotateKey(by(decider, at), second, [ann.keyId], 0)]).key(second.keyId) !== undefined;
    expect([ann, founder, ben, cem].map(isRotatedBy)).toEqual([true, true, false, false]);
  });
});

describe("a revocation of a client", () => {
  const tree = [made(founder, ann, 1), made(ann, ben, 2), made(founder, cem, 3)];
  const at = START + HOUR_MS;
  const isEndedBy = (decider: typeof ann, revoked: typeof ann) =>
    clientsOf([...tree, revoke(by(decider, at), revoked.clientId, "lost")]).get(revoked.clientId)?.ended !== undefined;

  it("counts only from above: not from a sibling or from below, nor by the client itself", () => {
    expect([isEndedBy(founder, ben), isEndedBy(ann, ben)]).toEqual([true, true]);
    expect([isEndedBy(cem, ben), isEndedBy(cem, ann), isEndedBy(ben, ann), isEndedBy(ben, ben)]).toEqual([
      false,
      false,
      false,
      false,
    ]);
    expect(isEndedBy(ann, founder)).toBe(false);
  });
  it("ends every key of the client, and names its signer, time and reason", () => {
    const second = operatorOf("second", ann.clientId);
    const rotation = rotateKey(by(ann, START + 30 * MINUTE_MS), second, [ann.keyId], DAY_MS);
    const clients = clientsOf([...tree, rotation, revoke(by(founder, at), ann.clientId, "laptop lost")]);
    expect(clients.get(ann.clientId)?.ended).toEqual({ by: founder.clientId, at, reason: "laptop lost" });
    expect(clients.get(ann.clientId)?.keys.map(({ opensUntil }) => opensUntil)).toEqual([0, 0]);
  });
  it("leaves the clients that it created before the revocation", () => {
    const revocation = revoke(by(founder, at), ann.clientId, "left the company");
    expect(clientsOf([...tree, revocation]).get(ben.clientId)).toMatchObject({
      madeBy: ann.clientId,
      ended: undefined,
    });
    const late = createClient(by(ann, at + 1), operatorOf("late"), ["admin"]);
    expect(clientsOf([...tree, revocation, late]).get(operatorOf("late").clientId)).toBeUndefined();
  });
  it("with decisions_until leaves the client's decisions up to then", () => {
    const early = [made(ann, ben, 10), made(ann, cem, 20)];
    const revocation = revoke(by(founder, at), ann.clientId, "key stolen", START + 15 * MINUTE_MS);
    const clients = clientsOf([made(founder, ann, 1), ...early, revocation]);
    expect([clients.get(ben.clientId), clients.get(cem.clientId)]).toEqual([expect.anything(), undefined]);
  });
  it("by the same key can choose an earlier instant if the theft turns out to be older", () => {
    const early = [made(ann, ben, 10), made(ann, cem, 20)];
    const first = revoke(by(founder, at), ann.clientId, "key stolen");
    const second = revoke(by(founder, at + HOUR_MS), ann.clientId, "key stolen", START + 15 * MINUTE_MS);
    const third = revoke(by(founder, at + 2 * HOUR_MS), ann.clientId, "key stolen", START + 5 * MINUTE_MS);
    expect(new Set([first, second, third].map(recordKey)).size).toBe(3);
    const clients = clientsOf([made(founder, ann, 1), ...early, first, second]);
    expect([clients.get(ben.clientId), clients.get(cem.clientId)]).toEqual([expect.anything(), undefined]);
    expect(clientsOf([made(founder, ann, 1), ...early, first, second, third]).get(ben.clientId)).toBeUndefined();
  });
  it("ends the client's own rotations from then on, whichever of its keys signed them", () => {
    const second = operatorOf("second", ann.clientId);
    const third = operatorOf("third", ann.clientId);
    const rotations = [
      rotateKey(by(ann, START + 10 * MINUTE_MS), second, [ann.keyId], 0),
      rotateKey(by(second, START + 20 * MINUTE_MS), third, [second.keyId], 0),
    ];
    const keysUntil = (minute: number) => {
      const revocation = revoke(by(founder, at), ann.clientId, "stolen", START + minute * MINUTE_MS);
      return clientsOf([...tree, ...rotations, revocation])
        .get(ann.clientId)
        ?.keys.map(({ keyId }) => keyId);
    };
    expect([keysUntil(5), keysUntil(15), keysUntil(25)]).toEqual([
      [ann.keyId],
      [ann.keyId, second.keyId],
      [ann.keyId, second.keyId, third.keyId],
    ]);
  });
  it("by a client that was revoked before does not count", () => {
    const byAnn = revoke(by(ann, at), ben.clientId, "an intruder's");
    const undone = revoke(by(founder, at + HOUR_MS), ann.clientId, "intruder", at - 1);
    expect(clientsOf([...tree, byAnn]).get(ben.clientId)?.ended).toBeDefined();
    expect(clientsOf([...tree, byAnn, undone]).get(ben.clientId)?.ended).toBeUndefined();
  });
});

describe("the license", () => {
  const tree = [made(founder, ann, 1), made(ann, ben, 2)];

  it("ends any client, and all its decisions if it names no instant", () => {
    const clients = clientsOf(tree, { license: { ends: [{ id: ann.clientId }] } });
    expect(clients.get(ann.clientId)?.ended?.by).toBe("license");
    expect(clients.get(ben.clientId)).toBeUndefined();
    const until = rfc3339FromMs(START + 2 * MINUTE_MS);
    const later = clientsOf(tree, { license: { ends: [{ id: ann.clientId, decisions_until: until }] } });
    expect(later.get(ben.clientId)).toBeDefined();
  });
  it("puts its operator above the founder", () => {
    const support = operatorOf("support");
    const operator = { client_id: support.clientId, public_key: base64urlFromBytes(support.publicKey) };
    const revocation = revoke(by(support), founder.clientId, "stolen", NOW - 2 * HOUR_MS);
    expect(clientsOf([revocation]).get(founder.clientId)?.ended).toBeUndefined();
    const clients = clientsOf([revocation], { license: { operator } });
    expect(clients.get(founder.clientId)).toMatchObject({
      madeBy: support.clientId,
      ended: { by: support.clientId },
    });
    expect(clients.get(support.clientId)).toMatchObject({ scopes: ["admin"], madeBy: undefined });
  });
});
