/** The state of the policy: its resources in one form, which the history also uses for earlier states. Pure. */

import type { Settings } from "@arctic/client/portable";
import type { AccessStatus, Person } from "@arctic/client/schema";
import type { GatewayHost } from "@arctic/core/access";
import { isSuspended } from "@arctic/core/access";
import type { PolicyLists } from "./resource.ts";
import type { ItemByType, ResourceType } from "./table.ts";
import { RESOURCE_TYPES, RESOURCES, resourceOf } from "./table.ts";

/** One item of a resource, a peer or a service. A renamed item keeps its id. */
export interface Subject {
  readonly type: string;
  readonly id: string;
  readonly settings: Settings;
  readonly etag?: string | undefined;
  /** True for a service that waits for an approval. */
  readonly isBlocked?: boolean;
}

export interface State {
  readonly subjects: readonly Subject[];
  /** The groups of people who sign in. */
  readonly delegatedGroups?: readonly string[] | undefined;
  /** Groups that rules may name even without a member. */
  readonly emptyGroups?: readonly string[] | undefined;
  /** The names and addresses of gateways. Only an agent knows them. */
  readonly hosts?: readonly GatewayHost[];
}

/** The history compares settings as stored text, so the order of the fields must not change. */
const MEMBER_FIELDS = {
  peer: ["description", "addresses", "api_access", "role", "dashboard", "is_relay"],
  service: [
    "source_peer_id",
    "target_peer_id",
    "requires_interface",
    "desired_ipv4_cidr",
    "desired_ipv6_cidr",
    "interface_parent",
    "fully_transparent",
    "bandwidth_limit_mbps",
    "routes",
    "follows_rules",
  ],
};

type SubjectType = ResourceType | keyof typeof MEMBER_FIELDS;

/** Builds the state from an agent's lists. A suspended device gets its real expiry, and a suspension beside it. */
export function stateOf(
  lists: PolicyLists,
  status: Pick<AccessStatus, "delegated_groups" | "empty_groups"> = {},
): State {
  const { delegated_groups: delegatedGroups, empty_groups: emptyGroups } = status;
  const suspensions = lists.devices?.filter((device) => device.suspension !== undefined || isSuspended(device));
  const devices = lists.devices?.map((one) =>
    one.suspension ? { ...one, expires_at: one.suspension.expires_at } : one,
  );
  return { subjects: subjectsIn({ ...lists, devices, suspensions }), delegatedGroups, emptyGroups };
}

export function subjectsIn(lists: PolicyLists): Subject[] {
  return RESOURCE_TYPES.flatMap((type) => RESOURCES[type].itemsIn(lists)?.map((item) => subjectOf(type, item)) ?? []);
}

export function subjectOf(type: SubjectType, item: object): Subject {
  const { name = "", first_name = name, id = first_name, etag } = item as Record<string, string | undefined>;
  return { type, id: resourceOf(type)?.settingId ?? id, settings: settingsOf(type, item), etag };
}

/** Returns the fields of an item that an operator can set. */
export function settingsOf(type: SubjectType, item: object): Settings {
  const fields = type === "peer" || type === "service" ? MEMBER_FIELDS[type] : RESOURCES[type].fields;
  return Object.fromEntries(["name", ...fields].map((field) => [field, (item as Settings)[field]]));
}

export function itemsOf<Type extends ResourceType>({ subjects }: State, type: Type): ItemByType[Type][] {
  return subjects.filter((subject) => subject.type === type).map(({ settings }) => settings as ItemByType[Type]);
}

/** Identifies a subject through renames. */
export function keyOf({ type, id }: Pick<Subject, "type" | "id">): string {
  return `${type} ${id}`;
}

/** Identifies a subject as people and files do, such as `rule web`. */
export function titleOf({ type, settings }: Pick<Subject, "type" | "settings">): string {
  return `${type} ${resourceOf(type)?.settingId ?? (type === "revoked_key" ? settings.public_key : settings.name)}`;
}

/** Returns the groups of networks and devices, including the empty groups. */
export function groupsIn(state: State): string[] {
  const members = [...itemsOf(state, "network"), ...itemsOf(state, "device")];
  return [...new Set([...members.flatMap(({ groups }) => groups), ...(state.emptyGroups ?? [])])];
}

export function blocksOf(people: readonly Person[]): ItemByType["block"][] {
  return people.flatMap(({ id, block }) => (block === undefined ? [] : { name: id, description: block.description }));
}
