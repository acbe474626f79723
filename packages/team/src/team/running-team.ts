import {
  type Crypto,
  isId,
  type KindDefinition,
  type License,
  type LiveRecord,
  type Notice,
  type SignedRecord,
} from "@arctic/core";
import type { SignatureChecks } from "@arctic/core/host";
import { callAll } from "../base/call-all.ts";
import { errorFrom, TeamError, unsavedError } from "../base/team-error.ts";
import { type Collection, type CollectionHost, openCollection } from "../collections/collection.ts";
import { type Collections, optionsOf } from "../collections/schema.ts";
import type { Backend } from "../store/backend.ts";
import { writeBackup } from "../store/backup.ts";
import type { EntryStore } from "../store/entry-store.ts";
import { type ChannelTransport, GIVEN } from "../transport/channel-transport.ts";
import { CheckedTransport } from "../transport/checked-transport.ts";
import { pipeOf } from "../transport/pipe.ts";
import type { TeamMethods, TeamOptions, TeamWarning } from "./contract.ts";
import { invitationBy, removalBy } from "./decisions.ts";
import { Device } from "./device.ts";
import { textOfInvite } from "./invite.ts";
import type { Signer } from "./keys.ts";
import { isAdmin, memberOf, membersOf } from "./members.ts";
import { clock, type Platform } from "./platform.ts";
import { identityOf, type Profile } from "./profile.ts";

export interface TeamDependencies {
  readonly crypto: Crypto;
  /** Absent if signature checks take no time that a user notices. */
  readonly checks: SignatureChecks | undefined;
  readonly store: EntryStore;
  readonly profile: Profile;
  readonly kinds: readonly KindDefinition[];
  readonly transport: ChannelTransport;
  /** The addresses at which others reach this device. */
  readonly addresses: readonly string[];
  readonly options: Pick<TeamOptions<Collections>, "collections" | "name" | "connection" | "onWarning">;
  readonly platform: Pick<Platform, "onResume" | "openBackend">;
  /** Ends the team and all that it uses. */
  readonly close: () => Promise<void>;
}

/** If a member has not let this device in after this time, it does not know the invite. */
const REFUSAL_MS = 2_000;
/** How long to wait for a removal to reach the removed device. */
const REMOVAL_DELIVERY_MS = 2_000;
/** After a sleep, or after a clock was put right, the clocks seem to differ until the others have answered. */
const CLOCK_SETTLES_MS = 3_000;
/** Within this time after its first connection, a restored device gets back the changes that it has forgotten. */
const CATCHES_UP_MS = 5_000;
/** The shortest time between two warnings with one code. */
const WARNED_EVERY_MS = 600_000;

/** A team on this device: what its methods and collections do. */
export class RunningTeam {
  readonly methods: TeamMethods;
  readonly collections: Readonly<Record<string, Collection<unknown, unknown>>>;
  readonly #deps: TeamDependencies;
  readonly #device: Device;
  readonly #open: readonly ReturnType<typeof openCollection>[];
  readonly #memberListeners = new Set<() => void>();
  readonly #warnedAtByCode = new Map<string, number>();
  /** Monotonic. */
  #caughtUpAt = Number.POSITIVE_INFINITY;
  #cancelClockCheck: (() => void) | undefined;
  #stopWatching: (() => void) | undefined;

