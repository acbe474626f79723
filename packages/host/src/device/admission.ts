/** Waits for the other members to admit or refuse a device that joins with an invite. */
import { type Crypto, operatorKeyFrom } from "@arctic/core";
import { clock, POLL_MS, sleep } from "../base/clock.ts";
import { HostError, type JoinFailure, type Terms } from "../base/host-error.ts";
import { endOfInvite } from "../membership/invite.ts";
import { expiryOf } from "../membership/open-invites.ts";
import type { Device } from "./device.ts";
import { isGreeted } from "./engine.ts";

/** How long a joining device waits for a member to admit it. */
const ADMISSION_MS = 10_000;
/** A longer stall of this process counts only as much. The answer may have waited in its queue meanwhile. */
const STALL_MS = 250;
/** How long a member that starts with a new invite waits to learn whether it was removed. */
const REMOVAL_NOTICE_MS = 2_000;
/** How long a device that one member has refused waits for another member's answer. */
const SECOND_OPINION_MS = 300;
const PING_EVERY_MS = 1_000;
/** A link that has been silent for this long is considered broken. */
const SILENT_MS = 3_000;

/** Resolves to `undefined` once a member has admitted the device, or to the reason why the join failed. */
export async function awaitAdmission(device: Device, crypto: Crypto): Promise<JoinFailure | undefined> {
  const { member, invite = "" } = device.profile;
  const inviteKey = operatorKeyFrom(crypto, invite, { clientId: member.clientId });
  const ownKey = operatorKeyFrom(crypto, member.secret, { clientId: member.clientId });
  // A member gives no reason for this refusal, and this device's clock may be wrong, so the device tries anyway.
  const hasExpired = () => (expiryOf(device.node, inviteKey.keyId) ?? Infinity) <= clock.now();
  for (let polls = 1, waitedMs = 0; waitedMs <= ADMISSION_MS; polls += 1) {
    const polledAt = clock.elapsedMs();
    if (device.node.cluster.standing === "revoked") return "withdrawn";
    if (isGreeted(device)) return undefined;
    if (device.refusal !== undefined) {
      await sleep(SECOND_OPINION_MS);
      return isGreeted(device) ? undefined : device.refusal;
    }
    const end = endOfInvite(device.node, inviteKey, ownKey.keyId);
    if (end !== undefined) return end;
    if (hasExpired() && clock.elapsedMs() > (device.firstLinkedAt ?? Infinity) + SILENT_MS) return "expired";
    // The members have forgotten the invite.
    if (device.node.cluster.standing === "unknown") return "refused";
    if (polls % (PING_EVERY_MS / POLL_MS) === 0) device.engine.tryFeed({ type: "sync" });
    await sleep(POLL_MS);
    waitedMs += Math.min(clock.elapsedMs() - polledAt, STALL_MS);
  }
  if (isGreeted(device)) return undefined;
  const isAnswered = device.node.peers
    .list()
    .some(
      ({ link, rttMs, lastSeenAt = 0 }) =>
        link !== undefined && rttMs !== undefined && lastSeenAt > clock.now() - SILENT_MS,
    );
  return isAnswered ? "refused" : "unreachable";
}

/** True if a device that was a member knows, or soon learns, that it was removed or forgotten. */
export async function isRemoved(device: Device): Promise<boolean> {
  const until = clock.elapsedMs() + REMOVAL_NOTICE_MS;
  while (device.node.cluster.standing === "member") {
    if (isGreeted(device)) return false;
    if (clock.elapsedMs() > until) return device.refusal !== undefined && device.refusal !== "clock";
    await sleep(POLL_MS);
  }
  return true;
}

export function joinError({ device, team }: Terms, reason: JoinFailure): HostError {
  const messages: Record<JoinFailure, string> = {
    unreachable: `no member of the ${team} can be reached. Check that one is running and reachable, and try again`,
    used: `the ${team} did not let this ${device} in: the invite was used before. Ask for a new one`,
    expired: `the ${team} did not let this ${device} in: the invite has expired. Ask for a new one`,
    clock: `this ${device}'s clock and a member's differ by more than an ephemeral ${device} may be silent: set the clocks`,
    withdrawn: `the ${team} did not let this ${device} in: the invite was withdrawn. Ask for a new one`,
    refused: `the ${team} did not let this ${device} in: the invite was used before or removed. Ask for a new one`,
  };
  return new HostError("not_admitted", messages[reason], reason);
}
