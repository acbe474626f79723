import { agoText, bytesText } from "@arctic/client/portable";
import { peerId, samplePeer } from "@arctic/testkit/cli/samples.ts";
import { expect, test } from "vitest";
import { peersTable } from "../../src/view/peers.ts";
import { fields, table } from "../../src/view/table.ts";

const columns = [
  { head: "name", cell: (row: { name: string; count: number }) => row.name },
  { head: "count", cell: (row: { name: string; count: number }) => String(row.count), align: "right" as const },
];

test("columns are as wide as their widest cell", () => {
  const rows = [
    { name: "alpha", count: 7 },
    { name: "b", count: 1234567 },
  ];
  expect(table(columns, rows)).toBe("NAME     COUNT\nalpha        7\nb      1234567");
});

test("wide characters keep the columns straight", () => {
  const rows = [
    { name: "東京", count: 1 },
    { name: "abcd", count: 2 },
  ];
  expect(table(columns, rows)).toBe("NAME  COUNT\n東京      1\nabcd      2");
});

test("a name from another host cannot move the cursor", () => {
  expect(table(columns, [{ name: "a\u001b[2Jb\nc", count: 1 }])).toBe("NAME      COUNT\na\u{fffd}[2Jb c      1");
});

test("fields without a value are left out", () => {
  expect(
    fields([
      ["id", "x"],
      ["gone", undefined],
      ["empty", ""],
      ["longer", "y"],
    ]),
  ).toBe("id      x\nlonger  y");
});

test("the list of peers says how traffic reaches each of them", () => {
  const peers = [
    samplePeer("alpha", { is_relay: true, path: "direct" }),
    samplePeer("beta", { path: "relayed", relay_id: peerId("a"), udp_over_tcp: true }),
    samplePeer("gamma", { has_dataplane: false }),
  ];
  const rows = peersTable(peers, 0).split("\n").slice(1);
  expect(rows.map((row) => row.split(/ {2,}/)[4])).toEqual(["direct", "via alpha, UDP over TCP", "no data plane"]);
});

test("the list of peers calls a peer down only if no member reaches it, as the status does", () => {
  const peers = [
    samplePeer("beta", { state: "unreachable", is_down: true }),
    samplePeer("gamma", { state: "unreachable" }),
  ];
  const rows = peersTable(peers, 0).split("\n").slice(1);
  expect(rows.map((row) => row.split(/ {2,}/)[1])).toEqual(["down", "unreachable"]);
});

test("ages and sizes are short", () => {
  const now = Date.parse("2026-01-02T00:00:00Z");
  expect(agoText("2026-01-01T23:59:48Z", now)).toBe("12 s ago");
  expect(agoText("2026-01-02T00:00:05Z", now)).toBe("now");
  expect(agoText(undefined, now)).toBe("-");
  expect([0, 1023, 1024, 1536, 200 * 1024 * 1024, 1023 * 1024].map(bytesText)).toEqual([
    "0 B",
    "1023 B",
    "1.00 KiB",
    "1.50 KiB",
    "200 MiB",
    "1023 KiB",
  ]);
});

test("sizes around 1000 of a unit have no exponent", () => {
  expect([999.7, 1010].map((kib) => bytesText(kib * 1024))).toEqual(["1000 KiB", "1010 KiB"]);
});
