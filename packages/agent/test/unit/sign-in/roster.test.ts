import type { JsonObject } from "@arctic/core";
import { personIdOf } from "@arctic/core/internal";
import { newIdentity, recordOf } from "@arctic/testkit/agents/records.ts";
import { expect, it } from "vitest";
import { type Entry, layOut, rosterFrom } from "../../../src/sign-in/people/roster.ts";

const ISSUER = "https://example.com";

function entryOf(index: number, file: JsonObject = { endpoint: "vpn.example.com:51841" }): Entry {
  const public_key = Buffer.alloc(32, index).toString("base64url");
  const device = { label: "laptop", public_key, address: "10.99.0.1", enrolled_at: 1, file };
  return {
    id: personIdOf(ISSUER, `${index}`),
    name: `Zoë ${index}`,
    groups: ["staff"],
    until: undefined,
    devices: [device],
  };
}

function gatewayWith(entries: readonly Entry[]) {
  const bodies = new Map<string, JsonObject>();
  const roster = (issuer = ISSUER) =>
    rosterFrom(
      [...bodies].map(([id, body]) => ({ id, body })),
      issuer,
    );
  /** Returns the ids of the written records. */
  const put = (changed: readonly Entry[]): string[] | undefined => {
    const written = layOut(roster(), new Map(changed.map((entry) => [entry.id, entry])), { issuer: ISSUER });
    for (const [id, body] of written ?? []) bodies.set(id, body);
    return written?.map(([id]) => id);
  };
  put(entries);
  return { bodies, roster, put };
}

const people = Array.from({ length: 70 }, (_, index) => entryOf(index));

it("fills records one by one, shares files, and leaves room for the end of every lease", () => {
  const { bodies, roster, put } = gatewayWith(people);
  expect([...roster().entryById.values()]).toEqual(people);
  expect([...bodies.values()].map(({ files }) => files)).toEqual(Array(3).fill([people[0]?.devices[0]?.file]));
  const { idsByRecord } = roster();
  put(people.map((entry) => ({ ...entry, until: 2 ** 32 })));
  expect(roster().idsByRecord).toEqual(idsByRecord);
  const signed = recordOf(newIdentity(), "app.enrolments", "0", bodies.get("0") ?? {});
  expect(Buffer.byteLength(JSON.stringify(signed))).toBeLessThan(8_192);
});

it("moves a person who outgrows a record, and writes the new record first", () => {
  const { roster, put } = gatewayWith(people);
  expect(put([entryOf(0, { routes: "x".repeat(1_000) })])).toEqual(["2", "0"]);
  expect(roster().entryById.size).toBe(people.length);
  expect(roster().outdated).toEqual([]);
});

it("refuses a person who fits into no record", () => {
  expect(gatewayWith([]).put([entryOf(0, { routes: "x".repeat(8_000) })])).toBeUndefined();
});

it("empties the records of an interrupted move, and of another issuer", () => {
  const { bodies, roster } = gatewayWith([entryOf(0)]);
  expect(layOut(roster("https://other.example"), new Map(), { issuer: "https://other.example" })).toEqual([["0", {}]]);
  bodies.set("1", bodies.get("0") ?? {});
  expect(layOut(roster(), new Map(), { issuer: ISSUER })).toEqual([["1", {}]]);
});
