/** The strings in the field `features` of a node's peer record. */
import type { ClusterNode, PeerId } from "@arctic/core";
import { HostError } from "../base/host-error.ts";
import { READS_PAGES } from "../collections/packed-deletions.ts";
import { featuresOf } from "../membership/features.ts";

const SINCE_0_8 = "expiring-deletions";
/** Every node announces these, because a node of the last release holds back whatever a member does not announce. */
export const FEATURES: readonly string[] = ["fleets", "shared", SINCE_0_8, READS_PAGES];
/** Only a node with a store announces this. */
export const HAS_STORE = "store";

/** Returns a running member without a feature. The record of a stopped member does not say with which version it will return. */
export function memberWithout(node: ClusterNode, feature: string): PeerId | undefined {
  return node.peers.list().find(({ peerId, standing, link, reachedBy }) => {
    const isRunning = standing === "member" && (link !== undefined || reachedBy > 0);
    return isRunning && featuresOf(node, peerId)?.includes(feature) === false;
  })?.peerId;
}

/** Throws HostError while a member runs that is too old to keep shared values, or the terms of an invite. */
export function refuseIfOutdated(node: ClusterNode): void {
  const outdated = memberWithout(node, SINCE_0_8);
  if (outdated !== undefined)
    throw new HostError(
      "write_refused",
      `the node ${outdated} is too old: upgrade @arctic/host there, or remove that node`,
    );
}
