import { expect, test } from "vitest";
import { EndpointSearch } from "../../../src/tempest/endpoint-search.ts";
import { SteadyClock } from "../../../src/tempest/steady-clock.ts";

const START = Date.UTC(2030, 0, 1);
const JUMPS_MS = [-3 * 3_600_000, 3 * 3_600_000, -50 * 365 * 86_400_000];

function host() {
  const time = { wallMs: START, elapsedMs: 0 };
  const clock = new SteadyClock(() => time);
  const pass = (ms: number, jumpMs = 0) =>
    Object.assign(time, { wallMs: time.wallMs + ms + jumpMs, elapsedMs: time.elapsedMs + ms });
  const dated = (handshakeAt: number) =>
    clock.date(new Map([["key", { handshakeAt, bytesIn: 0, bytesOut: 0 }]])).get("key")?.handshakeAt;
  return { time, clock, pass, dated };
}

test.each(JUMPS_MS)("handshakes keep their age and their order across a jump of %i ms", (jumpMs) => {
  const { time, clock, pass, dated } = host();
  expect(dated(START - 5000)).toBe(START - 5000);
  pass(10_000, jumpMs);
  expect(clock.now()).toBe(START + 10_000);
  expect(dated(START - 5000)).toBe(START - 5000);
  expect(dated(time.wallMs - 1000)).toBe(START + 9000);
});

test("a handshake from before the clock was set back does not lie in the future", () => {
  expect(host().dated(START + 3_600_000)).toBe(START);
});

test.each(JUMPS_MS)("the search leaves a silent endpoint in time across a jump of %i ms", (jumpMs) => {
  const { clock, pass } = host();
  const endpoint = { address: "192.0.2.1", port: 1 };
  const other = { address: "192.0.2.2", port: 1 };
  const peer = { peerId: "peer", endpoint, alternatives: [other], publicKey: "key", overlayAddress: "fd00::1" };
  const search = new EndpointSearch();
  search.setPeers([peer], clock.now());
  const endpointAfter = (ms: number, jump = 0) => {
    pass(ms, jump);
    search.advance(() => undefined, new Set(), clock.now());
    return search.endpointOf(peer);
  };
  expect([endpointAfter(500, jumpMs), endpointAfter(600)]).toEqual([endpoint, other]);
});
