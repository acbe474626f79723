import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

/** The symptom of a partition: a reset connection, or no answer. */
export type CutKind = "refused" | "silent";

/** Returns the agents that hold the sockets with these local ports, by port. */
type FindDialers = (localPorts: readonly number[]) => ReadonlyMap<number, number>;

interface Connection {
  /** The agent that dialled. Unknown until there is a cut. */
  from: number | undefined;
  readonly fromPort: number;
  readonly to: number;
  readonly toPort: number;
  readonly near: Socket;
  far: Socket | undefined;
}

/** New connections are identified in batches, because it takes long to find the process that dialled. */
const IDENTIFY_AFTER_MS = 15;

/**
 * The network between agents on one host. Each agent announces the address of a proxy, which passes bytes on to the
 * agent's port. So the connection between any two agents can be cut.
 */
export class LoopbackNetwork {
  readonly #proxies: Server[] = [];
  readonly #connections = new Set<Connection>();
  readonly #cutByPair = new Map<string, CutKind>();
  readonly #findDialers: FindDialers;
  #isScheduled = false;

  constructor(findDialers: FindDialers) {
    this.#findDialers = findDialers;
  }

  /** Opens a proxy for an agent that listens on the port, and returns the proxy's port. */
  async open(agent: number, agentPort: number): Promise<number> {
    const proxy = createServer({ pauseOnConnect: true, noDelay: true }, (near) => this.#accept(near, agent, agentPort));
    await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
    this.#proxies.push(proxy);
    return (proxy.address() as AddressInfo).port;
  }

  /** Cuts the network between two groups of agents, in both directions. */
  cut(these: readonly number[], those: readonly number[], kind: CutKind): void {
    for (const pair of pairsOf(these, those)) this.#cutByPair.set(pair, kind);
    this.#identify();
    for (const connection of [...this.#connections]) if (this.#cutOf(connection) !== undefined) sever(connection, kind);
  }

  /** Ends a cut. Connections that it broke are closed, and new ones work. */
  heal(these: readonly number[], those: readonly number[]): void {
    const healed = new Set(pairsOf(these, those));
    for (const pair of healed) this.#cutByPair.delete(pair);
    for (const connection of [...this.#connections])
      if (connection.from !== undefined && healed.has(pairOf(connection.from, connection.to))) destroy(connection);
  }

  close(): void {
    for (const proxy of this.#proxies) proxy.close();
    for (const connection of this.#connections) destroy(connection);
  }

  #accept(near: Socket, to: number, toPort: number): void {
    const connection: Connection = {
      from: undefined,
      fromPort: near.remotePort ?? 0,
      to,
      toPort,
      near,
      far: undefined,
    };
    this.#connections.add(connection);
    near.on("error", () => destroy(connection));
    near.on("close", () => {
      destroy(connection);
      this.#connections.delete(connection);
    });
    if (this.#cutByPair.size === 0) carry(connection);
    else if (!this.#isScheduled) {
      this.#isScheduled = true;
      setTimeout(() => this.#connectOrCut(), IDENTIFY_AFTER_MS);
    }
  }

  /** Identifies the new connections, and connects or cuts each of them. */
  #connectOrCut(): void {
    this.#isScheduled = false;
    this.#identify();
    for (const connection of [...this.#connections]) {
      if (connection.far !== undefined) continue;
      const cut = this.#cutOf(connection);
      if (cut === undefined) carry(connection);
      else sever(connection, cut);
    }
  }

  #identify(): void {
    const unknown = [...this.#connections].filter((connection) => connection.from === undefined);
    if (unknown.length === 0) return;
    const agentByPort = this.#findDialers(unknown.map((connection) => connection.fromPort));
    for (const connection of unknown) connection.from = agentByPort.get(connection.fromPort);
  }

  #cutOf({ from, to }: Connection): CutKind | undefined {
    return from === undefined ? undefined : this.#cutByPair.get(pairOf(from, to));
  }
}

function carry(connection: Connection): void {
  if (connection.near.destroyed) return;
  const far = connect({ host: "127.0.0.1", port: connection.toPort, noDelay: true });
  connection.far = far;
  far.on("error", () => destroy(connection));
  far.on("close", () => destroy(connection));
  connection.near.pipe(far);
  far.pipe(connection.near);
}

function sever({ near, far }: Connection, kind: CutKind): void {
  for (const socket of [near, far]) {
    if (socket === undefined || socket.destroyed) continue;
    if (kind === "refused") socket.resetAndDestroy();
    else {
      socket.unpipe();
      socket.pause();
    }
  }
}

function destroy({ near, far }: Connection): void {
  near.destroy();
  far?.destroy();
}

function pairsOf(these: readonly number[], those: readonly number[]): string[] {
  return these.flatMap((one) => those.map((other) => pairOf(one, other)));
}

function pairOf(one: number, other: number): string {
  return one < other ? `${one}-${other}` : `${other}-${one}`;
}
