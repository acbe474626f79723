import { operatorKeyFrom } from "@arctic/core";
import { crypto, hexFromBytes } from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import { isConsented } from "../../packages/core/src/trust/consent.ts";
import { readVectors } from "./support/files.ts";
import { outcomeOf } from "./support/rules/authority-cases.ts";
import { answeringCode, invitationCode } from "./support/rules/takeover-cases.ts";

describe("authority.json", () => {
  const { cases } = readVectors("authority.json");
  it.each(cases)("$name, in any order", ({ decisions, license, left, members, standings, clients }) => {
    for (const list of [decisions, decisions.toReversed()])
      expect(outcomeOf(list, license, left)).toEqual({ members, standings, clients });
  });
});

describe("operator-keys.json", () => {
  const { first, of_client } = readVectors("operator-keys.json");
  const shown = ({ keyId, secretKey, publicKey }: ReturnType<typeof operatorKeyFrom>) => ({
    key_id: keyId,
    seed: hexFromBytes(secretKey),
    public_key: hexFromBytes(publicKey),
  });
  it.each(first)("the secret $secret makes $key_id", ({ secret, now_ms, ...key }) => {
    expect(shown(operatorKeyFrom(crypto, secret, { now: now_ms }))).toEqual(key);
  });
  it.each(of_client)("the secret $secret gives its client $key_id", ({ secret, client_id, ...key }) => {
    expect(shown(operatorKeyFrom(crypto, secret, { clientId: client_id }))).toEqual(key);
  });
});

describe("consents.json", () => {
  const { cases } = readVectors("consents.json");
  it.each(cases)("$name: $consents", ({ record, consents }) => {
    expect(isConsented(crypto, record as never)).toBe(consents);
  });
});

describe("takeovers.json", () => {
  const { answering, invitations } = readVectors("takeovers.json");
  it.each(answering)("a dial finds $name → $code", ({ reason, theirs, code }) => {
    expect(answeringCode(reason, theirs)).toBe(code);
  });
  it.each(invitations)("a peer is invited: $name → $code", ({ invited, inviter, code }) => {
    expect(invitationCode(invited, inviter)).toBe(code);
  });
});
