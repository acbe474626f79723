import { expect, test } from "vitest";
import { parseAddress } from "../../../src/base/addresses/cidr.ts";
import { overlayAddress, overlayMac, pairVni } from "../../../src/base/addresses/overlay.ts";
import { PEER_A, PEER_B } from "../support/example.ts";

test("an overlay address consists of 48 fixed bits and the id's 80 random ones", () => {
  const value = parseAddress(overlayAddress(PEER_A))?.value ?? 0n;
  expect(value >> 80n).toBe(0xfd6172637469n);
  expect(crockford(value & ((1n << 80n) - 1n))).toBe(PEER_A.slice(-16));
});

test("an address does not contain the time of the id", () => {
  expect(overlayAddress(`peer_7ZZZZZZZZZ${PEER_A.slice(-16)}`)).toBe(overlayAddress(PEER_A));
});

test("both ends of a pair compute the same network id of 24 bits, never 0", () => {
  expect(pairVni(PEER_A, PEER_B)).toBe(pairVni(PEER_B, PEER_A));
  expect(pairVni(PEER_A, PEER_B)).toBeGreaterThan(0);
  expect(pairVni(PEER_A, PEER_B)).toBeLessThan(2 ** 24);
});

test("each peer has its own stable MAC, local and unicast", () => {
  expect(overlayMac(PEER_A)).toMatch(/^02(:[0-9a-f]{2}){5}$/);
  expect(overlayMac(PEER_A)).not.toBe(overlayMac(PEER_B));
  expect(overlayMac(PEER_A)).toBe(overlayMac(PEER_A));
});

function crockford(value: bigint): string {
  const digits = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
  return Array.from({ length: 16 }, (_, at) => digits[Number((value >> BigInt(75 - 5 * at)) & 31n)]).join("");
}
