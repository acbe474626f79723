import type { AccessVerdict, Network, Rule } from "@arctic/agent/client";
import { useMemo, useState } from "preact/hooks";
import { useAction } from "../api/use-action.ts";
import { PolicyButtons } from "../edit/policy.tsx";
import { Card, type Column, Field, Refusal, StateBadge, Table } from "../parts/parts.tsx";
import { nameOf } from "../state/findings.ts";
import { type Reach, reachBetween } from "../state/reach.ts";
import { hasScope } from "../state/rights.ts";
import type { State } from "../state/store.ts";
import { checkAccess, useRefusals } from "../state/use-refusals.ts";

/** With more columns, a cell is only a mark. */
const DENSE_ABOVE = 8;
/** More rows and columns would only slow the page down. The filters find the others. */
const SHOWN = 120;
/** The agent computes two plans for each cell that it is asked about. */
const CHECKED = DENSE_ABOVE * DENSE_ABOVE;

/** Who reaches whom, and the networks and rules from which that follows. */
export function AccessPage({ state }: { readonly state: State }) {
  const { networks, rules, peers, services } = state;
  const mayWrite = hasScope(state, "access.write");
  const buttons = mayWrite
    ? [{ head: "Change", cell: (item: Network | Rule) => <PolicyButtons state={state} item={item} /> }]
    : [];
  const [filter, setFilter] = useState({ from: "", to: "" });
  const reach = useMemo(() => reachBetween(networks, rules, services), [networks, rules, services]);
  const matrix = useMemo(
    () => <Matrix rows={matching(networks, filter.from)} columns={matching(networks, filter.to)} reach={reach} />,
    [networks, filter, reach],
  );
  return (
    <>
      <div class="page-head">
        <h1>Access</h1>
        {mayWrite && (
          <div class="actions">
            <a class="button" href="#/access/network">
              New network
            </a>
            <a class="button" href="#/access/rule">
              New rule
            </a>
          </div>
        )}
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
            <p class="hint">Clients in a row may open connections to servers in a column.</p>
          </Card>
          <Card title="Check a connection">
            <Check />
          </Card>
          <Card title="Rules">
            <Rules rules={rules} buttons={buttons} />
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
                { head: "State", cell: (network) => <StateBadge state={network.state} /> },
                ...buttons,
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

const NO_CELLS = new Map<string, Reach>();

function Matrix({ rows, columns, reach }: MatrixProps) {
  const reachByKey = useMemo(() => {
    const pairs = rows
      .slice(0, SHOWN)
      .flatMap((from) => columns.slice(0, SHOWN).map((to) => [from.name, to.name] as const));
    return new Map(
      pairs.flatMap(([from, to]) => {
        const found = reach(from, to);
        return found === undefined ? [] : [[`${from} ${to}`, found] as const];
      }),
    );
  }, [rows, columns, reach]);
  const isChecked = reachByKey.size <= CHECKED;
  const refusals = useRefusals(isChecked ? reachByKey : NO_CELLS);
  const [chosen, choose] = useState<readonly [from: string, to: string]>();
  const explanationOf = (from: string, to: string): string => {
    const found = reachByKey.get(`${from} ${to}`);
    if (found === undefined) return `${from} to ${to}: no rule or service allows it`;
    return refusals.get(`${from} ${to}`) ?? `${from} to ${to}: ${found.text}, by ${found.rules.join(", ")}`;
  };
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
                  const found = reachByKey.get(`${from} ${to}`);
                  if (from === to || (isDense && found === undefined)) return <td key={to} />;
                  const tone = refusals.has(`${from} ${to}`) ? "refused" : found && (found.isWhole ? "whole" : "part");
                  return (
                    <td key={to} class={tone} title={explanationOf(from, to)}>
                      {!isDense && (
                        <button type="button" onClick={() => choose([from, to])}>
                          {found?.text ?? "–"}
                        </button>
                      )}
                    </td>
                  );
                })}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <p aria-live="polite">{chosen && explanationOf(...chosen)}</p>
      {refusals.size > 0 && <p class="hint">The gateways refuse what is struck out. Click a cell to see why.</p>}
      {!isChecked && <p class="hint">These are the rules. Filter the networks to see what the gateways refuse.</p>}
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

/** As `arctic access check`. The agent checks the values, so they are sent as they were typed. */
function Check() {
  const { isRunning, result, refusal, run } = useAction<AccessVerdict>();
  const start = (event: Event): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const typed = (name: string) => String(form.get(name)).trim();
    run(() => checkAccess({ source: typed("source"), destination: typed("destination"), port: typed("port") }));
  };
  return (
    <form onSubmit={start}>
      <div class="fields">
        <Field label="Client">
          <input name="source" required placeholder="10.2.0.7" />
        </Field>
        <Field label="Server">
          <input name="destination" required placeholder="10.1.0.5" />
        </Field>
        <Field label="Protocol and port">
          <input name="port" required placeholder="tcp/443" />
        </Field>
      </div>
      <div class="actions">
        <button type="submit" disabled={isRunning}>
          Check
        </button>
      </div>
      <Refusal error={refusal} />
      <p aria-live="polite">{result?.reason}</p>
    </form>
  );
}

function Rules({ rules, buttons }: { readonly rules: readonly Rule[]; readonly buttons: readonly Column<Rule>[] }) {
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
        {
          head: "Ports",
          cell: ({ ports, proxy }) => `${ports?.join(", ") ?? "all"}${proxy === false ? " (no proxy)" : ""}`,
        },
        ...buttons,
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
