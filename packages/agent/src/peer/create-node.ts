import {
  base64urlFromBytes,
  bytesFromBase64url,
  type ClusterNode,
  type Crypto,
  createClusterNode,
  type Identity,
  type LicenseRoot,
  type Now,
} from "@arctic/core";
import type { LocalMetadata, Snapshot } from "../storage/store/store.ts";
import { REPORT_KINDS } from "./gateway-record.ts";

export interface NodeOptions {
  readonly identity: Identity;
  readonly roots: readonly LicenseRoot[];
  readonly crypto: Crypto;
  readonly heartbeatEveryMs: number;
}

/** Creates core's node for this host from the stored state. */
export function createNode(options: NodeOptions, stored: Snapshot, startedAt: Now): ClusterNode {
  const { crypto, identity, roots, heartbeatEveryMs } = options;
  const { metadata, license } = stored;
  if (metadata === undefined || license === undefined) throw new Error("the store contains no peer");
  const acceptKey = metadata.accept_key === undefined ? undefined : bytesFromBase64url(metadata.accept_key);
  return createClusterNode({
    crypto,
    identity,
    roots: rootsOf(roots, metadata),
    license,
    bootId: base64urlFromBytes(crypto.randomBytes(16)),
    stored,
    kinds: REPORT_KINDS,
    heartbeatEveryMs,
    cluster: metadata.cluster_id,
    ...(metadata.open_until === undefined
      ? {}
      : { open: { until: metadata.open_until, ...(acceptKey === undefined ? {} : { acceptKey }) } }),
    startedAt,
  });
}

/** Returns the configured roots, and the roots that the peer has stored. */
export function rootsOf(
  configured: readonly LicenseRoot[],
  { license_root, next_license_root }: LocalMetadata,
): LicenseRoot[] {
  return [...configured, ...[license_root ?? [], next_license_root ?? []].flat()];
}
