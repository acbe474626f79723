/** Networks in the API: the request, the value that an operator signs for it, the reply and the routes. */

import { MOST } from "@arctic/core/access";
import { fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import * as z from "zod";
import { cidr, integer, nextCursor, pageQuery, peerId, yesOrNo } from "./common/fields.ts";
import type { Operation } from "./common/operation.ts";
import {
  changed,
  named,
  policyDescription,
  policyName,
  read,
  type SchemasFor,
  unique,
  withoutReply,
  write,
} from "./common/policy.ts";

export const networkInputSchema = z.strictObject({
  /** Renames an existing network. */
  name: policyName.optional(),
  /** The network's addresses at its own site. `0.0.0.0/0` and `::/0` mean the internet. */
  cidr,
  /** The addresses that all other sites use for the network, if they differ from `cidr`. */
  as: cidr.optional(),
  /** The network's gateways, in order of preference. */
  peer_ids: z.array(peerId).min(1).max(MOST.gateways),
  groups: z.array(policyName).max(MOST.groups).optional(),
  /** Whether the network's servers see the gateway's address instead of the client's. */
  masquerade: yesOrNo.optional(),
  /** Whether `cidr` is a single IPv4 address that the one gateway assigns to itself. */
  own_address: yesOrNo.optional(),
  /** The prefix length of that address on the gateway's interface for devices. Default: 32. */
  own_prefix_length: integer(8, 32).optional(),
  description: policyDescription,
} satisfies SchemasFor<typeof POLICY_FIELDS.network & { name: string }>);
export type NetworkInput = z.infer<typeof networkInputSchema>;

/** Returns the network that a request describes, without its name. */
export function valueOfNetwork(input: NetworkInput) {
  const {
    as,
    peer_ids,
    groups = [],
    masquerade = false,
    own_address,
    ...rest
  } = fieldsOf(POLICY_FIELDS.network, input);
  const mapped = as === undefined || as === rest.cidr ? {} : { as };
  return {
    ...rest,
    ...mapped,
    ...(own_address && { own_address }),
    peer_ids: unique(peer_ids),
    groups: unique(groups),
    masquerade,
  };
}

const networkSchema = z.object({
  name: z.string(),
  /** The original name, present if the network was renamed. The history uses this name. */
  first_name: z.string().optional(),
  cidr: z.string(),
  as: z.string().optional(),
  peer_ids: z.array(peerId),
  groups: z.array(z.string()),
  masquerade: z.boolean(),
  own_address: z.boolean().optional(),
  own_prefix_length: z.int().optional(),
  description: z.string().optional(),
  ...changed,
  /**
   * Whether the answering peer reaches one of the network's gateways. `unknown` if no rule leads from that peer's
   * networks to this network.
   */
  state: z.enum(["active", "degraded", "inactive", "local", "unknown"]),
  reason: z.string().optional(),
  /**
   * Whether other sites reach the network, as its gateways report. The same on every peer. Absent if no rule leads to
   * the network.
   */
  overall_state: z.enum(["active", "degraded", "inactive"]).optional(),
  /** The gateways that report refusing the network, if any. `problem` then contains their reasons. */
  refused_by: z.array(peerId).optional(),
  /** Present if the gateway is not the LAN's router: its address in the LAN, via which that router must route other sites. */
  route_via: z.string().optional(),
} satisfies SchemasFor<typeof POLICY_FIELDS.network> & z.ZodRawShape);
export type Network = z.infer<typeof networkSchema>;

/**
 * The body of a `putNetwork` that leaves the network as it is.
 * @example
 * ```ts
 * const value = { ...inputOfNetwork(network), masquerade: true };
 * await client.applyChanges([{ type: "network", name: network.name, value }]);
 * ```
 */
export function inputOfNetwork(network: Network): NetworkInput & Pick<Network, "groups" | "masquerade"> {
  return fieldsOf(POLICY_FIELDS.network, network);
}

/** A part of `accessOperations`. */
export const networkOperations = {
  listNetworks: {
    ...read,
    path: "/v1/networks",
    license: "exempt",
    summary: "All networks of the cluster",
    query: z.strictObject(pageQuery),
    reply: z.object({ networks: z.array(networkSchema), next_cursor: nextCursor }),
  },
  putNetwork: {
    ...write,
    ...named,
    method: "PUT",
    path: "/v1/networks/{name}",
    summary: "Creates a network, or replaces the network with that name",
    body: networkInputSchema,
    reply: networkSchema,
  },
  deleteNetwork: {
    ...write,
    ...named,
    ...withoutReply,
    method: "DELETE",
    path: "/v1/networks/{name}",
    license: "exempt",
    summary: "Deletes a network that no rule refers to",
  },
} as const satisfies Record<string, Operation>;
