/** Opens a store, and founds, joins or resumes its cluster. */

import { type Crypto, type Millis, operatorKeyFrom } from "@arctic/core";
import { SignatureChecks } from "@arctic/core/host";
import { isExpired } from "@arctic/core/internal/fleet";
import { clock } from "../base/clock.ts";
import { HostError, type JoinFailure, type Terms } from "../base/host-error.ts";
import { contentOfInvite, type Invite, inviteFrom } from "../membership/invite.ts";
import { foundingProfile, joiningProfile, type NewProfile, type Profile } from "../membership/profile.ts";
import type { Backend } from "../store/backend.ts";
import { EntryStore } from "../store/entry-store.ts";
import type { Tabs } from "../tabs/tabs.ts";
import type { Listener } from "../transport/pipe.ts";
import { awaitAdmission, isRemoved, joinError } from "./admission.ts";
import type { HostOptions } from "./contract.ts";
import { Device } from "./device.ts";
import type { RecordRules } from "./engine.ts";
import {
  beginFirstStart,
  clearIfLeft,
  finishJoin,
  isJoinUnfinished,
  storedProfile,
  undoFirstStart,
} from "./first-start.ts";
import type { Platform } from "./platform.ts";
import { warnerOf } from "./warnings.ts";

/** The library that runs on a device. */
export interface Library {
  readonly terms: Terms;
  readonly rules: RecordRules;
  /** Its result replaces the option `invite`. Rejects with HostError. */
  joiningFor?(store: EntryStore): Promise<Joining | undefined>;
  /** Returns the function that creates core's node. Default: `createRecordsNode`. */
  nodeFactory?(profile: Profile, store: EntryStore): Promise<RecordRules["createNode"]>;
  /** What the listener tells newcomers. */
  readonly sealedInvites?: readonly string[];
  onSealedInvites?(sealed: readonly string[]): void;
  /** Called for each device that starts, before it is admitted. */
  onStart?(device: Device, store: EntryStore, isNew: boolean): void;
}

/** How a device joins with an invite that admits many nodes. */
export interface Joining {
  readonly invite: Invite;
  /** True if the device is a member even while no other member runs. */
  readonly mayBeFirst: boolean;
  newProfile(crypto: Crypto, now: Millis, invite: Invite): NewProfile;
  awaitAdmission(device: Device, crypto: Crypto): Promise<JoinFailure | undefined>;
}

/** The in-memory stores of interrupted joins, keyed by the invite's contents. The same process can resume such a join. */
const unfinishedByInvite = new Map<string, ReadonlyMap<string, string>>();

/** Without a store, the cache of the EntryStore is the only copy. */
const NO_BACKEND: Backend = { read: async () => new Map(), write: async () => {}, close: async () => {} };

/**
 * Opens a device on a platform: founds a cluster, joins a cluster, or resumes from the store. On failure, rejects with
 * HostError and leaves nothing running.
 */
export async function openDevice<Listen>(
  platform: Platform<Listen>,
  library: Library,
  options: HostOptions<Listen>,
): Promise<Device> {
  const content = options.invite === undefined ? undefined : contentOfInvite(options.invite);
  // Refuse a damaged invite before the store is touched.
  if (options.invite !== undefined && content === undefined && options.store !== undefined) inviteFrom(options.invite);
  const invite = content === undefined ? undefined : JSON.stringify(content);
  const { store: given } = options;
  const tabs = typeof given === "string" ? await platform.openTabs?.(given) : undefined;
  const backend =
    typeof given === "string" ? (tabs?.backend ?? (await platform.openBackend(given))) : (given ?? memoryFor(invite));
  const store = await EntryStore.open(backend, typeof given === "string" ? given : "the store");
  const opening = new Opening(platform, library, options, store, tabs);
  try {
    const device = await opening.open();
    tabs?.opened();
    return device;
  } catch (error) {
    await opening.close();
    if (given === undefined && invite !== undefined && isJoinUnfinished(store))
      unfinishedByInvite.set(invite, store.entries());
    throw error;
  }
}

