import { type Millis, msFromRfc3339 } from "../base/time.ts";
import { isJsonObject } from "../encoding/json.ts";
import { type ClientId, type ClusterId, founderOf, type OperatorKeyId } from "../identity/id.ts";
import { type License, operatorsOf } from "../license/license.ts";
import { VERSION_PER_MS } from "../registry/record.ts";
import type { Credential, Decisions, OwnAdmission, Revocation, Rotation } from "./decision.ts";
import { includesScope, parseScopes, type Scope } from "./scope.ts";

/** An operator's account. Its scopes say what it may decide. */
export interface Client {
  readonly clientId: ClientId;
  readonly scopes: readonly Scope[];
  /** The client that created this client. Above the founder, the license's operators continue the chain. */
  readonly madeBy: ClientId | undefined;
  readonly createdAt: Millis;
  readonly ended: Ending | undefined;
  /** The first key is derived from the client's first secret. Each rotation adds another. */
  readonly keys: readonly ClientKey[];
  /** Present if the client is an invite for many peers: its keys admit peers that agree to join, whatever its scopes. */
  readonly invite?: InviteTerms | undefined;
}

/** The limits of an invite for many peers. */
export interface InviteTerms {
  readonly uses?: number;
  /** RFC 3339. */
  readonly expires_at?: string;
}

/** One key of a client, and when its rights end. */
export interface ClientKey {
  readonly keyId: OperatorKeyId;
  readonly clientId: ClientId;
  /** Ed25519, base64url. */
  readonly publicKey: string;
  /** When the key stops authenticating to the API, because another key replaced it or its client was revoked. */
  readonly opensUntil: Millis;
  /** Decisions of a higher version do not count. */
  readonly decidesUntil: number;
  /** If present, the key's removals count up to this version, although its other decisions end at `decidesUntil`. */
  readonly removesUntil?: number;
}

/** The highest versions at which the decisions and the removals of an ended client count. */
type Cutoff = Pick<ClientKey, "decidesUntil" | "removesUntil">;

/** True if the key signed the decision before its end. A revocation or a deletion may have a later end. */
export function isInTime(
  { decidesUntil, removesUntil = 0 }: ClientKey,
  { kind, version, body }: Parameters<Clients["deciderOf"]>[0],
): boolean {
  const isRemoval = kind === "revocation" || (kind === "policy" && isJsonObject(body) && body.deleted === true);
  return version <= decidesUntil || (isRemoval && version <= removesUntil);
}

/** The end of a peer or a client: its signer, time and reason. */
export interface Ending {
  readonly by: ClientId | "license";
  readonly at: Millis;
  readonly reason: string;
  /** For a peer that was replaced: the name of the member that takes its place. */
  readonly successorName?: string;
}

export interface ClientsInput {
  readonly cluster: ClusterId;
  readonly license: Pick<License, "ends" | "operator" | "former_operators">;
  readonly decisions: Decisions;
  /** Replaced keys that no longer authenticate to the API, whatever the clock shows. */
  readonly closedKeys?: ReadonlySet<OperatorKeyId>;
  /** True if the key that the decision names consents to it. */
  isConsented(record: Credential | Rotation | OwnAdmission): boolean;
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };
type OpenClient = Mutable<Omit<Client, "keys">> & { readonly keys: Mutable<ClientKey>[] };

/**
 * All clients that follow from the decisions. They form a tree with the founder at its root, in which each client is
 * below the client that created it. Only an ancestor can revoke a client, so two operators cannot revoke each other.
 */
export class Clients {
  readonly #clients = new Map<ClientId, OpenClient>();
  readonly #keys = new Map<OperatorKeyId, Mutable<ClientKey>>();

