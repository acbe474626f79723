/** Dials the addresses that the application has given, so that a node finds its fleet, and the parts of a fleet meet. */

import type { ClusterNode, PeerBody } from "@arctic/core";
import { backoffMs } from "@arctic/core/internal/pacing";
import { clock } from "../base/clock.ts";
import { HostError } from "../base/host-error.ts";
import type { Device } from "../device/device.ts";
import type { Platform } from "../device/platform.ts";
import { checkAddress, readableFormOf } from "../transport/address.ts";
import type { SeedAnswer } from "../transport/question.ts";

/** The pause between two rounds doubles from the first to the longest. It is short while the node has no link. */
const PAUSES_MS = { first: 500, alone: 2_000, longest: 10_000 } as const;
/** One round in this many dials a known address, too: it may belong to a load balancer. */
const KNOWN_EVERY = 6;
const DIALS_AT_ONCE = 4;
const MOST_ASKED = 16;
const EXPECTED_WITHIN_MS = 10_000;
const NAME_AND_PORT = /^([A-Za-z0-9._-]*[A-Za-z][A-Za-z0-9._-]*):(\d+)$/;
/** A connection to this port uses TLS, and needs the name. */
const TLS_PORT = "443";

/** Throws HostError if the option is wrong. */
export function seedsFrom(option: unknown = []): readonly string[] {
  const items = typeof option === "string" ? option.split(",") : option;
  if (!Array.isArray(items) || items.some((item) => typeof item !== "string"))
    throw new HostError("option_invalid", "seeds: pass a list of addresses, or one text with commas between them");
  const seeds = items.map((item: string) => item.trim()).filter((item) => item !== "");
  for (const seed of seeds) checkAddress(seed, "seeds");
  return seeds;
}

export class SeedSearch {
  readonly #seeds: readonly string[];
  readonly #platform: Pick<Platform, "lookUp" | "ask">;
  /** The addresses that have neither answered nor failed. Undefined until the names are looked up. */
  #open: Set<string> | undefined;
  /** A member is known to run, so a failed dial proves nothing until then. Monotonic. */
  #expectsUntil = 0;

  constructor(seeds: readonly string[], platform: Pick<Platform, "lookUp" | "ask">) {
    this.#seeds = seeds;
    this.#platform = platform;
  }

  /** True once no seed can still answer. */
  get isOver(): boolean {
    return this.#seeds.length === 0 || (this.#open?.size === 0 && clock.elapsedMs() >= this.#expectsUntil);
  }

  /**
   * Asks the seeds about a cluster, before this node listens. Resolves to the first answer that `isMember` accepts, or else to
   * the addresses at which another cluster runs.
   */
  async ask(cluster: string, isMember: (answer: SeedAnswer) => boolean): Promise<SeedAnswer | string[]> {
    const { ask } = this.#platform;
    if (ask === undefined) return [];
    const foreign: string[] = [];
    const asked = (await this.#lookUp()).found.slice(0, MOST_ASKED).map(async (address) => {
      const answer = await ask(address, cluster);
      if (isMember(answer)) return answer;
      foreign.push(address);
      throw new Error(`another cluster runs at ${address}`);
    });
    const answer = await Promise.any(asked).catch(() => undefined);
    if (answer !== undefined) this.#expectsUntil = clock.elapsedMs() + EXPECTED_WITHIN_MS;
    return answer ?? foreign;
  }

  /** Dials in rounds, until the device stops. */
  start(device: Device): void {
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
      if (isComplete) this.#open = new Set(others.filter((address) => this.#open?.has(address) ?? true));
      const known = isAlone ? new Set() : addressesOfMembers(device.node);
      const ordered = new Set([...(isAlone ? (this.#open ?? []) : []), ...others]);
      const unknown = [...ordered].filter((address) => !known.has(address)).slice(0, DIALS_AT_ONCE);
      const chosen = unknown.length === 0 && count % KNOWN_EVERY === 0 ? others.slice(0, 1) : unknown;
      for (const address of chosen) device.engine.tryFeed({ type: "join", address });
      const pauseMs = backoffMs(count - 1, PAUSES_MS.first, isAlone ? PAUSES_MS.alone : PAUSES_MS.longest);
      cancel = clock.after(pauseMs, () => void round(count + 1));
    };
    device.onDialled = (address, hasMet) => {
      this.#open?.delete(address);
      if (hasMet) this.#expectsUntil = 0;
    };
    device.onStop(() => {
      isStopped = true;
      cancel?.();
    });
    if (this.#seeds.length > 0) void round(1);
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
