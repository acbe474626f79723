/** Adds, changes and deletes named servers and forwarded domains, and sets the cluster domain. */

import type { ClusterDomain, Domain, Server } from "@arctic/client";
import { parseAddress } from "@arctic/core/cidr";
import {
  answersItself,
  DNS_LIMITS,
  fieldsOf,
  POLICY_FIELDS,
  readDnsName,
  readForwarder,
  withoutClusterDomain,
} from "@arctic/core/internal";
import { type Reading, readHost } from "@arctic/core/readers";
import { useRef } from "preact/hooks";
import { request, unchangedSince } from "../api/request.ts";
import { effectsOf } from "../edit/effects.tsx";
import { type Draft, PolicyForm } from "../edit/policy.tsx";
import type { TypedForm } from "../edit/typed-form.ts";
import { Confirm } from "../parts/confirm.tsx";
import { NameInput } from "../parts/name-input.tsx";
import { Field } from "../parts/parts.tsx";
import type { State } from "../state/store.ts";

const BACK = "#/names";

const pathOf = (type: "server" | "domain", name: string): string => `/v1/names/${type}s/${encodeURIComponent(name)}`;

export function NameButtons({ item }: { readonly item: Server | Domain }) {
  const { name, etag } = item;
  const type = "addresses" in item ? "server" : "domain";
  const ask = async () => ({
    title: `Delete the ${type} ${name}?`,
    lines: [
      "addresses" in item
        ? `${item.full_name} stops resolving.`
        : `Queries for ${name} go to each gateway's upstream resolvers.`,
      ...(await effectsOf({ type, name, value: null })),
    ],
    act: () => request("DELETE", pathOf(type, name), { headers: unchangedSince(etag) }),
  });
  return (
    <div class="actions">
      <a class="button" href={`#/names/${type}/${name}`}>
        Edit
      </a>
      <Confirm verb="Delete" ask={ask} />
    </div>
  );
}

interface FormProps {
  readonly state: State;
  readonly clusterDomain: ClusterDomain;
  /** Empty for a new item. */
  readonly name: string;
}

function readAddress(given: unknown): Reading<string> {
  const host = readHost(given);
  if (host.ok && parseAddress(host.value) !== undefined) return host;
  return { ok: false, problem: "is not an IP address without a prefix length, such as 10.1.0.10" };
}

export function ServerForm({ state, clusterDomain: { domain }, name }: FormProps) {
  const old = useRef(state.servers.find((one) => one.name === name)).current;
  const read = (form: TypedForm): Draft => {
    const name = form.one("Name", (typed) => readDnsName(withoutClusterDomain(String(typed), domain)));
    const body = {
      ...(old && fieldsOf(POLICY_FIELDS.server, old)),
      addresses: form.list("Addresses", readAddress),
      description: form.text("Description") || undefined,
    };
    return {
      item: { type: "server", name },
      notes: [`${name}.${domain} resolves to ${body.addresses.join(", ")}.`],
      path: pathOf("server", name),
      body,
    };
  };
  const title = old ? `Edit the server ${old.name}` : "New server";
  return (
    <PolicyForm title={title} etag={old?.etag} read={read} back={BACK}>
      <Field label="Name" hint={`Clients add .${domain}`}>
        <input name="Name" required readOnly={old !== undefined} placeholder="wiki" defaultValue={old?.name} />
      </Field>
      <Field label="Addresses" hint="In a mapped network, use the mapped addresses">
        <input name="Addresses" required placeholder="10.21.0.10" defaultValue={old?.addresses.join(", ")} />
      </Field>
      <Field label="Description">
        <input name="Description" maxLength={DNS_LIMITS.description} defaultValue={old?.description} />
      </Field>
    </PolicyForm>
  );
}

export function DomainForm({ state, clusterDomain, name }: FormProps) {
  const old = useRef(state.domains.find((one) => one.name === name)).current;
  const read = (form: TypedForm): Draft => {
    const name = form.one("Domain", readDnsName);
    const body = {
      ...(old && fieldsOf(POLICY_FIELDS.domain, old)),
      to: form.list("DNS servers", readForwarder).map((one) => withoutClusterDomain(one, clusterDomain.domain)),
      reverse: form.text("Reverse zones") !== "",
      description: form.text("Description") || undefined,
    };
    return {
      item: { type: "domain", name },
      notes: [
        `Every gateway forwards ${name} to ${answersItself(body) ? "the cluster's own names" : body.to.join(", ")}.`,
      ],
      path: pathOf("domain", name),
      body,
    };
  };
  const title = old ? `Edit the domain ${old.name}` : "Forward a domain";
  const servers = state.servers.map((server) => server.name);
  return (
    <PolicyForm title={title} etag={old?.etag} read={read} back={BACK}>
      <Field label="Domain" hint="Includes its subdomains">
        <input
          name="Domain"
          required
          readOnly={old !== undefined}
          placeholder="corp.example"
          defaultValue={old?.name}
        />
      </Field>
      <Field label="DNS servers" hint="Addresses or named servers">
        <NameInput name="DNS servers" required isList names={servers} defaultValue={old?.to.join(", ")} />
      </Field>
      <Field label="Reverse zones" hint="These servers also answer reverse (PTR) lookups for the networks">
        <input name="Reverse zones" type="checkbox" defaultChecked={old?.reverse} />
      </Field>
      <Field label="Description">
        <input name="Description" maxLength={DNS_LIMITS.description} defaultValue={old?.description} />
      </Field>
    </PolicyForm>
  );
}

export function ClusterDomainForm({ clusterDomain }: Pick<FormProps, "clusterDomain">) {
  const old = useRef(clusterDomain).current;
  const read = (form: TypedForm): Draft => {
    const domain = form.one("Domain", readDnsName);
    const notes = [
      `Servers, devices and gateways get names under ${domain}.`,
      `Warning: the names under ${old.domain} stop resolving. Update the DNS servers that forward it, and the devices' files that search it.`,
    ];
    return {
      item: { type: "cluster_domain" },
      notes: domain === old.domain ? [] : notes,
      path: "/v1/names/cluster-domain",
      body: { domain },
    };
  };
  return (
    <PolicyForm title="Cluster domain" etag={old.etag} read={read} back={BACK}>
      <Field label="Domain" hint="The gateways are authoritative for this domain, and never forward it">
        <input name="Domain" required defaultValue={old.domain} />
      </Field>
    </PolicyForm>
  );
}
