/** The steps by which a rollback, or the replacement of a host, changes the configuration. Pure. */

import { withExplicitRemovals } from "@arctic/client/internal";
import { differencesOf, type Settings, settingsText } from "@arctic/client/portable";
import type { Peer } from "@arctic/client/schema";
import { Access, type Device, type NamedServer, type Network, networksOfDevice, type Rule } from "@arctic/core/access";
import { placeholdersFor } from "../devices/enrolled.ts";
import { type Configuration, clusterDomainIn, type Subject } from "../resources/configuration.ts";
import { grantsAccess } from "../resources/grants.ts";

/** A step creates a subject if `present` is absent, and deletes the subject if `wanted` is absent. */
export interface Step {
  readonly type: string;
  readonly present?: Subject | undefined;
  readonly wanted?: Settings | undefined;
  /** True if the step may give a device a revoked key. */
  readonly reinstates?: boolean;
}

export interface Plan {
  readonly steps: readonly Step[];
  /** What the steps leave out, and why. */
  readonly notes: readonly string[];
}

/**
 * The order of steps. It matters because rules name networks, and a peer that becomes internal accepts no further
 * requests.
 */
const ORDER = [
  "delete rule",
  "delete domain",
  "delete server",
  "delete device",
  "delete failover",
  "delete network",
  "delete service",
  "change network",
  "create network",
  "change failover",
  "create failover",
  "change device",
  "create device",
  "change server",
  "create server",
  "change domain",
  "create domain",
  "change rule",
  "create rule",
  "delete defaults",
  "change defaults",
  "create defaults",
  "change service",
  "create service",
  "change peer",
];

/** Returns the steps that change something, in an order that the agents accept. */
export function inOrder(steps: readonly Step[]): Step[] {
  const deleted = steps
    .filter((step) => kindOf(step) === "delete network")
    .map(({ present }) => present?.settings.name);
  const namesDeleted = ({ settings }: Subject) =>
    [settings.from, settings.to].flat().some((name) => deleted.includes(name));
  return steps
    .filter(isChanging)
    .flatMap((step): Step | Step[] => {
      const { type, present, wanted } = step;
      const isInTheWay = type === "rule" && present && wanted && namesDeleted(present);
      return isInTheWay
        ? [
            { type, present },
            { type, wanted },
          ]
        : step;
    })
    .sort((a, b) => ORDER.indexOf(kindOf(a)) - ORDER.indexOf(kindOf(b)));
}

export function isChanging({ present, wanted }: Step): boolean {
  if (present === undefined || wanted === undefined) return (present ?? wanted) !== undefined;
  return differencesOf(present.settings, wanted, String).length > 0;
}

/** Returns the networks, devices, servers and rules that exist after the steps. */
export function accessAfter(
  { subjects, delegatedGroups }: Omit<Configuration, "peers">,
  steps: readonly Step[],
): Access {
  const replaced = new Set(steps.map(({ present }) => present));
  const settingsOf = <T>(wantedType: string) =>
    [
      ...subjects
        .filter((subject) => subject.type === wantedType && !replaced.has(subject))
        .map(({ settings }) => settings),
      ...steps.filter(({ type }) => type === wantedType).flatMap(({ wanted }) => wanted ?? []),
    ] as T[];
  const ofDevices = settingsOf<Device>("device").flatMap(networksOfDevice);
  return new Access(
    [...settingsOf<Network>("network"), ...ofDevices, ...placeholdersFor(delegatedGroups, settingsOf<Rule>("rule"))],
    settingsOf<Rule>("rule"),
    settingsOf<NamedServer>("server"),
  );
}

function kindOf({ type, present, wanted }: Step): string {
  return `${present === undefined ? "create" : wanted === undefined ? "delete" : "change"} ${type}`;
}

/** Returns one line that describes a step and what it changes. */
export function stepText(step: Step, peers: readonly Peer[]): string {
  if (step.type === "cluster_domain") return `set the cluster domain to ${clusterDomainIn(step.wanted)}`;
  return `${kindOf(step)} ${(step.present?.settings ?? step.wanted)?.name}: ${fieldsOf(step, peers).join(", ")}`;
}

/** A step as a plan shows it. */
export interface StepDetails {
  readonly text: string;
  /** The fields that an update changes, such as `groups: +staff`. */
  readonly changes: readonly string[];
  readonly grants_access: boolean;
}

export function detailsOf(steps: readonly Step[], { peers, ...present }: Configuration): StepDetails[] {
  const access = accessAfter(present, steps);
  return steps.map((step) => {
    const { type, present, wanted } = step;
    // Treat a service that awaits approval as new, because the write approves it.
    const before = present?.isBlocked ? undefined : present?.settings;
    return {
      text: stepText(step, peers),
      changes: present && wanted ? fieldsOf(step, peers) : [],
      grants_access: wanted !== undefined && grantsAccess(type, before, wanted, access),
    };
  });
}

function fieldsOf({ present, wanted }: Step, peers: readonly Peer[]): string[] {
  const nameOf = (text: string) => peers.find(({ id }) => id === text)?.name || text;
  if (present && wanted) return differencesOf(present.settings, wanted, nameOf);
  return settingsText(present?.settings ?? wanted ?? {}, nameOf);
}

/** Returns the API's id for a step's subject, and the body of its request. A deletion has no body. */
export function requestOf({ type, present, wanted }: Step): {
  readonly id: string;
  readonly body: Settings | undefined;
} {
  const { name, ...rest } = wanted ?? {};
  const hasId = type === "peer" || type === "service";
  const id = String((hasId ? present?.id : present?.settings.name) ?? name);
  if (wanted === undefined) return { id, body: undefined };
  if (!hasId) return { id, body: withExplicitRemovals(type, present?.settings, name === id ? rest : wanted) };
  if (present === undefined) return { id, body: wanted };
  const { role, ...changed } = changedFields(present.settings, wanted);
  return { id, body: role === undefined ? changed : { ...changed, entry: { role } } };
}

/** Returns the fields that differ. A removed field becomes `null`. */
function changedFields(present: Settings, wanted: Settings): Settings {
  const fields = Object.keys({ ...present, ...wanted });
  const changed = fields.filter((field) => JSON.stringify(present[field]) !== JSON.stringify(wanted[field]));
  return Object.fromEntries(changed.map((field) => [field, wanted[field] ?? null]));
}
