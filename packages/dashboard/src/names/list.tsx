/** The page that lists everything that the gateways' resolvers answer and forward. */

import type { Client, ClusterDomain, DnsName, Domain, Server } from "@arctic/client";
import { selectorsOf } from "@arctic/core/internal";
import { useState } from "preact/hooks";
import { useReading } from "../api/readings.ts";
import { readPages, request } from "../api/request.ts";
import { PolicyButtons } from "../edit/policy.tsx";
import { Problems } from "../parts/finding.tsx";
import { List, SearchField, searchWordsOf } from "../parts/list.tsx";
import { Card, type Column, DescriptionList, NAME_COLUMN, Refusal } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { hasScope } from "../state/rights.ts";
import { Resolvers } from "./resolvers.tsx";

/** The faults of a server or a domain are shown in its row instead. */
const RESOLVER_PROBLEMS: readonly string[] = [
  "resolvers_missing",
  "resolver_failed",
  "resolver_port_closed",
  "resolver_port_taken",
  "forwarder_down",
  "dns_loop",
];

export function NamesPage({ state, clusterDomain }: { readonly state: State; readonly clusterDomain: ClusterDomain }) {
  const { servers, domains, overview } = state;
  const { value: { hosts, resolvers } = {}, refusal } = useReading(["names"], readHosts);
  const [search, setSearch] = useState("");
  const mayWrite = hasScope(state, "access.write");
  const buttons = mayWrite ? [{ head: "Change", cell: (item: Server | Domain) => <NameButtons item={item} /> }] : [];
  const problems = overview.problems.filter(({ code }) => RESOLVER_PROBLEMS.includes(code));
  return (
    <>
      <div class="page-head">
        <h1>Names</h1>
        {mayWrite && (
          <div class="actions">
            <a class="button" href="#/names/server">
              New server
            </a>
            <a class="button" href="#/names/domain">
              Forward a domain
            </a>
          </div>
        )}
      </div>
      <Refusal error={refusal} />
      <Problems problems={problems} />
      <Card
        title="Cluster domain"
        side={
          mayWrite && (
            <a class="button" href="#/names/cluster-domain">
              Change
            </a>
          )
        }
      >
        <DescriptionList rows={[["Domain", clusterDomain.domain]]} />
      </Card>
      {resolvers && <Resolvers peers={state.peers} resolvers={resolvers} />}
      <SearchField label="Search the names" onSearch={setSearch} />
      <NameCard<Server>
        title="Servers"
        items={servers}
        search={search}
        empty="No server has a name yet. Rules accept a server's name, and follow its addresses."
        columns={[
          { ...NAME_COLUMN, text: (server) => `${NAME_COLUMN.text?.(server)} ${server.full_name}` },
          { head: "Addresses", cell: ({ addresses }) => addresses.join(", ") },
          ...(servers.some(({ aliases }) => aliases?.length)
            ? [{ head: "Aliases", cell: ({ aliases }: Server) => aliases?.join(", ") }]
            : []),
          { head: "Rules", cell: ({ name }) => rulesNaming(state, name) },
          ...buttons,
        ]}
      />
      <NameCard<Domain>
        title="Forwarded domains"
        items={domains}
        search={search}
        empty="No domain is forwarded. Forward a domain that your own DNS servers hold, such as Active Directory's."
        columns={[
          { ...NAME_COLUMN, head: "Domain" },
          { head: "Servers", cell: ({ to }) => to.join(", ") },
          { head: "Reverse", cell: ({ reverse }) => (reverse ? "yes" : "no") },
          ...buttons,
        ]}
      />
      {hosts !== undefined && (
        <NameCard<DnsName>
          title="Gateways and devices"
          items={hosts}
          search={search}
          empty="Gateways and devices get their names automatically."
          columns={[
            { head: "Name", cell: ({ full_name }) => full_name },
            { head: "Type", cell: ({ type, person }) => (person === undefined ? type : `${type} of ${person}`) },
            { head: "Addresses", cell: ({ addresses }) => addresses.join(", ") },
          ]}
        />
      )}
    </>
  );
}

interface NameCardProps<Item> {
  readonly title: string;
  readonly items: readonly Item[];
  readonly search: string;
  readonly empty: string;
  readonly columns: readonly Column<Item>[];
}

function NameCard<Item extends Pick<DnsName, "name" | "problem">>(props: NameCardProps<Item>) {
  const { title, items, search, empty, columns } = props;
  const words = searchWordsOf(search);
  // An exact match and the faulty items come first, so that the list's limit does not hide them.
  const rankOf = ({ name, problem }: Item): number => (words.includes(name) ? 0 : problem === undefined ? 2 : 1);
  const rows = items.toSorted((a, b) => rankOf(a) - rankOf(b));
  return (
    <Card title={title}>
      {rows.length === 0 ? (
        <p class="empty">{empty}</p>
      ) : (
        <List caption={title} rows={rows} keyOf={({ name }) => name} columns={columns} search={search} />
      )}
    </Card>
  );
}

function NameButtons({ item }: { readonly item: Server | Domain }) {
  if ("addresses" in item)
    return <PolicyButtons type="server" item={item} note={`${item.full_name} stops resolving.`} />;
  return (
    <PolicyButtons
      type="domain"
      item={item}
      note={`Queries for ${item.name} go to each gateway's upstream resolvers.`}
    />
  );
}

function rulesNaming({ rules }: State, server: string): string {
  const naming = rules.filter((rule) => selectorsOf(rule).includes(server));
  return naming.map(({ name }) => name).join(", ");
}

type NamesReply = Awaited<ReturnType<Client["listNames"]>>;

/** Reads the names of gateways and devices, and the resolvers. */
async function readHosts(): Promise<{
  readonly hosts: readonly DnsName[];
  readonly resolvers: NamesReply["resolvers"];
}> {
  const [{ resolvers }, names] = await Promise.all([
    request("GET", "/v1/names?limit=1"),
    readPages("/v1/names", "names"),
  ]);
  return { resolvers, hosts: ["gateway", "device"].flatMap((type) => names.filter((one) => one.type === type)) };
}
