import { expect, test } from "vitest";
import { AbandonedHandshakes } from "../../../../src/pegasus/ends/abandoned-handshakes.ts";
import * as TIMERS from "../../../../src/pegasus/flows/timers.ts";

const ends = (client: number, serverPort = 3306, clientPort = 40_000) =>
  ({
    source: { address: { family: 4, value: BigInt(client) }, port: clientPort },
    destination: { address: { family: 4, value: 1n }, port: serverPort },
  }) as const;

test("a client is remembered for one server and port, for a day after its last abandoned handshake", () => {
  const abandoned = new AbandonedHandshakes();
  const day = TIMERS.abandonedHandshakeMemoryMs;
  abandoned.note(ends(2), 0);
  abandoned.note(ends(2), 1000);
  expect([ends(2, 3306, 40_001), ends(2, 22), ends(3)].map((one) => abandoned.has(one, day))).toEqual([
    true,
    false,
    false,
  ]);
  expect(abandoned.has(ends(2), day + 1000)).toBe(false);
});

test("a port scan displaces old entries, but not a health check that keeps running", () => {
  const abandoned = new AbandonedHandshakes();
  for (let port = 1; port < 65_536; port += 1) {
    if (port % 1000 === 1) abandoned.note(ends(2), port);
    abandoned.note(ends(3, port), port);
  }
  expect([ends(2), ends(3, 1), ends(3, 65_535)].map((one) => abandoned.has(one, 70_000))).toEqual([true, false, true]);
});
