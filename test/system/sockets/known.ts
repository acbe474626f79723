/** The accepted differences. The table "when a connection opens or ends" in docs/firewalls.md has exactly these rows. */
import type { Connection } from "./observations.ts";

export interface KnownDifference {
  /** The first column of the table. */
  readonly text: string;
  /** @param earlier the same client's earlier connections through Arctic. */
  explains(connection: Connection, earlier: readonly Connection[]): boolean;
}

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [
  {
    text: "A server's program sees the first handshake that a client abandons, and its reset at once.",
    explains: ({ is_abandoned, outcome, server }, earlier) =>
      is_abandoned &&
      outcome === "opens" &&
      server.input === "ECONNRESET" &&
      !earlier.some((one) => one.is_abandoned && one.accept !== null),
  },
];
