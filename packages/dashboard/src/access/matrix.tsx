/** Displays the access matrix that the agent computes. */
import type { AccessMatrix } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import { useMemo, useRef, useState } from "preact/hooks";
import { useReading } from "../api/readings.ts";
import { request } from "../api/request.ts";
import { Card, Field, Refusal } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { CellDetails } from "./cell.tsx";

type Party = AccessMatrix["rows"][number];
type Filter = Readonly<Record<"from" | "to", string>>;

/** With more columns than this, each cell shows only a mark. */
const DENSE_ABOVE = 8;
/** Each cell is a button, so all rows of a large matrix would delay the page. */
const FIRST_ROWS = 40;

export function WhoReachesWhom({ state }: { readonly state: State }) {
  const [filter, setFilter] = useState<Filter>({ from: "", to: "" });
  const path = `/v1/access/matrix?${new URLSearchParams(filter)}` as const;
  const { value: matrix, refusal } = useReading([path], () => request("GET", path), { keepsPrevious: true });
  const isLarge = matrix !== undefined && Math.max(matrix.rows.length, matrix.columns.length) > DENSE_ABOVE;
  // Keep the filter fields once they have been used, even if the filtered matrix is small.
  const [wasFiltered, setFiltered] = useState(false);
  return (
    <Card title="Who reaches whom">
      <p class="hint">
        Clients in a row may open connections to servers in a column. Click a cell for its rules and servers.
      </p>
      {(isLarge || wasFiltered) && (
        <div class="fields">
          {(["from", "to"] as const).map((side) => (
            <Field key={side} label={side === "from" ? "Clients in" : "Servers in"}>
              <input
                type="search"
                placeholder="Name, group, server or address"
                onInput={({ currentTarget }) => {
                  setFiltered(true);
                  setFilter({ ...filter, [side]: currentTarget.value });
                }}
              />
            </Field>
          ))}
        </div>
      )}
      <Refusal error={refusal} />
      {matrix && <Matrix state={state} matrix={matrix} />}
    </Card>
  );
}

interface Pair {
  readonly from: string;
  readonly to: string;
}

function Matrix({ state, matrix }: { readonly state: State; readonly matrix: AccessMatrix }) {
  const { rows, columns, cells } = matrix;
  const [wanted, choose] = useState<Pair>();
  const frame = useRef<HTMLDivElement>(null);
  // A filter may have removed the chosen row or column.
  const isShown = rows.some(({ name }) => name === wanted?.from) && columns.some(({ name }) => name === wanted?.to);
  const chosen = isShown ? wanted : undefined;
  const grid = useMemo(() => <Grid matrix={matrix} chosen={chosen} choose={choose} />, [matrix, chosen]);
  const close = (): void => {
    frame.current?.querySelector<HTMLElement>("[aria-current]")?.focus();
    choose(undefined);
  };
  if (rows.length === 0 || columns.length === 0) return <p class="empty">Nothing matches.</p>;
  return (
    <div class="matrix-frame" ref={frame}>
      {columns.length > DENSE_ABOVE && (
        <p class="matrix-key">
          <span class="whole">everything</span> <span class="part">some ports or hosts</span>
        </p>
      )}
      {grid}
      {chosen && (
        <CellDetails
          state={state}
          {...chosen}
          cell={cells.find(({ from, to }) => from === chosen.from && to === chosen.to)}
          onClose={close}
        />
      )}
      {cells.some((cell) => cell.state === "refused") && (
        <p class="hint">The gateways refuse the connections that are struck out. Click a cell to see why.</p>
      )}
      {!matrix.is_checked && <p class="hint">These are the rules. Filter the rows to see what the gateways refuse.</p>}
      {matrix.is_truncated && <p class="hint">Some rows or columns are left out. Use the filters to find them.</p>}
    </div>
  );
}

interface GridProps {
  readonly matrix: AccessMatrix;
  readonly chosen: Pair | undefined;
  choose(pair: Pair): void;
}

