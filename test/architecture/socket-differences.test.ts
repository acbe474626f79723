/** Tests the pure parts of `npm run compare -- sockets`. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { generateSequences } from "../system/sockets/generate.ts";
import { judge } from "../system/sockets/judge.ts";
import { KNOWN_DIFFERENCES } from "../system/sockets/known.ts";
import type { Accept, Connection, EndObservation, Snapshot } from "../system/sockets/observations.ts";
import { confirm, search } from "../system/sockets/search.ts";
import { CALLS, isPlayable, parseSequence, type Sequence, sequenceText } from "../system/sockets/sequence.ts";
import { shrink } from "../system/sockets/shrink.ts";

const IDLE: EndObservation = {
  is_open: true,
  written: 0,
  acknowledged: 0,
  received: 0,
  input: "open",
  output: "works",
  is_corrupt: false,
  has_sent_fin: false,
  is_backlogged: false,
  is_cut: false,
};
const ACCEPT: Accept = { position: 0, previous: "ended", is_proxied: true };
const RESET = { input: "ECONNRESET", output: "fails" } as const;
const CLOSED = { is_open: false, written: 100, acknowledged: 40, has_sent_fin: true };
const CUT = { ...CLOSED, is_cut: true };

type Ends = readonly [client: Partial<EndObservation>, server: Partial<EndObservation>];

const connection = ([client, server]: Ends = [{}, {}], rest: Partial<Connection> = {}): Connection => ({
  is_abandoned: false,
  outcome: "opens",
  accept: ACCEPT,
  client: { ...IDLE, ...client },
  server: { ...IDLE, ...server },
  ...rest,
});
const play = (...connections: Connection[]): Snapshot[] => [{ has_settled: true, strays: 0, connections }];
const faultOf = (routers: Connection, arctic: Connection) => judge(play(routers), play(arctic)).fault?.text;

test("the manual lists exactly the differences that the comparison of sockets accepts", () => {
  const page = readFileSync(new URL("../../docs/reference/routing.md", import.meta.url), "utf8");
  const table = page.split("\n\n").find((block) => block.startsWith("| when a connection opens or ends")) ?? "";
  const rows = table.split("\n").slice(2);
  expect(rows.map((row) => row.split("|")[1]?.trim())).toEqual(KNOWN_DIFFERENCES.map(({ text }) => text));
});

describe("the judge", () => {
  const complete = { received: 100, input: "EOF" };

  test.each<[string, Ends, Ends]>([
    ["reads bytes that were not written", [CLOSED, complete], [CLOSED, { ...complete, is_corrupt: true }]],
    ["sees EOF, although the stream was cut", [CUT, { ...RESET, received: 50 }], [CUT, { ...complete, received: 50 }]],
    ["sees EOF, although the stream was cut", [{}, RESET], [{ is_cut: true }, { input: "EOF", output: "fails" }]],
    ["misses bytes that were acknowledged", [CUT, { ...RESET, received: 50 }], [CUT, { ...RESET, received: 39 }]],
    ["the server misses bytes", [CLOSED, complete], [CLOSED, { ...RESET, received: 50 }]],
    ["input: open instead of ECONNRESET", [CUT, { ...RESET, received: 50 }], [CUT, { received: 50 }]],
    ["next write: works instead of fails", [CLOSED, { ...complete, output: "fails" }], [CLOSED, complete]],
    ["the client's input: ECONNRESET instead of open", [{}, {}], [RESET, {}]],
  ])("reports: %s", (text, routers, arctic) => {
    expect(faultOf(connection(routers), connection(arctic))).toContain(text);
  });

  test.each<[string, Ends, Ends]>([
    ["unacknowledged bytes at a reset", [CUT, { ...RESET, received: 90 }], [CUT, { ...RESET, received: 40 }]],
    ["a FIN that races with a reset", [CUT, { ...RESET, received: 50 }], [CUT, { ...complete, output: "fails" }]],
    ["how much a blocked writer queues", [{ written: 5 }, { received: 5 }], [{ written: 9 }, { received: 9 }]],
    ["a reset behind a backlog", [CUT, { ...RESET, is_backlogged: true }], [CUT, { is_backlogged: true }]],
    ["bytes for a closed receiver", [CLOSED, { is_open: false, received: 100 }], [CLOSED, { is_open: false }]],
  ])("ignores %s", (_, routers, arctic) => {
    expect(faultOf(connection(routers), connection(arctic))).toBeUndefined();
  });

  test.each<[string, Partial<Connection>]>([
    ["connect: ECONNREFUSED instead of opens", { outcome: "ECONNREFUSED" }],
    ["never sees a connection", { accept: null }],
    ["in another order", { accept: { ...ACCEPT, position: 1 } }],
    ["before the previous connection has ended", { accept: { ...ACCEPT, previous: "open" } }],
  ])("reports: %s", (text, arctic) => {
    expect(faultOf(connection(), connection(undefined, arctic))).toContain(text);
  });

  test("reports a surplus connection, and a play that stops early on either side", () => {
    const usual = play(connection());
    const changed = (changes: Partial<Snapshot>) => usual.map((snapshot) => ({ ...snapshot, ...changes }));
    expect(judge(usual, changed({ strays: 1 })).fault?.text).toContain("more connections");
    expect(judge(usual, changed({ has_settled: false })).fault?.text).toContain("does not settle");
    expect(judge(changed({ has_settled: false }), usual).fault?.text).toContain("behind routers does not settle");
  });

  test("accepts only the first abandoned handshake, and only with its reset", () => {
    const unseen = connection([{ is_open: false }, { is_open: false }], { is_abandoned: true, accept: null });
    const seen = (server: Partial<EndObservation>) => connection([{ is_open: false }, server], { is_abandoned: true });
    const verdictOf = (count: number) =>
      judge(play(...Array(count).fill(unseen)), play(...Array(count).fill(seen(RESET))));
    expect(verdictOf(1)).toEqual({ fault: undefined, known: [KNOWN_DIFFERENCES[0]] });
    expect(verdictOf(2).fault?.connection).toBe(1);
    expect(faultOf(unseen, seen({}))).toContain("stays open");
    expect(faultOf(unseen, seen({ input: "EOF" }))).toContain("abandoned handshake");
  });
});

describe("sequences", () => {
  test("a seed always gives the same playable sequences, which use every call and can be replayed from their text", () => {
    const sequences = generateSequences(7, 500);
    expect(generateSequences(7, 20)).toEqual(sequences.slice(0, 20));
    expect(sequences.filter((sequence) => !isPlayable(sequence))).toEqual([]);
    expect(new Set(sequences.flat().map(({ call }) => call))).toEqual(new Set(CALLS));
    expect(sequences.map((sequence) => parseSequence(sequenceText(sequence)))).toEqual(sequences);
  });

  test.each([
    ["connect", 'must be "client" or "server"'],
    ["client dial", "Valid calls: connect"],
    ["client connect shutdown write-tiny", "The client cannot write-tiny"],
  ])("the text %j is refused", (text, message) => {
    expect(() => parseSequence(text)).toThrow(message);
  });

  test("shrinking leaves only the steps that the difference needs", async () => {
    const long = parseSequence(
      "server greet; client abandon connect-same-port write-large; server pause close; client write-medium shutdown",
    );
    const differs = async (sequence: Sequence) => /server[^;]* close.*client write/.test(sequenceText(sequence));
    expect(sequenceText(await shrink(long, differs, () => true))).toBe(
      "client connect; server close; client write-tiny",
    );
    expect(await shrink(long, differs, () => false)).toBe(long);
  });

  test.each([
    [2, false],
    [3, true],
  ])("a difference in the first %i plays is confirmed: %s", async (differingPlays, isConfirmed) => {
    let plays = 0;
    const routers = { play: async () => play(connection()) };
    const arctic = { play: async () => play(connection([plays++ < differingPlays ? RESET : {}, {}])) };
    const { all } = await search({ routers, arctic }, [parseSequence("client connect")], 1);
    expect(await confirm({ routers, arctic }, all)).toMatchObject([{ count: 1, isConfirmed }]);
  });
});
