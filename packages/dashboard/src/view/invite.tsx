import { type IssuedTicket, prepareTicket } from "@arctic/client/portable";
import { FUTURE_PEER, publicStandIn } from "@arctic/controlplane";
import { readName } from "@arctic/core/access";
import { commandText } from "@arctic/core/faults";
import { useState } from "preact/hooks";
import { lanFields, lanIn } from "../access/forms.tsx";
import { request, unchangedSince } from "../api/request.ts";
import { effectsOf } from "../edit/effects.ts";
import { freeNameLike } from "../edit/likely.ts";
import { OpenTicket, TicketText } from "../edit/tickets.tsx";
import { ChangeForm, type Draft, type Section } from "../form/change-form.tsx";
import type { Typed, TypedForm } from "../form/typed-form.ts";
import { timeText } from "../parts/format.ts";
import type { State } from "../state/cluster.ts";
import { hasScope } from "../state/rights.ts";

const TITLE = "Invite a host";

type Invitation = IssuedTicket & { readonly site: string };

/** Creates a ticket. Its secret is generated in the browser, so the agent never sees it. */
export function Invite({ state }: { readonly state: State }) {
  const [invitation, setInvitation] = useState<Invitation>();
  if (invitation === undefined)
    return (
      <ChangeForm
        title={TITLE}
        back="#/peers"
        verb="Create a ticket"
        mayWrite={hasScope(state, "peers.write")}
        sections={(_, typed) => sectionsOf(state, typed)}
        review={(form) => review(state, form)}
        onSaved={setInvitation}
      />
    );
  const { peer_id, ticket, site, expires_at } = invitation;
  return (
    <OpenTicket heading={TITLE} title="Install Arctic on the new host, and run this there as root" id={peer_id}>
      <TicketText text={commandText(["arctic", "join", ticket, ...(site === "" ? [] : ["--name", site])])} />
      <p class="hint">
        Keep it secret: it admits whichever host uses it first. It expires on {timeText(expires_at)}, and is not shown
        again. Waiting for the host…
      </p>
    </OpenTicket>
  );
}

function sectionsOf(state: State, typed: Typed): Section[] {
  const host = {
    title: "The host",
    fields: [{ label: "Name of the site", hint: "Leave empty to use the host name", placeholder: "lyon" }],
    note: hasScope(state, "credentials.write") && (
      <a href="#/peers/invite-many">Create a ticket for several hosts, or for a longer time</a>
    ),
  };
  if (!hasScope(state, "access.write")) return [host];
  const likelyName = freeNameLike(String(typed["Name of the site"] ?? ""), state.networks);
  const details = [
    { label: "Name of the network", path: "name", isRequired: true, initial: likelyName },
    ...lanFields(state),
  ];
  const hasLan = String(typed.Addresses ?? "").trim() !== "";
  const fields = [{ label: "Addresses", path: "cidr", placeholder: "192.168.3.0/24" }, ...(hasLan ? details : [])];
  return [host, { title: "Its LAN (optional): access rules apply as soon as it joins", fields }];
}

async function review({ peers }: State, form: TypedForm): Promise<Draft<Invitation>> {
  const own = peers.find(({ is_local }) => is_local);
  const relay = publicStandIn(peers);
  const terms = [
    `The ticket admits one host, within an hour. That host must reach ${own?.name} at one of these addresses: ${own?.addresses.join(", ")}.`,
    relay === undefined
      ? []
      : `Warning: ${own?.name} has no public address. To invite a host at another site, use the dashboard of ${relay.name}, or run arctic peers invite.`,
  ];
  const invite = async (): Promise<Invitation> => {
    const { body, issue } = prepareTicket(Date.now());
    return { ...issue(await request("POST", "/v1/tickets", { body })), site: form.text("Name of the site") };
  };
  if (form.text("Addresses") === "") return { effects: terms, save: invite };
  const lan = lanIn(form);
  const name = form.one("Name of the network", readName);
  const value = { ...lan, peer_ids: [FUTURE_PEER] };
  const effects = await effectsOf([{ type: "network", name, value, if_new: true }], { joining: [FUTURE_PEER] });
  const save = async (): Promise<Invitation> => {
    const invitation = await invite();
    const options = { body: { ...lan, peer_ids: [invitation.peer_id] }, headers: unchangedSince(undefined) };
    await request("PUT", `/v1/networks/${name}`, options).catch(async (error: unknown) => {
      await request("DELETE", `/v1/tickets/${invitation.peer_id}`);
      throw error;
    });
    return invitation;
  };
  return { effects: [...terms, `Adds the network ${name}, with ${lan.cidr}.`, ...effects], save };
}
