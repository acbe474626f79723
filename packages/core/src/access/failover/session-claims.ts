/**
 * Decides which gateway of a failover has a device's session. A gateway that receives a device's packets claims the device with a
 * higher number than all other claims, as in a Lamport clock. The highest claim wins, so the gateways' clocks do not matter.
 */
import { groupBy } from "../../base/collections.ts";
import { base64urlFromBytes } from "../../encoding/base64url.ts";
import { isJsonObject, type JsonObject } from "../../encoding/json.ts";
import type { PeerId } from "../../identity/id.ts";
import type { LiveRecord } from "../../registry/record.ts";
import { type Failover, failoverOf } from "./failover.ts";

/** The kind of the record that holds a gateway's claims. The record's id is its owner's id. */
export const SESSION_CLAIMS = "app.sessions";

interface ClaimedDevice {
  /** The gateway that an operator has named. */
  readonly peer_id: PeerId;
  readonly address: string;
}

interface Claim {
  readonly peer: PeerId;
  readonly number: number;
}

/** The claims of all gateways. Pure. */
export class SessionClaims {
  readonly #failovers: readonly Failover[];
  readonly #numbersByPeer: ReadonlyMap<string, ReadonlyMap<string, number>>;

  constructor(failovers: readonly Failover[], records: readonly Pick<LiveRecord, "id" | "owner" | "body">[]) {
    this.#failovers = failovers;
    this.#numbersByPeer = new Map(
      records.filter(({ id, owner }) => id === owner).map(({ owner, body }) => [owner, numbersByTag(body)]),
    );
  }

  /** The gateway that carries the device's traffic. Without a claim, this is the gateway that an operator has named. */
  gatewayOf(device: ClaimedDevice): PeerId {
    return this.#claimsOn(device)[0]?.peer ?? device.peer_id;
  }

  /**
   * Returns the body of a gateway's next record. It leaves out the claims that have lost or are no longer needed.
   * @param isHeard whether the gateway has just received a packet from the device
   */
  nextBody<T extends ClaimedDevice>(self: PeerId, devices: readonly T[], isHeard: (device: T) => boolean): JsonObject {
    const own = devices.flatMap((device) => {
      const [best, second] = this.#claimsOn(device);
      const tag = tagOf(device);
      if (this.gatewayOf(device) !== self) return isHeard(device) ? [{ tag, number: (best?.number ?? 0) + 1 }] : [];
      const isNeeded = device.peer_id !== self || second !== undefined;
      return best !== undefined && isNeeded ? [{ tag, number: best.number }] : [];
    });
    const byNumber = groupBy(own.slice(0, MAX_CLAIMS), ({ number }) => String(number));
    const entries = [...byNumber].map(([number, claims]) => [number, claims.map(({ tag }) => tag).join("")]);
    return { claims: Object.fromEntries(entries) };
  }

  /** The winning claim comes first. Only the claims of the gateways in the device's failover count. */
  #claimsOn(device: ClaimedDevice): Claim[] {
    const gateways = failoverOf(this.#failovers, device.peer_id)?.peer_ids ?? [];
    const claims = gateways.flatMap((peer) => {
      const number = this.#numbersByPeer.get(peer)?.get(tagOf(device));
      return number === undefined ? [] : [{ peer, number }];
    });
    return claims.sort((a, b) => b.number - a.number);
  }
}

const TAG_LENGTH = 4;
/** The number of tags that fit into a record. */
const MAX_CLAIMS = 1800;

/** Returns the last three bytes of the device's address, which are unique within an address range for devices. */
function tagOf({ address }: ClaimedDevice): string {
  return base64urlFromBytes(Uint8Array.from(address.split(".").slice(1), Number));
}

/** Treats a malformed claim as absent. */
function numbersByTag({ claims }: JsonObject): Map<string, number> {
  const numbers = new Map<string, number>();
  for (const [number, tags] of Object.entries(isJsonObject(claims) ? claims : {})) {
    if (typeof tags !== "string" || !/^[1-9]\d{0,14}$/.test(number)) continue;
    for (let at = 0; at < tags.length; at += TAG_LENGTH) numbers.set(tags.slice(at, at + TAG_LENGTH), Number(number));
  }
  return numbers;
}