/** The table is one stop for the Tab key. The arrow keys move between its cells. */
function Grid({ matrix, chosen, choose }: GridProps) {
  const { rows, columns, cells } = useMemo(
    () => (matrix.columns.length > DENSE_ABOVE ? busiestFirst(matrix) : matrix),
    [matrix],
  );
  const cellByKey = useMemo(() => new Map(cells.map((cell) => [`${cell.from} ${cell.to}`, cell])), [cells]);
  const isDense = columns.length > DENSE_ABOVE;
  const [showsAll, setShowsAll] = useState(false);
  const shown = showsAll ? rows : rows.slice(0, FIRST_ROWS);
  // Rules also apply between the devices of one group.
  const isBlank = ({ name, device_count }: Party, to: string): boolean =>
    name === to && device_count < 2 && !cellByKey.has(`${name} ${to}`);
  const [first] = rows
    .slice(0, 2)
    .flatMap((row) => columns.flatMap(({ name: to }) => (isBlank(row, to) ? [] : { from: row.name, to })));
  const tabStop = chosen ?? first;
  const cellOf = (row: Party, to: string) => {
    if (isBlank(row, to)) return <td key={to} />;
    const from = row.name;
    const cell = cellByKey.get(`${from} ${to}`);
    const isTabStop = from === tabStop?.from && to === tabStop.to;
    const text = cell === undefined ? "nothing" : cell.state === "refused" ? `${cell.text}, refused` : cell.text;
    return (
      <td key={to} class={cell?.state}>
        <button
          type="button"
          title={`${from} to ${to}: ${text}`}
          tabIndex={isTabStop ? 0 : -1}
          aria-current={(isTabStop && chosen !== undefined) || undefined}
          onClick={() => choose({ from, to })}
          onKeyDown={moveByArrow}
        >
          {!isDense && (cell?.text ?? "–")}
        </button>
      </td>
    );
  };
  return (
    <div class="scroll">
      <table class={isDense ? "matrix dense" : "matrix"}>
        <caption class="unseen">Who reaches whom</caption>
        <thead>
          <tr>
            <td>from ↓ to →</td>
            {columns.map((party) => (
              <th key={party.name} scope="col" class={party.name === chosen?.to ? "chosen" : undefined}>
                <span>{party.name}</span>
                {!isDense && <Kind party={party} />}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.map((row) => (
            <tr key={row.name}>
              <th scope="row" class={row.name === chosen?.from ? "chosen" : undefined}>
                {row.name}
                {!isDense && <Kind party={row} />}
              </th>
              {columns.map(({ name }) => cellOf(row, name))}
            </tr>
          ))}
        </tbody>
      </table>
      {shown.length < rows.length && (
        <button type="button" onClick={() => setShowsAll(true)}>
          {`Show ${countText(rows.length - shown.length, "more row")}`}
        </button>
      )}
    </div>
  );
}

/** Moves the rows and columns with the most cells to the front, where they are seen without scrolling. */
function busiestFirst(matrix: AccessMatrix): AccessMatrix {
  const sorted = (parties: readonly Party[], side: keyof Pair): Party[] => {
    const cellsByName = Map.groupBy(matrix.cells, (cell) => cell[side]);
    const countOf = ({ name }: Party): number => cellsByName.get(name)?.length ?? 0;
    return parties.toSorted((a, b) => countOf(b) - countOf(a));
  };
  return { ...matrix, rows: sorted(matrix.rows, "from"), columns: sorted(matrix.columns, "to") };
}

const ARROWS: Readonly<Record<string, readonly [rows: number, columns: number]>> = {
  ArrowUp: [-1, 0],
  ArrowDown: [1, 0],
  ArrowLeft: [0, -1],
  ArrowRight: [0, 1],
};

/** Chooses the next cell in the arrow's direction. Skips a blank cell, of which a row or a column has at most one. */
function moveByArrow(event: KeyboardEvent): void {
  const [down, right] = ARROWS[event.key] ?? [];
  const cell = (event.currentTarget as HTMLElement).closest("td");
  const row = cell?.closest("tr");
  if (down === undefined || right === undefined || !cell || !row || event.altKey || event.metaKey) return;
  event.preventDefault();
  const buttonAt = (distance: number) =>
    row
      .closest("table")
      ?.rows[row.rowIndex + down * distance]?.cells[cell.cellIndex + right * distance]?.querySelector("button");
  const next = buttonAt(1) ?? buttonAt(2);
  next?.focus();
  next?.click();
}

/** Labels a group or a device, to distinguish it from a network. */
function Kind({ party }: { readonly party: Party }) {
  if (party.kind === "network") return null;
  return <small> {party.kind === "group" ? countText(party.device_count, "device") : "device"}</small>;
}
