/** The delegation for people who sign in, those people, and their blocks. */
import type { Delegation as DelegationValue } from "@arctic/core/access";
import { DELEGATION_LIMITS, isPersonId } from "@arctic/core/internal";
import type { Reading } from "@arctic/core/readers";
import * as z from "zod";
import { cidr, clientId, instant, integer, nextCursor, pageQuery, peerId, readBy } from "./common/fields.ts";
import type { Operation } from "./common/operation.ts";
import { changed, policyDescription, policyName, read, unique, withoutReply, write } from "./common/policy.ts";

/** The defaults of a delegation's optional fields. */
export const DELEGATION_DEFAULTS = {
  scopes: ["openid", "profile", "email"],
  devices_per_person: 3,
  lease_seconds: 12 * 3600,
  max_age_seconds: 30 * 86_400,
} as const;

/** Accepts a URL as it is written, because an issuer is compared letter by letter. */
function readSecureUrl(given: unknown): Reading<string> {
  const refused = (problem: string): Reading<string> => ({ ok: false, problem });
  const text = typeof given === "string" ? given.trim() : "";
  if (!/^https?:\/\/[!-~]+$/.test(text) || !URL.canParse(text))
    return refused("is not a URL, such as https://example.com");
  const { protocol, hostname, username, password } = new URL(text);
  if (/[?#]/.test(text)) return refused("has a query or a fragment: leave it out");
  if (username !== "" || password !== "") return refused("has a user name or a password: leave it out");
  if (protocol === "http:" && !/^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname))
    return refused("needs https://, because http:// is accepted only on loopback");
  if (text.length > DELEGATION_LIMITS.text) return refused(`is longer than ${DELEGATION_LIMITS.text} characters`);
  return { ok: true, value: text };
}

function readIssuer(given: unknown): Reading<string> {
  const url = readSecureUrl(given);
  if (!url.ok || !url.value.includes("/.well-known/")) return url;
  return { ok: false, problem: "is the address of the discovery document: leave out /.well-known/ and what follows" };
}

function readPageUrl(given: unknown): Reading<string> {
  const url = readSecureUrl(given);
  return url.ok ? { ok: true, value: new URL(url.value).href.replace(/\/+$/, "") } : url;
}

const issuer = readBy(readIssuer, z.string());
const shortText = z
  .string()
  .trim()
  .min(1, "is empty")
  .max(DELEGATION_LIMITS.text, `is longer than ${DELEGATION_LIMITS.text} characters`)
  .regex(/^[^\p{Cc}\p{Surrogate}]*$/u, "has a control character");

function listUpTo<Item extends z.ZodType>(most: number, item: Item): z.ZodArray<Item> {
  return z.array(item).min(1, "is empty").max(most, `has more than ${most} items`);
}

const gatewaySchema = z.strictObject({
  peer_id: peerId,
  /** Where browsers reach the gateway's page. The provider redirects to this address followed by `/callback`. */
  url: readBy(readPageUrl, z.string()),
});

/** The `value` of a group that every account at the provider is in. */
export const EVERY_ACCOUNT = "*";

const mappingSchema = z
  .strictObject({
    group: policyName.refine((name) => name !== "all" && name !== "signing-in", "is reserved: choose another name"),
    /** A claim's name, or a path with dots. A group for everybody who signs in has no `claim`, and the `value` `*`. */
    claim: shortText.optional(),
    value: shortText.optional(),
  })
  .refine(
    ({ claim, value }) => (claim === undefined ? (value ?? EVERY_ACCOUNT) === EVERY_ACCOUNT : value !== undefined),
    "needs both claim and value",
  );

/** What to say about a group that has neither `claim` nor `value`. */
export const GROUP_WITHOUT_MEMBERS = `does not say who is in it: add claim and value, or the value "${EVERY_ACCOUNT}" for every account at the provider`;

const { leaseSeconds, maxAgeSeconds } = DELEGATION_LIMITS;

export const delegationInputSchema = z.strictObject({
  /** The OpenID Connect issuer, exactly as its tokens name it. */
  issuer,
  client_id: shortText,
  /** Default: `openid`, `profile` and `email`. */
  scopes: listUpTo(DELEGATION_LIMITS.scopes, shortText.regex(/^[!#-[\]-~]*$/, "is not a scope"))
    .refine((scopes) => scopes.includes("openid"), "lacks openid")
    .optional(),
  gateways: listUpTo(DELEGATION_LIMITS.gateways, gatewaySchema).refine(
    (all) => unique(all.map(({ peer_id }) => peer_id)).length === all.length,
    "lists a gateway twice",
  ),
  groups: listUpTo(DELEGATION_LIMITS.groups, mappingSchema),
  /** Default: 3. */
  devices_per_person: integer(1, DELEGATION_LIMITS.devicesPerPerson).optional(),
  /** Default: 12 hours. */
  lease_seconds: integer(leaseSeconds.least, leaseSeconds.most).optional(),
  /** People must sign in again after this time. 0 means never. Default: the present value, or 30 days in a new delegation. */
  max_age_seconds: integer(0, maxAgeSeconds.most)
    .refine((seconds) => seconds === 0 || seconds >= maxAgeSeconds.least, `is less than ${maxAgeSeconds.least}`)
    .optional(),
  /** The addresses of enrolled devices. Default: the delegation's present range, or else the device range. */
  range: cidr.refine((text) => !text.includes(":"), "is not an IPv4 network").optional(),
});
export type DelegationInput = z.infer<typeof delegationInputSchema>;

/** Returns the value that an operator signs for the delegation. */
export function valueOfDelegation(input: DelegationInput, defaultRange: string | undefined): DelegationValue {
  return {
    issuer: input.issuer,
    client_id: input.client_id,
    scopes: unique(input.scopes ?? DELEGATION_DEFAULTS.scopes),
    gateways: input.gateways,
    groups: input.groups.map((one) => (one.claim === undefined ? { group: one.group } : one)),
    devices_per_person: input.devices_per_person ?? DELEGATION_DEFAULTS.devices_per_person,
    lease_seconds: input.lease_seconds ?? DELEGATION_DEFAULTS.lease_seconds,
    ...(input.max_age_seconds ? { max_age_seconds: input.max_age_seconds } : {}),
    range: input.range ?? defaultRange ?? "",
  };
}

const delegationSchema = z.object({
  issuer: z.string(),
  client_id: z.string(),
  scopes: z.array(z.string()),
  gateways: z.array(z.object({ peer_id: peerId, url: z.string() })),
  groups: z.array(z.object({ group: z.string(), claim: z.string().optional(), value: z.string().optional() })),
  devices_per_person: z.int(),
  lease_seconds: z.int(),
  max_age_seconds: z.int().optional(),
  range: z.string(),
  changed_at: changed.changed_at,
  changed_by: changed.changed_by,
  etag: changed.etag,
});
export type Delegation = z.infer<typeof delegationSchema>;

export const personId = z.string().refine(isPersonId, "is not the id of a person, which has 24 hex digits");

/** The owner of an enrolled device. */
export const deviceOwnerSchema = z.object({
  id: z.string(),
  /** From the provider, for display only. */
  name: z.string(),
  has_lease: z.boolean(),
  lease_ends_at: instant,
  is_blocked: z.boolean(),
});

const personSchema = z.object({
  id: z.string(),
  /** From the provider, for display only. Empty for a blocked person whom no gateway knows. */
  name: z.string(),
  /** What a rule writes to select the person's devices. */
  selector: z.string().optional(),
  /** One for each gateway at which the person has signed in. */
  leases: z.array(z.object({ peer_id: peerId, groups: z.array(z.string()), ends_at: instant, is_active: z.boolean() })),
  /** The names of the person's devices. Those of a blocked person are locked out. */
  devices: z.array(z.string()),
  block: z
    .object({
      description: z.string().optional(),
      changed_at: instant,
      changed_by: clientId,
      changed_by_name: z.string().optional(),
    })
    .optional(),
});
export type Person = z.infer<typeof personSchema>;

export const blockInputSchema = z.strictObject({ description: policyDescription });

const signInGatewaySchema = z.object({
  /** Whether the delegation lists the gateway. */
  is_delegated: z.boolean(),
  /** Whether the gateway has a client secret for the delegation's issuer and client. */
  has_secret: z.boolean(),
  /** The port of the page. Absent while the page is closed. */
  port: z.int().optional(),
  /** `reachable`, `failing`, or `unknown` until the gateway has asked the provider. */
  provider: z.string(),
  /** What keeps people from signing in there, or their leases from being renewed. */
  problems: z.array(z.string()),
  /** The same information as `problems`, as fault codes. */
  faults: changed.faults,
});
export type SignInGateway = z.infer<typeof signInGatewaySchema>;

const signInCheckSchema = z.object({
  name: z.string(),
  text: z.string(),
  /** Present if the check has failed. */
  remedy: z.string().optional(),
});
export type SignInCheck = z.infer<typeof signInCheckSchema>;

const signInTestSchema = z.object({
  id: z.string(),
  /** The address at which the tester signs in, within ten minutes. */
  url: z.string(),
  is_finished: z.boolean(),
  /** What the provider has said about the tester. */
  claims: z.record(z.string(), z.unknown()).optional(),
  checks: z.array(signInCheckSchema),
});
export type SignInTest = z.infer<typeof signInTestSchema>;

const blockWrite = {
  ...write,
  path: "/v1/people/{person_id}/block",
  params: z.strictObject({ person_id: personId }),
} as const;
const delegationWrite = { ...write, path: "/v1/sign-in/delegation", condition: "IfMatch" } as const;

export const signInOperations = {
  getSignIn: {
    ...read,
    path: "/v1/sign-in",
    license: "exempt",
    summary: "The delegation for people who sign in, if there is one, and how many people and devices it covers",
    reply: z.object({ delegation: delegationSchema.optional(), people_count: z.int(), device_count: z.int() }),
  },
  putDelegation: {
    ...delegationWrite,
    method: "PUT",
    summary: "Lets gateways enrol the devices of people who sign in, or replaces the terms",
    body: delegationInputSchema,
    reply: delegationSchema,
  },
  deleteDelegation: {
    ...delegationWrite,
    ...withoutReply,
    method: "DELETE",
    license: "exempt",
    summary: "Deletes the delegation, which locks all enrolled devices out",
  },
  getSignInGateway: {
    ...read,
    isAboutItself: true,
    path: "/v1/sign-in/gateway",
    license: "exempt",
    summary: "Whether people can sign in at the answering gateway",
    reply: signInGatewaySchema,
  },
  checkIssuer: {
    ...write,
    isAboutItself: true,
    method: "POST",
    path: "/v1/sign-in/gateway/check-issuer",
    effect: "read",
    summary: "Reads an issuer's discovery document from the answering gateway, and changes nothing",
    body: z.strictObject({ issuer }),
    reply: z.object({
      scopes_supported: z.array(z.string()).optional(),
      grant_types_supported: z.array(z.string()).optional(),
    }),
  },
  putSignInSecret: {
    ...write,
    ...withoutReply,
    isAboutItself: true,
    hasSecretBody: true,
    method: "PUT",
    path: "/v1/sign-in/gateway/secret",
    summary: "Gives the called gateway the secret of the provider's client. It is never relayed",
    body: z.strictObject({
      issuer,
      client_id: shortText,
      /** Absent for a public client. */
      client_secret: z.string().min(1, "is empty").max(1024).optional(),
    }),
  },
  createSignInTest: {
    ...write,
    isAboutItself: true,
    method: "POST",
    path: "/v1/sign-in/gateway/tests",
    effect: "read",
    summary: "Prepares a trial sign-in at the answering gateway, which enrols nothing",
    reply: signInTestSchema,
  },
  getSignInTest: {
    ...read,
    access: write.access,
    isAboutItself: true,
    path: "/v1/sign-in/gateway/tests/{id}",
    params: z.strictObject({ id: z.string().regex(/^[\w-]{1,64}$/) }),
    summary: "The results of a trial sign-in",
    reply: signInTestSchema,
  },
  adoptPeople: {
    ...write,
    isAboutItself: true,
    method: "POST",
    path: "/v1/sign-in/gateway/adoptions",
    summary:
      "Makes the answering gateway copy the people and devices of another delegated gateway, before that one is removed",
    body: z.strictObject({ peer_id: peerId }),
    reply: z.object({ device_count: z.int() }),
  },
  listPeople: {
    ...read,
    path: "/v1/people",
    license: "exempt",
    summary: "The people who have signed in or are blocked, with their leases and devices",
    query: z.strictObject(pageQuery),
    reply: z.object({ people: z.array(personSchema), next_cursor: nextCursor }),
  },
  blockPerson: {
    ...blockWrite,
    method: "PUT",
    license: "exempt",
    summary: "Locks a person's devices out. A new sign-in does not undo that",
    body: blockInputSchema,
    reply: personSchema,
  },
  unblockPerson: { ...blockWrite, ...withoutReply, method: "DELETE", summary: "Ends a person's block" },
} as const satisfies Record<string, Operation>;
