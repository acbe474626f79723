import type { Peer, RouteInput, Service } from "@arctic/client";
import { isUnknownField } from "@arctic/client/portable";

import { useState } from "preact/hooks";
import { RequestError, request } from "../api/request.ts";
import { Effects, effectsOfService } from "../edit/effects.tsx";
import { Card, Field } from "../parts/parts.tsx";
import { showSavedService } from "../state/live.ts";
import { nameOf } from "../state/names.ts";
import type { State } from "../state/store.ts";

/** The values of the form's fields. An empty string stands for an absent value. */
interface Draft {
  readonly name: string;
  readonly source: string;
  readonly target: string;
  readonly routes: readonly {
    readonly key: number;
    readonly from: string;
    readonly to: string;
    readonly priority: string;
    readonly weight: string;
  }[];
  readonly hasInterface: boolean;
  readonly ipv4: string;
  readonly ipv6: string;
  readonly parent: string;
  readonly isTransparent: boolean;
  readonly followsRules: boolean;
  readonly limit: string;
}

/** Creates or changes a service. The agent validates the values as typed, and each error appears next to its field. */
export function ServiceForm({ state, service }: { readonly state: State; readonly service?: Service }) {
  const [draft, setDraft] = useState(() => draftFrom(service, state.peers));
  // Keep the ETag that the draft is based on. Events replace `service` when another operator changes it.
  const [etag = "*"] = useState(service?.etag);
  const [refusal, setRefusal] = useState<RequestError>();
  const [isSaving, setSaving] = useState(false);
  const change = (next: Partial<Draft>) => setDraft({ ...draft, ...next });
  const changeRoute = (key: number, next: Partial<Draft["routes"][number]>) =>
    change({ routes: draft.routes.map((route) => (route.key === key ? { ...route, ...next } : route)) });
  const usualName = service?.name ?? `to-${nameOf(state.peers, draft.target)}`;
  const named = { ...draft, name: draft.name.trim() || usualName };
  const problemOf = (field: string) => refusal?.problemOf(field);
  const hasFieldError = refusal?.issues.some(({ path }) => FIELDS.test(path)) === true;

  const save = async (event: Event) => {
    event.preventDefault();
    setSaving(true);
    setRefusal(undefined);
    try {
      const reply =
        service === undefined
          ? request("POST", "/v1/services", {
              body: { ...bodyFrom(named), source_peer_id: draft.source },
              headers: { "if-none-match": "*" },
            })
          : request("PUT", `/v1/services/${service.id}`, {
              body: bodyFrom(named, service),
              headers: { "if-match": etag },
            });
      const saved = await showSavedService(reply);
      location.hash = `#/services/${saved.id}`;
    } catch (error) {
      setSaving(false);
      if (error instanceof RequestError) setRefusal(error);
      else throw error;
    }
  };

  return (
    <form onSubmit={(event) => void save(event)}>
      <div class="page-head">
        <h1>{service === undefined ? "New service" : `Edit ${service.name}`}</h1>
      </div>
      <Card title="Traffic from one site to another">
        <div class="fields">
          <Field label="Name" problem={problemOf("name")}>
            <input
              placeholder={usualName}
              maxLength={128}
              value={draft.name}
              onInput={(event) => change({ name: event.currentTarget.value })}
            />
          </Field>
          <Field
            label="From the clients of"
            problem={problemOf("source_peer_id")}
            hint={service && "To change this, create a new service."}
          >
            <PeerSelect
              peers={state.peers}
              value={draft.source}
              isFixed={service !== undefined}
              onChange={(source) => change({ source })}
            />
          </Field>
          <Field label="To the networks of" problem={problemOf("target_peer_id")}>
            <PeerSelect peers={state.peers} value={draft.target} onChange={(target) => change({ target })} />
          </Field>
        </div>
        <fieldset class="routes">
          <legend>Routes</legend>
          {draft.routes.map(({ key, from, to, priority, weight }, index) => (
            <div class="fields" key={key}>
              <Field label="Destinations" problem={problemOf(`routes.${index}.dest_cidr`)}>
                <input
                  placeholder="192.168.2.0/24"
                  value={to}
                  onInput={(event) => changeRoute(key, { to: event.currentTarget.value })}
                />
              </Field>
              <Field label="Only clients in" problem={problemOf(`routes.${index}.source_cidr`)}>
                <input
                  placeholder="any network"
                  value={from}
                  onInput={(event) => changeRoute(key, { from: event.currentTarget.value })}
                />
              </Field>
              <Field label="Priority" problem={problemOf(`routes.${index}.priority`)}>
                <input
                  value={priority}
                  onInput={(event) => changeRoute(key, { priority: event.currentTarget.value })}
                />
              </Field>
              <Field label="Weight" problem={problemOf(`routes.${index}.weight`)}>
                <input
                  placeholder="none"
                  value={weight}
                  onInput={(event) => changeRoute(key, { weight: event.currentTarget.value })}
                />
              </Field>
              <button
                type="button"
                class="quiet"
                aria-label={`Remove the route to ${to || "nowhere"}`}
                onClick={() => change({ routes: draft.routes.filter((route) => route.key !== key) })}
              >
                Remove
              </button>
            </div>
          ))}
          <button type="button" onClick={() => change({ routes: [...draft.routes, emptyRoute()] })}>
            Add a route
          </button>
        </fieldset>
      </Card>
      <Card title="Options">
        <Check
          label="Give the service its own address in the clients' network"
          isOn={draft.hasInterface}
          onChange={(hasInterface) => change({ hasInterface, isTransparent: draft.isTransparent && hasInterface })}
        />
        {draft.hasInterface && (
          <>
            <div class="fields">
              <Field label="IPv4 address" problem={problemOf("desired_ipv4_cidr")}>
                <input
                  placeholder="from DHCP"
                  value={draft.ipv4}
                  onInput={(event) => change({ ipv4: event.currentTarget.value })}
                />
              </Field>
              <Field label="IPv6 address" problem={problemOf("desired_ipv6_cidr")}>
                <input
                  placeholder="none"
                  value={draft.ipv6}
                  onInput={(event) => change({ ipv6: event.currentTarget.value })}
                />
              </Field>
              <Field label="Parent interface" problem={problemOf("interface_parent")}>
                <input
                  placeholder="automatic"
                  value={draft.parent}
                  onInput={(event) => change({ parent: event.currentTarget.value })}
                />
              </Field>
            </div>
            <Check
              label="Servers see the clients' own addresses"
              isOn={draft.isTransparent}
              onChange={(isTransparent) => change({ isTransparent })}
            />
          </>
        )}
        <Check
          label="Between the cluster's networks, carry only what the rules allow"
          isOn={draft.followsRules}
          onChange={(followsRules) => change({ followsRules })}
        />
        <Field label="Limit for each direction, in Mbit/s" problem={problemOf("bandwidth_limit_mbps")}>
          <input
            placeholder="no limit"
            value={draft.limit}
            onInput={(event) => change({ limit: event.currentTarget.value })}
          />
        </Field>
      </Card>
      {service === undefined && (
        <Effects input={draft} read={() => effectsOfService({ ...bodyFrom(named), source_peer_id: draft.source })} />
      )}
      {refusal !== undefined && (
        <p class="trouble" role="alert">
          {hasFieldError ? "Not saved. Correct the marked fields." : `Not saved: ${refusal.message}`}
          {isUnknownField(refusal) && ". The source peer does not know this setting: upgrade it."}
          {service !== undefined && refusal.code === "PRECONDITION_FAILED" && ". Cancel, and edit it again."}
        </p>
      )}
      <div class="actions">
        <button type="submit" class="primary" disabled={isSaving}>
          {isSaving ? "Saving…" : "Save"}
        </button>
        <a class="button" href={service === undefined ? "#/services" : `#/services/${service.id}`}>
          Cancel
        </a>
      </div>
    </form>
  );
}

