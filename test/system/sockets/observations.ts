/** What player.py reports. */

/** The state of all connections of a sequence, after the network has settled or the player's patience has run out. */
export interface Snapshot {
  readonly has_settled: boolean;
  /** The number of accepted connections that belong to no call of the client. */
  readonly strays: number;
  /** One for each opening call so far. */
  readonly connections: readonly Connection[];
}

export interface Connection {
  readonly is_abandoned: boolean;
  /** `opens`, or the name of connect's error. */
  readonly outcome: string;
  /** Null until the server's program has accepted the connection. */
  readonly accept: Accept | null;
  readonly client: EndObservation;
  readonly server: EndObservation;
}

export interface Accept {
  /** How many connections the program had accepted before, apart from abandoned connections. */
  readonly position: number;
  /** The previous connection at that moment. `unordered`: TCP does not order its end with this connection's SYN. */
  readonly previous: "ended" | "open" | "unordered";
  readonly is_proxied: boolean;
}

export interface EndObservation {
  /** Whether the program has the socket. */
  readonly is_open: boolean;
  readonly written: number;
  readonly acknowledged: number;
  /** The bytes that the program has read or could read now. */
  readonly received: number;
  /** What follows the received bytes: `open`, `EOF`, or the name of an error. */
  readonly input: string;
  /** What a write does. */
  readonly output: "works" | "fails" | "blocks" | "shut";
  /** Whether the bytes that were read differ from the bytes that the peer wrote. */
  readonly is_corrupt: boolean;
  readonly has_sent_fin: boolean;
  /** The program has paused with so much unread that the sizes of buffers decide what has reached its socket. */
  readonly is_backlogged: boolean;
  /** This end aborted while its bytes or its FIN were under way, so they may or may not arrive. */
  readonly is_cut: boolean;
}
