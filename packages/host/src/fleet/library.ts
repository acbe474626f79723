/** Turns the options for fleets into the way in which a device opens. */

import type { ClusterNode, NodeOptions, SignedRecord } from "@arctic/core";
import { operatorKeyFrom, recordKey } from "@arctic/core";
import { BUCKETS, createFleetNode, createFleetRegistry } from "@arctic/core/internal/fleet";
import { clock, POLL_MS, sleep, within } from "../base/clock.ts";
import type { Terms } from "../base/host-error.ts";
import { HostError, type JoinFailure } from "../base/host-error.ts";
import { inSlices } from "../base/slices.ts";
import { awaitAdmission } from "../device/admission.ts";
import type { HostOptions } from "../device/contract.ts";
import type { Device } from "../device/device.ts";
import type { RecordRules } from "../device/engine.ts";
import { isGreeted } from "../device/engine.ts";
import { changeKey, hasLeft, isJoinUnfinished, storedProfile } from "../device/first-start.ts";
import type { Joining, Library } from "../device/open-device.ts";
import type { Platform } from "../device/platform.ts";
import type { Invite } from "../membership/invite.ts";
import { identityOf, type Profile } from "../membership/profile.ts";
import type { EntryStore } from "../store/entry-store.ts";
import type { SeedAnswer } from "../transport/question.ts";
import { CATCHING_UP, CatchUp } from "./catch-up.ts";
import type { FleetOptions } from "./contract.ts";
import { FEATURES, HAS_STORE } from "./features.ts";
import { hasInvited, movedProfile } from "./move.ts";
import { betterInvites, invitesOf, isOfFirstSecret, openInvites, STORED_INVITES, sealInvite } from "./rotation.ts";
import { holdsSecret, inviteOfSecret, isSecret, SECRET_RULE } from "./secret.ts";
import { SeedSearch, seedsFrom } from "./seeds.ts";
import { sharedInviteFrom, sharedProfile } from "./shared-invites.ts";

type Options = FleetOptions & Pick<HostOptions, "invite" | "store" | "connection" | "onWarning">;
type FleetPlatform = Pick<Platform, "crypto" | "lookUp" | "ask">;

const FORGOTTEN_AFTER_MS = { least: 1_000, usual: 60_000, most: 30 * 86_400_000 } as const;
/** How long a node with a secret waits for a first answer, before it opens. */
const FIRST_ANSWER_MS = 1_500;

export class FleetLibrary implements Library {
  readonly terms: Terms;
  readonly rules: RecordRules;
  readonly search: SeedSearch;
  readonly catchUp: CatchUp;
  /** The invites of this node's secrets, the newest first. */
  invites: readonly Invite[] = [];
  /** Called when a move has replaced the invites. */
  onInvites: (() => void) | undefined;
  readonly #crypto: Platform["crypto"];
  readonly #ask: Platform["ask"];
  readonly #options: Options;
  readonly #afterMs: number | undefined;
  #secrets: readonly string[] = [];
  #device: Device | undefined;

  /** Throws HostError if an option is wrong. */
  constructor(platform: FleetPlatform, { terms, rules }: Library, options: Options) {
    const { ephemeral, store, equalAdmins = true } = options;
    const seeds = seedsFrom(options.invite !== undefined, options.seeds);
    if (typeof equalAdmins !== "boolean") throw new HostError("option_invalid", "equalAdmins: pass true or false");
    const features = store === undefined ? FEATURES : [...FEATURES, HAS_STORE];
    this.terms = terms;
    this.rules = { ...rules, features, areAdminsEqual: equalAdmins };
    this.search = new SeedSearch(seeds, platform);
    this.catchUp = new CatchUp(this.search);
    this.#crypto = platform.crypto;
    this.#ask = platform.ask;
    this.#options = options;
    this.#afterMs = forgottenAfterMs(ephemeral ?? store === undefined);
  }

