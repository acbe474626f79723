/** Lists and withdraws open tickets. */
import type { Client, ListedTicket } from "@arctic/client";
import { isId } from "@arctic/core";
import { unlessForbidden } from "../access/observe.ts";
import { confirm } from "../host/prompt.ts";
import { withName } from "../session/pick.ts";
import { roleOf, scopesText } from "../view/credentials.ts";
import { say } from "../view/output.ts";
import { table } from "../view/table.ts";

export interface OpenTicket extends ListedTicket {
  /** The networks whose only gateway is the invited host. */
  readonly networks: readonly string[];
}

/** Returns the open tickets, newest first. Warns on stderr if the list is incomplete. */
export async function openTickets(client: Client, type: ListedTicket["type"]): Promise<OpenTicket[]> {
  const listed = await client.listTickets();
  for (const id of listed.partial_at) say(`Some open tickets are missing. To list them, add --peer ${id}`);
  const tickets = listed.tickets.filter((ticket) => ticket.type === type);
  tickets.sort((a, b) => b.expires_at.localeCompare(a.expires_at));
  const networks = (tickets.length > 0 && (await unlessForbidden(client.allNetworks()))) || [];
  return tickets.map((ticket) => ({
    ...ticket,
    networks: networks.flatMap(({ name, peer_ids }) => (peer_ids.every((id) => id === ticket.id) ? name : [])),
  }));
}

/** Returns the table of tickets to append to a list, or an empty string if there are no tickets. */
export function ticketsTable(tickets: readonly OpenTicket[]): string {
  if (tickets.length === 0) return "";
  const text = table<OpenTicket>(
    [
      { head: "open ticket", cell: ({ id }) => id },
      { head: "name", cell: ({ name = "" }) => name },
      { head: "scopes", cell: ({ scopes = [] }) => roleOf(scopes) || scopesText(scopes) },
      { head: "network", cell: ({ networks }) => networks.join(",") },
      { head: "uses left", cell: ({ uses, uses_left }) => (uses === undefined ? "" : `${uses_left} of ${uses}`) },
      { head: "created by", cell: ({ created_by }) => created_by },
      { head: "expires", cell: ({ expires_at }) => expires_at },
    ],
    tickets,
  );
  return `\n\n${text}`;
}

/**
 * Returns the ticket with this id, name or network name. Returns `undefined` if there is none or the name is ambiguous.
 */
export function findTicket(tickets: readonly OpenTicket[], text: string): OpenTicket | undefined {
  const names = tickets.flatMap((ticket) =>
    [ticket.name ?? [], ticket.networks].flat().map((name) => ({ name, ticket })),
  );
  const [named, another] = withName(names, text);
  return tickets.find(({ id }) => id === text) ?? (another === undefined ? named?.ticket : undefined);
}

/** Asks for confirmation, withdraws the ticket, and returns the result to print. */
export async function withdraw(
  client: Client,
  { id, type, name, networks }: Pick<OpenTicket, "id" | "type" | "name" | "networks">,
  flags: { readonly yes: boolean },
) {
  const isShared = type === "peer" && isId("cli", id);
  const what = isShared ? `the ticket ${id}` : `the ticket for ${name === undefined ? id : `${name} (${id})`}`;
  await confirm(
    `Withdraw ${what}${networks.length === 0 ? "" : `, and delete the network ${networks.join(", ")}`}?`,
    flags,
  );
  await client.deleteTicket(id);
  return {
    value: { withdrawn: id },
    text: `Withdrew ${what}.${isShared ? " The hosts that have joined with it stay." : ""}`,
  };
}
