import { nobleCrypto } from "@arctic/core";
import { Channel } from "@arctic/core/channel";
import { expect, test } from "vitest";
import { serverCrypto } from "../../src/platforms/server-crypto.ts";

test("the runtime's X25519 opens a channel with a page's", () => {
  expect(serverCrypto.x25519?.(serverCrypto.randomBytes(32), new Uint8Array(32).fill(9))).toHaveLength(32);
  const [server, page] = [new Channel(serverCrypto, "initiator"), new Channel(nobleCrypto, "responder")];
  const { answer, binding } = page.receive(server.greeting as Uint8Array);
  expect(server.receive(answer as Uint8Array).binding).toEqual(binding);
});

test("a key of small order opens no channel", () => {
  expect(() => new Channel(serverCrypto, "responder").receive(new Uint8Array(32))).toThrow("key is invalid");
});

test("small draws of random bytes do not repeat", () => {
  const draws = Array.from({ length: 600 }, () => serverCrypto.randomBytes(4).join());
  expect(new Set(draws).size).toBeGreaterThan(597);
});
