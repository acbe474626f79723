import { expect, test } from "vitest";
import { MemoryBudget } from "../../../src/pegasus/flows/memory-budget.ts";
import { KEPT_PEERS, LinksByPeer } from "../../../src/pegasus/peers/links-by-peer.ts";
import type { AuthenticatedSocket, Network } from "../../../src/pegasus/peers/network.ts";
import { RETRIES_PER_SECOND, RETRY_BURST, RetryQueue } from "../../../src/pegasus/peers/retry-queue.ts";
import { ReverseDialer } from "../../../src/pegasus/peers/reverse-dialer.ts";
import { EndpointSearch, MAX_SEARCHES } from "../../../src/tempest/endpoint-search.ts";
import { Time } from "../pegasus/lines/simulated-network.ts";

function searchAmong(count: number): EndpointSearch {
  const search = new EndpointSearch();
  const ways = { endpoint: { address: "192.0.2.1", port: 1 }, alternatives: [{ address: "127.0.0.1", port: 2 }] };
  const peerAt = (_: unknown, at: number) => ({ peerId: String(at), publicKey: "", overlayAddress: "", ...ways });
  search.setPeers(Array.from({ length: count }, peerAt), 0);
  search.advance(() => undefined, new Set(), 1000);
  return search;
}

test("silent peers take turns only if they are many", () => {
  expect(searchAmong(MAX_SEARCHES).absent.size).toBe(0);
  const search = searchAmong(100);
  const waiting = new Set(search.absent);
  for (let now = 2000; now < 100_000; now += 1000) {
    search.advance(() => undefined, new Set(), now);
    expect(search.absent.size).toBe(100 - MAX_SEARCHES);
    for (const peerId of waiting) if (!search.absent.has(peerId)) waiting.delete(peerId);
  }
  expect(waiting.size).toBe(0);
});

test("a handshake, traffic or a link ends a peer's absence at once", () => {
  const search = searchAmong(100);
  const statuses = new Map([
    ["97", { handshakeAt: 1100, bytesIn: 148, bytesOut: 92 }],
    ["98", { handshakeAt: undefined, bytesIn: 0, bytesOut: 148 }],
  ]);
  search.wake("99", 1200);
  search.advance((peerId) => statuses.get(peerId), new Set(), 1200);
  expect(["96", "97", "98", "99"].filter((peerId) => search.absent.has(peerId))).toEqual(["96"]);
});

test("retries keep to their budget, and a fresh failure goes first", () => {
  const time = new Time();
  const retries = new RetryQueue(time);
  const dialled: string[] = [];
  for (let at = 0; at < 500; at += 1) retries.after(0, 9, () => dialled.push("old"));
  time.run(10_000);
  expect(dialled.length).toBeLessThanOrEqual(RETRY_BURST + 10 * RETRIES_PER_SECOND + 1);
  retries.after(0, 1, () => dialled.push("fresh"));
  retries.after(0, 0, () => dialled.push("cancelled"))();
  time.run(500);
  expect(dialled.filter((one) => one !== "old")).toEqual(["fresh"]);
});

/** A network in which every dial ends with `result`. `dialled` lists the dialled ports. */
function networkWith(time: Time, result: object) {
  const dialled: number[] = [];
  const network: Network = {
    clock: time,
    retries: new RetryQueue(time),
    random: () => 0.5,
    randomId: () => "",
    connect: ({ port }, done) => {
      dialled.push(port);
      return time.after(10, () => done(result as AuthenticatedSocket));
    },
  };
  return { network, dialled };
}

/** Creates peers on consecutive ports, starting at 1. */
const peersOf = (count: number) =>
  Array.from({ length: count }, (_, at) => at + 1).map((port) => ({
    peerId: `${port}`,
    tlsFingerprint: `${port}`,
    addresses: ["192.0.2.1"],
    port,
  }));

/** Starts a reverse dialer for each peer. Returns the ports that get dialled. */
function dialReverse(time: Time, peers: number, result: object, isDialledBy = (_port: number) => false): number[] {
  const { network, dialled } = networkWith(time, result);
  for (const peer of peersOf(peers))
    new ReverseDialer(peer, { network, isDialledBy: () => isDialledBy(peer.port), serve: () => {} });
  return dialled;
}

