/** The form for a peer's own settings, as in `arctic peers update`. */
import type { Peer } from "@arctic/client";
import { request, unchangedSince } from "../api/request.ts";
import { ChangeForm, type Draft, type Section } from "../form/change-form.tsx";
import type { TypedForm } from "../form/typed-form.ts";
import type { State } from "../state/cluster.ts";
import { hasScope } from "../state/rights.ts";

const ROLES = { none: "member", server: "primary", fallback: "the primary's fallback" };

export function PeerForm({ state, id }: { readonly state: State; readonly id: string }) {
  const peer = state.peers.find((one) => one.id === id);
  return (
    <ChangeForm
      title={`Edit the peer ${peer?.name ?? ""}`}
      subject="This peer"
      item={peer}
      back={`#/peers/${id}`}
      mayWrite={hasScope(state, "peers.write")}
      sections={sectionsOf}
      review={async (form, old) => draftOf(form, old as Peer)}
    />
  );
}

function sectionsOf(peer: Peer | undefined): Section[] {
  const fields = [
    { label: "Name", path: "name", initial: peer?.name, isRequired: true },
    { label: "Description", path: "description", initial: peer?.description },
    {
      label: "Addresses",
      path: "addresses",
      hint: "HOST:PORT. Leave empty to use the detected addresses",
      placeholder: peer?.addresses[0],
      initial: peer?.fixed_addresses.join(", "),
    },
    { label: "Role", initial: peer?.entry?.role, options: Object.entries(ROLES) },
    { label: "Relay", hint: "For peers that cannot reach each other", initial: peer?.is_relay === true },
    {
      label: "Operators' requests",
      hint: "Otherwise it answers only other peers",
      initial: peer?.api_access === "full",
    },
    { label: "Dashboard", initial: peer?.dashboard !== false },
  ];
  return [{ title: "Settings", fields }];
}

/** Sends only the fields that differ, because a peer refuses a field that it does not know. */
function draftOf(form: TypedForm, old: Peer): Draft<unknown> {
  const name = form.text("Name");
  const addresses = form.words("Addresses");
  const role = form.text("Role") as keyof typeof ROLES;
  const isRelay = form.isOn("Relay");
  const access = form.isOn("Operators' requests") ? "full" : "internal";
  const hasDashboard = form.isOn("Dashboard");
  const fields: [name: string, before: unknown, after: unknown, effect: string][] = [
    ["name", old.name, name, `Renames it to ${name}.`],
    ["description", old.description, form.text("Description"), "Changes its description."],
    ["addresses", old.fixed_addresses, addresses, `It announces ${addresses.join(", ") || "its detected addresses"}.`],
    ["entry", { role: old.entry?.role ?? "none" }, { role }, `Its role becomes ${ROLES[role]}.`],
    ["is_relay", old.is_relay, isRelay, `It ${isRelay ? "relays" : "stops relaying"} traffic between other peers.`],
    ["api_access", old.api_access, access, `It ${access === "full" ? "accepts" : "refuses"} operators' requests.`],
    [
      "dashboard",
      old.dashboard !== false,
      hasDashboard,
      `It ${hasDashboard ? "serves" : "stops serving"} the dashboard.`,
    ],
  ];
  const changed = fields.filter(([, before, after]) => JSON.stringify(before) !== JSON.stringify(after));
  if (changed.length === 0) return { effects: ["Nothing changes."], save: async () => undefined };
  const body = Object.fromEntries(changed.map(([field, , after]) => [field, after]));
  const endsPage = old.is_local && (access === "internal" || !hasDashboard);
  return {
    effects: [...changed.map(([, , , effect]) => effect), endsPage ? "Warning: this page stops working." : []],
    save: () => request("PUT", `/v1/peers/${old.id}`, { body, headers: unchangedSince(old.etag ?? "*") }),
  };
}