  constructor(deps: TeamDependencies) {
    const { crypto, checks, store, profile, kinds, transport, options } = deps;
    this.#deps = deps;
    const identity = identityOf(crypto, profile);
    const license = store.get("license") as License;
    const isStored = ({ kind, owner, id, signature }: SignedRecord) =>
      device.node.registry.get(kind, owner, id)?.signature === signature;
    const device: Device = new Device({
      crypto,
      clock,
      log: {
        info: () => undefined,
        error: (event, fields) => {
          if (event !== "storage.failed") return;
          this.#warn("store_failed", unsavedError(store.name, fields?.detail).message);
          // The node is about to forget what was not saved.
          queueMicrotask(() => this.#reload());
        },
      },
      profile,
      identity,
      license,
      kinds,
      store,
      transport: checks === undefined ? transport : new CheckedTransport(transport, checks, isStored),
      onNotice: (notice) => this.#notice(notice),
    });
    this.#device = device;
    const { clientId: me } = profile.member;
    const startedAt = clock.elapsedMs();
    const host: CollectionHost = {
      me,
      device: identity.peerId,
      now: () => clock.now(),
      catchingUpSince: () =>
        clock.elapsedMs() < this.#caughtUpAt ? clock.now() - (clock.elapsedMs() - startedAt) : undefined,
      memberOf: (peer) => memberOf(device.node, peer),
      isAdmin: (member) => isAdmin(device.node, member),
      records: (kind) => device.node.registry.live(kind),
      isHeld: isStored,
      sign: (kind, id, body) => device.feed({ type: "write", kind, id, body }) as LiveRecord,
      saved: () => device.saved(),
    };
    const opened = Object.entries(options.collections).map(
      ([name, collection]) => [name, openCollection(name, optionsOf(collection), host)] as const,
    );
    this.#open = opened.map(([, one]) => one);
    this.collections = Object.fromEntries(opened.map(([name, { collection }]) => [name, collection]));
    this.methods = {
      me,
      device: identity.peerId,
      invite: (invited) => this.#invite(invited?.as ?? "member"),
      remove: (id, reason = "") => this.#remove(id, reason),
      members: () => membersOf(device.node, identity.peerId),
      onMembers: (listener) => {
        const own = () => listener();
        this.#memberListeners.add(own);
        return () => void this.#memberListeners.delete(own);
      },
      connect(connection) {
        transport.give(pipeOf(connection));
        device.feed({ type: "join", address: GIVEN });
      },
      accept: (connection) => transport.accept(pipeOf(connection), ""),
      synced: device.synced.bind(device),
      setOnline: (isOnline) => {
        transport.setOnline(isOnline);
        if (isOnline) device.feed({ type: "sync" });
      },
      backup: (target) => this.#backup(target),
      close: deps.close,
      core: {
        get node() {
          return device.node;
        },
        feed: (input) => device.feed(input),
      },
    };
  }

  /** Connects with the others. Throws TeamError, and then has to be stopped. */
  start(): void {
    const { options, addresses, platform } = this.#deps;
    this.#device.start(options.name, addresses);
    if (options.connection !== undefined) this.methods.connect(options.connection);
    this.#stopWatching = platform.onResume?.(() => this.#device.feed({ type: "sync" }));
  }

  /**
   * This device's standing at the first member that answers. `refused`: that member does not know the device. `unreachable`:
   * no member answers.
   */
  async contact(timeoutMs: number): Promise<"member" | "removed" | "refused" | "unreachable"> {
    const until = clock.elapsedMs() + timeoutMs;
    let answeredAt: number | undefined;
    for (;;) {
      const { cluster, peers } = this.#device.node;
      if (cluster.standing === "revoked") return "removed";
      const others = peers.list();
      if (others.some(({ hashes }) => hashes !== undefined)) return "member";
      answeredAt = others.some(({ link }) => link !== undefined) ? (answeredAt ?? clock.elapsedMs()) : undefined;
      if (answeredAt !== undefined && clock.elapsedMs() > answeredAt + REFUSAL_MS) return "refused";
      if (clock.elapsedMs() > until) return "unreachable";
      await this.#device.pause();
    }
  }

  /** Saves everything and disconnects. */
  async stop(): Promise<void> {
    this.#stopWatching?.();
    for (const { close } of this.#open) close();
    await this.#device.stop();
    this.#cancelClockCheck?.();
  }

  #notice(notice: Notice): void {
    if (notice.type === "peer_linked") this.#caughtUpAt = Math.min(this.#caughtUpAt, clock.elapsedMs() + CATCHES_UP_MS);
    if (notice.type === "clock_skew") {
      this.#cancelClockCheck?.();
      this.#cancelClockCheck = clock.after(CLOCK_SETTLES_MS, () => this.#checkClock());
    }
    if (notice.type === "duplicate_identity")
      this.#warn(
        "duplicate_device",
        `a copy of ${this.#deps.store.name} runs as this device, too: close one, and let it join by an invite with a new store`,
      );
    if (notice.type === "applied") {
      const live = notice.records.filter((record): record is LiveRecord => "body" in record);
      for (const { apply } of this.#open) apply(live);
      const isAboutMembers = notice.records.some(({ owner, kind }) => !isId("peer", owner) || kind === "peer");
      if (!isAboutMembers && notice.dropped.length === 0) return;
    }
    if (["applied", "peer_ended", "cluster_changed"].includes(notice.type)) this.#reload();
    callAll(this.#memberListeners);
  }

  #reload(): void {
    for (const { reload } of this.#open) reload();
  }

  #checkClock(): void {
    const skewMs = this.#device.node.cluster.clockSkewMs;
    if (skewMs === undefined) return;
    const how = `${Math.round(Math.abs(skewMs) / 60_000)} minutes ${skewMs > 0 ? "behind" : "ahead"}`;
    this.#warn("clock_differs", `this device's clock seems ${how}: check it, and those of the connected devices`);
  }

  #warn(code: TeamWarning["code"], message: string): void {
    const { onWarning = () => console.warn(`@arctic/team: ${message}`) } = this.#deps.options;
    const now = clock.elapsedMs();
    if (now < (this.#warnedAtByCode.get(code) ?? Number.NEGATIVE_INFINITY) + WARNED_EVERY_MS) return;
    this.#warnedAtByCode.set(code, now);
    // The node may be in the middle of a step.
    queueMicrotask(() => onWarning({ code, message }));
  }

  async #backup(target: string | Backend): Promise<void> {
    const { store, platform } = this.#deps;
    // If this device's disk is full, a backup of what it has saved is all the more useful.
    await store.flush().catch(() => undefined);
    const backend = typeof target === "string" ? await platform.openBackend(target) : target;
    await writeBackup(backend, typeof target === "string" ? target : "the backup", store.entries());
  }

  #signer(): Signer {
    const { crypto, profile } = this.#deps;
    return { crypto, profile, node: this.#device.node, now: clock.now() };
  }

  #invite(as: "member" | "admin" | "device"): string {
    const { client, secret, records: decisions } = invitationBy(this.#signer(), as);
    this.#device.feed({ type: "decide", records: decisions });
    const { cluster } = this.#device.node;
    const needed = decisions.flatMap((decision) => {
      const records = cluster.recordsFor(decision);
      if (!records.ok) throw errorFrom(records.rejection);
      return records.value;
    });
    const records = [...new Map(needed.map((record) => [record.signature, record])).values()];
    const { root } = this.#deps.profile;
    return textOfInvite({ client, secret, cluster: cluster.id, license: cluster.license, root, records });
  }

  async #remove(id: string, reason: string): Promise<void> {
    const records = removalBy(this.#signer(), id, reason);
    try {
      this.#device.feed({ type: "decide", records });
      await this.#device.saved();
    } catch (error) {
      if (!(error instanceof TeamError)) throw error;
      const { registry } = this.#device.node;
      if (error.code === "store_failed" && records.some(({ kind, owner, id }) => registry.get(kind, owner, id)))
        throw new TeamError(
          error.code,
          `${error.message}. Make room before the program ends: the removal is in effect, but not saved`,
        );
      if (error.code !== "decision_without_right") throw error;
      throw new TeamError(
        error.code,
        "you can remove only those who joined by your invites, or by theirs: ask an admin above. Only the founder's own admins remove the founder's devices",
      );
    }
    const until = clock.elapsedMs() + REMOVAL_DELIVERY_MS;
    while (this.#deps.transport.isClosing && clock.elapsedMs() < until) await this.#device.pause();
  }
}
