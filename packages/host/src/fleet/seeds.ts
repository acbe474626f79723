/** Dials the addresses that the application has given, so that a node finds its fleet, and the parts of a fleet meet. */

import type { ClusterNode, PeerBody, PeerId } from "@arctic/core";
import { backoffMs } from "@arctic/core/internal/base";
import { clock } from "../base/clock.ts";
import { HostError } from "../base/host-error.ts";
import type { Device, DialOutcome } from "../device/device.ts";
import type { Platform } from "../device/platform.ts";
import { checkAddress, readableFormOf } from "../transport/address.ts";
import { isTimeout } from "../transport/pipe.ts";
import type { SeedAnswer } from "../transport/question.ts";

/** The pause between two rounds doubles from the first to the longest. It is short while the node has no link. */
const PAUSES_MS = { first: 500, alone: 2_000, longest: 10_000 } as const;
/** One round in this many dials a known address, too: it may belong to a load balancer. */
const KNOWN_EVERY = 6;
const DIALS_AT_ONCE = 4;
const MOST_ASKED = 16;
/** While a caller waits for the seeds, an address that has not answered is dialled again after this time. */
const REDIAL_MS = 1_000;
const NAME_AND_PORT = /^([A-Za-z0-9._-]*[A-Za-z][A-Za-z0-9._-]*):(\d+)$/;
/** A connection to this port uses TLS, and needs the name. */
const TLS_PORT = "443";

/** Throws HostError if the option is wrong. */
export function seedsFrom(hasInvite: boolean, option: unknown = []): readonly string[] {
  const items = typeof option === "string" ? option.split(",") : option;
  if (!Array.isArray(items) || items.some((item) => typeof item !== "string"))
    throw new HostError("option_invalid", "seeds: pass a list of addresses, or one text with commas between them");
  const seeds = items.map((item: string) => item.trim()).filter((item) => item !== "");
  if (seeds.length === 0 && items.length > 0 && !hasInvite)
    throw new HostError(
      "option_invalid",
      "seeds is empty, so this node would find no fleet: set its variable, or omit the option",
    );
  for (const seed of seeds) checkAddress(seed, "seeds");
  return seeds;
}

/** The latest dial of an address. Instants are monotonic. */
interface Attempt {
  dialledAt: number;
  /** `none`: no member runs there. `pending`: a member may. */
  result: PeerId | "none" | "pending" | "silent";
  endedAt: number;
}

/** Decides whether a node of this fleet runs at an address that has refused a dial. Rejects if nothing answers. */
export type Inquiry = (address: string) => Promise<boolean>;

export class SeedSearch {
  readonly #seeds: readonly string[];
  readonly #platform: Pick<Platform, "lookUp" | "ask">;
  readonly #attemptByAddress = new Map<string, Attempt>();

  constructor(seeds: readonly string[], platform: Pick<Platform, "lookUp" | "ask">) {
    this.#seeds = seeds;
    this.#platform = platform;
  }

  get hasSeeds(): boolean {
    return this.#seeds.length > 0;
  }

  /** The addresses whose latest dial has timed out. */
  get silent(): string[] {
    return [...this.#attemptByAddress].flatMap(([address, { result }]) => (result === "silent" ? address : []));
  }

  /** Asks the seeds about a cluster, before this node listens. Resolves to the first answer that `isMember` accepts. */
  async ask(cluster: string, isMember: (answer: SeedAnswer) => boolean): Promise<SeedAnswer | undefined> {
    const { ask } = this.#platform;
    if (ask === undefined) return undefined;
    const asked = (await this.#lookUp()).found.slice(0, MOST_ASKED).map(async (address) => {
      const answer = await ask(address, cluster, []);
      if (isMember(answer)) return answer;
      throw new Error(`another cluster runs at ${address}`);
    });
    return Promise.any(asked).catch(() => undefined);
  }

