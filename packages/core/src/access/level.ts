/**
 * One integer in a host's record says what the host can do. Raise it if other hosts or clients must know of a change, and
 * add a line here.
 *
 * - 2: release 0.9. An earlier host may ignore exceptions, expiries and removals, so no other host exchanges traffic with it.
 */
import type { PeerBody } from "../kinds/peer.ts";

/** The level of this release. */
export const LEVEL = 2;

/** The level of the last release. */
const LOWEST_LEVEL = 2;

/**
 * Fields that the last release requires, and that this release neither reads nor documents. They go with the next release.
 */
export const REQUIRED_BY_LAST_RELEASE = {
  /** Without this field, an agent that has no data plane counts as a follower. */
  peerRecord: { features: [] },
  /** A report without this field is refused. */
  stateReport: { problems: [] },
  /** The client refuses each of these three replies without its fields. */
  accessReply: { peers_without_revocations: [], peers_without_change_sets: [] },
  effectsReply: { refusing_gateways: [] },
  licenseReply: { keeps_removals: true },
  /** The details of `SIGNATURE_NEEDED`. Without `level`, the client signs no policy. */
  policySigning: { level: LEVEL },
  /** Without this detail, the client signs a backdated revocation that undoes the credential's removals. */
  revocationSigning: { keeps_removals: true },
} as const;

/** The fields of an agent's record that give its level. */
export const LEVEL_FIELDS = { level: LEVEL, ...REQUIRED_BY_LAST_RELEASE.peerRecord } as const;

/** Returns the level of the agent that wrote this record. */
export function levelOf(body: PeerBody): number {
  const { level } = body as { readonly level?: unknown };
  return typeof level === "number" ? level : 0;
}

/** True for an agent that is too old to carry traffic in this cluster. */
export function isOutdated(body: PeerBody | undefined): boolean {
  return body !== undefined && !isFollower(body) && levelOf(body) < LOWEST_LEVEL;
}

/**
 * True for a member that embeds core and runs no agent. An agent's record has a level. A stored record from before the levels has
 * `features` or a data plane. The earliest records may have neither, but they have a certificate.
 */
export function isFollower(body: PeerBody | undefined): boolean {
  if (body === undefined || "level" in body || "features" in body) return false;
  if (body.pegasus !== undefined || body.tunnel !== undefined) return false;
  return !/^0\.[0-2]\./.test(body.agent_version) || /^0+$/.test(body.tls_fingerprint);
}
