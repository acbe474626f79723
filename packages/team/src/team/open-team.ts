import type { KindDefinition } from "@arctic/core";
import { SignatureChecks } from "@arctic/core/host";
import { TeamError, unsavedError } from "../base/team-error.ts";
import { kindsOf } from "../collections/item-record.ts";
import { type Collections, checkCollection, optionsOf } from "../collections/schema.ts";
import { memoryBackend } from "../store/backend.ts";
import { EntryStore } from "../store/entry-store.ts";
import { ChannelTransport } from "../transport/channel-transport.ts";
import type { Team, TeamMethods, TeamOptions } from "./contract.ts";
import { type Invite, inviteFrom } from "./invite.ts";
import { clock, type Listener, type Platform } from "./platform.ts";
import { foundTeam, joinTeam, type Profile } from "./profile.ts";
import { RunningTeam } from "./running-team.ts";

/** How long a newcomer waits until a member lets it in. */
const ADMISSION_MS = 10_000;
/** How long a device with a new invite waits to learn that it was removed. */
const REMOVAL_NOTICE_MS = 2_000;

/** Opens a team on a platform: founds it, joins it, or continues. */
export async function openTeamOn<C extends Collections, Listen>(
  platform: Platform<Listen>,
  options: TeamOptions<C, Listen>,
): Promise<Team<C>> {
  const kinds = allKindsOf(options.collections);
  const invite = options.invite === undefined ? undefined : inviteFrom(options.invite);
  const backend = typeof options.store === "string" ? await platform.openBackend(options.store) : options.store;
  const store = await EntryStore.open(
    backend ?? memoryBackend(),
    typeof options.store === "string" ? options.store : "the store",
  );
  const checks = checksOn(platform);
  const crypto = checks?.crypto ?? platform.crypto;
  // The first use of the curve computes its tables. No signature check should wait for that.
  crypto.publicKeyOf(new Uint8Array(32));
  await platform.pause?.();
  const { connect } = platform;
  let transport: ChannelTransport | undefined;
  let listener: Listener | undefined;
  let team: RunningTeam | undefined;
  let undo: () => void = () => undefined;
  let closing: Promise<void> | undefined;
  const close = () => {
    closing ??= (async () => {
      await team?.stop();
      await listener?.close();
      await store.close();
    })();
    return closing;
  };
  const start = async (profile: Profile) => {
    await checks?.prepareConsents(store.load().records);
    transport = new ChannelTransport({ crypto, clock, connect });
    const addresses = listener?.addresses ?? [];
    team = new RunningTeam({ crypto, checks, store, profile, kinds, transport, addresses, options, platform, close });
    await platform.pause?.();
    team.start();
    return team;
  };
  const begin = async () => {
    const now = clock.now();
    undo = store.checkpoint();
    const made = invite === undefined ? foundTeam(crypto, now) : joinTeam(crypto, now, invite);
    store.set("profile", made.profile);
    store.write({ records: made.records, license: made.license, flags: {} });
    await store.flush().catch((error: unknown) => {
      throw unsavedError(store.name, error);
    });
    return start(made.profile);
  };
  try {
    const stored = storedProfile(store, invite);
    if (options.listen !== undefined)
      listener = await platform.listen?.(options.listen, (pipe, host) =>
        transport === undefined ? pipe.close() : transport.accept(pipe, host),
      );
    let opened = stored === undefined ? await begin() : await start(stored);
    if (invite !== undefined && stored?.invite !== invite.secret) {
      // A removed device needs the new invite. Any other one is in the team already.
      const isNew = stored === undefined || (await opened.contact(REMOVAL_NOTICE_MS)) === "removed";
      if (stored !== undefined && isNew) {
        await opened.stop();
        opened = await begin();
      }
      if (isNew) await admitted(opened);
    }
    return Object.assign(opened.methods, opened.collections) as Team<C>;
  } catch (error) {
    await team?.stop();
    // Another invite, or the same one later, starts over. Records of this attempt would make the next one void.
    undo();
    await close();
    throw error;
  }
}

/** Waits until another member has let this device in. */
async function admitted(team: RunningTeam): Promise<void> {
  const answer = await team.contact(ADMISSION_MS);
  if (answer === "member") return;
  throw new TeamError(
    "not_admitted",
    answer === "unreachable"
      ? "no member of the team can be reached. Check that one is running and reachable, and try again"
      : "the team did not let this device in: the invite was used before or removed. Ask for a new one",
  );
}

function checksOn<L>({ crypto, pause, verifyAsync }: Platform<L>): SignatureChecks | undefined {
  return pause && new SignatureChecks({ crypto, pause, verifyAsync, elapsedMs: clock.elapsedMs });
}

function allKindsOf(collections: Collections): readonly KindDefinition[] {
  return Object.entries(collections).flatMap(([name, collection]) => {
    if (RESERVED.has(name))
      throw new TeamError("option_invalid", `a collection cannot be called ${name}: a team has a method of this name`);
    checkCollection(name, optionsOf(collection));
    return kindsOf(name);
  });
}

/** Version 0.2 allowed a collection called `backup`. It takes the place of the method. */
const METHODS: Readonly<Record<Exclude<keyof TeamMethods, "backup">, true>> = {
  me: true,
  device: true,
  invite: true,
  remove: true,
  members: true,
  onMembers: true,
  connect: true,
  accept: true,
  synced: true,
  setOnline: true,
  close: true,
  core: true,
};
const RESERVED: ReadonlySet<string> = new Set([...Object.keys(METHODS), "then"]);

function storedProfile(store: EntryStore, invite: Invite | undefined): Profile | undefined {
  const stored = store.get("profile") as Profile | undefined;
  if (stored !== undefined && invite !== undefined && invite.cluster !== stored.cluster)
    throw new TeamError("store_in_use", "the store belongs to another team: use a new one for this invite");
  return stored;
}
