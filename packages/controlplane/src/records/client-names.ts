/** A client's name is a field of its credential record. Core does not know this field. */

import { type ClientId, founderOf, type LiveRecord } from "@arctic/core";
import { isSharedTicket } from "./shared-ticket.ts";
import type { NodeView } from "./view.ts";

const MAX_NAME_CHARS = 128;

/** Returns the names of all named clients, by id. The client that founded the cluster is called `founder`. */
export function clientNames(node: NodeView): Map<string, string> {
  const named = [...credentialsOf(node)].flatMap(([id, { body }]): [string, string][] =>
    typeof body.name === "string" ? [[id, body.name.slice(0, MAX_NAME_CHARS)]] : [],
  );
  return new Map([[founderOf(node.cluster.id), "founder"], ...named]);
}

/** Returns the record that created each operator's client. Other records with the same id are ignored. */
export function credentialsOf({ registry, cluster: { clients } }: NodeView): Map<string, LiveRecord> {
  const counting = registry.live("credential").filter(({ id, owner }) => {
    const client = clients.get(id as ClientId);
    if (client === undefined || isSharedTicket(client)) return false;
    return owner === id || (client.madeBy !== undefined && clients.key(owner as ClientId)?.clientId === client.madeBy);
  });
  return new Map(counting.map((record) => [record.id, record]));
}
