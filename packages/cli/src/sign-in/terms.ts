/** Turns the flags of `sign-in setup` into a delegation. A flag that is left out keeps its present value. Pure. */
import {
  DELEGATION_DEFAULTS,
  type Delegation,
  type DelegationInput,
  type Device,
  delegationInputSchema,
  type Peer,
} from "@arctic/client";
import { EVERY_ACCOUNT } from "@arctic/client/schema";
import { isInCidr, parseAddress, parseCidr } from "@arctic/core/cidr";
import { DELEGATION_LIMITS } from "@arctic/core/internal";
import { momentReader } from "@arctic/core/readers";
import * as Flags from "@oclif/core/flags";
import type { InferredFlags } from "@oclif/core/interfaces";
import type * as z from "zod";
import { usageFailure } from "../host/failure.ts";
import { integerFlag } from "../oclif/read-flags.ts";
import { pickPeer } from "../session/pick.ts";

const DEFAULT_CLAIM = "groups";

/** `--peer` overrides the global flag. */
export const termsFlags = {
  issuer: Flags.string({ helpValue: "URL", summary: "The OpenID Connect issuer, exactly as the provider names it." }),
  "client-id": Flags.string({ helpValue: "ID", summary: "The id of the client that you registered there." }),
  peer: Flags.string({ helpValue: "PEER", summary: "Name or id of a gateway that enrols devices." }),
  "page-url": Flags.string({ helpValue: "URL", summary: "Where people's browsers reach that gateway's page." }),
  "remove-peer": Flags.string({
    helpValue: "PEER",
    summary: "Take this gateway out of the delegation. The devices that it has enrolled are locked out.",
  }),
  group: Flags.string({
    multiple: true,
    multipleNonGreedy: true,
    helpValue: "GROUP=VALUE",
    summary:
      "A group for the people whose groups claim has the value, or with * for every account. Replaces all groups.",
  }),
  "add-group": Flags.string({
    multiple: true,
    multipleNonGreedy: true,
    exclusive: ["group"],
    helpValue: "GROUP=VALUE",
    summary: "Like --group, but keeps the other groups and their claims.",
  }),
  "remove-group": Flags.string({
    multiple: true,
    multipleNonGreedy: true,
    exclusive: ["group"],
    helpValue: "GROUP[=VALUE]",
    summary: "Remove a group, or one of its values.",
  }),
  "groups-claim": Flags.string({
    helpValue: "CLAIM",
    summary: `The claim with a person's groups, or a path such as realm_access.roles. Default: ${DEFAULT_CLAIM}.`,
  }),
  scopes: Flags.string({
    helpValue: "SCOPES",
    summary:
      "Separated by commas. Default: openid, profile, email, and offline_access and groups if the provider lists them.",
  }),
  "devices-per-person": integerFlag({
    helpValue: "COUNT",
    min: 1,
    max: DELEGATION_LIMITS.devicesPerPerson,
    summary: "How many devices a person may have. Default: 3.",
  }),
  lasts: Flags.string({
    helpValue: "DURATION",
    summary: "How long a lease lasts after a sign-in or a renewal. Default: 12h.",
  }),
  "max-age": Flags.string({
    helpValue: "DURATION",
    summary: "How long until a person must sign in again, or never. Default in a new set-up: 30d.",
  }),
  range: Flags.string({ helpValue: "CIDR", summary: "The addresses of people's devices. Default: the device range." }),
};

type TermsFlags = Partial<InferredFlags<typeof termsFlags>>;

const { shape } = delegationInputSchema;

