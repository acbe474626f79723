import { expect, test } from "vitest";
import { attribute, nested } from "../../../src/base/linux/netlink/netlink.ts";
import { peersFrom, settingsDigestOf } from "../../../src/base/linux/netlink/wireguard-peers.ts";

const numbers = (...values: bigint[]): Buffer => Buffer.from(BigUint64Array.from(values).buffer);
const key = (byte: number): Buffer => attribute(1, Buffer.alloc(32, byte));
const counters = [
  attribute(6, numbers(1_798_833_396n, 5n)),
  attribute(7, numbers(92n)),
  attribute(8, numbers(2n ** 40n)),
];
const peersIn = (...peers: Buffer[][]) => peersFrom(nested(8, ...peers.map((peer) => nested(0, ...peer))));

test.each([
  ["02 00 ca80 c0000201 0000000000000000", "192.0.2.1:51840"],
  ["0a 00 ca80 00000000 20010db8000000000000000000000007 00000000", "[2001:db8::7]:51840"],
  ["0a 00 ca80 00000000 fe800000000000000000000000000007 03000000", "[fe80::7%3]:51840"],
  ["", undefined],
])("the endpoint %s is %s", (hex, endpoint) => {
  const sockaddr = hex === "" ? [] : [attribute(4, Buffer.from(hex.replaceAll(" ", ""), "hex"))];
  expect(peersIn([key(255), ...sockaddr, ...counters])).toEqual([
    { publicKey: `${"_".repeat(42)}8`, endpoint, handshakeAtS: 1_798_833_396, bytesIn: 92, bytesOut: 2 ** 40 },
  ]);
});

test("a peer that continues from the previous message is listed once", () => {
  expect(peersIn([key(1), nested(9)], [key(2), ...counters])).toHaveLength(1);
});

test("the digest follows each setting, and ignores traffic", () => {
  const value = (type: number) => attribute(type, Buffer.alloc(4, type));
  const digestOf = (ofDevice: Buffer[], ofPeer: Buffer[]) =>
    settingsDigestOf([Buffer.concat([...ofDevice, nested(8, nested(0, key(1), ...ofPeer))])]);
  const plain = digestOf([], []);
  expect(digestOf([], counters)).toBe(plain);
  for (const type of [3, 6]) expect(digestOf([value(type)], [])).not.toBe(plain);
  for (const type of [4, 5, 9]) expect(digestOf([], [value(type)])).not.toBe(plain);
});
