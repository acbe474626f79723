/** A table that the user can search and sort, and that shows a long list in parts. */
import { useState } from "preact/hooks";
import { type Column, type Order, Table } from "./parts.tsx";

/** A shorter list has no search field and no sort buttons. */
const LONG_ABOVE = 8;
const FIRST_ROWS = 50;
const MORE_ROWS = 200;
const COLLATOR = new Intl.Collator(undefined, { numeric: true, sensitivity: "base" });

interface ListProps<Row> {
  readonly caption: string;
  readonly columns: readonly Column<Row>[];
  /** In the order that applies until the user sorts. */
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string;
  /** The text of a search field that several lists share. If absent, the list has a field of its own. */
  readonly search?: string;
  /** The number of rows that are shown at first. */
  readonly firstRows?: number;
  onSearch?(text: string): void;
}

export function List<Row>({ caption, columns, rows, keyOf, search, firstRows = FIRST_ROWS, onSearch }: ListProps<Row>) {
  const [typed, setTyped] = useState("");
  const [order, setOrder] = useState<Order>();
  const [moreRows, setMoreRows] = useState(0);
  const limit = firstRows + moreRows;
  const isLong = rows.length > LONG_ABOVE || typed !== "";
  const found = sorted(matching(rows, columns, search ?? typed), columns, order);
  const heads = columns.filter((column) => rows.some((row) => sortKeyOf(column, row) !== "")).map(({ head }) => head);
  const sortBy = (head: string): void => setOrder({ head, isDescending: order?.head === head && !order.isDescending });
  const type = (text: string): void => {
    setTyped(text);
    onSearch?.(text);
  };
  return (
    <div class="list">
      {isLong && search === undefined && (
        <div class="list-tools">
          <SearchField label={`Search the ${caption.toLowerCase()}`} onSearch={type} />
          <span class="hint" role="status">
            {found.length < rows.length
              ? `${numberText(found.length)} of ${numberText(rows.length)}`
              : `${numberText(rows.length)} rows`}
          </span>
        </div>
      )}
      {found.length === 0 ? (
        <p class="empty">Nothing matches.</p>
      ) : (
        <Table
          caption={caption}
          columns={columns}
          rows={found.slice(0, limit)}
          keyOf={keyOf}
          sorting={isLong ? { heads, order, sortBy } : undefined}
        />
      )}
      {found.length > limit && (
        <div class="list-tools">
          <button type="button" onClick={() => setMoreRows(moreRows + MORE_ROWS)}>
            Show more
          </button>
          <span class="hint">{`Only ${numberText(limit)} of ${numberText(found.length)} are shown.`}</span>
        </div>
      )}
    </div>
  );
}

export function SearchField({ label, onSearch }: { readonly label: string; onSearch(text: string): void }) {
  return (
    <input
      class="search"
      type="search"
      aria-label={label}
      placeholder={label}
      autocapitalize="none"
      onInput={({ currentTarget }) => onSearch(currentTarget.value)}
    />
  );
}

/** Splits a search into words without case or accents. Drops a DNS name's final dot. */
export function searchWordsOf(search: string): string[] {
  return (folded(search).match(/\S+/g) ?? []).map((word) => word.replace(/\.$/, ""));
}

function folded(text: string): string {
  return text.normalize("NFD").replace(/\p{M}/gu, "").toLowerCase();
}

function matching<Row>(rows: readonly Row[], columns: readonly Column<Row>[], search: string): readonly Row[] {
  const words = searchWordsOf(search);
  if (words.length === 0) return rows;
  return rows.filter((row) => {
    const texts = columns.map((column) => ({ isState: column.isState, text: folded(textOf(column, row)) }));
    const text = texts
      .filter(({ isState, text }) => !isState || words.some((word) => text.startsWith(word)))
      .map((one) => one.text)
      .join(" ");
    return words.every((word) => text.includes(word));
  });
}

/** Rows without a value come last in both directions. */
function sorted<Row>(rows: readonly Row[], columns: readonly Column<Row>[], order: Order | undefined): readonly Row[] {
  const column = columns.find(({ head }) => head === order?.head);
  if (column === undefined) return rows;
  const sign = order?.isDescending ? -1 : 1;
  return rows
    .map((row) => ({ row, key: sortKeyOf(column, row) }))
    .sort(({ key: a }, { key: b }) => {
      if (a === "" || b === "") return Number(a === "") - Number(b === "");
      return sign * (typeof a === "number" && typeof b === "number" ? a - b : COLLATOR.compare(String(a), String(b)));
    })
    .map(({ row }) => row);
}

function sortKeyOf<Row>(column: Column<Row>, row: Row): string | number {
  return column.sortKey === undefined ? textOf(column, row) : (column.sortKey(row) ?? "");
}

function textOf<Row>({ text, cell }: Column<Row>, row: Row): string {
  const content = (text ?? cell)(row);
  return typeof content === "string" || typeof content === "number" ? String(content) : "";
}

function numberText(count: number): string {
  return count.toLocaleString("en");
}
