import { createCipheriv, createPrivateKey, createPublicKey, diffieHellman, hkdfSync } from "node:crypto";
import { by, operatorOf } from "@arctic/testkit/core/fixtures.ts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  type KeyTransfer,
  openDeviceKey,
  Policy,
  SessionClaims,
  sealDeviceKey,
  signPolicy,
  wireguardPublicKey,
} from "../../../src/access.ts";
import { lengthPrefixed } from "../../../src/encoding/framing.ts";
import type { JsonObject } from "../../../src/encoding/json.ts";
import type { PeerId } from "../../../src/identity/id.ts";
import { createClient } from "../../../src/trust/sign-decision.ts";
import { clusterOf } from "../../support/world.ts";

const peer = (digit: number): PeerId => `peer_${String(digit).repeat(26)}`;
const secret = (byte: number) => new Uint8Array(32).fill(byte);
const DEVICE_KEY = secret(9);
const publicKey = wireguardPublicKey(DEVICE_KEY);

describe("a sealed key", () => {
  const ends = { sender: peer(1), recipient: peer(2), publicKey };
  const sending: KeyTransfer = { ...ends, ownSecret: secret(1), otherKey: wireguardPublicKey(secret(2)) };
  const receiving: KeyTransfer = { ...ends, ownSecret: secret(2), otherKey: wireguardPublicKey(secret(1)) };
  const sealed = sealDeviceKey(sending, DEVICE_KEY) ?? "";

  it("is what OpenSSL computes from the protocol's description", () => {
    const jwk = { kty: "OKP", crv: "X25519" };
    const d = Buffer.from(sending.ownSecret).toString("base64url");
    const shared = diffieHellman({
      privateKey: createPrivateKey({ format: "jwk", key: { ...jwk, d, x: receiving.otherKey } }),
      publicKey: createPublicKey({ format: "jwk", key: { ...jwk, x: sending.otherKey } }),
    });
    const info = lengthPrefixed(ends.sender, ends.recipient, publicKey);
    const key = Buffer.from(hkdfSync("sha256", shared, "arctic/device-key-transfer/v1", info, 32));
    const cipher = createCipheriv("chacha20-poly1305", key, Buffer.alloc(12), { authTagLength: 16 });
    const expected = Buffer.concat([cipher.update(DEVICE_KEY), cipher.final(), cipher.getAuthTag()]);
    expect(sealed).toBe(expected.toString("base64url"));
    expect(openDeviceKey(receiving, sealed)).toEqual(DEVICE_KEY);
  });

  it.each<[string, Partial<KeyTransfer>]>([
    ["a third peer", { ownSecret: secret(3) }],
    ["another sender", { sender: peer(3) }],
    ["another sender's key", { otherKey: wireguardPublicKey(secret(3)) }],
    ["another recipient", { recipient: peer(3) }],
    ["the opposite direction", { sender: peer(2), recipient: peer(1) }],
    ["another failover's key", { publicKey: wireguardPublicKey(secret(8)) }],
  ])("does not open for %s", (_, change) => {
    expect(openDeviceKey({ ...receiving, ...change }, sealed)).toBeUndefined();
  });

  it("refuses malformed input without throwing", () => {
    for (const text of ["", "!", sealed.slice(4), `${sealed}AAAA`])
      expect(openDeviceKey(receiving, text)).toBeUndefined();
    for (const otherKey of ["", "A".repeat(43)])
      expect(sealDeviceKey({ ...sending, otherKey }, DEVICE_KEY)).toBeUndefined();
    expect(sealDeviceKey(sending, secret(8))).toBeUndefined();
  });
});

describe("claims of sessions", () => {
  const gateways = [peer(1), peer(2), peer(3)];
  const failovers = [{ name: "hq", public_key: publicKey, peer_ids: gateways }];
  const deviceAt = (index: number) => ({ peer_id: peer(1), address: `10.213.${index >> 8}.${index & 255}` });
  const claimsOf = (bodies: ReadonlyMap<PeerId, JsonObject>) =>
    new SessionClaims(
      failovers,
      [...bodies].map(([owner, body]) => ({ id: owner, owner, body })),
    );

  it("lead to the gateway that last heard each device, whichever gateways are down meanwhile", async () => {
    const devices = [0, 1, 2].map(deviceAt);
    const step = fc.record({ gateway: fc.constantFrom(...gateways), heard: fc.subarray(devices) });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
        const bodies = new Map<PeerId, JsonObject>();
        const expected = new Map(devices.map((device) => [device, device.peer_id]));
        for (const { gateway, heard } of steps) {
          bodies.set(
            gateway,
            claimsOf(bodies).nextBody(gateway, devices, (device) => heard.includes(device)),
          );
          for (const device of heard) expected.set(device, gateway);
          expect(devices.map((device) => claimsOf(bodies).gatewayOf(device))).toEqual([...expected.values()]);
        }
      }),
    );
  });

  it("count only from the failover's gateways, and only if they are well formed", () => {
    const device = deviceAt(1);
    const claim = claimsOf(new Map()).nextBody(peer(2), [device], () => true);
    const gatewayAfter = (owner: PeerId, body: JsonObject) => claimsOf(new Map([[owner, body]])).gatewayOf(device);
    expect(gatewayAfter(peer(2), claim)).toBe(peer(2));
    expect(gatewayAfter(peer(4), claim)).toBe(peer(1));
    for (const claims of [null, [], { 1: 2 }, { x: "1QAB" }]) expect(gatewayAfter(peer(2), { claims })).toBe(peer(1));
  });

  it("fit into a record", () => {
    const devices = Array.from({ length: 3000 }, (_, index) => deviceAt(index));
    const body = claimsOf(new Map()).nextBody(peer(2), devices, () => true);
    expect(JSON.stringify(body).length).toBeLessThan(7500);
  });
});

it("a failover needs the scope access.write, and no gateway is in two", () => {
  const { network, alice } = clusterOf({ alice: {} });
  const ann = operatorOf("ann");
  const signer = (operator = alice.operator, later = 0) => by(operator, network.now + later);
  const value = (...digits: number[]) => ({ public_key: publicKey, peer_ids: digits.map(peer) });
  for (const record of [
    createClient(signer(), ann, ["services.write", "peers.write"]),
    signPolicy(signer(ann), "failover:unscoped", value(5, 6)),
    signPolicy(signer(), "failover:first", value(1, 2)),
    signPolicy(signer(alice.operator, 1), "failover:second", value(2, 3)),
  ])
    network.feed(alice, { type: "decide", records: [record] });
  network.advance(0);
  expect(new Policy(alice.node).failovers.map(({ name }) => name)).toEqual(["first"]);
});
