import type { ListedTicket } from "@arctic/client";
import { useEffect, useState } from "preact/hooks";
import { request } from "../api/request.ts";
import { Confirm } from "../parts/confirm.tsx";
import { Card, Table } from "../parts/parts.tsx";
import { hasScope } from "../state/rights.ts";
import type { State } from "../state/store.ts";

/** Lists the tickets that are open. Renders nothing if there are none. */
export function OpenTickets({ state }: { readonly state: State }) {
  const [tickets, setTickets] = useState<readonly ListedTicket[]>([]);
  const read = async () => setTickets((await request("GET", "/v1/tickets")).tickets);
  // Ignore errors. Another part of the page reports it if the agent does not answer.
  useEffect(() => void read().catch(() => undefined), [state.revision]);
  const waiting = (id: string) =>
    state.networks.flatMap(({ name, peer_ids }) => (peer_ids.every((one) => one === id) ? name : []));
  const purposeOf = ({ type, id, name = id, uses, uses_left }: ListedTicket) => {
    if (uses !== undefined) return `${uses === 1 ? "a host" : `${uses} hosts`} (${uses_left} left)`;
    return type === "client" ? `the credential ${name}` : ["a host", ...waiting(id)].join(" with the network ");
  };
  const mayWithdraw = ({ type, uses }: ListedTicket) =>
    (type === "client" || hasScope(state, "peers.write")) &&
    ((type === "peer" && uses === undefined) || hasScope(state, "credentials.write"));
  const question = (ticket: ListedTicket) => ({
    title: `Withdraw the ticket for ${purposeOf(ticket)}?`,
    lines: [
      "The ticket can then no longer be used.",
      ...(ticket.uses === undefined ? [] : ["The hosts that have joined with it stay."]),
      ...waiting(ticket.id).map((name) => `Deletes the network ${name}.`),
    ],
    act: () => request("DELETE", `/v1/tickets/${ticket.id}`).then(read),
  });
  if (tickets.length === 0) return null;
  return (
    <Card title="Open tickets">
      <Table
        caption="Open tickets"
        rows={tickets}
        keyOf={({ id }) => id}
        columns={[
          { head: "For", cell: purposeOf },
          { head: "Expires", cell: expiryOf },
          {
            head: "Change",
            cell: (ticket) => mayWithdraw(ticket) && <Confirm verb="Withdraw" ask={() => question(ticket)} />,
          },
        ]}
      />
    </Card>
  );
}

/** Only a shared ticket can last longer than an hour, so only its expiry has a date. */
function expiryOf({ expires_at, uses }: ListedTicket): string {
  const expiry = new Date(expires_at);
  return uses === undefined ? expiry.toLocaleTimeString() : expiry.toLocaleString();
}

/** Shows a ticket, or the command that has it, with a button that copies it. */
export function TicketText({ text }: { readonly text: string }) {
  const [isCopied, setCopied] = useState(false);
  return (
    <>
      <pre class="ticket">{text}</pre>
      <div class="actions">
        <button type="button" onClick={() => void navigator.clipboard.writeText(text).then(() => setCopied(true))}>
          {isCopied ? "Copied" : "Copy"}
        </button>
      </div>
    </>
  );
}
