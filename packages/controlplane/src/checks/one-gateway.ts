/** Refuses a rule that can have no effect, because one gateway has both its ends. Pure. */

import { type Access, isCarried, type Rule, type Selection, type Site } from "@arctic/core/access";
import type { Draft, EditRefusal } from "../resources/draft.ts";

/**
 * Yields the new and the widened rules whose traffic Arctic never sees. A stored rule can still be narrowed or described,
 * so that it blocks no removal.
 * @param access the networks and names after the edits
 */
export function* oneGatewayRefusals({ rules }: Draft, access: Access): Generator<EditRefusal> {
  for (const edit of rules) {
    const { before, after } = edit;
    if (after === undefined || (before !== undefined && !isWidened(before, after))) continue;
    const from = fixedNetworksOf(after.from, access);
    const to = fixedNetworksOf(after.to, access);
    if (from === undefined || to === undefined) continue;
    const isOneFamily = (client: Site) => to.some(({ addresses }) => addresses.family === client.addresses.family);
    if (!from.some(isOneFamily) || from.some((client) => to.some((server) => isCarried(client, server)))) continue;
    const message = `the rule ${after.name} can have no effect, because both its ends are behind one gateway, where Arctic does not filter the traffic: use the gateway's own firewall`;
    yield { edit, code: "INVALID_REQUEST", message };
  }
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
