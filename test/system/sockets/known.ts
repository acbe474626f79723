/** The accepted differences. The table "when a connection opens or ends" in docs/reference/routing.md has exactly these rows. */
import type { Connection, EndObservation } from "./observations.ts";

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
  {
    text: "A program that writes 128 KiB to a reset connection, and reads nothing, loses the bytes that the gateways hold for it.",
    explains: ({ client, server }) => hasIgnoredReset(client, server) || hasIgnoredReset(server, client),
  },
];

function hasIgnoredReset(end: EndObservation, peer: EndObservation): boolean {
  const isCutOff = end.input === "ECONNRESET" && !end.is_corrupt && end.received < peer.acknowledged;
  return isCutOff && !peer.is_open && end.written >= 128 * 1024;
}
