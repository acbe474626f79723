/** Refuses a rule that a gateway cannot enforce, because that gateway reaches the rule's servers by its own routes. Pure. */

import { type Access, type Gateways, isCarried, type Rule, type Selection, type Site } from "@arctic/core/access";
import { networksHiddenAt } from "@arctic/core/internal";
import type { Draft, EditRefusal } from "../resources/draft.ts";

/**
 * Yields the new and the widened rules whose traffic Arctic does not see. A stored rule can still be narrowed or described,
 * so that it blocks no removal.
 * @param access the networks and names after the edits
 */
export function* oneGatewayRefusals({ rules, gateways }: Draft, access: Access): Generator<EditRefusal> {
  for (const edit of rules) {
    const { before, after } = edit;
    if (after === undefined || (before !== undefined && !isWidened(before, after))) continue;
    const from = fixedNetworksOf(after.from, access);
    const to = fixedNetworksOf(after.to, access);
    if (from === undefined || to === undefined) continue;
    const flaw = flawOf(after, from, to, access, gateways);
    if (flaw !== undefined) yield { edit, code: "INVALID_REQUEST", message: `the rule ${after.name} ${flaw}` };
  }
}

function flawOf(rule: Rule, from: Site[], to: Site[], access: Access, gateways?: Gateways): string | undefined {
  const isOneFamily = (client: Site) => to.some(({ addresses }) => addresses.family === client.addresses.family);
  if (!from.some(isOneFamily)) return undefined;
  const pairs = from.flatMap((client) =>
    to.filter((one) => isCarried(client, one)).map((server) => ({ client, server })),
  );
  if (pairs.length === 0)
    return "can have no effect, because both its ends are behind one gateway, where Arctic does not filter the traffic: use the gateway's own firewall";
  if (gateways === undefined) return undefined;
  for (const { client, server } of pairs) {
    const hiding = client.peer_ids.find((peer) => networksHiddenAt(peer, access, gateways).includes(server));
    if (hiding !== undefined)
      return `cannot connect ${client.name} to ${server.name}, because ${gateways(hiding).name} has those addresses on an interface of its own: first map ${server.name}, with arctic networks update ${server.name} --as CIDR`;
    const shared = client.device === undefined && client.peer_ids.find((peer) => server.peer_ids.includes(peer));
    if (shared && server.isInternet && rule.ports !== undefined)
      return `cannot limit the clients of ${client.name} that use ${gateways(shared).name}, because that gateway sends them to its own uplink: use its firewall, or give ${server.name} another gateway`;
  }
  return undefined;
}

function isWidened(before: Rule, after: Rule): boolean {
  const gains = (was: readonly string[] | undefined, is: readonly string[] | undefined): boolean =>
    was !== undefined && (is?.some((item) => !was.includes(item)) ?? true);
  return gains(before.from, after.from) || gains(before.to, after.to) || gains(before.ports, after.ports);
}

/** Returns the networks of a rule's side, or undefined if the side may gain networks, as a group and `all` may. */
function fixedNetworksOf(selectors: readonly string[], access: Access): Site[] | undefined {
  const isFixed = ({ selector, networks, isServer }: Selection): boolean =>
    networks.length > 0 &&
    (isServer === true || selector.includes("/") || networks.some(({ name }) => name === selector));
  const selections = selectors.map((selector) => access.select(selector));
  return selections.every(isFixed) ? selections.flatMap(({ networks }) => networks) : undefined;
}
