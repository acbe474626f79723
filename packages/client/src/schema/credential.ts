import { type ClientId, type PeerId, parseScope, SCOPES, type Scope, scopeName } from "@arctic/core";
import * as z from "zod";
import {
  bytes32,
  clientId,
  clusterId,
  customerId,
  instant,
  name,
  nextCursor,
  pageQuery,
  peerId,
  queryFlag,
  yesOrNo,
} from "./common/fields.ts";
import { base, type Operation } from "./common/operation.ts";
import { keepQuery } from "./license.ts";
import { ticketSchema } from "./ticket.ts";

/** A scope's short or full name. */
const scopeText = z.enum([...SCOPES, ...SCOPES.map(scopeName)]);

const NEEDS_SCOPES = 'name the rights of the credential, such as ["peers.read"], or ["admin"] for all rights';

/** Names each scope at most once, counting short and full names as the same. */
const scopeList = z
  .array(scopeText, NEEDS_SCOPES)
  .min(1, NEEDS_SCOPES)
  .max(SCOPES.length)
  .check((context) => {
    const seen = new Set<Scope | undefined>();
    for (const [index, text] of context.value.entries()) {
      const scope = parseScope(text);
      if (seen.has(scope))
        context.issues.push({ code: "custom", input: text, path: [index], message: "this scope is listed twice" });
      seen.add(scope);
    }
  });

const createCredentialSchema = z.strictObject({ name: name.optional(), scopes: scopeList });
export type CreateCredential = z.infer<typeof createCredentialSchema>;

const credentialSchema = z.object({
  client_id: clientId,
  /** The name given when the credential was created. It need not be unique. */
  name: z.string().optional(),
  /** Full scope names. */
  scopes: z.array(z.string()),
  created_at: instant,
  /** The credential that created this credential. Absent for the credential that founded the cluster. */
  created_by: clientId.optional(),
  /** True for the credential that founded the cluster. The cluster's operators may share it. */
  is_shared: z.boolean(),
  /** True for the caller. */
  is_current: z.boolean(),
  revoked_at: instant.optional(),
  /** The credential that revoked this credential, or `license`. */
  revoked_by: z.string().optional(),
  reason: z.string().optional(),
});
export type Credential = z.infer<typeof credentialSchema>;

const credentialListSchema = z.object({ credentials: z.array(credentialSchema), next_cursor: nextCursor });
/** The list contains revoked credentials only with `include_revoked`. */
const credentialListQuery = z.strictObject({ include_revoked: queryFlag.optional(), ...pageQuery });

/**
 * The credential's decisions up to `decisions_until` (default: now) remain valid. `1970-01-01T00:00:00Z` invalidates
 * all of them. Its later revocations and deletions also remain valid, unless `removals` is `undo`. If access would
 * return, the agent answers `CONFLICT` and lists it in `details.restored_access`, unless `restore_access` is true.
 */
const deleteCredentialQuery = z.strictObject({
  decisions_until: z.iso.datetime().optional(),
  removals: z.enum(["keep", "undo"]).optional(),
  /** Makes the same checks, and revokes nothing. */
  dry_run: queryFlag.optional(),
  restore_access: queryFlag.optional(),
  ...keepQuery,
});

const createdCredentialSchema = z.object({
  ...credentialSchema.shape,
  /** Only in this reply. Absent if the caller created the secret and sent the public key. */
  client_secret: z.string().optional(),
});
export type CreatedCredential = z.infer<typeof createdCredentialSchema>;

const secretSchema = z.object({
  /** The id of the key derived from the secret: the credential's id for the first secret, else the rotation's id. */
  secret_id: z.string(),
  is_current: z.boolean(),
  /** Absent if the secret does not expire. */
  accepted_until: instant.optional(),
});

const clusterCredentialsSchema = z.object({
  client_id: clientId,
  cluster_id: clusterId,
  scopes: z.array(z.string()),
  created_at: instant,
  /**
   * The currently accepted secrets, with the current secret first. The entries do not contain the secrets themselves.
   */
  secrets: z.array(secretSchema),
});
export type ClusterCredentials = z.infer<typeof clusterCredentialsSchema>;

/** `now`: the previous secret expires immediately instead of after 24 hours. */
const rotateSchema = z.strictObject({ now: z.boolean().optional() });

const rotatedSchema = z.object({
  client_id: clientId,
  /** Only in this reply. Absent if the caller created the secret and sent the public key. */
  client_secret: z.string().optional(),
  rotation_id: z.string(),
  rotated_at: instant,
  /** Until when all peers still accept the previous secret. */
  previous_accepted_until: instant,
});
export type Rotated = z.infer<typeof rotatedSchema>;