  constructor({ cluster, license, decisions, closedKeys, isConsented }: ClientsInput) {
    let lowest: ClientId | undefined;
    for (const { client_id, public_key } of operatorsOf(license)) {
      this.#add(client_id, public_key, ["admin"], lowest);
      lowest = client_id;
    }
    const founder = founderOf(cluster);
    const founding = decisions.credentialsByOwner.get(founder)?.find(({ id }) => id === founder);
    if (founding !== undefined) this.#add(founder, founding.key, ["admin"], lowest, founding.body);
    // The map lists each client after its ancestors, so their decisions about the client are known by now.
    for (const client of this.#clients.values()) {
      const revocations = decisions.revocationsByClient.get(client.clientId) ?? [];
      const cutoff = this.#end(client, license, revocations);
      // Set the first key's end before the rotations: a later rotation by that key must not replace keys that count.
      for (const key of client.keys) Object.assign(key, cutoff);
      for (const rotation of decisions.rotationsByClient.get(client.clientId) ?? [])
        if (isConsented(rotation)) this.#rotate(client, rotation, cutoff);
      for (const key of client.keys)
        if (client.ended !== undefined || (key.opensUntil < Infinity && closedKeys?.has(key.keyId))) key.opensUntil = 0;
      for (const { keyId } of client.keys)
        for (const credential of decisions.credentialsByOwner.get(keyId) ?? [])
          if (this.#maySign(client, credential) && isConsented(credential)) {
            const { id, body } = credential;
            this.#add(id, body.public_key, parseScopes(body.scopes), client.clientId, body);
          }
    }
    for (const client of this.#clients.values())
      for (const part of [client, client.scopes, client.keys, ...client.keys]) Object.freeze(part);
  }

  get(clientId: ClientId): Client | undefined {
    return this.#clients.get(clientId);
  }

  all(): Iterable<Client> {
    return this.#clients.values();
  }

  key(keyId: OperatorKeyId): ClientKey | undefined {
    return this.#keys.get(keyId);
  }

  /** The client that signed a decision, if its key signed it in time and it has the scope, if one is given. */
  deciderOf(
    record: { readonly owner: string; readonly version: number; readonly kind?: string; readonly body?: unknown },
    scope?: Scope,
  ): Client | undefined {
    const key = this.#keys.get(record.owner as OperatorKeyId);
    if (key === undefined || !isInTime(key, record)) return undefined;
    const client = this.#clients.get(key.clientId);
    return client !== undefined && (!scope || includesScope(client.scopes, scope)) ? client : undefined;
  }

  isAbove(above: ClientId, client: Client): boolean {
    for (let next = client.madeBy; next !== undefined; next = this.#clients.get(next)?.madeBy)
      if (next === above) return true;
    return false;
  }

  #add(
    clientId: ClientId,
    publicKey: string,
    scopes: readonly Scope[],
    madeBy: ClientId | undefined,
    body?: Credential["body"],
  ): void {
    if (this.#clients.has(clientId)) return;
    const createdAt = msFromRfc3339(body?.created_at ?? "") ?? 0;
    const client: OpenClient = { clientId, scopes, madeBy, createdAt, ended: undefined, keys: [], ...termsIn(body) };
    this.#clients.set(clientId, client);
    this.#addKey(client, clientId, publicKey);
  }

  #addKey(
    client: OpenClient,
    keyId: OperatorKeyId,
    publicKey: string,
    cutoff: Cutoff = { decidesUntil: Infinity },
  ): void {
    const { clientId } = client;
    const key = { keyId, clientId, publicKey, opensUntil: Number.POSITIVE_INFINITY, ...cutoff };
    client.keys.push(key);
    this.#keys.set(keyId, key);
  }

  /** Ends a client if the license or an ancestor has revoked it. Of several endings, the earliest instants apply. */
  #end(client: OpenClient, license: ClientsInput["license"], revocations: readonly Revocation[]): Cutoff {
    let decidesUntil = Number.POSITIVE_INFINITY;
    let removesUntil = Number.POSITIVE_INFINITY;
    // The shape of a revocation does not check `removals_until`: the record must count on every peer.
    const cut = (decisionsUntil: string | undefined, { removals_until }: Readonly<Record<string, unknown>>): void => {
      const until = versionUntil(decisionsUntil);
      decidesUntil = Math.min(decidesUntil, until);
      removesUntil = Math.min(removesUntil, Math.max(until, versionUntil(removals_until)));
    };
    for (const revocation of revocations) {
      const revoker = this.deciderOf(revocation, "credentials.write");
      if (revoker === undefined || !this.isAbove(revoker.clientId, client)) continue;
      client.ended = earlierEnding(client.ended, endingOf(revocation, revoker.clientId));
      cut(revocation.body.decisions_until ?? revocation.body.revoked_at, revocation.body);
    }
    const end = license.ends?.find(({ id }) => id === client.clientId);
    if (end !== undefined) {
      client.ended = endedByLicense;
      cut(end.decisions_until, end);
    }
    return removesUntil > decidesUntil ? { decidesUntil, removesUntil } : { decidesUntil };
  }

