import {
  type Crypto,
  createClient,
  type Decider,
  isId,
  type KindDefinition,
  type LiveRecord,
  type Notice,
  operatorKeyFrom,
  rotateKey,
  type SignedRecord,
} from "@arctic/core";
import type { SignatureChecks } from "@arctic/core/host";
import { callAll } from "../base/call-all.ts";
import { TeamError } from "../base/team-error.ts";
import { type Collection, openCollection } from "../collections/collection.ts";
import { type Collections, optionsOf } from "../collections/schema.ts";
import type { EntryStore } from "../store/entry-store.ts";
import { type ChannelTransport, GIVEN } from "../transport/channel-transport.ts";
import { CheckedTransport } from "../transport/checked-transport.ts";
import { pipeOf } from "../transport/pipe.ts";
import type { TeamMethods, TeamOptions } from "./contract.ts";
import { Device } from "./device.ts";
import { inviteFrom, textOfInvite } from "./invite.ts";
import { isAdmin, memberOf, membersOf, removalOf, revokeInvite } from "./members.ts";
import { clock, type Platform, silentLog } from "./platform.ts";
import { identityOf, type Profile, secretFrom } from "./profile.ts";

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
  readonly options: Pick<TeamOptions<Collections>, "collections" | "name" | "connection">;
  readonly onResume: Platform["onResume"];
  /** Ends the team and all that it uses. */
  readonly close: () => Promise<void>;
}

/** If a member has not let this device in after this time, it does not know the invite. */
const REFUSAL_MS = 2_000;
/** How long to wait for a removal to reach the removed device. */
const REMOVAL_DELIVERY_MS = 2_000;

/** A team on this device: what its methods and collections do. */
export class RunningTeam {
  readonly methods: TeamMethods;
  readonly collections: Readonly<Record<string, Collection<unknown, unknown>>>;
  readonly #deps: TeamDependencies;
  readonly #device: Device;
  readonly #open: readonly ReturnType<typeof openCollection>[];
  readonly #memberListeners = new Set<() => void>();
  #stopWatching: (() => void) | undefined;

  constructor(deps: TeamDependencies) {
    const { crypto, checks, store, profile, kinds, transport, options } = deps;
    this.#deps = deps;
    const identity = identityOf(crypto, profile);
    const { license } = store.load();
    if (license === undefined) throw new TeamError("store_failed", "the store lacks a part: start with a new one");
    const isStored = ({ kind, owner, id, signature }: SignedRecord) =>
      device.node.registry.get(kind, owner, id)?.signature === signature;
    const device: Device = new Device({
      crypto,
      clock,
      log: silentLog,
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
    const host = {
      me,
      memberOf: (peer: Parameters<typeof memberOf>[1]) => memberOf(device.node, peer),
      isAdmin: (member: string) => isAdmin(device.node, member),
      records: (kind: string) => device.node.registry.live(kind),
      write: device.write.bind(device),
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
    const { options, addresses, onResume } = this.#deps;
    this.#device.start(options.name, addresses);
    if (options.connection !== undefined) this.methods.connect(options.connection);
    this.#stopWatching = onResume?.(() => this.#device.feed({ type: "sync" }));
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
  }

  #notice(notice: Notice): void {
    if (notice.type === "applied") {
      const live = notice.records.filter((record): record is LiveRecord => "body" in record);
      for (const { kind, apply } of this.#open) apply(live.filter((record) => record.kind === kind));
      if (!notice.records.some(({ owner, kind }) => !isId("peer", owner) || kind === "peer")) return;
    }
    if (["applied", "peer_ended", "cluster_changed"].includes(notice.type))
      for (const { reload } of this.#open) reload();
    callAll(this.#memberListeners);
  }

  #decider(): Decider {
    const { crypto, profile } = this.#deps;
    const { clientId, secret } = profile.member;
    const { customer_id: customerId } = this.#device.node.cluster.license;
    return { crypto, operator: operatorKeyFrom(crypto, secret, { clientId }), customerId, now: clock.now() };
  }

  #invite(as: "member" | "admin" | "device"): string {
    const by = this.#decider();
    const { crypto, now, operator } = by;
    const { cluster, root } = this.#deps.profile;
    const { node } = this.#device;
    if (as !== "device" && !isAdmin(node, operator.clientId))
      throw new TeamError(
        "decision_without_right",
        'only admins invite others: ask one, or use invite({ as: "device" }) for yourself',
      );
    const secret = secretFrom(crypto);
    const client = as === "device" ? { clientId: operator.clientId } : { now };
    const key = operatorKeyFrom(crypto, secret, client);
    const decision =
      as === "device" ? rotateKey(by, key, []) : createClient(by, key, as === "admin" ? ["admin"] : ["peers.own"]);
    this.#device.feed({ type: "decide", records: [decision] });
    const records = node.cluster.recordsFor(decision);
    if (!records.ok) throw new TeamError(records.rejection.code, records.rejection.message);
    return textOfInvite({
      client: key.clientId,
      secret,
      cluster,
      license: node.cluster.license,
      root,
      records: records.value,
    });
  }

  async #remove(id: string, reason: string): Promise<void> {
    const { node } = this.#device;
    const by = this.#decider();
    const isInvite = !/^(cli|peer)_/.test(id);
    const records = isInvite ? revokeInvite(node, by, inviteFrom(id)) : removalOf(node, by, id, reason);
    try {
      this.#device.feed({ type: "decide", records });
    } catch (error) {
      if (!(error instanceof TeamError) || error.code !== "decision_without_right") throw error;
      throw new TeamError(
        error.code,
        "you can remove only those who joined by your invites, or by theirs: ask an admin above",
      );
    }
    await this.#device.saved();
    const until = clock.elapsedMs() + REMOVAL_DELIVERY_MS;
    while (this.#deps.transport.isClosing && clock.elapsedMs() < until) await this.#device.pause();
  }
}
