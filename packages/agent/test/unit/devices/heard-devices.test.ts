import { expect, test } from "vitest";
import { HeardDevices } from "../../../src/gateway/failover/heard-devices.ts";

const KEY = "A".repeat(43);

/** The seconds since the device's handshake, if there was one, and the bytes received from the device. */
type Reading = readonly [handshakeAgeS: number | undefined, bytesIn: number];

test.each<[string, boolean, readonly Reading[]]>([
  [
    "a first handshake",
    true,
    [
      [undefined, 0],
      [1, 180],
    ],
  ],
  [
    "a keepalive in a session",
    true,
    [
      [60, 180],
      [70, 212],
    ],
  ],
  ["a handshake just before the agent's start", true, [[1, 180]]],
  [
    "a session that the device left before the agent's start",
    false,
    [
      [60, 180],
      [70, 180],
    ],
  ],
  [
    "a device that has stopped sending",
    false,
    [
      [undefined, 0],
      [1, 180],
      [11, 180],
    ],
  ],
  [
    "a handshake that was never completed",
    false,
    [
      [undefined, 0],
      [undefined, 148],
    ],
  ],
  [
    "bytes after the session's end",
    false,
    [
      [600, 180],
      [610, 328],
    ],
  ],
])("%s counts as heard: %s", (_, isHeard, readings) => {
  const heard = new HeardDevices();
  let now = Date.parse("2026-01-01T00:00:00Z");
  for (const [ageS, bytes_in] of readings) {
    now += 10_000;
    const handshake_at = ageS === undefined ? undefined : new Date(now - ageS * 1000).toISOString();
    heard.note({ peers: [{ public_key: KEY, handshake_at, bytes_in, bytes_out: 0 }] }, new Set(), now);
  }
  expect(heard.has(KEY, now)).toBe(isHeard);
});
