/**
 * Serves agents of 0.2 to 0.5. The API does not show a peer's features, so these functions read its capabilities from
 * replies and errors. Core's `capabilitiesOf` defines the capabilities. This file also runs in a browser.
 */
import type { Capabilities } from "@arctic/core/access";
import type { AccessStatus } from "../schema/access.ts";
import type { Peer } from "../schema/peer.ts";

/** Returns the capabilities that a peer's entry in the API shows. */
export function capabilitiesOfPeer({ faults }: Pick<Peer, "faults">): Pick<Capabilities, "reportsFaultCodes"> {
  return { reportsFaultCodes: faults !== undefined };
}

/** Returns the capabilities of the agent that sent this reply. */
export function capabilitiesOfAgent(
  reply: AccessStatus,
): Pick<Capabilities, "enforcesRevocations" | "knowsChangeSets"> {
  return {
    enforcesRevocations: reply.peers_without_revocations !== undefined,
    knowsChangeSets: reply.peers_without_change_sets !== undefined,
  };
}

/** True if the agent is too old for the request. Use it only for a route that has no other reason to answer 404. */
export function isUnknownRoute(error: unknown): boolean {
  return (error as { readonly code?: unknown } | undefined)?.code === "NOT_FOUND";
}

/**
 * True if the agent refused a request because it does not know a query parameter. An agent reports an issue with the
 * whole query only for that reason.
 */
export function isUnknownQuery(error: unknown): boolean {
  const { details } = (error ?? {}) as { readonly details?: { readonly issues?: readonly { path: string }[] } };
  return details?.issues?.some(({ path }) => path === "query") === true;
}

/** Turns the error of an agent that is too old for a list into an empty list. Throws all other errors. */
export function emptyIfUnknown(error: unknown): never[] {
  if (isUnknownRoute(error)) return [];
  throw error;
}

/**
 * True if a request about an approval failed because a 0.2 agent has no approvals, or because a 0.1 credential cannot
 * sign.
 * @param getAccess asks the same agent, to tell an unknown route from an unknown service
 */
export async function lacksApprovals(
  code: string,
  hasStandIn: boolean,
  getAccess: () => Promise<unknown>,
): Promise<boolean> {
  if (code === "NOT_FOUND") return getAccess().then(() => false, isUnknownRoute);
  return code === "FORBIDDEN" && hasStandIn;
}
