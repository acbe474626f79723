/** Compares two plays of a sequence, in everything that TCP makes deterministic. Pure. */
import { KNOWN_DIFFERENCES, type KnownDifference } from "./known.ts";
import type { Connection, EndObservation, Snapshot } from "./observations.ts";
import { type End, peerOf } from "./sequence.ts";

export interface Difference {
  /** The index of the snapshot. */
  readonly burst: number;
  /** Has no numbers, so that equal faults have equal texts. */
  readonly text: string;
  /** The index of the connection, if the difference concerns one. */
  readonly connection?: number;
}

export interface Verdict {
  /** The first difference that the manual does not list. Later differences are usually its consequences. */
  readonly fault: Difference | undefined;
  readonly known: readonly KnownDifference[];
}

export function judge(routers: readonly Snapshot[], arctic: readonly Snapshot[]): Verdict {
  const known = new Set<KnownDifference>();
  for (const [burst, actual] of arctic.entries()) {
    const expected = routers[burst];
    if (expected === undefined) break;
    if (actual.strays > expected.strays)
      return { fault: { burst, text: "the server accepts more connections than the client opens" }, known: [...known] };
    // Check all openings first. If the server misses a connection, the player may pair the next with the wrong client.
    for (const differenceOf of [openingDifference, streamDifference])
      for (const [connection, own] of actual.connections.entries()) {
        const text = differenceOf(expected.connections[connection] ?? own, own);
        if (text === undefined) continue;
        const listed = KNOWN_DIFFERENCES.find(({ explains }) => explains(own, actual.connections.slice(0, connection)));
        if (listed === undefined) return { fault: { burst, connection, text }, known: [...known] };
        known.add(listed);
      }
    const text = settlingDifference(expected, actual);
    if (text !== undefined) return { fault: { burst, text }, known: [...known] };
  }
  return { fault: undefined, known: [...known] };
}

function settlingDifference(routers: Snapshot, arctic: Snapshot): string | undefined {
  // A play ends if it does not settle, so the rest of its sequence would pass without a comparison.
  if (!routers.has_settled) return "the play behind routers does not settle";
  return arctic.has_settled ? undefined : "the play does not settle";
}

function openingDifference(routers: Connection, arctic: Connection): string | undefined {
  if (arctic.outcome !== routers.outcome) return `connect: ${arctic.outcome} instead of ${routers.outcome}`;
  if (arctic.is_abandoned) {
    if (arctic.accept === null) return undefined;
    return `the server accepts an abandoned handshake${arctic.server.input === "open" ? ", which stays open" : ""}`;
  }
  return acceptDifference(routers, arctic);
}

function streamDifference(routers: Connection, arctic: Connection): string | undefined {
  if (arctic.is_abandoned) return undefined;
  return endDifference("client", routers, arctic) ?? endDifference("server", routers, arctic);
}

function acceptDifference({ accept: routers }: Connection, { accept: arctic }: Connection): string | undefined {
  if (routers === null)
    return arctic === null ? undefined : "the server accepts a connection that routers do not bring";
  if (arctic === null) return "the server never sees a connection that the client has opened";
  if (arctic.position !== routers.position) return "the server accepts connections in another order";
  if (routers.previous === "ended" && arctic.previous === "open")
    return "the server accepts a connection before the previous connection has ended";
  return undefined;
}

function endDifference(end: End, routers: Connection, arctic: Connection): string | undefined {
  const expected = routers[end];
  const actual = arctic[end];
  const sender = arctic[peerOf(end)];
  if (actual.is_corrupt || actual.received > sender.written) return `the ${end} reads bytes that were not written`;
  if (!actual.is_open || !expected.is_open) return undefined;
  if (actual.input === "EOF" && (actual.received < sender.written || !sender.has_sent_fin))
    return `the ${end} sees EOF, although the stream was cut`;
  // A reset may wait behind the acknowledged bytes until the program reads again.
  if (actual.is_backlogged || expected.is_backlogged) return undefined;
  if (actual.received < sender.acknowledged) return `the ${end} misses bytes that were acknowledged to their sender`;
  const isCut = sender.is_cut || routers[peerOf(end)].is_cut;
  if (!isCut && actual.received < sender.written) return `the ${end} misses bytes`;
  if (actual.input !== expected.input && !(isCut && hasEnded(actual) && hasEnded(expected)))
    return `the ${end}'s input: ${actual.input} instead of ${expected.input}`;
  if (actual.output !== expected.output)
    return `the ${end}'s next write: ${actual.output} instead of ${expected.output}`;
  return undefined;
}

const hasEnded = ({ input }: EndObservation): boolean => input === "EOF" || input === "ECONNRESET";
