/** Explains one cell of the matrix: its rules and services, and the named servers that the rules reach. */
import type { AccessMatrix, Rule, Server } from "@arctic/client";
import { accessOf } from "@arctic/controlplane";
import { overlaps } from "@arctic/core/access";
import { useMemo } from "preact/hooks";
import { List } from "../parts/list.tsx";
import type { State } from "../state/cluster.ts";
import { hasScope } from "../state/rights.ts";

interface CellProps {
  readonly state: State;
  readonly from: string;
  readonly to: string;
  /** Absent if nothing is allowed. */
  readonly cell: AccessMatrix["cells"][number] | undefined;
  onClose(): void;
}

export function CellDetails({ state, from, to, cell, onClose }: CellProps) {
  const mayWrite = hasScope(state, "access.write");
  const rules = state.rules.filter(({ name }) => cell?.rules.includes(name));
  const services = state.services.filter(({ name }) => cell?.services.includes(name));
  const servers = useMemo(
    () => serversReached(state, rules, to),
    [cell, to, state.servers, state.rules, state.networks, state.devices],
  );
  return (
    <section class="cell-details" aria-label="The chosen cell">
      <div class="card-head">
        <h3 aria-live="polite">{`${from} to ${to}: ${cell?.text ?? "no rule or service allows it"}`}</h3>
        <div class="actions">
          {mayWrite && !cell?.is_unfiltered && (
            <a class="button" href={`#/access/allow/${from}/${to}`}>
              {cell === undefined ? "Allow" : "Allow more"}
            </a>
          )}
          <button type="button" onClick={onClose}>
            Close
          </button>
        </div>
      </div>
      {cell?.is_unfiltered && <p>Both are behind one gateway, whose own routes and firewall decide.</p>}
      {cell?.refusal !== undefined && <p class="reason">{cell.refusal}</p>}
      {rules.length > 0 && (
        <List
          caption="Rules of this cell"
          rows={rules}
          keyOf={({ name }) => name}
          columns={[
            {
              head: "Rule",
              cell: ({ name }) => (mayWrite ? <a href={`#/access/rule/${name}`}>{name}</a> : name),
              text: ({ name }) => name,
            },
            { head: "From", cell: (rule) => rule.from.join(", ") },
            { head: "To", cell: (rule) => rule.to.join(", ") },
            ...exceptColumn(rules),
            { head: "Ports", cell: (rule) => portsText([rule]) },
          ]}
        />
      )}
      {services.map(({ id, name }) => (
        <p key={id}>
          The service <a href={`#/services/${id}`}>{name}</a> carries every port, whatever the rules say.
        </p>
      ))}
      {servers.length > 0 && (
        <List
          caption="Servers of this cell"
          rows={servers}
          keyOf={({ server }) => server.name}
          columns={[
            { head: "Server", cell: ({ server }) => server.name },
            { head: "Addresses", cell: ({ server }) => server.addresses.join(", ") },
            { head: "Ports", cell: (reached) => portsText(reached.rules) },
            { head: "By", cell: (reached) => reached.rules.map(({ name }) => name).join(", ") },
          ]}
        />
      )}
    </section>
  );
}

/** The column of a list of rules that has their exceptions, if there are any. */
export function exceptColumn(rules: readonly Rule[]): { head: string; cell(rule: Rule): string }[] {
  if (rules.every(({ except }) => except === undefined)) return [];
  return [{ head: "Except", cell: ({ except = [] }) => except.join(", ") }];
}

interface ReachedServer {
  readonly server: Server;
  readonly rules: readonly Rule[];
}

/** Returns the named servers in a network that at least one of these rules leads to. */
function serversReached(state: State, rules: readonly Rule[], network: string): ReachedServer[] {
  if (rules.length === 0 || state.servers.length === 0) return [];
  const access = accessOf(state.networks, rules, state.devices, state.servers, state.access?.delegated_groups);
  const site = access.select(network).addresses;
  const targets = rules.map((rule) => ({
    rule,
    // A selector such as the internet overlaps every address, but does not select this network.
    parts: access
      .resolve(rule)
      .to.filter(({ networks }) => networks.some(({ name }) => name === network))
      .flatMap(({ addresses }) => addresses),
  }));
  return state.servers.flatMap((server) => {
    const { networks, addresses } = access.select(server.name);
    if (!networks.some(({ name }) => name === network)) return [];
    const own = addresses.filter((address) => site.some((part) => overlaps(part, address)));
    const reaching = targets.filter(({ parts }) => parts.some((part) => own.some((one) => overlaps(part, one))));
    return reaching.length === 0 ? [] : { server, rules: reaching.map(({ rule }) => rule) };
  });
}

function portsText(rules: readonly Rule[]): string {
  if (rules.some(({ ports }) => ports === undefined)) return "all";
  return [...new Set(rules.flatMap(({ ports = [] }) => ports))].join(", ");
}
