import { expect, test } from "vitest";
import { improves, type LinkSlot } from "../../../../src/pegasus/peers/link-slot.ts";
import type { AuthenticatedSocket } from "../../../../src/pegasus/peers/network.ts";

const SOCKETS = { direct: {}, shared: { isShared: true }, relayed: { relayId: "hq" } };

test.each([
  ["direct", "shared", true],
  ["direct", "relayed", true],
  ["shared", "relayed", true],
  ["shared", "shared", false],
  ["shared", "direct", false],
  ["direct", "direct", false],
] as const)("a %s connection replaces a %s link: %s", (offered, present, expected) => {
  const slot = { state: "up", socket: SOCKETS[present], isOutdated: false } as LinkSlot;
  expect(improves(SOCKETS[offered] as AuthenticatedSocket, slot)).toBe(expected);
});
