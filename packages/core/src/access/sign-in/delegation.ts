/** The delegation: an operator's permission for gateways to enrol the devices of people who sign in. */
import { parseCidr } from "../../encoding/cidr.ts";
import { and, integer, listOf, matching, object, optional, text } from "../../encoding/shape.ts";
import { idOf } from "../../identity/fields.ts";
import type { PeerId } from "../../identity/id.ts";
import { descriptive, exactly, type FieldTable, restricting, valueShapeOf } from "../fields/table.ts";

/** A gateway that may enrol devices. */
export interface EnrollingGateway {
  readonly peer_id: PeerId;
  /** Where people's browsers reach the gateway's page, without a trailing slash. */
  readonly url: string;
}

/** Puts the devices of some people into a group. Without `claim` and `value`, it applies to everybody who signs in. */
export interface GroupMapping {
  readonly group: string;
  /** The name of a claim, or a path with dots such as `realm_access.roles`. */
  readonly claim?: string | undefined;
  /** The claim must be this text, a list that contains it, or an object with this key. */
  readonly value?: string | undefined;
}

/** Every peer accepts enrolled devices only within these terms. The client's secret is not among them. */
export interface Delegation {
  /** The OpenID Connect issuer, exactly as its tokens name it. */
  readonly issuer: string;
  readonly client_id: string;
  /** The scopes that a sign-in requests. */
  readonly scopes: readonly string[];
  readonly gateways: readonly EnrollingGateway[];
  readonly groups: readonly GroupMapping[];
  readonly devices_per_person: number;
  /** How long a lease lasts after a sign-in or a renewal. */
  readonly lease_seconds: number;
  /** How long after a sign-in its renewals end. The enrolling gateways enforce it. */
  readonly max_age_seconds?: number | undefined;
  /** The IPv4 network that contains the addresses of all enrolled devices. */
  readonly range: string;
}

/** Every enrolled device is in this group, even without a lease. Rules for it allow what a new sign-in needs. */
export const SIGNING_IN_GROUP = "signing-in";

/** The limits of a delegation. */
export const DELEGATION_LIMITS = {
  gateways: 8,
  groups: 31,
  scopes: 16,
  text: 256,
  devicesPerPerson: 16,
  leaseSeconds: { least: 20, most: 90 * 86_400 },
  maxAgeSeconds: { least: 20, most: 3650 * 86_400 },
} as const;

const shortText = text(1, DELEGATION_LIMITS.text);
const url = and(shortText, (given) => /^https?:\/\/[^\s?#]+$/.test(given), "not a URL without a query");
const isGroup = (name: string): boolean =>
  /^[a-z0-9][a-z0-9._-]{0,62}$/.test(name) && /[a-z]/.test(name) && name !== "all";
const mapping = and(
  exactly({ group: matching(isGroup, "not a name"), claim: optional(shortText), value: optional(shortText) }),
  ({ claim, value }) => (claim === undefined) === (value === undefined),
  "a claim needs a value, and a value needs a claim",
);
const range = matching((given) => parseCidr(given)?.family === 4 && !given.endsWith("/0"), "not an IPv4 network");
const { leaseSeconds, maxAgeSeconds } = DELEGATION_LIMITS;

/** The fields that an operator sets on the delegation. */
export const DELEGATION_FIELDS: FieldTable<Delegation> = {
  issuer: restricting(url),
  client_id: restricting(shortText),
  scopes: restricting(listOf(shortText, DELEGATION_LIMITS.scopes, 1), "none"),
  gateways: restricting(listOf(exactly({ peer_id: idOf("peer"), url }), DELEGATION_LIMITS.gateways, 1)),
  groups: restricting(listOf(mapping, DELEGATION_LIMITS.groups, 1)),
  devices_per_person: restricting(integer(1, DELEGATION_LIMITS.devicesPerPerson)),
  lease_seconds: restricting(integer(leaseSeconds.least, leaseSeconds.most)),
  max_age_seconds: descriptive(optional(integer(maxAgeSeconds.least, maxAgeSeconds.most))),
  range: restricting(range),
};

export const delegationShape = valueShapeOf(DELEGATION_FIELDS);

/** The value of a block. A block holds even if it has fields from a later release. */
export const blockShape = object({ description: optional(text(1, 200)) });

/** Returns the groups that enrolled devices may have. Rules may name these groups before anybody has signed in. */
export function delegatedGroups(delegation: Pick<Delegation, "groups"> | undefined): string[] {
  return delegation === undefined
    ? []
    : [...new Set([...delegation.groups.map(({ group }) => group), SIGNING_IN_GROUP])];
}

/** True if the provider says that it has not verified the claim `email`. Some providers send that as text. */
export function hasUnverifiedEmail(claims: object): boolean {
  return claimValues(claims, "email_verified").includes("false");
}

/** Returns the groups for a person with these claims. */
export function groupsForClaims({ groups }: Pick<Delegation, "groups">, claims: object): string[] {
  const applies = ({ claim, value }: GroupMapping): boolean =>
    claim === undefined ||
    (!(claim === "email" && hasUnverifiedEmail(claims)) && claimValues(claims, claim).some((one) => one === value));
  return [...new Set(groups.filter(applies).map(({ group }) => group))];
}

/** Returns a claim's values as texts. An object stands for its keys, except those whose value is false or empty. */
export function claimValues(claims: object, name: string): string[] {
  const claim = claimAt(claims, name);
  if (typeof claim === "object" && claim !== null && !Array.isArray(claim))
    return Object.entries(claim).flatMap(([key, value]) => (value && value.length !== 0 ? key : []));
  return [claim].flat().flatMap((one) => (["string", "number", "boolean"].includes(typeof one) ? String(one) : []));
}

/** Each name in a path may contain dots, as a URL does. The longest name takes precedence. */
function claimAt(claims: unknown, path: string): unknown {
  if (typeof claims !== "object" || claims === null) return undefined;
  return Object.entries(claims)
    .filter(([name]) => `${path}.`.startsWith(`${name}.`))
    .sort(([a], [b]) => b.length - a.length)
    .map(([name, value]) => (name === path ? value : claimAt(value, path.slice(name.length + 1))))
    .find((value) => value !== undefined);
}