  onStart(device: Device, store: EntryStore, isNew: boolean): void {
    const ask = this.#secrets.length > 0 ? this.#ask : undefined;
    this.#device = device;
    device.onStop(() => {
      this.#device = undefined;
    });
    this.catchUp.start(device, store, isNew);
    this.search.start(device, ask && ((address) => this.#inquire(device, ask, address)));
  }

  get sealedInvites(): readonly string[] {
    const has_invited = this.#device && hasInvited(this.#device.node);
    return this.invites.map((invite) => sealInvite(this.#crypto, { ...invite, has_invited }));
  }

  /** Moves this node if the invites lead into a better cluster with its secret. */
  onSealedInvites(sealed: readonly string[]): void {
    const device = this.#device;
    const [own] = this.invites;
    if (device === undefined || own === undefined || !holdsSecret(device.profile)) return;
    const has_invited = hasInvited(device.node);
    const found = openInvites(this.#crypto, this.#secrets, sealed);
    const invites = betterInvites(this.#crypto, this.#secrets, { ...own, has_invited }, found);
    if (invites === undefined || device.node.cluster.standing !== "member" || device.engine.isStoreFailing) return;
    if (has_invited)
      device.warnings.warn(
        "other_cluster",
        "this node has moved into an older cluster with the same secret. The nodes that had joined the younger cluster by an invite need a new invite",
      );
    this.invites = invites;
    this.catchUp.reset();
    device.moveTo(movedProfile(device, invites[0] as Invite), { [STORED_INVITES]: invites, [CATCHING_UP]: {} });
    this.search.dialAgain(device);
    this.onInvites?.();
  }

  /** Asks a seed that has refused this cluster whether it has this node's secret. */
  async #inquire(device: Device, ask: NonNullable<Platform["ask"]>, address: string): Promise<boolean> {
    const { is_member, sealed } = await ask(address, device.profile.cluster, this.sealedInvites);
    const isOfFleet = is_member || openInvites(this.#crypto, this.#secrets, sealed).length > 0;
    if (isOfFleet) this.onSealedInvites(sealed);
    else if (!isGreeted(device))
      device.warnings.warn(
        "secret_differs",
        `the node at ${address} has another secret, so this node starts a separate fleet. To change a fleet's secret, first deploy secret: [new, old]`,
      );
    return isOfFleet;
  }

  async nodeFactory(profile: Profile, store: EntryStore): Promise<(options: NodeOptions) => ClusterNode> {
    const { member, device } = profile;
    const confirmsWith = holdsSecret(profile) ? operatorKeyFrom(this.#crypto, member.secret, member) : undefined;
    const registry = createFleetRegistry({ ...this.rules, crypto: this.#crypto });
    await inSlices(store.load().records, (record) => registry.load([record], device.peerId));
    await inSlices(new Array(BUCKETS).keys(), (bucket) => registry.digest("others").hashOf(bucket));
    // After a failure of the store, the next node loads the records by itself.
    const loaded = [registry];
    const syncStatus = () => this.catchUp.showStatus();
    return (options) => createFleetNode({ ...options, confirmsWith, syncStatus, registry: loaded.pop() });
  }

  async joiningFor(store: EntryStore): Promise<Joining | undefined> {
    const { invite: text, ephemeral, connection } = this.#options;
    const secrets = secretsFrom(this.#options);
    const startedAt = clock.elapsedMs();
    this.#secrets = secrets;
    const isAnswered = secrets.length > 0 && (await this.#findInvites(store));
    // Seeds that have not answered the question have used up their time.
    const waitMs = FIRST_ANSWER_MS - (isAnswered ? 0 : clock.elapsedMs() - startedAt);
    const mayBeFirst = secrets.length > 0;
    const invite = this.invites[0] ?? sharedInviteFrom(text ?? "");
    if (invite === undefined && ephemeral)
      throw new HostError("option_invalid", "ephemeral: the node needs a secret, or an invite with uses");
    if (!mayBeFirst && text === undefined && this.search.hasSeeds && storedProfile(store) === undefined)
      throw new HostError(
        "option_invalid",
        "seeds is set, but neither secret nor invite, so this node would found a cluster of its own: set the secret's variable, or start the first node without seeds",
      );
    if (invite === undefined) return undefined;
    return {
      invite,
      mayBeFirst,
      newProfile: (crypto, now) => sharedProfile(crypto, now, invite, this.#afterMs),
      awaitAdmission: async (device, crypto) => {
        if (!mayBeFirst) return awaitAdmission(device, crypto);
        return this.search.hasSeeds || connection !== undefined ? awaitOthers(device, crypto, waitMs) : undefined;
      },
    };
  }

  /** Chooses the cluster: that of the store, or of a seed, or of the secrets alone. Resolves to whether a seed has answered. */
  async #findInvites(store: EntryStore): Promise<boolean> {
    const crypto = this.#crypto;
    const secrets = this.#secrets;
    const stored = storedProfile(store);
    const founding = stored ? secrets.map((secret) => inviteOfSecret(crypto, secret)) : [];
    const known = [...((store.get(STORED_INVITES) ?? []) as Invite[]), ...founding];
    let invites = invitesOf(
      crypto,
      secrets,
      known.filter(({ cluster }) => cluster === stored?.cluster),
    );
    const cluster = invites[0]?.cluster ?? "";
    let answer: SeedAnswer | undefined;
    if (stored?.cluster !== cluster) {
      const opened = ({ sealed }: SeedAnswer) => openInvites(crypto, secrets, sealed);
      const asked = this.search.ask(cluster, (one) => one.is_member || opened(one).length > 0);
      // A new node can move later. A store of another cluster cannot open without an answer.
      answer = await (stored === undefined ? within(FIRST_ANSWER_MS, asked) : asked);
      if (answer !== undefined) invites = invitesOf(crypto, secrets, opened(answer));
    }
    this.invites = invites;
    const newest = invites[0] as Invite;
    const isMember = stored !== undefined && holdsSecret(stored) && !hasLeft(store) && !isJoinUnfinished(store);
    if (isMember && answer === undefined && stored.cluster !== newest.cluster)
      throw new HostError(
        "store_in_use",
        "the store knows only another secret, and no member has answered at the seeds: pass secret: [new, old], start a member first, or use a new store",
      );
    if (!isOfFirstSecret(newest) && (stored ?? newest).cluster === newest.cluster) {
      store.set(STORED_INVITES, invites);
      if (stored !== undefined && holdsSecret(stored))
        await changeKey(store, stored, newest, readmissions(crypto, store, stored, newest));
    }
    return answer !== undefined;
  }
}

/** Throws HostError. */
function secretsFrom({ secret, invite }: Options): string[] {
  if (secret === undefined) return [];
  // The earlier secret may come from a variable that is not always set.
  const secrets = [secret].flat().filter((one, at) => at === 0 || one);
  if (secrets.length === 0 || !secrets.every(isSecret)) throw new HostError("option_invalid", `secret: ${SECRET_RULE}`);
  if (invite !== undefined) throw new HostError("option_invalid", "secret and invite: pass only one of them");
  return [...new Set(secrets.map((one) => one.trim()))];
}

/** A fleet that has lost its memory refuses an admission by a withdrawn secret, so a lasting node admits itself again. */
function readmissions(crypto: Platform["crypto"], store: EntryStore, stored: Profile, invite: Invite): SignedRecord[] {
  const { peerId } = stored.device;
  const isEphemeral = store.hasRecord(recordKey({ kind: "lease", owner: peerId, id: peerId }));
  if (isEphemeral || stored.member.secret === invite.secret) return [];
  return sharedProfile(crypto, clock.now(), invite, undefined, identityOf(crypto, stored)).records.slice(-1);
}

function forgottenAfterMs(option: NonNullable<FleetOptions["ephemeral"]>): number | undefined {
  const { least, usual, most } = FORGOTTEN_AFTER_MS;
  if (typeof option === "boolean") return option ? usual : undefined;
  if (typeof option.afterMs === "number" && option.afterMs >= least && option.afterMs <= most) return option.afterMs;
  throw new HostError("option_invalid", "ephemeral: pass true, false, or { afterMs } with one second to 30 days");
}

/** Waits for the members that answer at once. Resolves to a failure only if one of them gives a reason. */
async function awaitOthers(
  device: Device,
  crypto: Platform["crypto"],
  waitMs: number,
): Promise<JoinFailure | undefined> {
  const until = clock.elapsedMs() + waitMs;
  while (device.firstLinkedAt === undefined && clock.elapsedMs() < until) await sleep(POLL_MS);
  if (device.firstLinkedAt === undefined || isGreeted(device)) return undefined;
  const failure = await awaitAdmission(device, crypto);
  return failure === "unreachable" || failure === "refused" ? undefined : failure;
}