/** Returns the dials per second while a caller waits for a link to each of `count` absent peers. */
function dialsWhileWaiting(count: number, isBudgeted: boolean): number {
  const time = new Time();
  const peers = peersOf(count);
  const seconds = 60;
  const { network, dialled } = networkWith(time, { error: "no answer" });
  const links = new LinksByPeer({ network, worker: 0, memory: new MemoryBudget() });
  links.apply(new Map(peers.map((peer) => [peer.peerId, peer])));
  const wait = (peerId: string): void => links.linksTo(peerId)?.whenUp(5000, () => wait(peerId), isBudgeted);
  for (const { peerId } of peers) wait(peerId);
  time.run(10_000);
  const before = dialled.length;
  time.run(seconds * 1000);
  return (dialled.length - before) / seconds;
}

test("a peer that a former worker could not dial is dialled only if it offers no link", () => {
  const time = new Time();
  const { network, dialled } = networkWith(time, { error: "no answer" });
  const links = new LinksByPeer({ network, worker: 0, memory: new MemoryBudget() });
  links.apply(new Map(peersOf(200).map((peer) => [peer.peerId, peer])));
  const written: string[] = [];
  for (const fingerprint of ["1", "2"]) links.expectOffers(fingerprint);
  const open = () => ({ write: () => written.push("preface"), close: () => {} });
  links.offer({ kind: "reverse", fingerprint: "1", open } as unknown as AuthenticatedSocket);
  links.linksTo("2");
  time.run(3000);
  expect([written, dialled]).toEqual([["preface"], []]);
  time.run(3000);
  expect(new Set(dialled)).toEqual(new Set([2]));
});

test("a peer that has dialled a former worker gets a reverse link only if it stays away, or loses a link", () => {
  const time = new Time();
  const { network, dialled } = networkWith(time, { error: "no answer" });
  const options = { network, isDialledBy: () => false, serve: () => {} };
  const dialers = peersOf(2).map((peer) => new ReverseDialer(peer, options));
  for (const dialer of dialers) dialer.expectDial();
  time.run(10_000);
  expect(dialled).toEqual([]);
  dialers[1]?.lost();
  time.run(1000);
  expect(new Set(dialled)).toEqual(new Set([2]));
  time.run(20_000);
  expect(new Set(dialled)).toEqual(new Set([1, 2]));
});

test("the tunnel's wait for links keeps to the budget if the peers are many, and a client's does not", () => {
  expect(dialsWhileWaiting(200, true)).toBeLessThanOrEqual(RETRIES_PER_SECOND + 0.1);
  expect(dialsWhileWaiting(200, true)).toBeGreaterThan(RETRIES_PER_SECOND - 1);
  expect(dialsWhileWaiting(200, false)).toBeGreaterThan(200);
  expect(dialsWhileWaiting(KEPT_PEERS, true)).toBeGreaterThan(KEPT_PEERS);
});

test.each([
  ["do not answer", { error: "no answer" }],
  ["answer, but do not use the link", { kind: "reverse", fingerprint: "" }],
])("reverse dials to peers that %s keep to the budget", (_, result) => {
  const time = new Time();
  const peers = 200;
  const seconds = 60;
  const dialled = dialReverse(time, peers, result);
  time.run(seconds * 1000);
  expect(new Set(dialled).size).toBe(peers);
  expect(dialled.length).toBeLessThanOrEqual(RETRY_BURST + seconds * RETRIES_PER_SECOND + 1);
});

test("so do those to peers that stop dialling without a lost link", () => {
  const time = new Time();
  const dialled = dialReverse(time, 500, { error: "no answer" }, () => time.nowMs() < 100_000);
  time.run(130_000);
  expect(dialled.length).toBeGreaterThan(RETRY_BURST);
  expect(dialled.length).toBeLessThanOrEqual(RETRY_BURST + 30 * RETRIES_PER_SECOND + 1);
});

test("the one peer of hundreds that cannot dial gets its reverse link at once", () => {
  const time = new Time();
  const dialled = dialReverse(time, 500, { error: "no answer" }, (port) => port < 500);
  time.run(400);
  expect(dialled).toEqual([500]);
});
