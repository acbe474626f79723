import { setLatest } from "@arctic/core/internal/base";
import { formatAddress, type IpAddress } from "../../base/addresses/cidr.ts";
import { FAIR_SHARES_TIMING } from "../../base/timing/pegasus.ts";
import type { ExcessClient, SharedResource } from "../../plan/contract/excess.ts";

/**
 * Divides a worker's resources among clients by dynamic thresholds (Choudhury and Hahne, "Dynamic queue length
 * thresholds for shared-memory packet switches", 1998): a client may hold a multiple of the amount that is still free.
 * So no client is limited while a quarter of a resource is free, and a client that holds little is served until almost
 * nothing is free.
 *
 * Above the first threshold, the kernel is told to divert the client's new connections. The second threshold refuses
 * the connections that still arrive. An exit has only the second threshold, so that the entry acts first.
 */

export interface FairSharesOptions {
  /** The number of flows that the worker has file descriptors for. */
  readonly descriptors: number;
  /** The bytes that may wait in the worker before all flows slow down. */
  readonly memoryBytes: number;
  /** Makes the kernel keep the client's new connections away from Pegasus for a few seconds. */
  divert(client: IpAddress): void;
  /** Milliseconds since the epoch. */
  now(): number;
}

/** How many more flows fit into the session with the peer at the other end. */
export type RoomAtPeer = () => number;

/** The part of a resource that one client holds, and the part that no client holds. */
export interface Usage {
  readonly held: number;
  readonly free: number;
}

/**
 * A pending attempt also counts as a descriptor: it holds a descriptor at the exit, and needs another here when it
 * succeeds.
 */
type CountedResource = Extract<SharedResource, "attempts" | "descriptors">;

interface Diversion {
  readonly client: IpAddress;
  readonly resource: SharedResource;
  isStillDue(): boolean;
}

export const MAX_PENDING_ATTEMPTS = 4096;
/** A lone client reaches these thresholds at 3/4 and at 7/8 of a resource. */
const DIVERT_FACTOR = 3;
const REFUSE_FACTOR = 7;
const REPORTED_CLIENTS = 8;

export class FairShares {
  readonly #options: FairSharesOptions;
  readonly #pools: Readonly<Record<CountedResource, Pool>>;
  readonly #diversionsByClient = new Map<bigint, Diversion>();
  /** Ordered from oldest to newest. */
  readonly #reportsByKey = new Map<string, ExcessClient>();

  constructor(options: FairSharesOptions) {
    this.#options = options;
    this.#pools = { attempts: new Pool(MAX_PENDING_ATTEMPTS), descriptors: new Pool(options.descriptors) };
  }

