/** Two gateways claim a device's session on virtual time. The reference is the gateway to which the device really sends. */
import type { JsonObject, PeerId } from "@arctic/core";
import { SessionClaims } from "@arctic/core/access";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { HeardDevices } from "../../../src/gateway/failover/heard-devices.ts";

const FIRST: PeerId = `peer_${"1".repeat(26)}`;
const SECOND: PeerId = `peer_${"2".repeat(26)}`;
const FAILOVERS = [{ name: "hq", public_key: "B".repeat(43), peer_ids: [FIRST, SECOND] }];
const DEVICE = { peer_id: FIRST, address: "10.213.0.1", public_key: "A".repeat(43) };
const TICK_MS = 100;
const TICKS_PER_POLL = 10;

class Gateway {
  readonly id: PeerId;
  /** The latest claims that this gateway has received from each gateway. */
  readonly bodies = new Map<PeerId, JsonObject>();
  bytesIn = 0;
  handshakeAt: string | undefined;
  readonly #heard = new HeardDevices();

  constructor(id: PeerId) {
    this.id = id;
  }

  get claims(): SessionClaims {
    return new SessionClaims(
      FAILOVERS,
      [...this.bodies].map(([owner, body]) => ({ id: owner, owner, body })),
    );
  }

  poll(now: number): void {
    const { public_key } = DEVICE;
    const peers = [{ public_key, handshake_at: this.handshakeAt, bytes_in: this.bytesIn, bytes_out: 0 }];
    this.#heard.note({ peers }, new Set(this.claims.gatewayOf(DEVICE) === this.id ? [public_key] : []), now);
  }

  publish(now: number): JsonObject {
    const body = this.claims.nextBody(this.id, [DEVICE], ({ public_key }) => this.#heard.has(public_key, now));
    this.bodies.set(this.id, body);
    return body;
  }
}

/** The device sends to the gateways in turn. Returns the successive holders of its session, as each gateway saw them. */
function holdersSeen(stayTicks: readonly number[], gossipTicks: number, pollOffset: number): PeerId[][] {
  const gateways = [new Gateway(FIRST), new Gateway(SECOND)];
  const seen: PeerId[][] = [[FIRST], [FIRST]];
  const deliveriesByTick = new Map<number, (() => void)[]>();
  let tick = 0;
  for (const [stay, ticks] of stayTicks.entries()) {
    const dialled = gateways[stay % 2] as Gateway;
    dialled.handshakeAt = new Date(tick * TICK_MS).toISOString();
    for (const end = tick + ticks; tick < end; tick += 1) {
      dialled.bytesIn += 100;
      for (const deliver of deliveriesByTick.get(tick) ?? []) deliver();
      const deliveries = gateways.map((gateway, index) => {
        if ((tick + index * pollOffset) % TICKS_PER_POLL === 0) gateway.poll(tick * TICK_MS);
        const body = gateway.publish(tick * TICK_MS);
        const holder = gateway.claims.gatewayOf(DEVICE);
        if (seen[index]?.at(-1) !== holder) seen[index]?.push(holder);
        return () => void gateways[1 - index]?.bodies.set(gateway.id, body);
      });
      deliveriesByTick.set(tick + gossipTicks, deliveries);
    }
  }
  return seen;
}

test("a session moves exactly once for each move of its device, even if the device returns within seconds", async () => {
  const stays = fc.array(fc.integer({ min: 40, max: 150 }), { minLength: 2, maxLength: 5 });
  await fc.assert(
    fc.property(stays, fc.integer({ min: 1, max: 5 }), fc.nat(9), (stayTicks, gossipTicks, pollOffset) => {
      const dialled = stayTicks.map((_, stay) => (stay % 2 === 0 ? FIRST : SECOND));
      expect(holdersSeen(stayTicks, gossipTicks, pollOffset)).toEqual([dialled, dialled]);
    }),
  );
});
