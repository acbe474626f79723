import type { OldPeer } from "@arctic/client";
import { expect, test } from "vitest";
import { surveyCluster } from "../../src/stored/upgrade-survey.ts";

/**
 * Each report lists peers by letter, and a capital letter marks a revoked peer. A peer without a report does not
 * answer.
 */
async function survey(configured: string, reports: Readonly<Record<string, string>>) {
  const peerOf = (letter: string): OldPeer => {
    const name = letter.toLowerCase();
    const ended = name === letter ? undefined : "revoked";
    return { peer_id: `peer_${name}`, name, addresses: [`${name}:1`], tls_fingerprint: name, ended };
  };
  const known = [...configured].map((name) => ({
    peer_id: `peer_${name}`,
    name,
    endpoints: [],
    tls_fingerprint: name,
  }));
  const { members, ended } = await surveyCluster(known, async ({ name }) => {
    const report = reports[name];
    if (report === undefined) throw new Error("no answer");
    return { peers: [...report].map(peerOf) };
  });
  return [members, ended].map((peers) => peers.map(({ name }) => name).join(""));
}

test.each([
  ["follows members that name further members", "a", { a: "ab", b: "abc", c: "abcD" }, ["abc", "d"]],
  ["takes a revocation that only a late member knows", "ab", { a: "abc", b: "ab", c: "aBc" }, ["ac", "b"]],
  ["ignores the members and revocations of a revoked peer", "abc", { a: "aBc", b: "Abcx", c: "aBc" }, ["ac", "b"]],
  ["keeps the configured peers if none answers", "ab", {}, ["ab", ""]],
])("the survey %s", async (_, configured, reports, expected) => {
  expect(await survey(configured, reports)).toEqual(expected);
});

test("the survey stops if two peers have revoked each other", async () => {
  await expect(survey("ab", { a: "aB", b: "Ab" })).rejects.toThrow("Nothing was changed");
});
