/** A client's name is a field of the record that created it, which core does not know. */

import {
  type ClientId,
  type ClusterNode,
  createClient,
  type Decider,
  founderOf,
  issueRecord,
  type LiveRecord,
  type OperatorKey,
  type Scope,
  type SignedRecord,
} from "@arctic/core";

const MAX_NAME_CHARS = 128;

/** As core's `createClient`, with a name. */
export function createNamedClient(
  by: Decider,
  key: OperatorKey,
  scopes: readonly Scope[],
  name: string | undefined,
): SignedRecord {
  const record = createClient(by, key, scopes) as LiveRecord;
  if (name === undefined) return record;
  const head = { kind: record.kind, id: record.id, version: record.version, customerId: by.customerId };
  return issueRecord(by.crypto, by.operator, head, { body: { ...record.body, name } });
}

/** The names of the clients that have one, by their ids. The client that founded the cluster is called `founder`. */
export function clientNames(node: ClusterNode): Map<string, string> {
  const named = [...credentialsOf(node)].flatMap(([id, { body }]): [string, string][] =>
    typeof body.name === "string" ? [[id, body.name.slice(0, MAX_NAME_CHARS)]] : [],
  );
  return new Map([[founderOf(node.cluster.id), "founder"], ...named]);
}

/** The record that created each client. Others with its id do not count. */
export function credentialsOf({ registry, cluster: { clients } }: ClusterNode): Map<string, LiveRecord> {
  const counting = registry.live("credential").filter(({ id, owner }) => {
    const client = clients.get(id as ClientId);
    if (client === undefined) return false;
    return owner === id || (client.madeBy !== undefined && clients.key(owner as ClientId)?.clientId === client.madeBy);
  });
  return new Map(counting.map((record) => [record.id, record]));
}
