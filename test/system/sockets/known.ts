/** The accepted differences. The table "when a connection opens or ends" in docs/firewalls.md has exactly these rows. */
import type { Connection } from "./observations.ts";

export interface KnownDifference {
  /** The first column of the table. */
  readonly text: string;
  /** @param earlier the same client's earlier connections through Arctic. */
  explains(connection: Connection, earlier: readonly Connection[]): boolean;
}

/** The entry diverts a client after three abandoned handshakes. Two more may start before the diversion is in force. */
const VISIBLE_ABANDONED_HANDSHAKES = 5;

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [
  {
    text: "A server's program may see the first few handshakes that a client abandons. Each is reset at once.",
    explains: ({ is_abandoned, outcome, server }, earlier) =>
      is_abandoned &&
      outcome === "opens" &&
      server.input === "ECONNRESET" &&
      earlier.filter((one) => one.is_abandoned && one.accept !== null).length < VISIBLE_ABANDONED_HANDSHAKES,
  },
];
