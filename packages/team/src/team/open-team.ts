/** Builds the object that `openTeam` returns, with its members and a property for each collection. */

import type { KindDefinition, LiveRecord } from "@arctic/core";
import {
  type CollectionHost,
  type Collections,
  checkCollection,
  clock,
  type Device,
  isAdmin,
  kindsOf,
  Listeners,
  openCollection,
  openDevice,
  optionsOf,
  PackedDeletions,
  type Platform,
  packerOf,
  pageKind,
  READS_PAGES,
  RELAY_RULES,
  stable,
} from "@arctic/host/internal";
import { asTeamError, TeamError, withTeamErrors } from "../base/team-error.ts";
import type { Team, TeamMethods, TeamOptions } from "./contract.ts";
import { memberOf, membersOf } from "./members.ts";

export const TERMS = { library: "@arctic/team", device: "device", team: "team" };

/** Opens a team on a platform: founds it, joins it, or resumes from the store. */
export async function openTeamOn<C extends Collections, Listen>(
  platform: Platform<Listen>,
  options: TeamOptions<C, Listen>,
): Promise<Team<C>> {
  const summaries = new PackedDeletions();
  const kinds = [...allKindsOf(options.collections), pageKind];
  const rules = { kinds, unknownKinds: RELAY_RULES, summaries, features: [READS_PAGES], writesAtOnce: true };
  const device = await withTeamErrors(() => openDevice(platform, { terms: TERMS, rules }, options))();
  const host = collectionHostOf(device, summaries);
  const opened = Object.entries(options.collections).map(([name, collection]) => ({
    name,
    packer: packerOf(device, name),
    ...openCollection(name, optionsOf(collection), host),
  }));
  const memberListeners = new Listeners();
  device.observe({
    onRecords(records) {
      const live = records.filter((record): record is LiveRecord => "body" in record);
      for (const { apply } of opened) apply(live);
      for (const { packer } of opened) packer.note(live);
    },
    onMembers(dropped) {
      for (const { review } of opened) review(dropped);
    },
    onReset() {
      for (const { reload, packer } of opened) {
        reload();
        packer.recount();
      }
    },
    onPeers: () => memberListeners.call(),
    onStop() {
      for (const { close } of opened) close();
    },
  });
  const collections = Object.fromEntries(opened.map(({ name, collection }) => [name, collection]));
  return { ...methodsOf(device, memberListeners), ...collections } as Team<C>;
}

function allKindsOf(collections: Collections): readonly KindDefinition[] {
  return Object.entries(collections).flatMap(([name, collection]) => {
    if (RESERVED.has(name))
      throw new TeamError("option_invalid", `a collection cannot be called ${name}: a team has a method of this name`);
    withTeamErrors(checkCollection)(name, optionsOf(collection));
    return kindsOf(name);
  });
}

/** The names that a collection cannot use. A collection may hide `backup` and `invites`, because stores can have items under these names. */
const METHODS: Readonly<Record<Exclude<keyof TeamMethods, "backup" | "invites">, true>> = {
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

function collectionHostOf(device: Device, packed: PackedDeletions): CollectionHost {
  return {
    me: device.profile.member.clientId,
    team: TERMS.team,
    errorOf: asTeamError,
    device: device.id,
    now: () => clock.now(),
    packed,
    startedAt: () => device.startedAt,
    isCatchingUp: () => device.isCatchingUp,
    isOwn: ({ owner }) => owner === device.id,
    pages: () => device.node.registry.live(pageKind.name),
    memberOf: (peer) => memberOf(device.node, peer),
    isAdmin: (member) => isAdmin(device.node, member),
    records: (kind) => device.node.registry.live(kind),
    isHeld: (record) => device.holds(record),
    sign: (kind, id, body) => device.writes.feed({ type: "write", kind, id, body }) as LiveRecord,
    aside: (write) => device.engine.aside(write),
    saved: () => device.writes.saved(),
  };
}

function methodsOf(device: Device, memberListeners: Listeners): TeamMethods {
  const { invite, invites, remove, connect, accept, synced, setOnline, backup, close, core } = device.methods;
  return {
    me: device.profile.member.clientId,
    device: device.id,
    members: stable(() => membersOf(device)),
    onMembers: (listener) => memberListeners.add(listener),
    invite: withTeamErrors(invite),
    invites,
    remove: withTeamErrors(remove),
    connect: withTeamErrors(connect),
    accept,
    synced: withTeamErrors(synced),
    setOnline,
    backup: withTeamErrors(backup),
    close: withTeamErrors(close),
    core: {
      get node() {
        return core.node;
      },
      feed: withTeamErrors(core.feed),
    },
  };
}
