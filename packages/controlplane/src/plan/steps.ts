/** Orders and describes the steps of a plan. Pure. */

import { withExplicitRemovals } from "@arctic/client/internal";
import { differencesOf, type Settings, settingsText } from "@arctic/client/portable";
import type { Peer } from "@arctic/client/schema";
import { accessIn } from "../resources/access.ts";
import type { Configuration } from "../resources/configuration.ts";
import { grantsAccess } from "../resources/grants.ts";
import { clusterDomainIn } from "../resources/table.ts";
import type { Step } from "./planner.ts";
import { apply, isChanging, rankOf } from "./planner.ts";

export interface Plan {
  readonly steps: readonly Step[];
  /** What the steps leave out, and why. */
  readonly notes: readonly string[];
}

/** Returns the steps that change something, in an order that the agents accept. */
export function inOrder(steps: readonly Step[]): Step[] {
  const isCreation = ({ present }: Step) => Number(present === undefined);
  return steps.filter(isChanging).sort((a, b) => rankOf(a) - rankOf(b) || isCreation(a) - isCreation(b));
}

function kindOf({ type, present, wanted }: Step): string {
  return `${present === undefined ? "create" : wanted === undefined ? "delete" : "change"} ${type}`;
}

/** Returns one line that describes a step and what it changes. */
export function stepText(step: Step, peers: readonly Peer[]): string {
  if (step.type === "cluster_domain") return `set the cluster domain to ${clusterDomainIn(step.wanted)}`;
  if (step.type === "suspension" && step.wanted) return `suspend ${step.wanted.name}`;
  if (step.type === "block" && step.wanted) return `block ${step.wanted.name}`;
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
  const access = accessIn(apply(present, steps));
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
  // A service's settings omit `follows_rules` if it is false, but a request's default is true.
  const explicit = (settings: Settings) =>
    type === "service" ? { ...settings, follows_rules: !!settings.follows_rules } : settings;
  if (present === undefined) return { id, body: explicit(wanted) };
  const { role, ...changed } = changedFields(explicit(present.settings), explicit(wanted));
  return { id, body: role === undefined ? changed : { ...changed, entry: { role } } };
}

/** Returns the fields that differ. A removed field becomes `null`. */
function changedFields(present: Settings, wanted: Settings): Settings {
  const fields = Object.keys({ ...present, ...wanted });
  const changed = fields.filter((field) => JSON.stringify(present[field]) !== JSON.stringify(wanted[field]));
  return Object.fromEntries(changed.map((field) => [field, wanted[field] ?? null]));
}
