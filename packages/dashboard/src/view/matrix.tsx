/** The matrix of who reaches whom. */
import { accessOf } from "@arctic/agent/client/portable";
import { useMemo, useState } from "preact/hooks";
import { countText } from "../parts/format.ts";
import { Card, Field } from "../parts/parts.tsx";
import { deviceCountOf, matching, type Party, partiesOf } from "../state/parties.ts";
import { type Reach, reachBetween } from "../state/reach.ts";
import type { State } from "../state/store.ts";
import { useRefusals } from "../state/use-refusals.ts";

/** With more columns, a cell is only a mark. */
const DENSE_ABOVE = 8;
/** More rows and columns would only slow the page down. The filters find the others. */
const SHOWN = 120;
/** The agent computes two plans for each cell that it is asked about. */
const CHECKED = DENSE_ABOVE * DENSE_ABOVE;

export function WhoReachesWhom({ state }: { readonly state: State }) {
  const { networks, rules, devices, services } = state;
  const [filter, setFilter] = useState({ from: "", to: "" });
  // The devices' counters change all the time, and do not matter here.
  const deviceVersions = devices.map(({ etag, is_expired }) => `${etag}${is_expired}`).join();
  const access = useMemo(() => accessOf(networks, rules, devices), [networks, rules, deviceVersions]);
  const { rows, columns } = useMemo(() => partiesOf(networks, access), [access]);
  const reach = useMemo(() => reachBetween(access, services), [access, services]);
  const matrix = useMemo(
    () => <Matrix rows={matching(rows, filter.from)} columns={matching(columns, filter.to)} reach={reach} />,
    [filter, reach],
  );
  return (
    <Card title="Who reaches whom">
      {Math.max(rows.length, columns.length) > DENSE_ABOVE && (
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
  );
}

interface MatrixProps {
  readonly rows: readonly Party[];
  readonly columns: readonly Party[];
  reach(from: Party, to: Party): Reach | undefined;
}

const NO_CELLS = new Map<string, Reach>();

function Matrix({ rows, columns, reach }: MatrixProps) {
  const reachByKey = useMemo(() => {
    const pairs = rows.slice(0, SHOWN).flatMap((from) => columns.slice(0, SHOWN).map((to) => [from, to] as const));
    return new Map(
      pairs.flatMap(([from, to]) => {
        const found = reach(from, to);
        return found === undefined ? [] : [[`${from.name} ${to.name}`, found] as const];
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
  if (rows.length === 0 || columns.length === 0) return <p class="empty">Nothing matches.</p>;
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
              {shownColumns.map((party) => (
                <th key={party.name} scope="col">
                  <span>{party.name}</span>
                  {!isDense && <Kind party={party} />}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, SHOWN).map((row) => (
              <tr key={row.name}>
                <th scope="row">
                  {row.name}
                  {!isDense && <Kind party={row} />}
                </th>
                {shownColumns.map(({ name: to }) => {
                  const from = row.name;
                  // Rules also apply between the devices of one group.
                  const isOneSite = from === to && deviceCountOf(row) < 2;
                  const found = reachByKey.get(`${from} ${to}`);
                  if (isOneSite || (isDense && found === undefined)) return <td key={to} />;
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
      {!isChecked && <p class="hint">These are the rules. Filter the rows to see what the gateways refuse.</p>}
      {isDense && (
        <p class="matrix-key">
          <span class="whole">everything</span> <span class="part">some ports or hosts</span>
          {Math.max(rows.length, columns.length) > SHOWN && `Only the first ${SHOWN} rows and columns are shown. `}
          Filter the servers to see the ports.
        </p>
      )}
    </>
  );
}

/** Tells a group and a device from a network. */
function Kind({ party }: { readonly party: Party }) {
  if (party.kind === "network") return null;
  return <small> {party.kind === "group" ? countText(deviceCountOf(party), "device") : "device"}</small>;
}
