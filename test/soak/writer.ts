import { ApiError, type Client, ConnectionError } from "@arctic/agent/client";
import type { PeerId, ServiceId } from "@arctic/core";
import type { History } from "./history.ts";
import type { Random } from "./random.ts";

/** A running agent that takes a write. */
export interface Desk {
  readonly client: Client;
  readonly peerId: PeerId;
}

export interface WriterOptions {
  /** The prefix of its services' names. */
  readonly name: string;
  readonly history: History;
  readonly random: Random;
  /** The agent that takes the next write; `source` and `target` choose a new service's peers. */
  readonly desk: () => Desk | undefined;
  readonly source: (desk: Desk) => PeerId;
  readonly target: (source: PeerId) => PeerId;
  /** Called after each acknowledged creation. */
  readonly onCreated?: (id: ServiceId, at: Desk) => void;
  /** Called with the duration of each acknowledged write. */
  readonly onLatency?: (ms: number) => void;
}

interface Thing {
  readonly name: string;
  readonly id: ServiceId;
  value: number;
}

const MOST_THINGS = 6;
/** Statuses which say that nothing has changed. */
const NOTHING_CHANGED = new Set([400, 401, 403, 404, 409, 413, 422, 429, 503, 507]);

/** A client that creates, changes and deletes services, one at a time, and writes each outcome to the history. */
export class Writer {
  readonly #options: WriterOptions;
  readonly #things: Thing[] = [];
  #made = 0;
  /** The last refusal. It explains a run without writes. */
  lastRefusal = "";

  constructor(options: WriterOptions) {
    this.#options = options;
  }

  /** Makes one write and records its outcome. Returns `false` if nothing was written. */
  async write(): Promise<boolean> {
    const desk = this.#options.desk();
    if (desk === undefined) return false;
    const { random } = this.#options;
    const draw = random.next();
    if (this.#things.length === 0 || (draw < 0.3 && this.#things.length < MOST_THINGS)) return this.#create(desk);
    const thing = random.pick(this.#things);
    return draw > 0.85 ? this.#delete(desk, thing) : this.#update(desk, thing);
  }

  #create(desk: Desk): Promise<boolean> {
    const { name: prefix, source, target } = this.#options;
    this.#made += 1;
    const name = `${prefix}-${this.#made}`;
    return this.#perform(name, 1, async () => {
      const from = source(desk);
      const { id } = await desk.client.createService({
        name,
        source_peer_id: from,
        target_peer_id: target(from),
        transport_type: "tcp",
        requires_interface: false,
        fully_transparent: false,
        bandwidth_limit_mbps: 1,
      });
      this.#things.push({ name, id, value: 1 });
      this.#options.onCreated?.(id, desk);
    });
  }

  #update(desk: Desk, thing: Thing): Promise<boolean> {
    return this.#perform(thing.name, thing.value + 1, async () => {
      await desk.client.updateService(thing.id, { bandwidth_limit_mbps: thing.value + 1 });
      thing.value += 1;
    });
  }

  #delete(desk: Desk, thing: Thing): Promise<boolean> {
    return this.#perform(thing.name, "absent", async () => {
      await desk.client.deleteService(thing.id);
      this.#forget(thing.name);
    });
  }

  async #perform(name: string, value: number | "absent", send: () => Promise<void>): Promise<boolean> {
    const { history, onLatency } = this.#options;
    history.begun(name, value);
    const startedAt = performance.now();
    try {
      await send();
      history.acknowledge(name);
      onLatency?.(performance.now() - startedAt);
      return true;
    } catch (error) {
      this.lastRefusal = error instanceof Error ? error.message : String(error);
      if (hasChangedNothing(error)) history.refuse(name);
      else {
        history.leaveOpen();
        this.#forget(name);
      }
      return false;
    }
  }

  #forget(name: string): void {
    const at = this.#things.findIndex((thing) => thing.name === name);
    if (at >= 0) this.#things.splice(at, 1);
  }
}

function hasChangedNothing(error: unknown): boolean {
  if (error instanceof ApiError) return NOTHING_CHANGED.has(error.status);
  if (error instanceof ConnectionError) return !error.wasSent;
  throw error;
}

/** The number in each of an agent's services, by the service's name. Throws if two have the same name. */
export async function servicesAt(client: Client): Promise<Map<string, number>> {
  const found = new Map<string, number>();
  let cursor: string | undefined;
  do {
    const page = await client.listServices({ limit: 1000, ...(cursor === undefined ? {} : { cursor }) });
    for (const { name, bandwidth_limit_mbps } of page.services) {
      if (found.has(name)) throw new Error(`two services are named ${name}`);
      found.set(name, bandwidth_limit_mbps);
    }
    cursor = page.next_cursor;
  } while (cursor !== undefined);
  return found;
}
