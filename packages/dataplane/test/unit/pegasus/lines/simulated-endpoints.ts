import { MUTE_MS } from "../../../../src/base/timing/nftables.ts";
import type { Flow } from "../../../../src/pegasus/flows/flow.ts";
import { EndpointWatch } from "../../../../src/pegasus/liveness/endpoint-watch.ts";
import type { EndpointKernel, Mute, WatchedConnection } from "../../../../src/pegasus/liveness/watched-connection.ts";
import { type Options, simulate } from "./simulated-lines.ts";
import type { Line, Time } from "./simulated-network.ts";

/**
 * Simulates clients and servers, the gateways' sockets to them, and TCP keepalive, on top of the simulated WAN paths.
 */

export interface Machine {
  readonly address: bigint;
  isUp: boolean;
  /** A restart loses all connections. */
  boots: number;
  ignoresKeepalives: boolean;
}

export const machine = (address: number): Machine => ({
  address: BigInt(address),
  isUp: true,
  boots: 1,
  ignoresKeepalives: false,
});

/** A gateway's socket to a machine. */
export class SimulatedSocket {
  readonly machine: Machine;
  readonly #time: Time;
  readonly #boot: number;
  readonly #flow: Flow;
  readonly #watch: EndpointWatch<SimulatedSocket>;
  readonly #watched: WatchedConnection<SimulatedSocket>;
  #mute: Mute = "nothing";
  #mutedAt = 0;
  #heardAt: number;
  #unansweredProbes = 0;
  #receivedSegments = 0;
  #bytesInFlight = 0;
  /** Whether the application has stopped reading, so that data waits in the socket. */
  isPaused = false;
  retransmitEveryMs = 1000;
  probes = 0;
  keepsAlive = true;
  deliveredBytes = 0;
  isReset = false;

  static readonly KERNEL: EndpointKernel<SimulatedSocket> = {
    sample: (socket) => ({
      quietMs: socket.#time.nowMs() - socket.#heardAt,
      roundTripMs: 1,
      unansweredProbes: socket.#unansweredProbes,
      hasDataInFlight: socket.#bytesInFlight > 0 && !socket.isPaused,
      hasUndeliveredData: socket.#bytesInFlight > 0,
      receivedSegments: socket.#receivedSegments,
    }),
    probe: (socket) => {
      socket.probes += 1;
      socket.#unansweredProbes += 1;
      if (!socket.machine.ignoresKeepalives) socket.#time.after(1, () => socket.#reachMachine());
    },
    keepAlive: (socket, isOn) => {
      socket.keepsAlive = isOn;
    },
    tolerateSilence: () => {},
    mute: (socket, mute) => {
      socket.#mute = mute;
      socket.#mutedAt = socket.#time.nowMs();
    },
  };

  constructor(time: Time, watch: EndpointWatch<SimulatedSocket>, flow: Flow, to: Machine) {
    this.machine = to;
    this.#time = time;
    this.#boot = to.boots;
    this.#flow = flow;
    this.#heardAt = time.nowMs();
    this.#watch = watch;
    this.#watched = watch.add(this, flow, to.address);
    flow.attach({
      accepted: () => {},
      ended: () => {},
      writable: () => {},
      reported: () => this.#watched.afterReport(),
      reset: () => this.#close(),
      data: (bytes) => {
        this.#watched.beforeWrite();
        this.#bytesInFlight += bytes.length;
        this.#transmit();
      },
    });
  }

  get mute(): Mute {
    return this.#time.nowMs() - this.#mutedAt < MUTE_MS ? this.#mute : "nothing";
  }

  /** The application sends a keepalive. Returns whether it gets an answer. */
  receiveKeepalive(): boolean {
    if (this.mute !== "everything") this.#receivedSegments += 1;
    return this.mute === "nothing";
  }

  /** The application sends a byte. Returns whether it gets an acknowledgement. */
  receiveByte(): boolean {
    if (this.mute === "everything") return false;
    const isAcknowledged = this.mute === "nothing";
    this.#hear();
    this.#watched.afterRead();
    this.#flow.write(Buffer.of(1));
    return isAcknowledged;
  }

  /** The application sends its FIN. */
  receiveFin(): void {
    this.#hear();
    this.#watched.afterEnd();
  }

  #transmit(): void {
    if (this.isReset || this.#bytesInFlight === 0) return;
    if (this.isPaused || !this.#reachMachine()) {
      this.#time.after(this.retransmitEveryMs, () => this.#transmit());
      return;
    }
    this.deliveredBytes += this.#bytesInFlight;
    this.#bytesInFlight = 0;
  }

  /** Returns whether the machine has acknowledged a packet of this socket. */
  #reachMachine(): boolean {
    if (!this.machine.isUp || this.mute !== "nothing") return false;
    if (this.machine.boots === this.#boot) {
      this.#hear();
      return true;
    }
    this.#flow.reset("cancelled");
    this.#close();
    return false;
  }

  #hear(): void {
    this.#heardAt = this.#time.nowMs();
    this.#unansweredProbes = 0;
    this.#receivedSegments += 1;
  }

  #close(): void {
    this.isReset = true;
    this.#watch.remove(this.#watched);
  }
}

export interface Keepalive {
  readonly idleS: number;
  readonly intervalS: number;
  readonly count: number;
}

/** An idle application with keepalive, as in tcp(7). `timedOutAt` is set when it gives up. */
export function keepAlive(time: Time, { idleS, intervalS, count }: Keepalive, isAnswered: () => boolean) {
  const application: { timedOutAt?: number } = {};
  const probe = (unanswered: number): void => {
    if (unanswered === count) application.timedOutAt = time.nowMs();
    else if (isAnswered()) time.after(idleS * 1000, () => probe(0));
    else time.after(intervalS * 1000, () => probe(unanswered + 1));
  };
  time.after(idleS * 1000, () => probe(0));
  return application;
}

/**
 * Two gateways joined by one WAN path. `connect` returns the entry's socket to the client, and the exit's socket to
 * the server.
 */
export function simulateSites(options: Options = {}) {
  const line: Line = { roundTripMs: 40, mbit: 100, dead: [] };
  const world = simulate([line], options);
  const { time } = world;
  const atEntry = new EndpointWatch(time, SimulatedSocket.KERNEL);
  const atExit = new EndpointWatch(time, SimulatedSocket.KERNEL);
  const connect = (client: Machine, server: Machine) => {
    const { near, far } = world.connect();
    return {
      client: new SimulatedSocket(time, atEntry, near, client),
      server: new SimulatedSocket(time, atExit, far, server),
    };
  };
  return { ...world, line, connect };
}
