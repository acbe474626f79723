import { stripVTControlCharacters } from "node:util";
import { expect, test } from "vitest";
import { qrCodeOf } from "../../src/devices/qr-code.ts";

const KEY = `${"a".repeat(43)}=`;
const FILE = `[Interface]
PrivateKey = ${KEY}
Address = 10.213.100.100/32
DNS = 10.21.0.53, 10.22.0.53, corp.example.com
MTU = 1280

[Peer]
PublicKey = ${KEY}
Endpoint = vpn.example.com:51830
AllowedIPs = 10.16.0.0/12, 10.64.0.0/10, 10.192.0.0/11, 172.24.0.0/13, 192.168.16.0/20, 198.51.100.10/32
PersistentKeepalive = 25
`;

test("the code of a long file fits into 80 columns, and each line sets both colors", () => {
  const lines = qrCodeOf(FILE, { columns: 80, rows: 50, hasColor: true }).split("\n");
  const plain = qrCodeOf(FILE, { hasColor: false }).split("\n");
  expect(lines).toEqual(plain.map((line) => `\u001b[38;5;231;48;5;16m${line}\u001b[0m`));
  expect(stripVTControlCharacters(lines[0] ?? "")).toMatch(/^█{21,80}$/);
});

test("a code is not drawn if its lines would wrap", () => {
  expect(qrCodeOf(FILE, { columns: 60, hasColor: true })).toMatch(/^The QR code needs a terminal of \d+ columns/);
});

test("a code that is taller than the window says so", () => {
  expect(qrCodeOf(FILE, { columns: 80, rows: 24, hasColor: true })).toMatch(/█.*zoom out/s);
});