function memoryFor(invite: string | undefined): Backend {
  if (invite === undefined) return NO_BACKEND;
  const unfinished = unfinishedByInvite.get(invite);
  unfinishedByInvite.delete(invite);
  return unfinished === undefined ? NO_BACKEND : { ...NO_BACKEND, read: async () => unfinished };
}

/** Owns an open store and its listener, and runs one device at a time on them. */
class Opening<Listen> {
  readonly #platform: Platform<Listen>;
  readonly #library: Library;
  readonly #options: HostOptions<Listen>;
  readonly #store: EntryStore;
  readonly #tabs: Tabs | undefined;
  readonly #checks: SignatureChecks | undefined;
  readonly #crypto: Crypto;
  #joining: Joining | undefined;
  #listener: Listener | undefined;
  #device: Device | undefined;
  #hasFounded = false;
  #closing: Promise<void> | undefined;

  constructor(
    platform: Platform<Listen>,
    library: Library,
    options: HostOptions<Listen>,
    store: EntryStore,
    tabs: Tabs | undefined,
  ) {
    this.#platform = platform;
    this.#library = library;
    this.#options = options;
    this.#store = store;
    this.#tabs = tabs;
    const { crypto, pause, verifyAsync } = platform;
    this.#checks = pause && new SignatureChecks({ crypto, pause, verifyAsync, elapsedMs: clock.elapsedMs });
    this.#crypto = this.#checks?.crypto ?? crypto;
  }

  async open(): Promise<Device> {
    const { invite: text } = this.#options;
    this.#joining = await this.#library.joiningFor?.(this.#store);
    const invite = this.#joining?.invite ?? (text === undefined ? undefined : inviteFrom(text));
    // Precompute the curve's tables, so that the first signature check does not wait for them.
    this.#crypto.publicKeyOf(new Uint8Array(32));
    await this.#platform.pause?.();
    const resumed = isJoinUnfinished(this.#store) ? await this.#resumeJoin(invite) : undefined;
    if (resumed !== undefined) return resumed;
    if (invite !== undefined) await clearIfLeft(this.#store);
    const stored = storedProfile(this.#store);
    if (stored === undefined) return invite === undefined ? this.#found() : this.#join(invite);
    if (invite === undefined || invite.secret === stored.invite) return this.#start(stored);
    if (invite.cluster !== stored.cluster) {
      const { team } = this.#library.terms;
      throw new HostError("store_in_use", `the store belongs to another ${team}: use a new one for this invite`);
    }
    // A removed device rejoins with the new invite. A device that is still a member uses only the invite's addresses.
    this.#tabs?.lead();
    const device = await this.#start(stored);
    device.learnFrom(invite);
    if (!(await isRemoved(device))) return device;
    await this.#stopDevice();
    return this.#join(invite);
  }

  close(): Promise<void> {
    this.#closing ??= (async () => {
      await this.#stopDevice();
      await this.#listener?.close();
      await this.#store.close();
    })();
    return this.#closing;
  }

  #found(): Promise<Device> {
    this.#hasFounded = true;
    return this.#startNew(foundingProfile(this.#crypto, clock.now()));
  }

  async #join(invite: Invite): Promise<Device> {
    const newProfile = this.#joining?.newProfile ?? joiningProfile;
    const device = await this.#startNew(newProfile(this.#crypto, clock.now(), invite));
    // A clock that is far ahead takes the inviter's record for expired, so the node would not dial its addresses.
    device.dialOwnersOf(invite.records.filter((record) => isExpired(record, clock.now())));
    const failure = await this.#admit(device);
    if (failure === undefined) return device;
    // If there was a link, keep the keys: a member may have admitted them, and its answer may have been lost.
    if (isFinal(failure) || device.firstLinkedAt === undefined) await this.#undo();
    throw joinError(this.#library.terms, failure);
  }

