import type { Clock } from "../flows/clock.ts";
import * as TIMERS from "../flows/timers.ts";
import { type EndpointKernel, WatchedConnection, type WatchedFlow } from "./watched-connection.ts";

/**
 * Schedules the checks of a worker's connections to clients and servers.
 *
 * The connections of one host usually fail together. So each round probes only one idle connection of each host, and
 * the host's other connections are probed if that probe finds a change. The cost then grows with the number of hosts,
 * not with the number of connections.
 */

/** The maximum number of hosts that get a routine probe in one round. */
const MAX_ROUTINE_PROBES = 250;
/** The maximum number of other connections that get a probe in one round. */
const MAX_FOLLOW_UP_PROBES = 500;

export class EndpointWatch<Socket> {
  readonly #clock: Clock;
  readonly #kernel: EndpointKernel<Socket>;
  /** The connection that has waited longest for a probe comes first. */
  readonly #connections = new Set<WatchedConnection<Socket>>();
  /** The hosts with a connection that has fallen silent, has recovered, or was reset by a probe. */
  readonly #changedHosts = new Set<bigint>();
  #isScheduled = false;

  constructor(clock: Clock, kernel: EndpointKernel<Socket>) {
    this.#clock = clock;
    this.#kernel = kernel;
  }

  /**
   * Watches a connected socket until {@link remove}.
   * @param host the address of the client or server at the other end of the socket.
   */
  add(socket: Socket, flow: WatchedFlow, host: bigint): WatchedConnection<Socket> {
    const connection = new WatchedConnection(this.#kernel, socket, flow, host);
    this.#connections.add(connection);
    this.#schedule();
    return connection;
  }

  remove(connection: WatchedConnection<Socket>): void {
    // A host that has restarted answers the probe with a reset.
    if (this.#connections.delete(connection) && connection.hasRoutineProbe) this.#changedHosts.add(connection.host);
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    // If this process runs late, answers may still be queued. Read them first.
    this.#clock.after(TIMERS.endpointRoundMs, () => this.#clock.defer(() => this.#runRound(), "turn"));
  }

  #runRound(): void {
    // Round down, because each connection stores several timestamps, and V8 needs no extra memory for small integers.
    const now = Math.floor(this.#clock.nowMs());
    for (const connection of this.#connections) if (connection.check(now)) this.#changedHosts.add(connection.host);
    this.#sendProbes(now);
    this.#changedHosts.clear();
    this.#isScheduled = false;
    if (this.#connections.size > 0) this.#schedule();
  }

  #sendProbes(now: number): void {
    const routineByHost = new Map<bigint, WatchedConnection<Socket>>();
    const followUps: WatchedConnection<Socket>[] = [];
    const hasChanges = this.#changedHosts.size > 0;
    for (const connection of this.#connections) {
      if (hasChanges && this.#changedHosts.has(connection.host)) connection.requestProbe();
      const need = connection.probeNeed(now);
      if (need === "none") continue;
      const isRoutine = need !== "requested" && routineByHost.size < MAX_ROUTINE_PROBES;
      if (isRoutine && !routineByHost.has(connection.host)) routineByHost.set(connection.host, connection);
      else if (need !== "due" && followUps.length < MAX_FOLLOW_UP_PROBES) followUps.push(connection);
    }
    for (const connection of routineByHost.values()) this.#probe(connection, now, true);
    for (const connection of followUps) this.#probe(connection, now, false);
  }

  #probe(connection: WatchedConnection<Socket>, now: number, isRoutine: boolean): void {
    connection.probe(now, isRoutine);
    this.#connections.delete(connection);
    this.#connections.add(connection);
  }
}
