/** Creates or changes a service. The agent validates the values, so they are sent as typed. */
import type { Service } from "@arctic/client";
import { isUnknownField } from "@arctic/client/portable";
import { effectsBetween } from "@arctic/controlplane";
import { mistakeAt, RequestError, request, unchangedSince } from "../api/request.ts";
import { linesOf } from "../edit/effects.ts";
import { gatewayField } from "../edit/gateway-field.ts";
import { ChangeForm, type Draft, type Section } from "../form/change-form.tsx";
import type { FieldSpec, Typed, TypedForm } from "../form/typed-form.ts";
import type { State } from "../state/cluster.ts";
import { nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";

const SOURCE = "From the clients of";
const TARGET = "To the networks of";
const OWN_ADDRESS = "Own address";
const LIMIT = "Limit for each direction";
const ROUTE_LABELS = {
  dest_cidr: "Destinations",
  source_cidr: "Only clients in",
  priority: "Priority",
  weight: "Weight",
};
const INTERFACE_LABELS = {
  desired_ipv4_cidr: "IPv4 address",
  desired_ipv6_cidr: "IPv6 address",
  interface_parent: "Parent interface",
};
const PLACEHOLDERS = {
  dest_cidr: "192.168.2.0/24",
  source_cidr: "any network",
  priority: "0",
  weight: "none",
  desired_ipv4_cidr: "from DHCP",
  desired_ipv6_cidr: "none",
  interface_parent: "automatic",
};

const entriesOf = <Key extends string>(labels: Record<Key, string>) => Object.entries(labels) as [Key, string][];
/** A row is named by the ending of its labels. A stored route's row has its id, so input stays with it if other routes go. */
const newRow = (at: number): string => (at === 0 ? "" : ` of new route ${at + 1}`);

/** `id` is empty for a new service. */
export function ServiceForm({ state, id }: { readonly state: State; readonly id: string }) {
  const service = state.services.find((one) => one.id === id);
  return (
    <ChangeForm
      title={id === "" ? "New service" : `Edit ${service?.name ?? "the service"}`}
      subject={id && "This service"}
      item={service}
      back={id === "" ? "#/services" : `#/services/${id}`}
      mayWrite={hasScope(state, "services.write")}
      sections={(old, typed) => sectionsOf(state, old, typed)}
      review={(form, old) => review(state, form, old)}
      onSaved={(saved) => location.assign(`#/services/${saved.id}`)}
    />
  );
}

function sectionsOf({ peers }: State, service: Service | undefined, typed: Typed): Section[] {
  const source = service?.source_peer_id ?? peers.find(({ is_local }) => is_local)?.id;
  const target = service?.target_peer_id ?? peers.find(({ id }) => id !== source)?.id ?? "";
  const ends = [
    {
      label: "Name",
      path: "name",
      placeholder: service?.name ?? `to-${nameOf(peers, String(typed[TARGET] ?? target))}`,
      initial: service?.name,
    },
    {
      ...gatewayField(SOURCE, "source_peer_id", peers, source),
      isFixed: service !== undefined,
      hint: service && "To change this, create a new service",
    },
    gatewayField(TARGET, "target_peer_id", peers, target),
  ];
  const hasInterface = service?.requires_interface === true;
  const ofInterface = [
    ...entriesOf(INTERFACE_LABELS).map(([path, label]) => ({
      label,
      path,
      placeholder: PLACEHOLDERS[path],
      initial: service?.[path],
    })),
    {
      label: "Transparent",
      path: "fully_transparent",
      hint: "Servers see the clients' own addresses",
      initial: service?.fully_transparent === true,
    },
  ];
  const options = [
    { label: OWN_ADDRESS, hint: "In the clients' network", initial: hasInterface },
    ...((typed[OWN_ADDRESS] ?? hasInterface) ? ofInterface : []),
    {
      label: "Follows the rules",
      hint: "Between the cluster's networks, it carries only what the rules allow",
      initial: service?.follows_rules ?? true,
    },
    {
      label: LIMIT,
      path: "bandwidth_limit_mbps",
      hint: "In Mbit/s",
      placeholder: "no limit",
      initial: String(service?.bandwidth_limit_mbps || ""),
    },
  ];
  return [
    { title: "Traffic from one site to another", fields: ends },
    ...routeSections(service, typed),
    { title: "Options", fields: options },
  ];
}

/** Offers one empty route after the last one. */
function routeSections(service: Service | undefined, typed: Typed): Section[] {
  const fieldsOf = (row: string, route?: Service["routes"][number]): FieldSpec[] =>
    entriesOf(ROUTE_LABELS).map(([field, label]) => ({
      label: label + row,
      placeholder: PLACEHOLDERS[field],
      initial: String(route?.[field] || ""),
    }));
  const stored = (service?.routes ?? []).map((route) => ({
    title: `Route ${route.route_id}`,
    fields: fieldsOf(` of route ${route.route_id}`, route),
    note: "To remove the route, empty its fields.",
  }));
  let typedRows = 0;
  while (Object.values(ROUTE_LABELS).some((label) => label + newRow(typedRows) in typed)) typedRows += 1;
  const added = Array.from({ length: typedRows + 1 }, (_, at) => ({
    title: at === 0 ? "New route" : `New route ${at + 1}`,
    fields: fieldsOf(newRow(at)),
  }));
  return [...stored, ...added];
}

async function review({ peers }: State, form: TypedForm, old: Service | undefined): Promise<Draft<Service>> {
  const { routes, rows } = routesIn(form);
  const terms = {
    name: form.text("Name") || (old?.name ?? `to-${nameOf(peers, form.text(TARGET))}`),
    target_peer_id: form.text(TARGET),
    routes,
    requires_interface: form.isOn(OWN_ADDRESS),
    fully_transparent: form.isOn("Transparent"),
    bandwidth_limit_mbps: form.text(LIMIT) || 0,
    ...Object.fromEntries(entriesOf(INTERFACE_LABELS).map(([field, label]) => [field, form.text(label) || undefined])),
  };
  const follows_rules = form.isOn("Follows the rules");
  const source_peer_id = form.text(SOURCE);
  const explain = (error: unknown): never => {
    throw error instanceof RequestError ? explained(error, rows) : error;
  };
  const opening = await request("POST", "/v1/services/check", {
    // The lines contain the name, so a new name would make each of them differ.
    body: { ...terms, name: old?.name ?? terms.name, source_peer_id, follows_rules },
  }).catch(explain);
  const removed = entriesOf(INTERFACE_LABELS).filter(([field, label]) => old?.[field] && form.text(label) === "");
  const body = {
    ...terms,
    ...Object.fromEntries(removed.map(([field]) => [field, null])),
    follows_rules,
  };
  const headers = unchangedSince(old && (old.etag ?? "*"));
  const send = (): Promise<Service> =>
    old === undefined
      ? request("POST", "/v1/services", { body: { ...body, source_peer_id }, headers })
      : request("PUT", `/v1/services/${old.id}`, { body, headers });
  const carried = routes.map(
    ({ source_cidr = "any client", dest_cidr = "any address", priority, weight }) =>
      `Carries ${source_cidr} → ${dest_cidr}${priority ? `, priority ${priority}` : ""}${weight ? `, weight ${weight}` : ""}.`,
  );
  const limit = form.text(LIMIT) === "" ? "It has no limit." : `Its limit is ${form.text(LIMIT)}.`;
  return { effects: [carried, limit, ...linesOf(effectsBetween(old, opening))], save: () => send().catch(explain) };
}

/** Returns the routes that are not empty, and the row of each. */
function routesIn(form: TypedForm): { routes: Record<string, string | number | undefined>[]; rows: string[] } {
  const routes = [];
  const rows = [];
  for (const first of form.labels.filter((label) => label.startsWith(ROUTE_LABELS.dest_cidr))) {
    const row = first.slice(ROUTE_LABELS.dest_cidr.length);
    const given = entriesOf(ROUTE_LABELS).map(([field, label]) => [field, form.text(label + row)]);
    const route = Object.fromEntries(given.filter(([, text]) => text !== ""));
    if (Object.keys(route).length === 0) continue;
    if (route.dest_cidr === undefined && route.source_cidr === undefined)
      throw mistakeAt(first, "Enter the route's destinations or its clients.");
    routes.push({ priority: 0, ...route });
    rows.push(row);
  }
  return { routes, rows };
}

/** The request has no empty routes, so its numbers differ from the form's. */
function explained(refusal: RequestError, rows: readonly string[]): Error {
  if (isUnknownField(refusal)) return new Error("The source peer does not know one of these settings. Upgrade it.");
  const { path = "", message = "" } = refusal.issues[0] ?? {};
  const [list, at, field = "dest_cidr"] = path.split(".");
  const row = list === "routes" ? rows[Number(at)] : undefined;
  return row === undefined ? refusal : mistakeAt(ROUTE_LABELS[field as keyof typeof ROUTE_LABELS] + row, message);
}
