/**
 * One integer in a host's record says what the host can do. Raise it if other hosts or clients must know of a change, and
 * add a line here.
 *
 * - 0: releases before 0.8. Such a host may ignore expiries and removals, so no other host exchanges traffic with it.
 * - 1: release 0.8.
 * - 2: the API finds the signed records of a request by their subjects. A rule can have `except`.
 */
import type { PeerBody } from "../kinds/peer.ts";

/** The level of this release. */
export const LEVEL = 2;

/** The fields of an agent's record that give its level. A host of level 1 reads only `features`, and needs each of them. */
export const LEVEL_FIELDS = {
  level: LEVEL,
  features: ["access", "names", "devices", "revocations", "changes", "hosts", "host-ids", "gateway"],
} as const;

/** Returns the level of the agent that wrote this record. */
export function levelOf(body: PeerBody): number {
  const { level, features } = body as { readonly level?: unknown; readonly features?: unknown };
  if (typeof level === "number") return level;
  return Array.isArray(features) && features.includes("host-ids") ? 1 : 0;
}

/** True for an agent that is too old to carry traffic in this cluster. */
export function isOutdated(body: PeerBody | undefined): boolean {
  return body !== undefined && !isFollower(body) && levelOf(body) === 0;
}

/** True for a 0.8 agent. It ignores a rule that has exceptions, as it ignores any value with an unknown field. */
export function ignoresExceptions(body: PeerBody | undefined): boolean {
  return body !== undefined && !isFollower(body) && levelOf(body) === 1;
}

/**
 * True for a member that embeds core and runs no agent. An agent's record has `features` or a data plane. The earliest
 * records may have neither, but they have a certificate.
 */
export function isFollower(body: PeerBody | undefined): boolean {
  if (body === undefined || "features" in body || body.pegasus !== undefined || body.tunnel !== undefined) return false;
  return !/^0\.[0-2]\./.test(body.agent_version) || /^0+$/.test(body.tls_fingerprint);
}
