/** Tells shared tickets from operators. Core knows both as clients. */
import { type Client, type ClientId, type Clients, type Millis, msFromRfc3339, type OperatorKeyId } from "@arctic/core";

/** True for a client whose key can do nothing but admit hosts. An invite that has scopes counts as an operator. */
export function isSharedTicket(client: Client | undefined): boolean {
  return client?.invite !== undefined && client.scopes.length === 0;
}

/** Returns why a shared ticket has ended, whatever its count. Returns `undefined` if it is still open. */
export function endOfSharedTicket(clients: Clients, ticket: Client, now: Millis): "withdrawn" | "expired" | undefined {
  const { ended, madeBy, invite } = ticket;
  if (ended !== undefined || (madeBy !== undefined && clients.get(madeBy)?.ended !== undefined)) return "withdrawn";
  return now < (msFromRfc3339(`${invite?.expires_at}`) ?? 0) ? undefined : "expired";
}

/** Returns the shared tickets that have neither expired nor been withdrawn. */
export function openSharedTickets(clients: Clients, now: Millis): Client[] {
  return [...clients.all()].filter((client) => isSharedTicket(client) && !endOfSharedTicket(clients, client, now));
}

/** Returns the operator that answers for a key's decisions. For a shared ticket's key, that is the ticket's creator. */
export function operatorOf(clients: Clients, keyId: OperatorKeyId): ClientId | undefined {
  const id = clients.key(keyId)?.clientId;
  const client = id && clients.get(id);
  return isSharedTicket(client) ? client?.madeBy : id;
}
