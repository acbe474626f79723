/** Serves 0.4 nodes, which do not name their cluster when they dial. */
import { randomInt } from "node:crypto";

/**
 * Picks one of a server's clusters at random. If the choice is wrong, the handshake fails and the node redials until it
 * reaches its own cluster.
 */
export function guessCluster(clusters: readonly string[]): string {
  return clusters[randomInt(clusters.length)] ?? "";
}
