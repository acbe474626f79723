import type { ListedTicket } from "@arctic/client";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { OFTEN_MS, useReading } from "../api/readings.ts";
import { readPages, request } from "../api/request.ts";
import { Confirm } from "../parts/confirm.tsx";
import { timeText } from "../parts/format.ts";
import { Card, Refusal, Table } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";

const readTickets = async (): Promise<ListedTicket[]> => (await request("GET", "/v1/tickets")).tickets;

/** Lists the tickets that are open. Renders nothing if there are none. */
export function OpenTickets({ state }: { readonly state: State }) {
  const { value: tickets = [] } = useReading(["tickets"], readTickets, { everyMs: OFTEN_MS });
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
      waiting(ticket.id).map((name) => `Deletes the network ${name}.`),
    ],
    act: () => request("DELETE", `/v1/tickets/${ticket.id}`),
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
          { head: "Id", cell: ({ id }) => <code>{id}</code> },
          { head: "Created by", cell: ({ created_by }) => <code>{created_by}</code> },
          { head: "Issued by", cell: ({ issued_by }) => nameOf(state.peers, issued_by) },
          { head: "Expires", cell: ({ expires_at }) => timeText(expires_at) },
          {
            head: "Change",
            cell: (ticket) => mayWithdraw(ticket) && <Confirm verb="Withdraw" ask={() => question(ticket)} />,
          },
        ]}
      />
    </Card>
  );
}

interface OpenTicketProps {
  readonly heading: string;
  readonly title: string;
  readonly id: string;
  /** How to use the ticket. */
  readonly children: ComponentChildren;
}

/** The page for a new ticket. It shows the ticket while it is open, and then what became of it. */
export function OpenTicket({ heading, title, id, children }: OpenTicketProps) {
  // A ticket stays open until its host has a record, so reading the peers last leaves no gap.
  const read = async () => {
    if ((await readTickets()).some((ticket) => ticket.id === id)) return { isOpen: true };
    return {
      isOpen: false,
      joined: (await readPages("/v1/peers", "peers")).find((peer) => peer.id === id && peer.name),
    };
  };
  const { last: { isOpen = true, joined } = {}, refusal } = useReading(["ticket", id], read, { everyMs: OFTEN_MS });
  return (
    <>
      <div class="page-head">
        <h1>{heading}</h1>
      </div>
      <Refusal error={refusal} />
      <div aria-live="polite">
        <Card title={isOpen ? title : joined ? "Done" : "The ticket has ended"}>
          {isOpen && children}
          {joined && (
            <p>
              <a href={`#/peers/${id}`}>{joined.name}</a> has joined the cluster.
            </p>
          )}
          {!isOpen && !joined && <p>It was withdrawn, is used up or has expired, so it admits no further host.</p>}
        </Card>
      </div>
    </>
  );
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
