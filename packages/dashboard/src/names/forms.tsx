/** The forms for named servers, forwarded domains and the cluster domain. */

import type { ClusterDomain, Domain, Server } from "@arctic/client";
import { parseAddress } from "@arctic/core/cidr";
import {
  answersItself,
  fieldsOf,
  POLICY_FIELDS,
  readDnsName,
  readForwarder,
  withoutClusterDomain,
} from "@arctic/core/internal";
import { type Reading, readHost } from "@arctic/core/readers";
import { draftOf } from "../edit/policy.tsx";
import { ChangeForm } from "../form/change-form.tsx";
import type { FieldSpec, TypedForm } from "../form/typed-form.ts";
import type { State } from "../state/cluster.ts";
import { hasScope } from "../state/rights.ts";

interface FormProps {
  readonly state: State;
  readonly clusterDomain: ClusterDomain;
  /** Empty for a new item. */
  readonly name: string;
}

function commonProps<Item>(state: State, fieldsOf: (item: Item | undefined) => FieldSpec[]) {
  return {
    back: "#/names",
    mayWrite: hasScope(state, "access.write"),
    sections: (item: Item | undefined) => [{ title: "Settings", fields: fieldsOf(item) }],
  };
}

function readAddress(given: unknown): Reading<string> {
  const host = readHost(given);
  if (host.ok && parseAddress(host.value) !== undefined) return host;
  return { ok: false, problem: "is not an IP address without a prefix length, such as 10.1.0.10" };
}

export function ServerForm({ state, clusterDomain: { domain }, name }: FormProps) {
  const fields = (server: Server | undefined): FieldSpec[] => [
    {
      label: "Name",
      path: "name",
      hint: `Clients add .${domain}`,
      isRequired: true,
      isFixed: name !== "",
      placeholder: "wiki",
      initial: name,
    },
    {
      label: "Addresses",
      path: "addresses",
      hint: "In a mapped network, use the mapped addresses",
      isRequired: true,
      placeholder: "10.21.0.10",
      initial: server?.addresses.join(", "),
    },
    { label: "Description", path: "description", initial: server?.description },
  ];
  const review = async (form: TypedForm, old: Server | undefined) => {
    const name = form.one("Name", (typed) => readDnsName(withoutClusterDomain(String(typed), domain)));
    const value = {
      ...(old && fieldsOf(POLICY_FIELDS.server, old)),
      addresses: form.list("Addresses", readAddress),
      description: form.text("Description") || undefined,
    };
    return draftOf({ type: "server", name }, value, old?.etag, [
      `${name}.${domain} resolves to ${value.addresses.join(", ")}.`,
    ]);
  };
  return (
    <ChangeForm
      title={name === "" ? "New server" : `Edit the server ${name}`}
      subject={name && `The server ${name}`}
      item={state.servers.find((one) => one.name === name)}
      review={review}
      {...commonProps(state, fields)}
    />
  );
}

export function DomainForm({ state, clusterDomain, name }: FormProps) {
  const fields = (domain: Domain | undefined): FieldSpec[] => [
    {
      label: "Domain",
      path: "name",
      hint: "Includes its subdomains",
      isRequired: true,
      isFixed: name !== "",
      placeholder: "corp.example",
      initial: name,
    },
    {
      label: "DNS servers",
      path: "to",
      hint: "Addresses or named servers",
      isRequired: true,
      isList: true,
      names: state.servers.map((server) => server.name),
      initial: domain?.to.join(", "),
    },
    {
      label: "Reverse zones",
      hint: "These servers also answer reverse (PTR) lookups for the networks",
      initial: domain?.reverse === true,
    },
    { label: "Description", path: "description", initial: domain?.description },
  ];
  const review = async (form: TypedForm, old: Domain | undefined) => {
    const name = form.one("Domain", readDnsName);
    const value = {
      ...(old && fieldsOf(POLICY_FIELDS.domain, old)),
      to: form.list("DNS servers", readForwarder).map((one) => withoutClusterDomain(one, clusterDomain.domain)),
      reverse: form.isOn("Reverse zones"),
      description: form.text("Description") || undefined,
    };
    const servers = answersItself(value) ? "the cluster's own names" : value.to.join(", ");
    return draftOf({ type: "domain", name }, value, old?.etag, [`Every gateway forwards ${name} to ${servers}.`]);
  };
  return (
    <ChangeForm
      title={name === "" ? "Forward a domain" : `Edit the domain ${name}`}
      subject={name && `The domain ${name}`}
      item={state.domains.find((one) => one.name === name)}
      review={review}
      {...commonProps(state, fields)}
    />
  );
}

export function ClusterDomainForm({ state, clusterDomain }: Omit<FormProps, "name">) {
  const hint = "The gateways are authoritative for this domain, and never forward it";
  const fields = (item: ClusterDomain | undefined) => [
    { label: "Domain", path: "domain", hint, isRequired: true, initial: item?.domain },
  ];
  const review = async (form: TypedForm, old = clusterDomain) => {
    const domain = form.one("Domain", readDnsName);
    const notes = [
      `Servers, devices and gateways get names under ${domain}.`,
      `Warning: the names under ${old.domain} stop resolving. Update the DNS servers that forward it, and the devices' files that search it.`,
    ];
    return draftOf({ type: "cluster_domain" }, { domain }, old.etag, domain === old.domain ? [] : notes);
  };
  return (
    <ChangeForm
      title="Cluster domain"
      subject="The cluster domain"
      item={clusterDomain}
      review={review}
      {...commonProps(state, fields)}
    />
  );
}
