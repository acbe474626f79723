/** Adds, changes and deletes networks and rules. Each change first shows what it opens and closes. */
import type { Network, PolicyChange, Rule } from "@arctic/client";
import { withExplicitRemovals } from "@arctic/client/internal";
import { selectorShortener } from "@arctic/controlplane";
import { MOST, readName, readPortList, readSelector } from "@arctic/core/access";
import { fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import { readNetwork } from "@arctic/core/readers";
import type { ComponentChildren } from "preact";
import { useRef, useState } from "preact/hooks";
import { request, unchangedSince } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { Confirm, Lines } from "../parts/confirm.tsx";
import { NameInput } from "../parts/name-input.tsx";
import { Card, Field, Refusal } from "../parts/parts.tsx";
import { change } from "../state/live.ts";
import { nameOf, selectorNames } from "../state/names.ts";
import type { State } from "../state/store.ts";
import { effectsOf } from "./effects.tsx";
import { ExpiryField, expiryIn } from "./expiry-field.tsx";
import { GatewayField } from "./gateway-field.tsx";
import { freeNameLike, gatewayForNetwork, groupsOf, unusedLanOf } from "./likely.ts";
import { type TypedForm, typedForm } from "./typed-form.ts";

const pathOf = (type: "network" | "rule", name: string): string =>
  `/v1/${type === "rule" ? "access/rules" : "networks"}/${encodeURIComponent(name)}`;

export function PolicyButtons({ item }: { readonly item: Network | Rule }) {
  const { name, etag } = item;
  const type = "cidr" in item ? "network" : "rule";
  const ask = async () => ({
    title: `Delete the ${type} ${name}?`,
    lines: await effectsOf({ type, name, value: null }),
    act: () => request("DELETE", pathOf(type, name), { headers: unchangedSince(etag) }),
  });
  return (
    <div class="actions">
      <a class="button" href={`#/access/${type}/${name}`}>
        Edit
      </a>
      <Confirm verb="Delete" ask={ask} />
    </div>
  );
}

export interface Draft {
  /** The item that `body` replaces or creates. */
  readonly item: { readonly type: PolicyChange["type"]; readonly name?: string };
  /** The effects other than those on access. */
  readonly notes?: readonly string[];
  readonly path: string;
  readonly body: object;
}

interface FormProps {
  readonly title: string;
  /** The item's ETag when the form was opened. Absent for a new item. */
  readonly etag: string | undefined;
  read(form: TypedForm): Draft;
  /** The page to return to. */
  readonly back?: string;
  readonly children: ComponentChildren;
}

/** A form that shows the effects of a change before it saves the change. */
export function PolicyForm({ title, etag, read, back = "#/access", children }: FormProps) {
  const [draft, setDraft] = useState<Draft>();
  const { isRunning, refusal, run } = useAction<void>();
  const submit = (event: Event): void => {
    event.preventDefault();
    const form = typedForm(event.currentTarget as HTMLFormElement);
    run(async () => {
      if (draft === undefined) {
        const { notes = [], ...next } = read(form);
        const condition = etag === undefined ? { if_new: true } : {};
        const effects = await effectsOf({ ...next.item, value: next.body, ...condition } as PolicyChange);
        return setDraft({ ...next, notes: [...notes, ...effects] });
      }
      await change(() => request("PUT", draft.path, { body: draft.body, headers: unchangedSince(etag) }));
      location.hash = back;
    });
  };
  return (
    <form onSubmit={submit} onInput={() => setDraft(undefined)}>
      <div class="page-head">
        <h1>{title}</h1>
      </div>
      <Card title="Settings">
        <div class="fields">{children}</div>
      </Card>
      {draft !== undefined && (
        <Card title="What changes">
          <Lines lines={draft.notes ?? []} />
        </Card>
      )}
      <Refusal error={refusal} />
      <div class="actions">
        <button type="submit" class="primary" disabled={isRunning}>
          {draft === undefined ? "Review" : "Save"}
        </button>
        <a class="button" href={back}>
          Cancel
        </a>
      </div>
    </form>
  );
}

interface RuleFormProps {
  readonly state: State;
  /** Empty for a new rule. */
  readonly name: string;
  /** The sides with which a new rule starts. */
  readonly sides?: Readonly<Record<"from" | "to", string>>;
}

export function RuleForm({ state, name, sides }: RuleFormProps) {
  const old = useRef(state.rules.find((one) => one.name === name)).current;
  const names = selectorNames(state);
  const withoutDomain = selectorShortener(state, state.clusterDomain?.domain ?? "");
  const read = (form: TypedForm): Draft => {
    const ports = form.text("Ports") === "" ? undefined : form.one("Ports", readPortList);
    const from = form.list("From", readSelector).map(withoutDomain);
    const to = form.list("To", readSelector).map(withoutDomain);
    const except = form.list("Except", readSelector).map(withoutDomain);
    const value = {
      ...(old && fieldsOf(POLICY_FIELDS.rule, old)),
      from,
      to,
      except: except.length > 0 ? except : undefined,
      ports,
      proxy: form.text("No proxy") === "" ? undefined : false,
      expires_at: expiryIn(form, "rule", old?.expires_at),
      description: form.text("Description") || undefined,
    };
    const isNamed = form.text("Name") !== "";
    const rule = {
      ...value,
      name: isNamed ? form.one("Name", readName) : freeNameLike(`${from[0]}-to-${to[0]}`, state.rules),
    };
    const notes = isNamed ? [] : [`The rule will be named ${rule.name}.`];
    return {
      item: { type: "rule", name: rule.name },
      notes,
      path: pathOf("rule", rule.name),
      body: withExplicitRemovals("rule", old, value),
    };
  };
  return (
    <PolicyForm title={old ? `Edit the rule ${old.name}` : "New rule"} etag={old?.etag} read={read}>
      <Field label="From" hint="Networks, groups, devices, servers or all">
        <NameInput name="From" required isList names={names} defaultValue={old?.from.join(", ") ?? sides?.from} />
      </Field>
      <Field label="To">
        <NameInput name="To" required isList names={names} defaultValue={old?.to.join(", ") ?? sides?.to} />
      </Field>
      <Field label="Except" hint="Networks, groups, devices, servers or CIDRs that both sides leave out">
        <NameInput name="Except" isList names={names} defaultValue={old?.except?.join(", ")} />
      </Field>
      <Field label="Ports" hint="Leave empty to allow all protocols">
        <input name="Ports" placeholder="tcp/80,443, ssh, ping" defaultValue={old?.ports?.join(", ")} />
      </Field>
      <ExpiryField current={old?.expires_at} />
      <Field label="Name">
        <input name="Name" placeholder="based on From and To" readOnly={old !== undefined} defaultValue={old?.name} />
      </Field>
      <Field label="Description">
        <input name="Description" maxLength={MOST.description} defaultValue={old?.description} />
      </Field>
      <Field label="No proxy" hint="Its TCP passes through the tunnel unchanged, which is slower">
        <input name="No proxy" type="checkbox" defaultChecked={old?.proxy === false} />
      </Field>
    </PolicyForm>
  );
}

export function NetworkForm({ state, name }: { readonly state: State; readonly name: string }) {
  const old = useRef(state.networks.find((one) => one.name === name)).current;
  const [gateways, setGateways] = useState<readonly string[]>(old?.peer_ids ?? [gatewayForNetwork(state)]);
  const [first = ""] = gateways;
  // Offer one empty field after the last gateway.
  const slots = (gateways.at(-1) === "" ? gateways : [...gateways, ""]).slice(0, MOST.gateways);
  const read = (form: TypedForm): Draft => {
    const [as] = form.list("Mapped range", readNetwork);
    const value = {
      ...(old && fieldsOf(POLICY_FIELDS.network, old)),
      cidr: form.one("Addresses", readNetwork),
      as,
      peer_ids: [...new Set(gateways)].filter((id) => id !== "") as Network["peer_ids"],
      groups: form.list("Groups", readName),
      masquerade: form.text("Masquerade") !== "",
      description: form.text("Description") || undefined,
    };
    const network = { ...value, name: form.one("Name", readName) };
    const isRenamed = old !== undefined && old.name !== network.name;
    const path = pathOf("network", old?.name ?? network.name);
    return { item: { type: "network", name: old?.name ?? network.name }, path, body: isRenamed ? network : value };
  };
  return (
    <PolicyForm title={old ? `Edit the network ${old.name}` : "New network"} etag={old?.etag} read={read}>
      {slots.map((id, at) => (
        <GatewayField
          key={at}
          label={at === 0 ? "Gateway" : `Standby gateway${at === 1 ? "" : ` ${at}`}`}
          peers={state.peers}
          current={id}
          isOptional={at > 0}
          onChoose={(chosen) => setGateways(slots.with(at, chosen))}
        />
      ))}
      {/* A field follows its default until the user types in it. */}
      <Field label="Name">
        <input
          name="Name"
          required
          defaultValue={old?.name ?? freeNameLike(nameOf(state.peers, first), state.networks)}
        />
      </Field>
      <Field label="Addresses">
        <input
          name="Addresses"
          required
          placeholder="192.168.3.0/24"
          defaultValue={old?.cidr ?? unusedLanOf(state, first) ?? ""}
        />
      </Field>
      <Field label="Groups">
        <NameInput name="Groups" isList names={groupsOf(state.networks)} defaultValue={old?.groups.join(", ")} />
      </Field>
      <Field label="Mapped range" hint="Only if another site has the same addresses">
        <input name="Mapped range" defaultValue={old?.as} />
      </Field>
      <Field label="Masquerade" hint="Its servers see the gateway's address">
        <input name="Masquerade" type="checkbox" defaultChecked={old?.masquerade} />
      </Field>
      <Field label="Description">
        <input name="Description" maxLength={MOST.description} defaultValue={old?.description} />
      </Field>
    </PolicyForm>
  );
}
