import { expect, test } from "vitest";
import { checksumOf } from "../../../src/base/addresses/checksum.ts";
import { DuplicateBudget } from "../../../src/paths/repair/duplicate-budget.ts";
import { duplicatesOf } from "../../../src/paths/repair/duplicates.ts";

function tcpPacket(family: 4 | 6, data: Buffer) {
  const ip = Buffer.alloc(family === 4 ? 20 : 40, 7);
  ip[0] = family === 4 ? 0x45 : 0x60;
  ip[family === 4 ? 9 : 6] = 6;
  const tcp = Buffer.alloc(32, 1);
  tcp.writeUInt32BE(2 ** 32 - 1000, 4);
  tcp[12] = 0x80;
  return Buffer.concat([ip, tcp, data]);
}

test.each([4, 6] as const)(
  "a batch of TCP over IPv%i is cut into segments with their own numbers and checksums",
  (family) => {
    const data = Buffer.from(Array.from({ length: 3001 }, (_, at) => at % 251));
    const duplicates = duplicatesOf(tcpPacket(family, data), 1400);
    const segments = duplicates.map((duplicate) => duplicate.subarray(family === 4 ? 20 : 40));
    expect(segments.map((one) => one.readUInt32BE(4))).toEqual([2 ** 32 - 1000, 400, 1800]);
    expect(Buffer.concat(segments.map((one) => one.subarray(32)))).toEqual(data);
    const addresses = Buffer.alloc(family === 4 ? 8 : 32, 7);
    for (const one of segments)
      expect(checksumOf([addresses, Uint8Array.of(0, 6, one.length >> 8, one.length & 255), one])).toBe(0);
  },
);

test("a bare acknowledgement gets no duplicate", () => {
  expect(duplicatesOf(tcpPacket(4, Buffer.alloc(0)), 1400)).toEqual([]);
});

/**
 * Simulates ten seconds of a call, and of full segments at 800 kB/s. Returns the fractions of the packets that were
 * duplicated, and the rate of duplicates in bytes per millisecond.
 */
function duplicated(downloadBytesPerMs: number, standingQueueMs: number) {
  const budget = new DuplicateBudget();
  const counts = { call: 0, segments: 0 };
  for (let now = 0; now < 12_000; now += 2) {
    if (now % 500 === 0) budget.adapt({ downloadBytesPerMs, standingQueueMs });
    const counted = Number(now >= 2000);
    if (now % 20 === 0 && budget.admit(330, now)) counts.call += counted;
    if (budget.admit(1500, now)) counts.segments += counted;
  }
  return {
    call: counts.call / 500,
    segments: counts.segments / 5000,
    rate: (counts.call * 330 + counts.segments * 1500) / 10_000,
  };
}

test("with spare capacity every packet gets a duplicate, and on a full path hardly any", () => {
  expect(duplicated(0, 0)).toMatchObject({ call: 1, segments: 1 });
  expect(duplicated(0, 100).rate).toBeLessThan(0.1 * 770);
});

test("beside a download, duplicates take less than a tenth of the path, and small packets come first", () => {
  const { call, rate } = duplicated(1000, 0);
  expect(call).toBe(1);
  expect(rate).toBeLessThan(0.1 * (1000 + 770));
});