  /** Dials in rounds, until the device stops. */
  start(device: Device, inquire: Inquiry | undefined): void {
    let cancel: (() => void) | undefined;
    let isStopped = false;
    const round = async (count: number) => {
      const { found, isComplete } = await this.#lookUp();
      if (isStopped) return;
      const isAlone = device.linked().length === 0;
      const own = announcedBy(device.node, device.id);
      const others = shuffled(
        found.filter((address) => !own.includes(address)),
        device.signer().crypto,
      );
      if (isComplete) this.#keepOnly(others);
      const known = isAlone ? new Set() : addressesOfMembers(device.node);
      const untried = others.filter((address) => isAlone && !this.#attemptByAddress.has(address));
      const unknown = [...new Set([...untried, ...others])].filter((one) => !known.has(one)).slice(0, DIALS_AT_ONCE);
      const chosen = unknown.length === 0 && count % KNOWN_EVERY === 0 ? others.slice(0, 1) : unknown;
      for (const address of chosen) this.#dial(device, address);
      const pauseMs = backoffMs(count - 1, PAUSES_MS.first, isAlone ? PAUSES_MS.alone : PAUSES_MS.longest);
      cancel = clock.after(pauseMs, () => void round(count + 1));
    };
    device.onDialled = (address, outcome) => void this.#note(address, outcome, inquire);
    device.onStop(() => {
      isStopped = true;
      cancel?.();
    });
    if (this.hasSeeds) void round(1);
  }

  /**
   * Begins to try all seeds. The returned function dials, and is true once each seed has refused since this call, or is a
   * member that runs. A seed that times out may be a paused member, so it keeps the function false, unless `acceptsSilence`.
   */
  begin(device: Device, acceptsSilence: () => boolean): () => boolean {
    if (!this.hasSeeds) return () => true;
    const since = clock.elapsedMs();
    let addresses: readonly string[] | undefined;
    let lookUpAt = since;
    const lookUp = async () => {
      lookUpAt = Number.POSITIVE_INFINITY;
      const { found, isComplete } = await this.#lookUp();
      addresses = isComplete ? found : undefined;
      lookUpAt = clock.elapsedMs() + REDIAL_MS;
    };
    return () => {
      const now = clock.elapsedMs();
      if (now >= lookUpAt) void lookUp();
      if (addresses === undefined) return false;
      const open = this.#unsettled(device, addresses, since);
      const due = open.filter((address) => {
        const { dialledAt = Number.NEGATIVE_INFINITY, result, endedAt = 0 } = this.#attemptByAddress.get(address) ?? {};
        return now >= dialledAt + REDIAL_MS || (result === "none" && endedAt >= dialledAt);
      });
      for (const address of due.slice(0, DIALS_AT_ONCE)) this.#dial(device, address);
      return open.every((address) => acceptsSilence() && this.#attemptByAddress.get(address)?.result === "silent");
    };
  }

  /** Forgets all results, and dials the seeds that have not refused, because the device has moved into another cluster. */
  dialAgain(device: Device): void {
    const hopeful = [...this.#attemptByAddress].filter(([, { result }]) => result !== "none").slice(0, DIALS_AT_ONCE);
    this.#attemptByAddress.clear();
    for (const [address] of hopeful) this.#dial(device, address);
  }

  #unsettled({ node, id }: Device, addresses: readonly string[], since: number): string[] {
    const running = node.peers.list().filter(({ hashes, reachedBy, link }) => hashes || (!link && reachedBy > 0));
    const ended = node.peers.list().filter(({ ending }) => ending !== undefined);
    const settledPeers: readonly string[] = [...running, ...ended].map(({ peerId }) => peerId);
    const linked = running.filter(({ hashes }) => hashes !== undefined);
    const known = new Set([id, ...linked.map(({ peerId }) => peerId)].flatMap((peer) => announcedBy(node, peer)));
    return addresses.filter((address) => {
      const { result = "pending", endedAt = 0 } = this.#attemptByAddress.get(address) ?? {};
      const isFresh = endedAt >= since && (result === "none" || settledPeers.includes(result));
      return !(isFresh || known.has(address) || linked.some(({ peerId }) => peerId === result));
    });
  }

  #dial(device: Device, address: string): void {
    const attempt = this.#attemptByAddress.get(address) ?? { result: "pending", endedAt: Number.NEGATIVE_INFINITY };
    this.#attemptByAddress.set(address, { ...attempt, dialledAt: clock.elapsedMs() });
    device.engine.tryFeed({ type: "join", address });
  }

  async #note(address: string, outcome: DialOutcome, inquire: Inquiry | undefined): Promise<void> {
    if (!this.#attemptByAddress.has(address)) return;
    let result: Attempt["result"] = outcome === "refused" || outcome === "unusable" ? "none" : outcome;
    if (outcome === "refused" && inquire !== undefined)
      result = await inquire(address).then(
        (isOfFleet) => (isOfFleet ? "pending" : "none"),
        (error: unknown) => (isTimeout(error) ? "silent" : "none"),
      );
    const attempt = this.#attemptByAddress.get(address);
    if (attempt !== undefined) Object.assign(attempt, { result, endedAt: clock.elapsedMs() });
  }

  #keepOnly(addresses: readonly string[]): void {
    for (const address of this.#attemptByAddress.keys())
      if (!addresses.includes(address)) this.#attemptByAddress.delete(address);
  }

  async #lookUp(): Promise<{ found: string[]; isComplete: boolean }> {
    const lists = await Promise.all(this.#seeds.map((seed) => addressesOf(seed, this.#platform.lookUp)));
    return { found: lists.flatMap((list) => list ?? []), isComplete: !lists.includes(undefined) };
  }
}

/** Resolves to undefined if DNS does not answer. */
async function addressesOf(seed: string, lookUp: Platform["lookUp"]): Promise<readonly string[] | undefined> {
  const [, name, port] = NAME_AND_PORT.exec(seed) ?? [];
  if (name === undefined || port === TLS_PORT || lookUp === undefined) return [seed];
  // A name has no address while no replica is ready.
  const hosts = await lookUp(name).catch(({ code }: { code?: string }) => (code === "EAI_AGAIN" ? undefined : []));
  return hosts?.map((host) => (host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`));
}

function addressesOfMembers(node: ClusterNode): ReadonlySet<string> {
  const members = node.peers
    .list()
    .filter(({ standing, reachability }) => standing === "member" && reachability !== "unreachable");
  return new Set(members.flatMap(({ peerId, provenAddresses }) => [...provenAddresses, ...announcedBy(node, peerId)]));
}

function announcedBy(node: ClusterNode, peer: Device["id"]): readonly string[] {
  const record = node.registry.get("peer", peer, peer);
  return record !== undefined && "body" in record ? (record.body as PeerBody).addresses.map(readableFormOf) : [];
}

function shuffled(items: readonly string[], crypto: Platform["crypto"]): string[] {
  const drawn = [...new Set(items)].map((item) => ({
    item,
    order: crypto.randomBytes(4).reduce((sum, byte) => sum * 256 + byte),
  }));
  return drawn.sort((a, b) => a.order - b.order).map(({ item }) => item);
}
