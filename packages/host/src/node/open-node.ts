/** Builds the object that `openNode` returns, with a property for each kind and each collection of shared values. */

import { withPresence } from "@arctic/core/internal/fleet";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { clock } from "../base/clock.ts";
import { HostError, type Terms } from "../base/host-error.ts";
import { inSlices } from "../base/slices.ts";
import { RELAY_RULES } from "../collections/item-record.ts";
import { PackedDeletions } from "../collections/packed-deletions.ts";
import { checkCollection } from "../collections/schema.ts";
import { openDevice } from "../device/open-device.ts";
import { checkedOptions } from "../device/options.ts";
import type { Platform } from "../device/platform.ts";
import { SYNCED_WITHIN_MS } from "../device/synced.ts";
import { forgetterOf } from "../fleet/forgetting.ts";
import { FleetLibrary } from "../fleet/library.ts";
import { fleetMethods, warnOfRefusals } from "../fleet/methods.ts";
import { withdrawEarlierSecrets } from "../fleet/rotation.ts";
import type { HostNode, Kinds, NodeMethods, NodeOptions, NoSchemas, SharedSchemas } from "./contract.ts";
import { definitionOf, RECORD_LIMITS } from "./kind.ts";
import { PeerWatch } from "./peers.ts";
import { openRecords } from "./records.ts";
import { compareShared, openShared } from "./shared.ts";
import { WriteQueue } from "./write-queue.ts";

const TERMS: Terms = {
  library: "@arctic/host",
  device: "node",
  team: "cluster",
  replacement: "give all nodes the same option secret, so that any of them can start with an empty disk",
};

/**
 * The property names that a kind cannot use. A node with a `then` property would be treated as a promise. A kind may hide
 * `invites`, because stores can have records under that name.
 */
const RESERVED: Readonly<Record<Exclude<keyof NodeMethods, "invites"> | "then", true>> = {
  id: true,
  peers: true,
  onPeers: true,
  invite: true,
  remove: true,
  connect: true,
  accept: true,
  synced: true,
  setOnline: true,
  backup: true,
  close: true,
  core: true,
  // biome-ignore lint/suspicious/noThenProperty: this is a list of names.
  then: true,
};

/** Opens a node on a platform. */
export async function openNodeOn<K extends Kinds, Listen, S extends SharedSchemas = NoSchemas>(
  platform: Platform<Listen>,
  unchecked: NodeOptions<K, Listen | string, S>,
): Promise<HostNode<K, S>> {
  const options = checkedOptions(unchecked, TERMS, "kinds", [
    "secret",
    "seeds",
    "ephemeral",
    "equalAdmins",
    "shared",
  ]) as NodeOptions<K, Listen, S> & { readonly kinds: K };
  const kinds = Object.entries(options.kinds);
  checkKinds(options.kinds);
  const shared = sharedFrom(options);
  const summaries = new PackedDeletions();
  const rules = withPresence({
    summaries,
    kinds: kinds.map(([, kind]) => definitionOf(kind)),
    unknownKinds: { ...RECORD_LIMITS, limitPerOwner: RELAY_RULES.limitPerOwner, compare: compareShared },
  });
  // Treat an empty invite as absent: it may come from an environment variable that is set but empty.
  const given = { ...options, invite: options.invite || undefined };
  const library = new FleetLibrary(platform, { terms: TERMS, rules }, given);
  const device = await openDevice(platform, library, given);
  warnOfRefusals(device);
  const forgetSoon = forgetterOf(device);
  const queue = new WriteQueue(device, true);
  const sharedQueue = new WriteQueue(device, false);
  const opened = [
    ...kinds.map(([property, kind]) => ({ property, ...openRecords(kind, device, queue) })),
    ...shared.map(([property, schema]) => ({
      property,
      ...openShared(property, schema, device, sharedQueue, summaries),
    })),
  ];
  const peers = new PeerWatch(device);
  device.observe({
    onRecords(records) {
      for (const { apply } of opened) apply(records);
    },
    onMembers(dropped) {
      for (const { drop } of opened) drop(dropped);
      forgetSoon();
    },
    onReset() {
      for (const { reload } of opened) reload();
      forgetSoon();
    },
    onPeers: () => peers.update(),
    onStop: () => peers.stop(),
  });
  await inSlices(device.node.registry.all(), (record) => {
    for (const { apply } of opened) apply([record]);
  });
  const methods: NodeMethods = {
    ...device.methods,
    id: device.id,
    peers: peers.list,
    onPeers: (listener) => peers.subscribe(listener),
  };
  const fleet = fleetMethods(device, library);
  // This fails only if the node stops first. The next node without the earlier secret then withdraws it.
  library.onInvites = () => void withdrawEarlierSecrets(device, library.invites).catch(() => undefined);
  library.onInvites();
  return {
    ...methods,
    ...fleet,
    async synced(withinMs = SYNCED_WITHIN_MS) {
      const until = clock.elapsedMs() + withinMs;
      const drained = await Promise.all([queue.drained(withinMs), sharedQueue.drained(withinMs)]);
      const isSynced = drained.every(Boolean) && (await fleet.synced(until - clock.elapsedMs()));
      if (isSynced) for (const { settle } of opened) settle?.();
      return isSynced;
    },
    ...Object.fromEntries(opened.map(({ property, records }) => [property, records])),
  } as HostNode<K, S>;
}

/** Throws HostError. */
function sharedFrom({ shared, kinds = {} }: NodeOptions<Kinds, unknown, SharedSchemas>): [string, StandardSchemaV1][] {
  const entries = Object.entries(shared || {});
  if ((shared && typeof shared !== "object") || !entries.every(([, schema]) => "~standard" in Object(schema)))
    throw new HostError("option_invalid", "shared: pass an object of schemas");
  for (const [name, schema] of entries) {
    checkCollection(name, { schema });
    if (Object.hasOwn(RESERVED, name) || Object.hasOwn(kinds, name) || name === "leave")
      throw new HostError(
        "option_invalid",
        `shared.${name}: a node has a method or a kind of this name. Choose another`,
      );
  }
  return entries;
}

function checkKinds(kinds: Kinds): void {
  const names = new Set<string>();
  for (const [property, { name }] of Object.entries(kinds)) {
    if (Object.hasOwn(RESERVED, property))
      throw new HostError("option_invalid", `kinds.${property}: a node has a method of this name. Choose another`);
    if (typeof name !== "string")
      throw new HostError("option_invalid", `kinds.${property} is not a kind: pass the result of defineKind`);
    if (names.has(name)) throw new HostError("option_invalid", `two kinds are called ${name}: rename one`);
    names.add(name);
  }
}
