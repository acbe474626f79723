/** The forms for a rule and for a network. */
import type { Network, PolicyChange, Rule } from "@arctic/client";
import { withExplicitRemovals } from "@arctic/client/internal";
import { renumbering, selectorShortener } from "@arctic/controlplane";
import { MOST, readName, readPortList, readSelector } from "@arctic/core/access";
import { fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import { readNetwork } from "@arctic/core/readers";
import { request } from "../api/request.ts";
import { effectsOf } from "../edit/effects.ts";
import { expiryField, expiryIn, withExpiry } from "../edit/expiry-field.ts";
import { gatewayField } from "../edit/gateway-field.ts";
import { freeNameLike, gatewayForNetwork, groupsOf, unusedLanOf } from "../edit/likely.ts";
import { draftOf } from "../edit/policy.tsx";
import { ChangeForm, type Draft, type Section } from "../form/change-form.tsx";
import type { FieldSpec, Typed, TypedForm } from "../form/typed-form.ts";
import type { State } from "../state/cluster.ts";
import { nameOf, selectorNames } from "../state/names.ts";
import { useReports } from "../state/reports.ts";
import { hasScope } from "../state/rights.ts";

interface Props {
  readonly state: State;
  /** Empty for a new item. */
  readonly name: string;
}

/** `sides` are those with which a new rule starts. */
export function RuleForm({ state, name, sides }: Props & { readonly sides?: Readonly<Record<"from" | "to", string>> }) {
  const selectors = { names: selectorNames(state), isList: true };
  const sections = (rule: Rule | undefined): Section[] => {
    const side = (path: "from" | "to") => ({
      ...selectors,
      path,
      isRequired: true,
      initial: rule?.[path].join(", ") ?? sides?.[path],
    });
    const fields = [
      { label: "From", hint: "Networks, groups, devices, servers or all", ...side("from") },
      { label: "To", ...side("to") },
      {
        label: "Except",
        path: "except",
        hint: "Networks, groups, devices, servers or CIDRs that both sides leave out",
        initial: rule?.except?.join(", "),
        ...selectors,
      },
      {
        label: "Ports",
        path: "ports",
        hint: "Leave empty to allow all protocols",
        placeholder: "tcp/80,443, ssh, ping",
        initial: rule?.ports?.join(", "),
      },
      expiryField(rule?.expires_at),
      { label: "Name", path: "name", placeholder: "based on From and To", isFixed: name !== "", initial: name },
      { label: "Description", path: "description", initial: rule?.description },
      {
        label: "No proxy",
        hint: "Its TCP passes through the tunnel unchanged, which is slower",
        initial: rule?.proxy === false,
      },
    ];
    return [{ title: "Settings", fields }];
  };
  return (
    <ChangeForm
      title={name === "" ? "New rule" : `Edit the rule ${name}`}
      subject={name && `The rule ${name}`}
      item={state.rules.find((one) => one.name === name)}
      back="#/access"
      mayWrite={hasScope(state, "access.write")}
      sections={sections}
      review={(form, old) => reviewRule(state, form, old)}
    />
  );
}

async function reviewRule(state: State, form: TypedForm, old: Rule | undefined): Promise<Draft<unknown>> {
  const withoutDomain = selectorShortener(state, state.clusterDomain?.domain ?? "");
  const selectorsIn = (label: string): string[] => form.list(label, readSelector).map(withoutDomain);
  const except = selectorsIn("Except");
  const value = {
    ...(old && fieldsOf(POLICY_FIELDS.rule, old)),
    from: selectorsIn("From"),
    to: selectorsIn("To"),
    except: except.length > 0 ? except : undefined,
    ports: form.text("Ports") === "" ? undefined : form.one("Ports", readPortList),
    proxy: form.isOn("No proxy") ? false : undefined,
    expires_at: expiryIn(form, "rule", old?.expires_at),
    description: form.text("Description") || undefined,
  };
  const isNamed = form.text("Name") !== "";
  const name = isNamed ? form.one("Name", readName) : freeNameLike(`${value.from[0]}-to-${value.to[0]}`, state.rules);
  const notes = isNamed ? [] : [`The rule will be named ${name}.`];
  const draft = await draftOf({ type: "rule", name }, withExplicitRemovals("rule", old, value), old?.etag, notes);
  return { ...draft, effects: withExpiry(draft.effects, "rule", old?.expires_at, value.expires_at) };
}

const GATEWAY_LABELS = Array.from({ length: MOST.gateways }, (_, at) =>
  at === 0 ? "Gateway" : `Standby gateway${at === 1 ? "" : ` ${at}`}`,
);

export function NetworkForm({ state, name }: Props) {
  const reports = useReports(name === "" ? state.peers : []);
  const sections = (network: Network | undefined, typed: Typed): Section[] => {
    const initial = network?.peer_ids ?? [gatewayForNetwork(state)];
    const chosen = GATEWAY_LABELS.map((label, at) => String(typed[label] ?? initial[at] ?? ""));
    // Offer one empty field after the last gateway.
    const gateways = GATEWAY_LABELS.slice(0, chosen.findLastIndex(Boolean) + 2).map((label, at): FieldSpec => {
      const field = gatewayField(label, at === 0 ? "peer_ids" : label, state.peers, initial[at]);
      return at === 0 ? field : { ...field, options: [["", "none"], ...field.options] };
    });
    const [first = ""] = chosen;
    const likelyName = freeNameLike(nameOf(state.peers, first), state.networks);
    const likelyLan = unusedLanOf(
      state,
      reports.find(({ peer_id }) => peer_id === first),
    );
    const fields = [
      ...gateways,
      { label: "Name", path: "name", isRequired: true, initial: network?.name ?? likelyName },
      {
        label: "Addresses",
        path: "cidr",
        isRequired: true,
        placeholder: "192.168.3.0/24",
        initial: network?.cidr ?? likelyLan,
      },
      ...lanFields(state, network),
      { label: "Description", path: "description", initial: network?.description },
    ];
    return [{ title: "Settings", fields }];
  };
  return (
    <ChangeForm
      title={name === "" ? "New network" : `Edit the network ${name}`}
      subject={name && `The network ${name}`}
      item={state.networks.find((one) => one.name === name)}
      back="#/access"
      mayWrite={hasScope(state, "access.write")}
      sections={sections}
      review={(form, old) => reviewNetwork(state, form, old)}
    />
  );
}

/** The fields that an invitation has, too. */
export function lanFields({ networks }: State, network?: Network): FieldSpec[] {
  return [
    { label: "Groups", path: "groups", isList: true, names: groupsOf(networks), initial: network?.groups.join(", ") },
    { label: "Mapped range", path: "as", hint: "Only if another site has the same addresses", initial: network?.as },
    { label: "Masquerade", hint: "Its servers see the gateway's address", initial: network?.masquerade === true },
  ];
}

/** Reads `lanFields` and the field Addresses. */
export function lanIn(form: TypedForm): Pick<Network, "cidr" | "as" | "groups" | "masquerade"> {
  return {
    cidr: form.one("Addresses", readNetwork),
    as: form.text("Mapped range") === "" ? undefined : form.one("Mapped range", readNetwork),
    groups: form.list("Groups", readName),
    masquerade: form.isOn("Masquerade"),
  };
}

async function reviewNetwork(state: State, form: TypedForm, old: Network | undefined): Promise<Draft<unknown>> {
  const name = form.one("Name", readName);
  const isRenamed = old !== undefined && old.name !== name;
  const value = {
    ...(old && fieldsOf(POLICY_FIELDS.network, old)),
    ...(isRenamed && { name }),
    ...lanIn(form),
    peer_ids: [...new Set(GATEWAY_LABELS.map(form.text))].filter((id) => id !== "") as Network["peer_ids"],
    description: form.text("Description") || undefined,
  };
  const target = { type: "network", name: old?.name ?? name } as const;
  const notes = isRenamed ? [`Renames it to ${name}. Its rules follow.`] : [];
  const moves = old === undefined ? [] : renumbering(old, value, state);
  if (moves.length === 0) return draftOf(target, value, old?.etag, notes);
  const changes: PolicyChange[] = [{ ...target, value, if_match: old?.etag }, ...moves];
  const place = value.as ?? value.cidr;
  const moved = moves.flatMap((move) => ("name" in move ? `Moves ${move.name} to the same place in ${place}.` : []));
  return {
    effects: [...notes, moved, ...(await effectsOf(changes))],
    save: () => request("POST", "/v1/access/changes", { body: { changes } }),
  };
}
