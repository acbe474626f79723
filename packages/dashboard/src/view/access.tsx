import type { Network, Rule } from "@arctic/agent/client";
import { useMemo, useState } from "preact/hooks";
import { nameOf } from "../state/findings.ts";
import { type Reach, reachBetween } from "../state/reach.ts";
import type { State } from "../state/store.ts";
import { Card, Field, StateBadge, Table } from "./parts.tsx";

/** With more columns, a cell is only a mark. */
const DENSE_ABOVE = 8;
/** More rows and columns would only slow the page down. The filters find the others. */
const SHOWN = 120;

/** Who reaches whom, and the networks and rules from which that follows. */
export function AccessPage({ state: { networks, rules, peers } }: { readonly state: State }) {
  const [filter, setFilter] = useState({ from: "", to: "" });
  const reach = useMemo(() => reachBetween(networks, rules), [networks, rules]);
  const matrix = useMemo(
    () => <Matrix rows={matching(networks, filter.from)} columns={matching(networks, filter.to)} reach={reach} />,
    [networks, filter, reach],
  );
  return (
    <>
      <div class="page-head">
        <h1>Access</h1>
      </div>
      {networks.length === 0 ? (
        <p class="empty">
          There are no networks yet. Name each site's LAN with <code>arctic networks add</code>.
        </p>
      ) : (
        <>
          <Card title="Who reaches whom">
            {networks.length > DENSE_ABOVE && (
              <div class="fields">
                {(["from", "to"] as const).map((side) => (
                  <Field key={side} label={side === "from" ? "Clients in" : "Servers in"}>
                    <input
                      type="search"
                      placeholder="Name, group or address"
                      onInput={({ currentTarget }) => setFilter({ ...filter, [side]: currentTarget.value })}
                    />
                  </Field>
                ))}
              </div>
            )}
            {matrix}
            <p class="hint">
              Clients in a row may open connections to servers in a column. <a href="#/services">Services</a> can allow
              more.
            </p>
          </Card>
          <Card title="Rules">
            <Rules rules={rules} />
          </Card>
          <Card title="Networks">
            <Table
              caption="Networks"
              rows={networks}
              keyOf={({ name }) => name}
              columns={[
                { head: "Name", cell: (network) => <Named item={network} /> },
                { head: "Addresses", cell: ({ cidr, as }) => (as === undefined ? cidr : `${cidr} as ${as}`) },
                { head: "Gateways", cell: ({ peer_ids }) => peer_ids.map((id) => nameOf(peers, id)).join(", ") },
                { head: "Groups", cell: ({ groups }) => groups.join(", "), isExtra: true },
                { head: "From this peer", cell: ({ state }) => <StateBadge state={state} /> },
              ]}
            />
          </Card>
        </>
      )}
    </>
  );
}

function matching(networks: readonly Network[], search: string): Network[] {
  const word = search.trim().toLowerCase();
  return networks.filter(({ name, cidr, as = "", groups }) =>
    [name, cidr, as, ...groups].some((text) => text.includes(word)),
  );
}

interface MatrixProps {
  readonly rows: readonly Network[];
  readonly columns: readonly Network[];
  reach(from: string, to: string): Reach | undefined;
}

function Matrix({ rows, columns, reach }: MatrixProps) {
  if (rows.length === 0 || columns.length === 0) return <p class="empty">No network matches.</p>;
  const isDense = columns.length > DENSE_ABOVE;
  const shownColumns = columns.slice(0, SHOWN);
  return (
    <>
      <div class="scroll">
        <table class={isDense ? "matrix dense" : "matrix"}>
          <caption class="unseen">Who reaches whom</caption>
          <thead>
            <tr>
              <td>{isDense ? "" : "from ↓ to →"}</td>
              {shownColumns.map(({ name }) => (
                <th key={name} scope="col">
                  <span>{name}</span>
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, SHOWN).map(({ name: from }) => (
              <tr key={from}>
                <th scope="row">{from}</th>
                {shownColumns.map(({ name: to }) => {
                  const found = reach(from, to);
                  if (found === undefined) return <td key={to}>{isDense || from === to ? "" : "–"}</td>;
                  const title = `${from} to ${to}: ${found.text}, by ${found.rules.join(", ")}`;
                  return (
                    <td key={to} class={found.isWhole ? "whole" : "part"} title={title}>
                      {isDense ? "" : found.text}
                    </td>
                  );
                })}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {isDense && (
        <p class="matrix-key">
          <span class="whole">everything</span> <span class="part">some ports or hosts</span>
          {Math.max(rows.length, columns.length) > SHOWN && `Only the first ${SHOWN} networks are shown. `}
          Filter the servers to see the ports.
        </p>
      )}
    </>
  );
}

function Rules({ rules }: { readonly rules: readonly Rule[] }) {
  if (rules.length === 0)
    return (
      <p class="empty">
        No rule allows anything yet. Add one with <code>arctic access allow</code>.
      </p>
    );
  return (
    <Table
      caption="Rules"
      rows={rules}
      keyOf={({ name }) => name}
      columns={[
        { head: "Name", cell: (rule) => <Named item={rule} /> },
        { head: "From", cell: ({ from }) => from.join(", ") },
        { head: "To", cell: ({ to }) => to.join(", ") },
        { head: "Ports", cell: ({ ports }) => ports?.join(", ") ?? "all" },
      ]}
    />
  );
}

function Named({ item: { name, problem } }: { readonly item: Network | Rule }) {
  return (
    <>
      {name}
      {problem !== undefined && <p class="reason">{problem}</p>}
    </>
  );
}
