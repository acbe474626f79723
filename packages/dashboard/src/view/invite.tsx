import { type IssuedTicket, prepareTicket } from "@arctic/client/portable";
import { publicStandIn } from "@arctic/controlplane";
import { commandText } from "@arctic/core/faults";
import { useState } from "preact/hooks";
import { request } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { freeNameLike } from "../edit/likely.ts";
import { TicketText } from "../edit/tickets.tsx";
import { Card, Field, Refusal } from "../parts/parts.tsx";
import { hasScope } from "../state/rights.ts";
import type { State } from "../state/store.ts";

/** Creates a ticket. Its secret is generated in the browser, so the agent never sees it. */
export function Invite({ state }: { readonly state: State }) {
  const { isRunning, result, refusal, run } = useAction<IssuedTicket>();
  const [cidr, setCidr] = useState("");
  const [site, setSite] = useState("");
  const hasLan = cidr !== "";
  const create = (event: Event): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    run(() => invited((name) => String(form.get(name) ?? "").trim()));
  };
  const relay = publicStandIn(state.peers);
  const own = state.peers.find(({ is_local }) => is_local);
  return (
    <>
      <div class="page-head">
        <h1>Invite a host</h1>
      </div>
      {result === undefined ? (
        <form onSubmit={create}>
          <p>
            A ticket admits one host, within an hour. That host must be able to reach {own?.name} at one of these
            addresses: {own?.addresses.join(", ")}.
          </p>
          {relay !== undefined && (
            <ul class="problems">
              <li class="warning">
                {own?.name} has no public address. To invite a host at another site, use the dashboard of {relay.name},
                or run <code>arctic peers invite</code>.
              </li>
            </ul>
          )}
          <Card title="The host">
            <Field label="Name of the site" hint="Leave empty to use the host name">
              <input
                maxLength={128}
                placeholder="lyon"
                onInput={({ currentTarget }) => setSite(currentTarget.value.trim())}
              />
            </Field>
          </Card>
          {hasScope(state, "access.write") && (
            <Card title="Its LAN (optional): access rules apply as soon as it joins">
              <div class="fields">
                <Field label="Addresses" problem={refusal?.problemOf("cidr")}>
                  <input
                    name="cidr"
                    placeholder="192.168.3.0/24"
                    onInput={({ currentTarget }) => setCidr(currentTarget.value.trim())}
                  />
                </Field>
                <Field label="Name of the network">
                  <input name="name" required disabled={!hasLan} defaultValue={freeNameLike(site, state.networks)} />
                </Field>
                <Field label="Groups, separated by commas">
                  <input name="groups" disabled={!hasLan} />
                </Field>
                <Field
                  label="Mapped range"
                  hint="Only if another site has the same range"
                  problem={refusal?.problemOf("as")}
                >
                  <input name="as" disabled={!hasLan} />
                </Field>
                <Field label="Masquerade" hint="Its servers see the gateway's address">
                  <input name="masquerade" type="checkbox" disabled={!hasLan} />
                </Field>
              </div>
            </Card>
          )}
          {hasScope(state, "credentials.write") && (
            <p class="hint">
              <a href="#/peers/invite-many">Create a ticket for several hosts, or for a longer time</a>
            </p>
          )}
          <Refusal error={refusal} />
          <div class="actions">
            <button type="submit" class="primary" disabled={isRunning}>
              Create a ticket
            </button>
          </div>
        </form>
      ) : (
        <Instructions state={state} issued={result} site={site} />
      )}
    </>
  );
}

/**
 * Creates the ticket and its network. If the network is refused, the ticket is never shown. An unused ticket adds
 * nothing to the cluster.
 */
async function invited(typed: (field: string) => string): Promise<IssuedTicket> {
  const { body, issue } = prepareTicket(Date.now());
  const issued = issue(await request("POST", "/v1/tickets", { body }));
  if (typed("cidr") !== "")
    await request("PUT", `/v1/networks/${encodeURIComponent(typed("name"))}`, {
      body: {
        cidr: typed("cidr"),
        as: typed("as") || undefined,
        masquerade: typed("masquerade") !== "",
        peer_ids: [issued.peer_id],
        groups: typed("groups").match(/[^,\s]+/g) ?? [],
      },
      headers: { "if-none-match": "*" },
    });
  return issued;
}

function Instructions({
  state,
  issued,
  site,
}: {
  readonly state: State;
  readonly issued: IssuedTicket;
  readonly site: string;
}) {
  const command = commandText(["arctic", "join", issued.ticket, ...(site === "" ? [] : ["--name", site])]);
  const joined = state.peers.find(({ id, name }) => id === issued.peer_id && name !== "");
  return (
    <div aria-live="polite">
      {joined === undefined ? (
        <Card title="Install Arctic on the new host, and run this there as root">
          <TicketText text={command} />
          <p class="hint">
            Keep it secret: it admits whichever host uses it first. It expires at{" "}
            {new Date(issued.expires_at).toLocaleTimeString()}, and is not shown again. Waiting for the host…
          </p>
        </Card>
      ) : (
        <Card title="Done">
          <p>
            <a href={`#/peers/${joined.id}`}>{joined.name}</a> has joined the cluster.
          </p>
        </Card>
      )}
    </div>
  );
}