/** Throws a usage failure for a wrong or missing flag. `scopes` is absent if the provider's list should decide. */
export function termsFrom(flags: TermsFlags, before: Delegation | undefined, peers: readonly Peer[]): DelegationInput {
  const missing = (["issuer", "client-id", "peer", "page-url", "group"] as const).filter((name) => !flags[name]);
  if (before === undefined && missing.length > 0)
    throw usageFailure(
      `the first set-up needs ${missing.map((name) => `--${name}`).join(", ")}.`,
      "Add --help for an example.",
    );
  const issuer = parsed("--issuer", shape.issuer, flags.issuer ?? before?.issuer);
  const scopes = flags.scopes?.split(/[,\s]+/).filter((scope) => scope !== "");
  return {
    issuer,
    client_id: parsed("--client-id", shape.client_id, flags["client-id"] ?? before?.client_id),
    scopes: parsed("--scopes", shape.scopes, scopes ?? (issuer === before?.issuer ? before.scopes : undefined)),
    gateways: parsed("--peer", shape.gateways, gatewaysFrom(flags, before?.gateways ?? [], peers)),
    groups: parsed("--group", shape.groups, groupsFrom(flags, before?.groups ?? [])),
    devices_per_person: flags["devices-per-person"] ?? before?.devices_per_person,
    lease_seconds:
      flags.lasts === undefined
        ? before?.lease_seconds
        : secondsFrom("--lasts", flags.lasts, DELEGATION_LIMITS.leaseSeconds),
    max_age_seconds: maxAgeFrom(flags["max-age"]),
    range: parsed("--range", shape.range, flags.range ?? before?.range),
  };
}

/** The message omits the value, because a URL may contain a password. */
function parsed<T>(flag: string, schema: z.ZodType<T>, given: unknown): T {
  const result = schema.safeParse(given);
  if (result.success) return result.data;
  throw usageFailure(`${flag} ${result.error.issues[0]?.message}.`);
}

function gatewaysFrom(
  flags: TermsFlags,
  before: Delegation["gateways"],
  peers: readonly Peer[],
): Delegation["gateways"] {
  const kept = flags["remove-peer"] === undefined ? before : without(flags["remove-peer"], before, peers);
  const gateways = withGateway(flags, kept, peers);
  if (gateways.length > 0) return gateways;
  throw usageFailure(
    "that is the last gateway.",
    "Name another with --peer and --page-url, or run arctic sign-in delete.",
  );
}

function without(text: string, all: Delegation["gateways"], peers: readonly Peer[]): Delegation["gateways"] {
  // A gateway that is no longer a member is known only by its id.
  const id = all.find(({ peer_id }) => peer_id === text)?.peer_id ?? pickPeer(peers, text).id;
  if (all.some(({ peer_id }) => peer_id === id)) return all.filter(({ peer_id }) => peer_id !== id);
  throw usageFailure(`--remove-peer ${text} is not in the delegation.`, "See arctic sign-in show.");
}

function withGateway(flags: TermsFlags, all: Delegation["gateways"], peers: readonly Peer[]): Delegation["gateways"] {
  const { peer, "page-url": page } = flags;
  if (peer === undefined && page === undefined) return all;
  const only = all.length === 1 ? all[0]?.peer_id : undefined;
  const peer_id = peer === undefined ? only : pickPeer(peers, peer).id;
  if (peer_id === undefined) throw usageFailure("--page-url needs --peer, because each gateway has its own page.");
  const present = all.find((one) => one.peer_id === peer_id);
  if (present === undefined && page === undefined) throw usageFailure(`the new gateway ${peer} needs --page-url.`);
  const gateway = { peer_id, url: parsed("--page-url", shape.gateways.element.shape.url, page ?? present?.url) };
  return present === undefined ? [...all, gateway] : all.map((one) => (one === present ? gateway : one));
}

