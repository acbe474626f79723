import { backoffMs } from "@arctic/core/internal/base";
import { profileOf } from "../../base/path-profiles.ts";
import type { PegasusCounters, PegasusPeer, PegasusUplink } from "../contract.ts";
import type { Clock } from "../flows/clock.ts";
import { FIRST_MESSAGE_CHANNEL, type PeerLink, roleOf } from "../flows/lane.ts";
import * as TIMERS from "../flows/timers.ts";
import type { AuthenticatedSocket } from "./network.ts";

/** The state of one channel's link on the dialling side, and the assignment of channels to uplinks. */

export type LinkSlot =
  | { state: "unused" }
  | { state: "sleeping"; cancel: () => void; wakesAt: number }
  | { state: "dialling"; cancel: () => void }
  /** The peer has not answered the preface yet. */
  | { state: "joining"; link: PeerLink }
  | { state: "up"; link: PeerLink; socket: AuthenticatedSocket; isOutdated: boolean };

export const isSameUplink = (one: PegasusUplink | undefined, other: PegasusUplink | undefined): boolean =>
  one?.name === other?.name && one?.addresses.join() === other?.addresses.join();

/** Whether a better link may replace this one. */
export const isReplaceable = (slot: LinkSlot): boolean =>
  slot.state === "up" && (slot.isOutdated || slot.socket.relayId !== undefined || slot.socket.isShared === true);

/** Whether this connection is better than the slot's link. A second link through an agent's port is not. */
export const improves = (socket: AuthenticatedSocket, slot: LinkSlot): boolean =>
  slot.state === "up" && isReplaceable(slot) && (slot.isOutdated || !socket.isShared || !slot.socket.isShared);

export const isDown = (slot: LinkSlot | undefined): boolean => slot?.state === "sleeping" || slot?.state === "dialling";

export const hasLink = (slot: LinkSlot | undefined, link: PeerLink): boolean =>
  (slot?.state === "joining" || slot?.state === "up") && slot.link === link;

/** Returns the peer with the address that answered last moved to the front. */
export function withAddressFirst(peer: PegasusPeer, first: string | undefined): PegasusPeer {
  if (first === undefined || !peer.addresses.includes(first)) return peer;
  return { ...peer, addresses: [first, ...peer.addresses.filter((address) => address !== first)] };
}

export function endSlot(slot: LinkSlot | undefined, reason: string): void {
  if (slot?.state === "sleeping" || slot?.state === "dialling") slot.cancel();
  else if (slot?.state === "joining" || slot?.state === "up") slot.link.close(reason);
}

/**
 * Assigns an uplink to each channel. The first channel and the message channels use the best uplink. Each uplink keeps
 * its bulk channel, or gets the lowest free channel.
 * @param isTaken whether a link from the peer's own uplinks uses the channel.
 */
export function assignUplinks(
  before: readonly (PegasusUplink | undefined)[],
  uplinks: readonly PegasusUplink[],
  messageChannels: number,
  isTaken: (at: number) => boolean,
): (PegasusUplink | undefined)[] {
  const assigned = before
    .slice(0, FIRST_MESSAGE_CHANNEL)
    .map((old, at) => (at === 0 ? uplinks[0] : uplinks.find((one) => isSameUplink(one, old))));
  for (const uplink of uplinks) {
    if (assigned.includes(uplink, 1)) continue;
    const at = assigned.findIndex(
      (one, index) => one === undefined && (before[index] !== undefined || !isTaken(index)),
    );
    if (at > 0) assigned[at] = uplink;
  }
  return [
    ...assigned,
    ...before.slice(FIRST_MESSAGE_CHANNEL).map((_, at) => (at < messageChannels ? uplinks[0] : undefined)),
  ];
}

/**
 * Returns the channels that must close now that the channel `fresh` has a link. Two bulk links on one uplink would
 * compete and fill its queue. A link that this host has dialled is kept, or else the newer link.
 */
export function twinsOf(
  fresh: number,
  slots: readonly LinkSlot[],
  uplinkBySlot: readonly (PegasusUplink | undefined)[],
): number[] {
  const remoteOf = (slot: LinkSlot | undefined) => (slot?.state === "up" ? slot.link.remoteAddress : undefined);
  const remote = remoteOf(slots[fresh]);
  const twins = [...slots.keys()].filter(
    (at) => roleOf(at) === "bulk" && remote !== undefined && remoteOf(slots[at]) === remote,
  );
  const offered = twins.filter((at) => uplinkBySlot[at] === undefined);
  return roleOf(fresh) !== "bulk" ? [] : offered.filter((at) => at !== fresh || twins.length > offered.length);
}

export function pathOf(slots: readonly LinkSlot[]): PegasusCounters["links"][number]["path"] {
  const up = slots.flatMap((slot) => (slot.state === "up" && slot.link.isIndirect !== true ? [slot.link] : []));
  const [first] = up;
  if (first === undefined) return undefined;
  const sum = (key: "sent" | "resent") => up.reduce((total, { segments }) => total + segments[key], 0);
  return { roundTripMs: first.roundTripMs, sent: sum("sent"), resent: sum("resent") };
}

/** @param random from 0 to 1. */
export function redialDelayMs(peer: PegasusPeer, failures: number, isAwaited: boolean, random: number): number {
  const longestMs = profileOf(peer).links.redialLongestMs;
  const fullMs = backoffMs(Math.min(failures, 10), TIMERS.redialFirstMs, isAwaited ? TIMERS.redialUrgentMs : longestMs);
  return fullMs * (0.5 + random / 2);
}

/**
 * The delay before the next attempt to replace an indirect link with a direct link. `failures` counts the failed
 * attempts before the latest attempt.
 */
export function betterLinkDelayMs(peer: PegasusPeer, failures: number): number {
  return Math.min(profileOf(peer).links.betterLinkLongestMs, TIMERS.dialBetterLinkEveryMs * 4 ** failures);
}

/** Holds one reverse link that no channel needs yet. */
export class ReserveLink {
  readonly #clock: Clock;
  #socket: AuthenticatedSocket | undefined;
  #heldAt = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#socket === undefined;
  }

  /** Closes the link if another link is in reserve. */
  put(socket: AuthenticatedSocket): void {
    if (this.#socket !== undefined) {
      socket.close();
      return;
    }
    this.#socket = socket;
    this.#heldAt = this.#clock.nowMs();
    socket.hold(() => {
      if (this.#socket === socket) this.#socket = undefined;
    });
  }

  take(): AuthenticatedSocket | undefined {
    const socket = this.#socket;
    this.#socket = undefined;
    return socket;
  }

  /** Closes the link, but not so early that the peer takes it for a declined offer. The peer then offers new links. */
  release(): void {
    const socket = this.take();
    const waitMs = this.#heldAt + TIMERS.reverseReserveMs - this.#clock.nowMs();
    if (socket !== undefined) this.#clock.after(Math.max(0, waitMs), () => socket.close());
  }
}