  /**
   * Resumes an interrupted join with its keys. Resolves to `undefined` if the keys were discarded in favour of another
   * invite.
   */
  async #resumeJoin(invite: Invite | undefined): Promise<Device | undefined> {
    const stored = storedProfile(this.#store) as Profile;
    const hasOtherInvite = invite !== undefined && invite.secret !== stored.invite;
    this.#tabs?.lead();
    if (invite === undefined || invite.cluster === stored.cluster) {
      const device = await this.#start(stored);
      if (hasOtherInvite) device.learnFrom(invite);
      const failure = await this.#admit(device);
      if (failure === undefined) return device;
      if (!hasOtherInvite || failure === "unreachable") {
        if (isFinal(failure)) await this.#undo();
        throw joinError(this.#library.terms, failure);
      }
    }
    await this.#undo();
    return undefined;
  }

  async #admit(device: Device): Promise<JoinFailure | undefined> {
    const failure = await (this.#joining?.awaitAdmission ?? awaitAdmission)(device, this.#crypto);
    if (failure === undefined) await finishJoin(this.#store);
    return failure;
  }

  async #startNew(made: NewProfile): Promise<Device> {
    this.#tabs?.lead();
    await this.#listen(made.profile);
    await beginFirstStart(this.#store, made);
    try {
      return await this.#start(made.profile, true);
    } catch (error) {
      await this.#undo().catch(() => undefined);
      throw error;
    }
  }

  async #start(profile: Profile, isNew = false): Promise<Device> {
    await this.#listen(profile);
    await this.#checks?.prepareConsents(this.#store.load().records);
    const { terms, rules } = this.#library;
    const createNode = await this.#library.nodeFactory?.(profile, this.#store);
    // Writes normally wait, because a restored store may lack some of the device's own records. A new device has no
    // such records, and other tabs leave this check to the leader.
    const writesAtOnce = rules.writesAtOnce === true || isNew || this.#tabs?.isLeader === false;
    const { member } = profile;
    const device = new Device({
      crypto: this.#platform.cryptoFor?.(operatorKeyFrom(this.#crypto, member.secret, member)) ?? this.#crypto,
      checks: this.#checks,
      store: this.#store,
      tabs: this.#tabs,
      profile,
      terms,
      rules: { ...rules, writesAtOnce, createNode },
      options: this.#options,
      platform: this.#platform,
      close: () => this.close(),
    });
    this.#device = device;
    await this.#platform.pause?.();
    device.start(this.#listener?.addresses ?? []);
    this.#library.onStart?.(device, this.#store, isNew);
    return device;
  }

  async #listen({ cluster }: Profile): Promise<void> {
    const { listen } = this.#options;
    if (listen === undefined) return;
    const library = this.#library;
    const presentCluster = () => this.#device?.profile.cluster ?? cluster;
    this.#listener ??= await this.#platform.listen?.(listen, {
      get cluster() {
        return presentCluster();
      },
      get sealedInvites() {
        return library.sealedInvites;
      },
      onSealedInvites: (sealed) => library.onSealedInvites?.(sealed),
      onSharedPort: (message) =>
        warnerOf(this.#library.terms, this.#options.onWarning)({ code: "port_shared", message }),
      sharedStore: this.#tabs && this.#store.name,
      isAnswering: () => this.#tabs?.isLeader ?? true,
      onOtherCluster: (describe) => {
        if (this.#hasFounded) this.#device?.warnings.warn("other_cluster", describe(this.#library.terms));
      },
      accept: (pipe, host) => {
        // Newcomers with the same invite would otherwise admit each other.
        const isWaiting = this.#joining?.mayBeFirst === false && isJoinUnfinished(this.#store);
        if (this.#device === undefined || isWaiting) pipe.close();
        else this.#device.transport.accept(pipe, host);
      },
    });
  }

  async #stopDevice(): Promise<void> {
    const device = this.#device;
    this.#device = undefined;
    await device?.stop();
  }

  async #undo(): Promise<void> {
    await this.#stopDevice();
    await undoFirstStart(this.#store);
  }
}

/** True if the invite can never admit this device. */
function isFinal(failure: JoinFailure): boolean {
  return failure !== "unreachable" && failure !== "refused";
}
