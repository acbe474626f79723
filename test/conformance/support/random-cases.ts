import { createTestCrypto } from "@arctic/testkit/core/crypto.ts";
import { by, crypto, hexFromBytes, identityOf, NOW, operatorOf } from "@arctic/testkit/core/fixtures.ts";
import { DAY_MS, msFromRfc3339, rfc3339FromMs } from "../../../packages/core/src/base/time.ts";
import { bytesFromBase64url } from "../../../packages/core/src/encoding/base64url.ts";
import { canonicalJson } from "../../../packages/core/src/encoding/canonical-json.ts";
import { parseAddress, parseCidr } from "../../../packages/core/src/encoding/cidr.ts";
import { isJsonObject, type JsonValue } from "../../../packages/core/src/encoding/json.ts";
import { parseJson } from "../../../packages/core/src/encoding/parse-json.ts";
import { decodeMessage } from "../../../packages/core/src/gossip/message.ts";
import { isId } from "../../../packages/core/src/identity/id.ts";
import { kindTable } from "../../../packages/core/src/kinds/kinds.ts";
import { checkLicense } from "../../../packages/core/src/license/license.ts";
import { checkRecordShape, recordKey, type SignedRecord } from "../../../packages/core/src/registry/record.ts";
import type { Scope } from "../../../packages/core/src/trust/scope.ts";
import { admitPeer, createClient, revoke, rotateKey } from "../../../packages/core/src/trust/sign-decision.ts";
import { readVectors } from "./files.ts";
import { validate } from "./receiver.ts";
import { outcomeOf } from "./rules/authority-cases.ts";

const kinds = kindTable();

/** Random choices that depend only on the seed. */
class Dice {
  readonly #crypto: ReturnType<typeof createTestCrypto>;

  constructor(seed: string) {
    this.#crypto = createTestCrypto(`random cases ${seed}`);
  }

  below(count: number): number {
    const [a = 0, b = 0, c = 0] = this.#crypto.randomBytes(3);
    return ((a << 16) | (b << 8) | c) % count;
  }

  pick<T>(items: readonly T[]): T {
    const item = items[this.below(items.length)];
    if (item === undefined) throw new Error("nothing to pick from");
    return item;
  }

  times<T>(count: number, make: () => T): T[] {
    return Array.from({ length: count }, make);
  }
}

/** Random cases with core's results, to compare with another implementation. */
export function randomVectors(seed: string, count: number) {
  const dice = new Dice(seed);
  return {
    description: `Random cases of the seed ${seed}, with core's results.`,
    cluster: readVectors("authority.json").cluster,
    json: dice.times(count, () => jsonCase(mutated(dice, dice.pick(jsonTexts())))),
    frames: dice.times(count, () => frameCase(mutated(dice, dice.pick(frameTexts())))),
    texts: dice.times(count, () => textCase(mutated(dice, dice.pick(plainTexts())))),
    shapes: dice.times(count, () => shapeCase(mutated(dice, dice.pick(recordTexts())))),
    bodies: dice.times(count, () => bodyCase(dice)),
    licenses: dice.times(Math.ceil(count / 2), () => licenseCase(mutated(dice, dice.pick(licenseTexts())))),
    authorities: dice.times(Math.ceil(count / 4), () => authorityCase(dice)),
    validation: dice.times(Math.ceil(count / 8), () => validationCase(dice)),
  };
}

const SPICE = [
  ..."{}[]:,\"'\\/ \n\t0123456789abcdefuxzA-+.eE_!|:\u0000\u007f\u00e9\u2028\ufeff",
  "\\u0000",
  "\\ud800",
  "\\ude00",
  "\u{1f600}",
  "null",
  "true",
  "1e3",
  "-0",
  "__proto__",
  '"a":1,',
  "::",
  "Z",
];

/** Applies one to three small changes to a text. */
function mutated(dice: Dice, text: string): string {
  let chars = [...text];
  for (let left = 1 + dice.below(3); left > 0; left -= 1) {
    const at = dice.below(chars.length + 1);
    const length = dice.below(4);
    const before = chars.slice(0, at);
    const middle = chars.slice(at, at + length);
    const after = chars.slice(at + length);
    const there = dice.pick([[], [dice.pick(SPICE)], middle.toReversed(), [...middle, ...middle]]);
    chars = [...before, ...there, ...after];
  }
  return chars.join("");
}

function jsonTexts(): string[] {
  const { valid, unsignable } = readVectors("canonical-json.json");
  return [...valid, ...unsignable].map(({ json }) => json);
}

function frameTexts(): string[] {
  return readVectors("messages.json").messages.map((message) => JSON.stringify(message));
}

function recordTexts(): string[] {
  return readVectors("records.json").valid.map(({ record }) => JSON.stringify(record));
}

function plainTexts(): string[] {
  return [
    ...readVectors("times.json").valid.map(({ text }) => text),
    ...readVectors("cidrs.json").valid,
    ...readVectors("base64url.json").valid.map(({ text = "" }) => text),
    ...readVectors("ids.json").valid.map(({ id }) => id),
    "192.0.2.1",
    "2001:db8::1",
  ];
}

