import type { PeerId } from "@arctic/core";
import { expect, test } from "vitest";
import { DeadPeerDetection } from "../../src/network/dead-peer-detection.ts";

const PEER = "peer_01ARZ3NDEKTSV4RRFFQ69G5FAV" as PeerId;

/** Observes once a second for 20 s. Returns the seconds at which the peer needs a ping. */
function pingsAt(sends: (second: number) => boolean, receives: (second: number) => boolean): number[] {
  const detection = new DeadPeerDetection();
  const traffic = { sent: 5, received: 7 };
  const seconds: number[] = [];
  for (let second = 0; second < 20; second += 1) {
    if (sends(second)) traffic.sent += 1;
    if (receives(second)) traffic.received += 1;
    if (detection.advance(new Map([[PEER, { ...traffic }]]), second * 1000).includes(PEER)) seconds.push(second);
  }
  return seconds;
}

const never = (): boolean => false;
const always = (): boolean => true;

test("an idle peer, and a peer whose traffic arrives, get no pings", () => {
  expect(pingsAt(never, never)).toEqual([]);
  expect(pingsAt(always, always)).toEqual([]);
});

test("a peer gets one ping when its traffic stops", () => {
  expect(pingsAt(never, (second) => second <= 10)).toEqual([12]);
});

test("a peer that returns no traffic is pinged at the usual interval", () => {
  expect(pingsAt(always, (second) => second <= 10)).toEqual([12, 15, 18]);
});