  /**
   * Adds a client's new key. Rotations come in the order of their versions. So a replaced key can sign no further
   * rotation, and no key of an ended client can (`cutoff`).
   */
  #rotate(client: OpenClient, rotation: Rotation, cutoff: Cutoff): void {
    const { id, owner, version, body } = rotation;
    const key = this.#keys.get(owner);
    if (key === undefined || version > key.decidesUntil || this.#keys.has(id)) return;
    const decider = this.deciderOf(rotation, "credentials.write");
    // The holder of an invite without scopes could otherwise backdate the key's end, and void the admissions of others.
    const isByItself = key.clientId === client.clientId && !(client.invite && client.scopes.length === 0);
    if (!isByItself && (decider === undefined || !this.isAbove(decider.clientId, client))) return;
    const until = msFromRfc3339(body.replaced_until) ?? 0;
    // If a key is replaced without a grace period, use 0, so that it is also invalid on a host with a slow clock.
    const opensUntil = until > (msFromRfc3339(body.rotated_at) ?? 0) ? until : 0;
    for (const replaced of client.keys) {
      if (!body.replaces.includes(replaced.keyId)) continue;
      replaced.opensUntil = Math.min(replaced.opensUntil, opensUntil);
      // Decisions from before the rotation always count: a stolen key must not undo a cluster.
      const end = Math.max(version, versionUntil(body.replaced_until));
      replaced.decidesUntil = Math.min(replaced.decidesUntil, end);
      if (replaced.removesUntil !== undefined) replaced.removesUntil = Math.min(replaced.removesUntil, end);
    }
    this.#addKey(client, id, body.public_key, cutoff);
  }

  #maySign(client: Client, credential: Credential): boolean {
    const scopes = [
      ...parseScopes(credential.body.scopes),
      ...(termsIn(credential.body) ? ["peers.write" as const] : []),
    ];
    const isAllowed = this.deciderOf(credential, "credentials.write") === client;
    return isAllowed && scopes.every((scope) => includesScope(client.scopes, scope));
  }
}

/** The shape of a credential does not check `invite`: the record must count on every peer. */
function termsIn({ invite }: Readonly<Record<string, unknown>> = {}): Pick<Client, "invite"> | undefined {
  return isJsonObject(invite) ? { invite } : undefined;
}

export const endedByLicense: Ending = Object.freeze({ by: "license", at: 0, reason: "the license ends it" });

export function endingOf({ body }: Revocation, by: ClientId): Ending {
  const ending = { by, at: msFromRfc3339(body.revoked_at) ?? 0, reason: body.reason };
  // The shape does not check this field: a revocation must count on every peer, whether or not the peer knows the field.
  const successorName = "successor_name" in body ? body.successor_name : undefined;
  return Object.freeze(typeof successorName === "string" ? { ...ending, successorName } : ending);
}

/** Returns the earlier of two endings. On a tie, returns the ending whose signer has the smaller id. */
export function earlierEnding(a: Ending | undefined, b: Ending): Ending {
  if (a === undefined) return b;
  return a.at < b.at || (a.at === b.at && a.by <= b.by) ? a : b;
}

/** The highest version that can be written at an instant (RFC 3339). 0 if there is no instant. */
function versionUntil(at: unknown): number {
  const until = typeof at === "string" ? msFromRfc3339(at) : undefined;
  return until === undefined ? 0 : (until + 1) * VERSION_PER_MS - 1;
}