const createLoginSchema = createCredentialSchema.extend({
  /** The new credential's id. Its secret is derived from `key_half` and a secret that only the ticket contains. */
  client_id: clientId,
  key_half: bytes32,
  /** SHA-256 of the proof. */
  proof_hash: bytes32,
});

const redeemedLoginSchema = z.object({
  client_id: clientId,
  name: z.string(),
  key_half: bytes32,
  customer_id: customerId,
  /** The answering peer. */
  peer_id: peerId,
  peer_name: z.string(),
});

const oneClient = z.strictObject({ client_id: clientId });

/** Operations on credentials and their secrets. */
export const credentialOperations = {
  listCredentials: {
    ...base,
    method: "GET",
    path: "/v1/credentials",
    access: "credentials.read",
    license: "exempt",
    summary: "The credentials of the cluster, without their secrets",
    query: credentialListQuery,
    reply: credentialListSchema,
  },
  createCredential: {
    ...base,
    method: "POST",
    path: "/v1/credentials",
    access: "credentials.write",
    effect: "write",
    place: "primary",
    summary: "Creates a credential with at most the caller's scopes",
    body: createCredentialSchema,
    reply: createdCredentialSchema,
    status: 201,
  },
  createLogin: {
    ...base,
    isAboutItself: true,
    method: "POST",
    path: "/v1/logins",
    access: "credentials.write",
    effect: "write",
    summary: "Creates a ticket with which one operator can get a new credential within an hour",
    body: createLoginSchema,
    reply: ticketSchema,
    status: 201,
  },
  redeemLogin: {
    ...base,
    method: "POST",
    path: "/v1/logins/redeem",
    access: "own_rule",
    effect: "write",
    summary: "Creates the credential for the first caller that proves it has a ticket's secret",
    body: z.strictObject({ proof: bytes32 }),
    reply: redeemedLoginSchema,
  },
  deleteCredential: {
    ...base,
    method: "DELETE",
    path: "/v1/credentials/{client_id}",
    access: "credentials.write",
    effect: "write",
    license: "exempt",
    summary: "Revokes a credential that the caller created, directly or indirectly, and invalidates its tokens",
    params: oneClient,
    query: deleteCredentialQuery,
    reply: undefined,
    status: 204,
  },
  getClusterCredentials: {
    ...base,
    method: "GET",
    path: "/v1/cluster/credentials",
    access: "admin",
    license: "exempt",
    summary: "The shared credential and the expiry of each of its secrets, without the secrets themselves",
    reply: clusterCredentialsSchema,
  },
  rotateClusterCredentials: {
    ...base,
    method: "POST",
    path: "/v1/cluster/credentials/rotate",
    access: "credentials.write",
    effect: "write",
    license: "exempt",
    summary:
      "Gives the shared credential a new secret; only that credential may request it. The previous secret works for another 24 hours, or expires immediately",
    body: rotateSchema,
    reply: rotatedSchema,
  },
} as const satisfies Record<string, Operation>;

/** RFC 6749 section 5.1. */
export const tokenSchema = z.object({
  access_token: z.string(),
  token_type: z.literal("Bearer"),
  /** Seconds. */
  expires_in: z.int(),
  /** Full scope names, separated by spaces. */
  scope: z.string(),
});
export type Token = z.infer<typeof tokenSchema>;

/** The part of RFC 8414 that this server supports. */
export const discoverySchema = z.looseObject({
  issuer: z.string(),
  token_endpoint: z.string(),
  jwks_uri: z.string(),
  grant_types_supported: z.array(z.string()),
  token_endpoint_auth_methods_supported: z.array(z.string()),
  scopes_supported: z.array(z.string()),
});

/** RFC 7517, Ed25519 keys (RFC 8037); `kid` is the key's id. */
export const jwksSchema = z.object({
  keys: z.array(
    z.object({
      kty: z.literal("OKP"),
      crv: z.literal("Ed25519"),
      x: z.string(),
      kid: z.string(),
      use: z.literal("sig"),
      alg: z.literal("EdDSA"),
    }),
  ),
});

export const createDashboardLinkSchema = z.strictObject({
  /** The caller's own secret. The agent keeps it in memory and signs the browser's requests with it. */
  client_secret: z.string().max(256),
  /** If true, the browser may read everything that the credential may read, but change nothing. */
  read_only: yesOrNo.optional(),
});

export const dashboardLinkSchema = z.object({
  /** The path that opens this agent's dashboard and signs the browser in. It works once. */
  path: z.string(),
  expires_at: instant,
});

/** The code from a dashboard link. */
export const signInSchema = z.strictObject({ code: z.string().max(256) });

/** The permissions of a signed-in browser. */
export interface DashboardSessionReply {
  readonly peer_id: PeerId;
  readonly client_id: ClientId;
  readonly scopes: readonly Scope[];
  readonly expires_at: string;
}
