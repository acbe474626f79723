import * as z from "zod";
import {
  address,
  apiAccess,
  choice,
  clientId,
  description,
  instant,
  name,
  nextCursor,
  pageQuery,
  peerId,
  publicKey,
  queryFlag,
  tlsFingerprint,
  yesOrNo,
} from "./common/fields.ts";
import { base, type Operation } from "./common/operation.ts";
import { faults } from "./health.ts";
import {
  createSharedTicketSchema,
  createTicketSchema,
  listedTicketSchema,
  redeemedSchema,
  redeemedSharedSchema,
  redeemSchema,
  redeemSharedSchema,
  sharedTicketSchema,
  ticketSchema,
} from "./ticket.ts";

/** `server` is the primary. The field's name `entry` has nothing to do with the entry of a service. */
const roleClaimSchema = z.object({ role: z.enum(["server", "fallback", "none"]), claimed_at: instant });

/** `connected`, `idle` and `unreachable` are the view of the answering peer. `left` and `revoked` are final. */
export const peerStateSchema = z.enum(["connected", "idle", "unreachable", "left", "revoked"]);

const peerSchema = z.object({
  id: peerId,
  name: z.string(),
  description: z.string(),
  public_key: publicKey.optional(),
  /** True for the answering peer. */
  is_local: z.boolean(),
  /** The address to try first: the last address that worked, or else the first that the peer announces. */
  address: z.string().optional(),
  addresses: z.array(z.string()),
  /**
   * The addresses that an operator has set. The others in `addresses` are detected or observed, and change by themselves.
   */
  fixed_addresses: z.array(z.string()),
  api_access: apiAccess,
  entry: roleClaimSchema.optional(),
  /** Whether the peer relays traffic between members that cannot reach each other. */
  is_relay: z.boolean(),
  /** Present if the peer's agent has `ARCTIC_METERED=on`. */
  is_metered: z.boolean().optional(),
  /** How traffic passes between this host and the peer, whichever of them opens the connections. Absent without a link. */
  path: z.enum(["direct", "relayed"]).optional(),
  /** The peer that relays this path. */
  relay_id: peerId.optional(),
  /** Whether the TCP links also carry UDP and other protocols to the peer, because UDP is blocked between the hosts. */
  udp_over_tcp: z.boolean().optional(),
  state: peerStateSchema,
  /**
   * Present if no member reaches the peer. A peer that is merely `unreachable` is up, but has no path to the answering
   * peer.
   */
  is_down: z.boolean().optional(),
  /**
   * Present if the answering peer cannot tell whether the peer is up, because it is cut off or has only just
   * reconnected. `is_down` then means only that the peer cannot be reached from here.
   */
  is_unknown: z.boolean().optional(),
  /** True on the answering peer if all other sites fell silent together. Its own uplink has probably failed. */
  is_cut_off: z.boolean().optional(),
  /** Present if the peer is down, but its data plane still answers other peers. */
  is_agent_down: z.boolean().optional(),
  /** Present for a program that embeds core and runs no agent. It has no API, carries no traffic, and never counts as down. */
  is_follower: z.boolean().optional(),
  /** The sentences of `faults`. */
  problems: z.array(z.string()),
  /** The faults on the peer's host and paths, as the peer last reported them. */
  faults: faults,
  last_seen_at: instant.optional(),
  /** The credential that revoked the peer, or `license`. */
  revoked_by: z.string().optional(),
  reason: z.string().optional(),
  /** For a peer that was replaced: the name of the member that takes its place. */
  successor_name: z.string().optional(),
  created_at: instant.optional(),
  agent_version: z.string().optional(),
  /** The fingerprint of the peer's API certificate, from its signed record. */
  tls_fingerprint: tlsFingerprint.optional(),
  /** Whether browsers can use the dashboard of this peer. */
  dashboard: z.boolean().optional(),
  /** Whether the peer's data plane has announced the keys that are needed to carry traffic. */
  has_dataplane: z.boolean(),
  /** For `If-Match`. It changes with the peer's settings, but not with its addresses, which change automatically. */
  etag: z.string().optional(),
});
export type Peer = z.infer<typeof peerSchema>;

const peerListSchema = z.object({ peers: z.array(peerSchema), next_cursor: nextCursor });
const peerListQuery = z.strictObject({ is_local: queryFlag.optional(), ...pageQuery });

export const addPeerSchema = z.strictObject({
  address,
  /** The key that the peer at the address must have. */
  expect_key: publicKey.optional(),
});
export type AddPeer = z.infer<typeof addPeerSchema>;

