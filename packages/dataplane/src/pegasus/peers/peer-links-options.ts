import type { PegasusPeer } from "../contract.ts";
import type { MemoryBudget } from "../flows/memory-budget.ts";
import type { OpenRequest } from "../frames/frame.ts";
import type { Attempt } from "./dial.ts";
import type { LostConnections } from "./lost-connections.ts";
import type { Network } from "./network.ts";

/** The dependencies and callbacks that the links to one peer get from their worker. */
export interface PeerLinksOptions {
  readonly network: Network;
  /** The number of this worker. */
  readonly worker: number;
  readonly memory: MemoryBudget;
  /** Whether the links stay open while they are idle. */
  readonly isKept?: boolean;
  /** Called when the peer's data plane is being replaced and asks for a new session. */
  readonly onGoaway?: () => void;
  /** Returns one attempt to reach the peer over each relay. */
  readonly viaRelays?: (peer: PegasusPeer) => readonly Attempt[];
  /** Called when the last link is lost. */
  readonly onDown?: () => void;
  /** Keeps the connections of a session that has ended, and reports them to the peer in the next session. */
  readonly lost?: LostConnections;
  /** Called for each connection that the peer has lost with an earlier session. */
  readonly onAbort?: (request: OpenRequest) => void;
}