/** Matches the body paths that have their own form field. */
const FIELDS =
  /^body\.(name|source_peer_id|target_peer_id|desired_ipv[46]_cidr|interface_parent|bandwidth_limit_mbps|routes\.\d+\.\w+)$/;

function draftFrom(service: Service | undefined, peers: readonly Peer[]): Draft {
  const source = service?.source_peer_id ?? peers.find(({ is_local }) => is_local)?.id ?? "";
  return {
    name: service?.name ?? "",
    source,
    target: service?.target_peer_id ?? peers.find(({ id }) => id !== source)?.id ?? "",
    routes: (service?.routes ?? [{ priority: 0 } as RouteInput]).map(
      ({ source_cidr = "", dest_cidr = "", priority, weight }) => ({
        ...emptyRoute(),
        from: source_cidr,
        to: dest_cidr,
        priority: String(priority),
        weight: String(weight ?? ""),
      }),
    ),
    hasInterface: service?.requires_interface ?? false,
    ipv4: service?.desired_ipv4_cidr ?? "",
    ipv6: service?.desired_ipv6_cidr ?? "",
    parent: service?.interface_parent ?? "",
    isTransparent: service?.fully_transparent ?? false,
    followsRules: service?.follows_rules ?? true,
    limit: service === undefined || service.bandwidth_limit_mbps === 0 ? "" : String(service.bandwidth_limit_mbps),
  };
}

