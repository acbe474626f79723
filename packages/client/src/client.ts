/** The typed methods of the HTTP API. */

import * as nodeCrypto from "node:crypto";
import {
  admitPeer,
  type ClientId,
  cryptoFromNode,
  type Decider,
  msFromRfc3339,
  type OperatorKeyId,
  operatorKeyFrom,
  type PeerId,
  parseScopes,
  replacePeer,
  revoke,
  rotateKey,
  type ServiceId,
  type SignedRecord,
} from "@arctic/core";
import { revokeKeepingRemovals } from "@arctic/core/internal";
import { accessMethods } from "./access.ts";
import { systemClock } from "./base/clock.ts";
import { type ChangesOptions, followChanges, type ResourceChange, type Resources, type SyncState } from "./changes.ts";
import { ApiError } from "./http/error.ts";
import { type CallHeaders, type ClientOptions, HttpSession, type Parts } from "./http/session.ts";
import { mergeMethods } from "./merge.ts";
import { allPages } from "./pages.ts";
import { prepareLogin } from "./portable/ticket.ts";
import type { OldPeer } from "./schema/cluster.ts";
import type { Credential } from "./schema/credential.ts";
import type { ClusterEvent } from "./schema/event.ts";
import { type BodyOf, OPERATIONS, type OperationName, type QueryOf, type ReplyOf } from "./schema/operations.ts";
import type { Peer } from "./schema/peer.ts";
import type { Service } from "./schema/service.ts";
import { createNamedClient } from "./signing/named-client.ts";
import { createSecret } from "./signing/secret.ts";
import { refounded, type UpgradedClient } from "./stored/cluster-upgrade.ts";
import { idToRevoke, oldHashOf, proofOfOldHash } from "./stored/hashed-secrets.ts";
import { ticketMethods } from "./tickets.ts";

/**
 * An API client with one method for each route. Methods throw ApiError (the agent refused), ConnectionError (no answer)
 * or TlsMismatchError (another server answered). If an endpoint does not answer, reads fail over to the next endpoint.
 * Writes fail over only if nothing has been sent yet.
 */
export type Client = ReturnType<typeof createClient>;

/** Receives a new secret before the request that activates it is sent, so that the caller has it even if the reply is lost. */
export type OnSecret = (client: { readonly client_id: ClientId; readonly client_secret: string }) => void;

/**
 * Creates a client. It connects at the first call. Throws a TypeError for a malformed endpoint or client id.
 *
 * @example
 * ```ts
 * const client = createClient({
 *   endpoints: ["hq.example.com:8080"],
 *   trust: { type: "ca_file", path: "ca.pem" },
 *   auth: { type: "credentials", clientId, clientSecret },
 * });
 * await client.putRule("ssh", { from: ["office"], to: ["servers"], ports: ["tcp/22"] });
 * client.close();
 * ```
 */
export function createClient(options: ClientOptions) {
  return clientOver(new HttpSession(options), { peer: options.peer, idempotencyKey: undefined });
}

interface UndoOptions {
  /**
   * The ids of others' deletions and restrictions that a write of a service may undo, or `all`. Any other such change is
   * refused with `UNDOES_CHANGES`.
   */
  readonly undo?: readonly string[] | undefined;
}

function undoQuery({ undo = [] }: UndoOptions = {}) {
  return { undo: undo.join(",") || undefined };
}