/** Absent fields stay as they are. */
export const updatePeerSchema = z.strictObject({
  name: name.optional(),
  description: description.optional(),
  /** Announced instead of the configured or detected addresses. An empty list removes this override. */
  addresses: z.array(address).max(16).optional(),
  api_access: apiAccess.optional(),
  entry: z.strictObject({ role: choice(["server", "fallback", "none"]) }).optional(),
  dashboard: yesOrNo.optional(),
  is_relay: yesOrNo.optional(),
});
export type UpdatePeer = z.infer<typeof updatePeerSchema>;

const onePeer = z.strictObject({ peer_id: peerId });

/** Operations on the peers of the cluster. */
export const peerOperations = {
  listPeers: {
    ...base,
    method: "GET",
    path: "/v1/peers",
    access: "peers.read",
    license: "exempt",
    summary: "All peers, including those that left or were revoked",
    query: peerListQuery,
    reply: peerListSchema,
  },
  getPeer: {
    ...base,
    method: "GET",
    path: "/v1/peers/{peer_id}",
    access: "peers.read",
    summary: "One peer",
    params: onePeer,
    reply: peerSchema,
  },
  addPeer: {
    ...base,
    method: "POST",
    path: "/v1/peers",
    access: "peers.write",
    effect: "write",
    summary: "Adds the peer at an address to this cluster",
    body: addPeerSchema,
    reply: peerSchema,
    status: 201,
  },
  createTicket: {
    ...base,
    isAboutItself: true,
    method: "POST",
    path: "/v1/tickets",
    access: "peers.write",
    effect: "write",
    summary: "Creates a ticket with which one new host can join this cluster within an hour",
    body: createTicketSchema,
    reply: ticketSchema,
    status: 201,
  },
  listTickets: {
    ...base,
    method: "GET",
    path: "/v1/tickets",
    access: "any_token",
    license: "exempt",
    summary: "The open tickets of the cluster: for hosts with peers.read, for credentials with credentials.read",
    reply: z.object({
      tickets: z.array(listedTicketSchema),
      /** These peers have more open tickets than they can announce. Query them directly for the rest. */
      partial_at: z.array(peerId),
    }),
  },
  deleteTicket: {
    ...base,
    method: "DELETE",
    path: "/v1/tickets/{id}",
    access: "any_token",
    effect: "write",
    license: "exempt",
    summary:
      "Withdraws a ticket with its network, given peers.write or credentials.write; relayed to the peer that issued it",
    params: z.strictObject({ id: z.union([peerId, clientId]) }),
    reply: undefined,
    status: 204,
  },
  redeemTicket: {
    ...base,
    method: "POST",
    path: "/v1/tickets/redeem",
    access: "own_rule",
    effect: "write",
    summary: "Gives the first host that proves it has a ticket's secret the data that it needs to join",
    body: redeemSchema,
    reply: redeemedSchema,
  },
  createSharedTicket: {
    ...base,
    method: "POST",
    path: "/v1/shared-tickets",
    access: "peers.write",
    effect: "write",
    summary: "Creates a ticket with which several hosts can join through any member; also needs credentials.write",
    body: createSharedTicketSchema,
    reply: sharedTicketSchema,
    status: 201,
  },
  redeemSharedTicket: {
    ...base,
    method: "POST",
    path: "/v1/shared-tickets/redeem",
    access: "own_rule",
    effect: "write",
    summary: "Admits a host whose admission a shared ticket has signed, and gives it the data that it needs to join",
    body: redeemSharedSchema,
    reply: redeemedSharedSchema,
  },
  updatePeer: {
    ...base,
    method: "PUT",
    path: "/v1/peers/{peer_id}",
    access: "peers.write",
    effect: "write",
    summary: "Changes a peer's own record; relayed to that peer",
    condition: "IfMatch",
    params: onePeer,
    body: updatePeerSchema,
    reply: peerSchema,
  },
  removeSelf: {
    ...base,
    isAboutItself: true,
    method: "DELETE",
    path: "/v1/peers/self",
    access: "peers.write",
    effect: "write",
    license: "exempt",
    summary: "Leaves the cluster permanently; this peer's id is never used again",
    reply: undefined,
    status: 204,
  },
  deletePeer: {
    ...base,
    method: "DELETE",
    path: "/v1/peers/{peer_id}",
    access: "peers.write",
    effect: "write",
    license: "exempt",
    summary: "Revokes a peer everywhere",
    params: onePeer,
    query: z.strictObject({
      /** The name of the member that takes the peer's place. That member may join later. */
      successor_name: z.string().min(1).max(256).optional(),
    }),
    reply: peerSchema,
  },
} as const satisfies Record<string, Operation>;