function groupsFrom(flags: TermsFlags, before: Delegation["groups"]): Delegation["groups"] {
  const claim = flags["groups-claim"] ?? before.find((one) => one.claim !== undefined)?.claim ?? DEFAULT_CLAIM;
  const given = (flags.group ?? flags["add-group"])?.flatMap((text): Delegation["groups"] => {
    // A value may contain commas and equals signs, as an LDAP name does.
    const at = text.indexOf("=");
    if (at < 0)
      throw usageFailure(
        `the group ${text} does not say who is in it.`,
        `Write ${text}=VALUE for a value of the groups claim, or '${text}=*' for every account at the provider.`,
      );
    const value = text.slice(at + 1);
    const members = value === EVERY_ACCOUNT ? {} : { claim, value };
    const names = text.slice(0, at).split(",");
    return names.map((group) => parsed(`--group ${text}:`, shape.groups.element, { group, ...members }));
  });
  const kept = (flags["remove-group"] ?? []).reduce(withoutGroup, before);
  if (given !== undefined && flags.group === undefined)
    return [...kept, ...given.filter((one) => !kept.some((other) => isSameMapping(one, other)))];
  const groups = given ?? kept;
  if (groups.length === 0) throw usageFailure("that is the last group.", "Add another, or run arctic sign-in delete.");
  if (flags["groups-claim"] === undefined) return groups;
  if (groups.every(({ value }) => value === undefined))
    throw usageFailure(
      "--groups-claim has no effect, because every group is for everybody.",
      "Write --group GROUP=VALUE.",
    );
  return groups.map((one) => (one.value === undefined ? one : { ...one, claim }));
}

function withoutGroup(all: Delegation["groups"], text: string): Delegation["groups"] {
  const kept = all.filter(({ group, value = EVERY_ACCOUNT }) => text !== group && text !== `${group}=${value}`);
  if (kept.length < all.length) return kept;
  throw usageFailure(`--remove-group ${text} is not in the delegation.`, "See arctic sign-in show.");
}

type Mapping = Delegation["groups"][number];

function isSameMapping(a: Mapping, b: Mapping): boolean {
  return a.group === b.group && a.claim === b.claim && a.value === b.value;
}

function maxAgeFrom(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  return text.trim().toLowerCase() === "never" ? 0 : secondsFrom("--max-age", text, DELEGATION_LIMITS.maxAgeSeconds);
}

function secondsFrom(flag: string, text: string, { least, most }: { least: number; most: number }): number {
  const end = momentReader("expiry", { now: 0 })(text);
  const seconds = end.ok && /^\s*[\d.]+\s*[a-z]/i.test(text) ? Math.round(Date.parse(end.value) / 1000) : 0;
  if (seconds >= least && seconds <= most) return seconds;
  throw usageFailure(`${flag} ${text} is not a duration from ${least}s to ${most / 86_400}d, such as 12h.`);
}

/** Returns the scopes to request from a provider that lists these. */
export function defaultScopes(supported: readonly string[] | undefined, { groups }: DelegationInput): string[] {
  const wanted = [...(groups.some(({ claim }) => claim === DEFAULT_CLAIM) ? ["groups"] : []), "offline_access"];
  return [...DELEGATION_DEFAULTS.scopes, ...wanted.filter((scope) => supported?.includes(scope))];
}

/** Returns the enrolled devices that the new terms would lock out. */
export function devicesEndedBy(before: Delegation, after: DelegationInput, devices: readonly Device[]): Device[] {
  const enrolled = devices.filter(({ person }) => person !== undefined);
  if (after.issuer !== before.issuer) return enrolled;
  const range = parseCidr(after.range ?? before.range);
  const isCovered = ({ peer_id, address }: Device): boolean => {
    const parsedAddress = parseAddress(address);
    const isInRange = range !== undefined && parsedAddress !== undefined && isInCidr(range, parsedAddress);
    return isInRange && after.gateways.some((gateway) => gateway.peer_id === peer_id);
  };
  const oldestFirst = enrolled.filter(isCovered).sort((a, b) => a.changed_at.localeCompare(b.changed_at));
  const byPerson = Map.groupBy(oldestFirst, ({ person }) => person?.id);
  const kept = new Set([...byPerson.values()].flatMap((own) => own.slice(0, after.devices_per_person)));
  return enrolled.filter((device) => !kept.has(device));
}