function clientOver(session: HttpSession, extra: CallHeaders) {
  const call = <N extends OperationName>(name: N, parts: Parts = {}): Promise<ReplyOf<N>> =>
    session.call(OPERATIONS[name], parts, NEVER_RELAYED.has(name) ? { ...extra, peer: undefined } : extra) as Promise<
      ReplyOf<N>
    >;

  /** Repeats a request that the peer it removes has refused, so that a load balancer hands it to another agent. */
  const callOther = async <N extends OperationName>(
    name: N,
    parts: Parts,
    tries = BALANCER_TRIES,
  ): Promise<ReplyOf<N>> => {
    try {
      return await call(name, parts);
    } catch (error) {
      if (tries === 1 || !(error instanceof ApiError && Object(error.details).needs_other_peer === true)) throw error;
      return callOther(name, parts, tries - 1);
    }
  };

  /** Sends the request. If the agent answers that an operator has to sign a decision, signs it and sends the request again. */
  const decided = async <N extends OperationName>(
    name: N,
    parts: Parts,
    sign: (by: Decider, details: Readonly<Record<string, unknown>>) => SignedRecord,
    check?: (details: Readonly<Record<string, unknown>>) => Promise<void>,
  ): Promise<ReplyOf<N>> => {
    try {
      return await callOther(name, parts);
    } catch (error) {
      const isAsked = error instanceof ApiError && /^(SIGNATURE|ADMISSION)_NEEDED$/.test(error.code);
      if (!isAsked || !session.canSign) throw error;
      const details = (error.details ?? {}) as Readonly<Record<string, unknown>>;
      await check?.(details);
      const after = msFromRfc3339(String(details.after));
      const decision = await session.decision((by) => sign({ ...by, after }, details), extra);
      return callOther(name, { ...parts, decision });
    }
  };

  /** Kept so that a write repeated under the same idempotency key uses the same secret. */
  let secretOfKeyedWrite: string | undefined;
  const newSecret = (): string => {
    if (extra.idempotencyKey === undefined) return createSecret(crypto);
    secretOfKeyedWrite ??= createSecret(crypto);
    return secretOfKeyedWrite;
  };
  /**
   * Returns the secret if the key is derived from it. Throws ApiError if an earlier request created the key, because
   * that request's secret is not known here.
   */
  const verifiedSecret = (clientId: ClientId, keyId: string, secret: string): string => {
    if (operatorKeyFrom(crypto, secret, { clientId }).keyId === keyId) return secret;
    const reason = `an earlier request with this Idempotency-Key created ${keyId}, and its secret is not known here: use a new Idempotency-Key`;
    throw new ApiError(session.currentEndpoint, 409, "CONFLICT", reason);
  };

  const { methods, approved } = accessMethods(session, extra);
  const allPeers = (query: QueryOf<"listPeers"> = {}): Promise<Peer[]> =>
    allPages(
      (cursor) => call("listPeers", { query: { ...query, ...cursor } }),
      (page) => page.peers,
    );

  return {
    ...methods,
    ...mergeMethods(call, decided),
    ...ticketMethods(call, decided),

    getLive: () => call("getLive"),
    /** Returns the readiness checks, even if the peer is not ready (503). */
    getReady: () => session.readiness(extra),
    /** Returns the metrics in the Prometheus text format. */
    getMetrics: () => session.text("/metrics", extra),
    getToken: () => session.token(),
    getDiscovery: () => call("getDiscovery"),
    getJwks: () => call("getJwks"),
    bootstrap: (body: BodyOf<"bootstrap">) => call("bootstrap", { body }),

    /** Makes the host a member of a cluster that invited it. */
    join: (body: BodyOf<"join">) => call("join", { body }),

    /**
     * Allows a cluster to take over the peer within an hour: the cluster of the peer whose key is `accept_key`, or any
     * cluster with `accept_anybody`.
     */
    reopen: (body: BodyOf<"reopen"> = {}) => call("reopen", { body }),

    /** Returns the cluster's problems and the state of each site, network and service. */
    getOverview: () => call("getOverview"),
    /** The peer's report about itself. `host` also checks its host, and `texts` adds rules and logs. */
    getReport: (detail?: QueryOf<"getReport">["detail"]) => call("getReport", { query: { detail } }),
    /** Sends the client's secret to the called agent. Returns a URL that signs one browser in to its dashboard. */
    createDashboardLink: async (read_only: boolean) => {
      const link = await call("createDashboardLink", {
        body: { client_secret: session.credentials.clientSecret, read_only },
      });
      return { url: session.currentEndpoint + link.path, expires_at: link.expires_at };
    },
    /** The history of the peer's uplinks, or of its path to `peer_id`. `viaPeer` asks another gateway. */
    getLinkHistory: (query: QueryOf<"getLinkHistory"> = {}) => call("getLinkHistory", { query }),
    /** Returns the addresses of a named server, a device, or a name under the cluster's domain. */
    getAddresses: (name: string) => call("getAddresses", { query: { name } }),
    /** Traces a connection through the peer. */
    trace: (body: BodyOf<"trace">) => call("trace", { body }),
    /** Measures the traffic through the peer for a second, and returns its busiest clients, servers and ports. */
    getTop: (query: QueryOf<"getTop"> = {}) => call("getTop", { query }),
    /** Searches the peer's flow log. */
    listFlows: (query: QueryOf<"listFlows"> = {}) => call("listFlows", { query }),

    /** Makes the peer post a test message to its webhook. Throws ApiError `CONFLICT` if it has no webhook. */
    testWebhook: () => call("testWebhook"),

    getLicense: () => call("getLicense"),
    /** Installs a successor of the current license. Installing the same license again changes nothing. */
    putLicense: (license: object, query: QueryOf<"putLicense"> = {}) =>
      call("putLicense", { body: { license }, query }),

    listPeers: (query: QueryOf<"listPeers"> = {}) => call("listPeers", { query }),
    /** All pages of `listPeers`. */
    allPeers,
    getPeer: (peerId: PeerId) => call("getPeer", { params: { peer_id: peerId } }),
    /**
     * Adds the peer that answers at the address, and then names it `name`. If `expect_key` is set, the peer must have
     * that key.
     * @param check receives the peer before it is admitted, and throws to reject it
     */
    addPeer: async (
      { name, ...body }: BodyOf<"addPeer"> & { readonly name?: string | undefined },
      check?: (found: FoundPeer) => Promise<void>,
    ): Promise<Peer> => {
      const peer = await decided(
        "addPeer",
        { body },
        (by, { peer_id }) => admitPeer(by, peer_id as PeerId),
        check && ((details) => check(details as unknown as FoundPeer)),
      );
      if (name === undefined || name === peer.name) return peer;
      return clientOver(session, { peer: peer.id, idempotencyKey: undefined }).updatePeer(peer.id, { name });
    },
    updatePeer: (peerId: PeerId, body: BodyOf<"updatePeer">) =>
      call("updatePeer", { params: { peer_id: peerId }, body }),
    /**
     * Revokes a peer in the whole cluster. All members see `reason`, including the revoked peer.
     * `successorName` names the member that takes the peer's place.
     */
    deletePeer: (peerId: PeerId, reason = "deleted by an operator", successorName?: string) => {
      const params = { peer_id: peerId };
      if (successorName === undefined) return decided("deletePeer", { params }, (by) => revoke(by, peerId, reason));
      const sign = (by: Decider) => replacePeer(by, peerId, reason, successorName);
      return decided("deletePeer", { params, query: { successor_name: successorName } }, sign);
    },
    removeSelf: () => call("removeSelf"),

    listServices: (query: QueryOf<"listServices"> = {}) => call("listServices", { query }),
    /** All pages of `listServices`. */
    allServices: (query: QueryOf<"listServices"> = {}): Promise<Service[]> =>
      allPages(
        (cursor) => call("listServices", { query: { ...query, ...cursor } }),
        (page) => page.services,
      ),
    getService: (serviceId: ServiceId) => call("getService", { params: { service_id: serviceId } }),
    /** Says what a new service would open beyond the rules. Changes nothing. */
    checkService: (body: BodyOf<"checkService">) => call("checkService", { body }),
    /** The source defaults to the answering peer. */
    createService: async (body: BodyOf<"createService">, options?: UndoOptions) => {
      // The signed request has to name the source, or a relaying peer could have another peer create the service.
      const source_peer_id = body.source_peer_id ?? extra.peer ?? (await session.answeringPeer());
      return approved("createService", { query: undoQuery(options), body: { ...body, source_peer_id } });
    },
    updateService: (serviceId: ServiceId, body: BodyOf<"updateService">, options?: UndoOptions) =>
      approved("updateService", { query: undoQuery(options), params: { service_id: serviceId }, body }),

    listRoutes: (serviceId: ServiceId) => call("listRoutes", { params: { service_id: serviceId } }),
    addRoutes: (serviceId: ServiceId, body: BodyOf<"addRoutes">, options?: UndoOptions) =>
      approved("addRoutes", { query: undoQuery(options), params: { service_id: serviceId }, body }),
    updateRoute: (serviceId: ServiceId, routeId: number, body: BodyOf<"updateRoute">, options?: UndoOptions) =>
      approved("updateRoute", {
        query: undoQuery(options),
        params: { service_id: serviceId, route_id: routeId },
        body,
      }),
    deleteRoute: (serviceId: ServiceId, routeId: number) =>
      approved("deleteRoute", { params: { service_id: serviceId, route_id: routeId } }),

    listCredentials: (query: QueryOf<"listCredentials"> = {}) => call("listCredentials", { query }),
    /** All pages of `listCredentials`. */
    allCredentials: (query: QueryOf<"listCredentials"> = {}): Promise<Credential[]> =>
      allPages(
        (cursor) => call("listCredentials", { query: { ...query, ...cursor } }),
        (page) => page.credentials,
      ),
    /** Creates a credential. Its secret cannot be retrieved later. */
    createCredential: async (body: BodyOf<"createCredential">, onSecret?: OnSecret) => {
      const secret = newSecret();
      const made = await decided("createCredential", { body }, (by) => {
        const key = operatorKeyFrom(by.crypto, secret, { now: by.now });
        onSecret?.({ client_id: key.clientId, client_secret: secret });
        return createNamedClient(by, key, parseScopes(body.scopes), body.name);
      });
      return { ...made, client_secret: made.client_secret ?? verifiedSecret(made.client_id, made.client_id, secret) };
    },
    /** Signs a credential that is created when the returned ticket is redeemed. */
    createLogin: async (terms: BodyOf<"createCredential">) => {
      const login = prepareLogin();
      const key = operatorKeyFrom(crypto, login.clientSecret, { now: systemClock.now() });
      const body = { ...terms, ...login.body, client_id: key.clientId };
      const reply = await decided("createLogin", { body }, (by) =>
        createNamedClient(by, key, parseScopes(terms.scopes), terms.name),
      );
      return { ticket: login.textFor(reply), client_id: key.clientId, expires_at: reply.expires_at };
    },
    redeemLogin: (body: BodyOf<"redeemLogin">) => call("redeemLogin", { body }),
    /**
     * Revokes a credential. Its decisions up to `decisions_until` (default: now) and its removals remain valid. Fails with
     * `CONFLICT` if credentials or devices that it has made would remain, unless `keep_created` and `keep_devices` keep them.
     */
    deleteCredential: (clientId: ClientId, query: QueryOf<"deleteCredential"> = {}) => {
      const until = msFromRfc3339(query.decisions_until ?? "");
      const sign = (by: Decider, { id }: Readonly<Record<string, unknown>>) =>
        until !== undefined && query.removals !== "undo"
          ? revokeKeepingRemovals(by, idToRevoke(clientId, id), "revoked by an operator", until)
          : revoke(by, idToRevoke(clientId, id), "revoked by an operator", until);
      return decided("deleteCredential", { params: { client_id: clientId }, query }, sign);
    },

    /** One page of changes, the newest first. */
    getHistory: (query: QueryOf<"getHistory"> = {}) => call("getHistory", { query }),

    getIdentity: () => call("getIdentity"),
    getCertificate: () => call("getCertificate"),
    getStatus: () => call("getStatus"),
    initCluster: (body: BodyOf<"initCluster"> = {}) => call("initCluster", { body }),
    /** The peers that the agent knew before 0.2. The request does not contain the secret. */
    surveyUpgrade: ({ clientSecret }: Pick<UpgradedClient, "clientSecret">) =>
      call("surveyUpgrade", { body: { proof: proofOfOldHash("client", oldHashOf(clientSecret)) } }),
    /**
     * Makes the peer at the endpoint a member again, if its cluster is from before 0.2. The peer receives the secret,
     * and uses it to confirm the peers, credentials and revocations that it knew. `peers` and `ended` add the members
     * and revocations that other peers know.
     */
    upgradeCluster: (old: UpgradedClient, peers: readonly string[], ended: readonly OldPeer[] = []) =>
      call("upgradeCluster", { body: refounded(old, peers, ended) }),
    sync: () => call("sync"),
    getClusterCredentials: () => call("getClusterCredentials"),
    /** Rotates the shared credential's secret. The previous secret works for another 24 hours, unless `now` is set. */
    rotateClusterCredentials: async (body: BodyOf<"rotateClusterCredentials"> = {}, onSecret?: OnSecret) => {
      const secret = newSecret();
      const graceMs = body.now === true ? 0 : undefined;
      const rotated = await decided("rotateClusterCredentials", { body }, (by, { replaces }) => {
        const key = operatorKeyFrom(by.crypto, secret, { clientId: by.operator.clientId });
        onSecret?.({ client_id: key.clientId, client_secret: secret });
        return rotateKey(by, key, replaces as OperatorKeyId[], graceMs);
      });
      const { client_id, rotation_id } = rotated;
      return { ...rotated, client_secret: rotated.client_secret ?? verifiedSecret(client_id, rotation_id, secret) };
    },

    /**
     * Streams events, `opened` first. Throws ConnectionError if the stream is cut off. Missed events are not replayed.
     */
    events: (options: { readonly signal?: AbortSignal } = {}): AsyncGenerator<ClusterEvent, void, undefined> =>
      session.events(extra, options.signal),

    /**
     * Streams typed changes to networks, rules, devices and peers. Existing resources come first as `added`, followed
     * by `synced`. If the connection is lost later, the stream yields `disconnected`, tries all endpoints until one
     * answers, and yields what has changed in the meantime. Changes in quick succession may be coalesced. Throws if the
     * first attempt fails, or if an agent refuses the caller.
     *
     * @example
     * ```ts
     * for await (const change of client.changes({ types: ["device"] }))
     *   if (change.type === "device") console.log(change.action, change.value.name, change.value.address);
     * ```
     */
    changes: <T extends keyof Resources = keyof Resources>(
      options: ChangesOptions<T> = {},
    ): AsyncGenerator<ResourceChange<T> | SyncState, void, undefined> => {
      const source = {
        events: (signal: AbortSignal) => session.events(extra, signal),
        lists: { network: methods.allNetworks, rule: methods.allRules, device: methods.allDevices, peer: allPeers },
        reconnect: () => call("listPeers", { query: { is_local: "true" } }),
        closed: session.closed,
      };
      return followChanges(source, options);
    },

    /** A client with the same connections and credentials, whose calls are relayed to another peer. */
    viaPeer: (other: PeerId | undefined) => clientOver(session, { ...extra, peer: other }),
    /**
     * A client for a single write, which is carried out at most once under this key. The key has 16 to 64 letters,
     * digits, `_` and `-`.
     */
    withIdempotencyKey: (key: string) => clientOver(session, { ...extra, idempotencyKey: key }),
    /** A client that changes a service, network or rule only if it still has this `etag`. Otherwise calls fail with `PRECONDITION_FAILED`. */
    ifMatch: (etag: string | undefined) => clientOver(session, { ...extra, ifMatch: etag }),
    /**
     * A client that creates a service only if its source peer has no service with that name, and a network or rule only
     * if its name is unused.
     */
    ifNew: () => clientOver(session, { ...extra, ifNoneMatch: "*" }),
    /** The endpoint that answered last. */
    currentEndpoint: () => session.currentEndpoint,
    close: () => session.close(),
  };
}

const crypto = cryptoFromNode(nodeCrypto);

const BALANCER_TRIES = 5;

/** The peer that an agent found at an address. */
export interface FoundPeer {
  readonly peer_id: PeerId;
  readonly public_key: string;
}

/**
 * Operations that always go to the called agent. A host must be called directly before its bootstrap, and keys and
 * discovery are the same on every peer.
 */
const NEVER_RELAYED: ReadonlySet<OperationName> = new Set([
  "bootstrap",
  "join",
  "redeemTicket",
  "redeemSharedTicket",
  "redeemLogin",
  "createDashboardLink",
  "getDiscovery",
  "getJwks",
]);