let lastKey = 0;

function emptyRoute(): Draft["routes"][number] {
  lastKey += 1;
  return { key: lastKey, from: "", to: "", priority: "0", weight: "" };
}

function bodyFrom(draft: Draft, service?: Service) {
  const [ipv4, ipv6, parent] = [draft.ipv4, draft.ipv6, draft.parent].map((text) =>
    draft.hasInterface ? text.trim() : "",
  );
  const given = (name: string, value = "", current?: string) =>
    value !== "" ? { [name]: value } : current === undefined ? {} : { [name]: null };
  return {
    name: draft.name,
    target_peer_id: draft.target,
    routes: draft.routes.map(({ from, to, priority, weight }) => ({
      priority: priority.trim() || 0,
      ...given("weight", weight.trim()),
      ...given("source_cidr", from.trim()),
      ...given("dest_cidr", to.trim()),
    })),
    requires_interface: draft.hasInterface,
    fully_transparent: draft.isTransparent,
    // A 0.8 source peer refuses the field, so send it only if it changes.
    ...(draft.followsRules !== (service?.follows_rules ?? true) && { follows_rules: draft.followsRules }),
    bandwidth_limit_mbps: draft.limit.trim() || 0,
    ...given("desired_ipv4_cidr", ipv4, service?.desired_ipv4_cidr),
    ...given("desired_ipv6_cidr", ipv6, service?.desired_ipv6_cidr),
    ...given("interface_parent", parent, service?.interface_parent),
  };
}

function Check({ label, isOn, onChange }: { label: string; isOn: boolean; onChange: (isOn: boolean) => void }) {
  return (
    <label class="check">
      <input type="checkbox" checked={isOn} onChange={(event) => onChange(event.currentTarget.checked)} />
      {label}
    </label>
  );
}

function PeerSelect(props: {
  peers: readonly Peer[];
  value: string;
  isFixed?: boolean;
  onChange: (id: string) => void;
}) {
  return (
    <select
      required
      disabled={props.isFixed ?? false}
      value={props.value}
      onChange={(event) => props.onChange(event.currentTarget.value)}
    >
      {props.peers.map(({ id, name }) => (
        <option key={id} value={id}>
          {name}
        </option>
      ))}
    </select>
  );
}