  /** The clients that have most recently exceeded a share. */
  get excessClients(): ExcessClient[] {
    return [...this.#reportsByKey.values()];
  }

  /** Counts a unit that a client acquires (1) or releases (-1). */
  count(client: IpAddress, resource: CountedResource, change: 1 | -1): void {
    this.#pools[resource].add(client, change);
  }

  /**
   * Whether the entry may accept another connection from the client. Diverts later connections if the client exceeds
   * its share.
   */
  admitsConnection(client: IpAddress, roomAtPeer: RoomAtPeer): boolean {
    return this.#admits(client, "descriptors", () => this.#descriptorsOf(client, roomAtPeer));
  }

  /** Like {@link admitsConnection}, for a connection that waits until the exit has connected. */
  admitsAttempt(client: IpAddress, roomAtPeer: RoomAtPeer): boolean {
    return (
      this.admitsConnection(client, roomAtPeer) &&
      this.#admits(client, "attempts", () => this.#pools.attempts.usageOf(client))
    );
  }

  /** Whether the exit may accept another flow from the client. */
  admitsAtExit(client: IpAddress, roomAtPeer: RoomAtPeer): boolean {
    const isAdmitted = !exceeds(this.#descriptorsOf(client, roomAtPeer), REFUSE_FACTOR);
    if (!isAdmitted) this.report(client, "descriptors");
    return isAdmitted;
  }

  /** Diverts a client that an exit has refused for lack of room, until the client holds fewer connections. */
  refusedByExit(client: IpAddress): void {
    const held = () => this.#pools.descriptors.usageOf(client).held - this.#pools.attempts.usageOf(client).held;
    const heldAtRefusal = Math.max(1, held());
    const retryAt = this.#options.now() + FAIR_SHARES_TIMING.exitRetryMs;
    this.#divert(client, "descriptors", () => held() >= heldAtRefusal && this.#options.now() < retryAt);
  }

  /** Diverts the client once if this measurement exceeds its share. */
  measured(client: IpAddress, resource: SharedResource, usage: Usage): void {
    if (exceeds(usage, DIVERT_FACTOR)) this.#divert(client, resource, () => false);
  }

  /**
   * Diverts the clients that exceed their share of memory.
   * @param usedBytes the bytes that wait in the worker.
   * @param flows the entry's flows. They are read only if memory is short.
   */
  reviewMemory(usedBytes: number, flows: Iterable<{ readonly client: IpAddress; readonly bytes: number }>): void {
    const free = this.#options.memoryBytes - usedBytes;
    if (!exceeds({ held: usedBytes, free }, DIVERT_FACTOR)) return;
    const holdersByClient = new Map<bigint, { readonly client: IpAddress; held: number }>();
    for (const { client, bytes } of flows) {
      const holder = holdersByClient.get(client.value) ?? { client, held: 0 };
      holder.held += bytes;
      holdersByClient.set(client.value, holder);
    }
    // Assume some free memory. Open flows cannot be refused, so they may exceed the limit, and that must not divert
    // every client with a few bytes.
    const leastFree = this.#options.memoryBytes / 64;
    for (const { client, held } of holdersByClient.values())
      this.measured(client, "memory", { held, free: Math.max(leastFree, free) });
  }

  /** Renews the diversions that are still due. Call it every second. */
  renew(): void {
    for (const [key, { client, resource, isStillDue }] of this.#diversionsByClient) {
      if (!isStillDue()) {
        this.#diversionsByClient.delete(key);
        continue;
      }
      this.#options.divert(client);
      this.report(client, resource);
    }
  }

  /** Records an excess for {@link excessClients}. */
  report(client: IpAddress, resource: SharedResource): void {
    const address = formatAddress(client);
    const key = `${address} ${resource}`;
    setLatest(this.#reportsByKey, key, { address, resource, at: this.#options.now() }, REPORTED_CLIENTS);
  }

  #admits(client: IpAddress, resource: CountedResource, usage: () => Usage): boolean {
    const current = usage();
    if (!exceeds(current, DIVERT_FACTOR)) return true;
    this.#divert(client, resource, () => usage().held > 0 && exceeds(usage(), DIVERT_FACTOR));
    return !exceeds(current, REFUSE_FACTOR);
  }

  #descriptorsOf(client: IpAddress, roomAtPeer: RoomAtPeer): Usage {
    const { held, free } = this.#pools.descriptors.usageOf(client);
    return { held, free: Math.min(free, roomAtPeer()) };
  }

  #divert(client: IpAddress, resource: SharedResource, isStillDue: () => boolean): void {
    const known = this.#diversionsByClient.get(client.value);
    if (known?.isStillDue() !== true) this.#diversionsByClient.set(client.value, { client, resource, isStillDue });
    if (known !== undefined) return;
    this.#options.divert(client);
    this.report(client, resource);
  }
}

const exceeds = ({ held, free }: Usage, factor: number): boolean => held >= factor * free;

/** Counts the units of one resource by client. */
class Pool {
  readonly #heldByClient = new Map<bigint, number>();
  #free: number;

  constructor(capacity: number) {
    this.#free = capacity;
  }

  usageOf(client: IpAddress): Usage {
    return { held: this.#heldByClient.get(client.value) ?? 0, free: this.#free };
  }

  add(client: IpAddress, change: number): void {
    const held = (this.#heldByClient.get(client.value) ?? 0) + change;
    if (held === 0) this.#heldByClient.delete(client.value);
    else this.#heldByClient.set(client.value, held);
    this.#free -= change;
  }
}