function jsonCase(text: string) {
  const value = valueIn(text);
  const bytes = hexFromBytes(new TextEncoder().encode(text));
  if (value === undefined) return { bytes, outcome: "refused", canonical: null };
  try {
    return { bytes, outcome: "signable", canonical: canonicalJson(value) };
  } catch {
    return { bytes, outcome: "unsignable", canonical: null };
  }
}

function valueIn(text: string): JsonValue | undefined {
  try {
    return parseJson(text);
  } catch {
    return undefined;
  }
}

function frameCase(text: string) {
  const decoded = decodeMessage(text);
  return { text, code: decoded.ok ? null : decoded.rejection.code };
}

function textCase(text: string) {
  const bytes = bytesFromBase64url(text);
  return {
    text,
    at_ms: msFromRfc3339(text) ?? null,
    is_cidr: parseCidr(text) !== undefined,
    is_address: parseAddress(text) !== undefined,
    is_peer_id: isId("peer", text),
    bytes: bytes === undefined ? null : hexFromBytes(bytes),
  };
}

function shapeCase(text: string) {
  const value = valueIn(text);
  return { text, has_shape: value !== undefined && checkRecordShape(value).ok };
}

function bodyCase(dice: Dice) {
  const { complete } = readVectors("kinds.json");
  const kind = dice.pick(Object.keys(complete));
  const text = mutated(dice, JSON.stringify(complete[kind]));
  const value = valueIn(text);
  const understood = isJsonObject(value) && kinds.get(kind)?.checkBody(value, identityOf("alice").peerId) === undefined;
  return { kind, text, understood };
}

function licenseCase(text: string) {
  const { roots } = readVectors("licenses.json");
  const checked = checkLicense(crypto, roots, valueIn(text));
  return { text, code: checked.ok ? null : checked.rejection.code };
}

function licenseTexts(): string[] {
  return readVectors("licenses.json").valid.map(({ document }) => JSON.stringify(document));
}

/** Operators that create, revoke and rotate each other at random times. */
function authorityCase(dice: Dice) {
  const operators = ["founder", "ann", "ben", "cat", "dan"].map((name) => operatorOf(name));
  const keys = [...operators, ...operators.map(({ clientId }, index) => operatorOf(`next ${index}`, clientId))];
  const peers = ["p", "q", "r"].map((name) => identityOf(name).peerId);
  const scopes = () => dice.pick<readonly Scope[]>([["admin"], ["admin"], ["peers.write"], ["credentials.write"]]);
  const decide = (): SignedRecord => {
    const decider = by(dice.pick(keys), NOW - dice.below(20) * DAY_MS);
    const until = dice.below(2) === 0 ? undefined : NOW - dice.below(20) * DAY_MS;
    return dice.pick([
      () => createClient(decider, dice.pick(operators), scopes()),
      () => createClient(decider, dice.pick(operators), scopes()),
      () => admitPeer(decider, dice.pick(peers)),
      () => revoke(decider, dice.pick(operators).clientId, "", until),
      () => revoke(decider, dice.pick(peers), ""),
      () => rotateKey(decider, dice.pick(keys.slice(5)), [dice.pick(keys).keyId], (dice.below(9) - 4) * DAY_MS),
    ])();
  };
  const [founder] = operators;
  if (founder === undefined) throw new Error("there are no operators");
  const founding = [
    createClient(by(founder), founder, ["admin"]),
    createClient(by(founder), operatorOf("ann"), ["admin"]),
  ];
  const byKey = new Map([...founding, ...dice.times(dice.below(30), decide)].map((one) => [recordKey(one), one]));
  const decisions = [...byKey.values()];
  const ended = dice.pick([...peers, ...operators.map(({ clientId }) => clientId)]);
  const license = dice.below(3) > 0 ? {} : { ends: [{ id: ended, decisions_until: rfc3339FromMs(NOW - 9 * DAY_MS) }] };
  const left = dice.below(3) > 0 ? [] : [dice.pick(peers)];
  return { license, left, decisions, ...outcomeOf(decisions, license, left) };
}

/** A frame with records from the vectors. Some records have one field replaced by that of another record. */
function validationCase(dice: Dice) {
  const { held, single, frames } = readVectors("validation.json");
  const pool = [...held, ...single.map(({ record }) => record), ...frames.flatMap(({ records }) => records)];
  const records = dice.times(1 + dice.below(8), () => {
    const record = dice.pick(pool);
    const other = dice.pick(pool);
    if (dice.below(5) > 0 || typeof record !== "object" || typeof other !== "object") return record;
    const field = dice.pick(["kind", "id", "owner", "key", "version", "signature"] as const);
    return { ...(record as SignedRecord), [field]: (other as SignedRecord)[field] };
  });
  return { records, ...validate(held, records) };
}
