/** The form for a peer's own settings, as in `arctic peers update`. */
import type { Peer } from "@arctic/client";
import { useRef } from "preact/hooks";
import { request, unchangedSince } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { Card, Field, Refusal } from "../parts/parts.tsx";
import { change } from "../state/live.ts";
import { type TypedForm, typedForm } from "./typed-form.ts";

export function PeerForm({ peer }: { readonly peer: Peer }) {
  const old = useRef(peer).current;
  const { isRunning, refusal, run } = useAction<void>();
  const back = `#/peers/${old.id}`;
  const submit = (event: Event): void => {
    event.preventDefault();
    const body = changesIn(typedForm(event.currentTarget as HTMLFormElement), old);
    const headers = unchangedSince(old.etag ?? "*");
    run(async () => {
      if (Object.keys(body).length > 0) await change(() => request("PUT", `/v1/peers/${old.id}`, { body, headers }));
      location.hash = back;
    });
  };
  return (
    <form onSubmit={submit}>
      <div class="page-head">
        <h1>Edit the peer {old.name}</h1>
      </div>
      <Card title="Settings">
        <div class="fields">
          <Field label="Name" problem={refusal?.problemOf("name")}>
            <input name="name" required defaultValue={old.name} />
          </Field>
          <Field label="Description" problem={refusal?.problemOf("description")}>
            <input name="description" defaultValue={old.description} />
          </Field>
          <Field
            label="Addresses"
            hint="HOST:PORT. Leave empty to use the detected addresses"
            problem={refusal?.problemOf("addresses")}
          >
            <input name="addresses" placeholder={old.addresses[0]} defaultValue={old.fixed_addresses?.join(", ")} />
          </Field>
          <Field label="Role">
            <select name="role">
              {Object.entries({ none: "member", server: "primary", fallback: "the primary's fallback" }).map(
                ([role, text]) => (
                  <option key={role} value={role} ref={selectAtFirst(role === (old.entry?.role ?? "none"))}>
                    {text}
                  </option>
                ),
              )}
            </select>
          </Field>
        </div>
        <label class="check">
          <input name="is_relay" type="checkbox" defaultChecked={old.is_relay} />
          Relay traffic between members that cannot reach each other
        </label>
        <label class="check">
          <input name="api_access" type="checkbox" defaultChecked={old.api_access === "full"} />
          Accept requests from operators, and not only from other peers
        </label>
        <label class="check">
          <input name="dashboard" type="checkbox" defaultChecked={old.dashboard !== false} />
          Serve the dashboard
        </label>
        {old.is_local && (
          <p class="hint">
            This peer serves this page. If you turn off either of the last two options, the page stops working.
          </p>
        )}
      </Card>
      <Refusal error={refusal} />
      <div class="actions">
        <button type="submit" class="primary" disabled={isRunning}>
          Save
        </button>
        <a class="button" href={back}>
          Cancel
        </a>
      </div>
    </form>
  );
}

/** Marks an option as the default, which later renders do not restore over the user's choice. */
function selectAtFirst(isDefault: boolean): (option: HTMLOptionElement | null) => void {
  return (option) => {
    if (option !== null && option.defaultSelected !== isDefault) option.defaultSelected = isDefault;
  };
}

/** Returns only the fields that differ, because a peer refuses a field that it does not know. */
function changesIn(form: TypedForm, old: Peer): object {
  const isOn = (name: string): boolean => form.text(name) !== "";
  const fields: [name: string, before: unknown, after: unknown][] = [
    ["name", old.name, form.text("name")],
    ["description", old.description, form.text("description")],
    ["addresses", old.fixed_addresses ?? [], form.text("addresses").match(/[^,\s]+/g) ?? []],
    ["entry", { role: old.entry?.role ?? "none" }, { role: form.text("role") }],
    ["is_relay", old.is_relay, isOn("is_relay")],
    ["api_access", old.api_access, isOn("api_access") ? "full" : "internal"],
    ["dashboard", old.dashboard !== false, isOn("dashboard")],
  ];
  const changed = fields.filter(([, before, after]) => JSON.stringify(before) !== JSON.stringify(after));
  return Object.fromEntries(changed.map(([name, , after]) => [name, after]));
}
