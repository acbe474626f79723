import type { Overview, Peer, Rule } from "@arctic/client";
import { siteState } from "@arctic/controlplane";
import type { ComponentChildren } from "preact";

type SiteSummary = Overview["sites"][number];

const TONES: Readonly<Record<string, string>> = {
  active: "good",
  connected: "good",
  valid: "good",
  ok: "good",
  up: "good",
  current: "good",
  "TCP only": "warn",
  busy: "good",
  lossy: "warn",
  follower: "calm",
  idle: "calm",
  local: "calm",
  offline: "calm",
  unrecorded: "calm",
  "not seen": "calm",
  "never connected": "warn",
  outdated: "warn",
  ended: "warn",
  suspended: "warn",
  unknown: "calm",
  "not tested": "calm",
  degraded: "warn",
  unreachable: "warn",
  warning: "warn",
  grace: "warn",
};

/** Shows a state as a word with a colored mark, so that color is not the only cue. */
export function StateBadge({ state }: { readonly state: string }) {
  return <span class={`state ${TONES[state] ?? "bad"}`}>{state.replace("_", " ")}</span>;
}

/** The state that `arctic status` shows for a peer. A follower is not a site. */
export function peerWord(peer: Peer, site: SiteSummary | undefined): string {
  return site ? siteState(site) : peer.is_follower ? "follower" : "unknown";
}

export function PeerBadge({ peer, site }: { peer: Peer; site: SiteSummary | undefined }) {
  return <StateBadge state={peerWord(peer, site)} />;
}

export function Card({
  title,
  children,
  side,
}: {
  title: string;
  children: ComponentChildren;
  side?: ComponentChildren;
}) {
  return (
    <section class="card">
      <div class="card-head">
        <h2>{title}</h2>
        {side}
      </div>
      {children}
    </section>
  );
}

/** Names and values. Rows without a value are left out. */
export function DescriptionList({ rows }: { readonly rows: readonly (readonly [string, ComponentChildren])[] }) {
  return (
    <dl class="description-list">
      {rows
        .filter(([, value]) => value !== undefined && value !== "" && value !== false)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

export interface Column<Row> {
  readonly head: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** The text by which a `List` searches and sorts. Default: the cell, if it is plain text. */
  readonly text?: (row: Row) => string | undefined;
  /** The value by which a `List` sorts, if the text does not sort correctly. */
  readonly sortKey?: (row: Row) => string | number | undefined;
  /** Aligns the column to the right. */
  readonly isNumber?: boolean;
  /** A search matches the text only from its start, so that `connected` does not find `never connected`. */
  readonly isState?: boolean;
}

export interface Order {
  readonly head: string;
  readonly isDescending: boolean;
}

interface Sorting {
  /** The heads of the columns by which the user can sort. */
  readonly heads: readonly string[];
  readonly order: Order | undefined;
  sortBy(head: string): void;
}

export function Table<Row>({
  caption,
  columns,
  rows,
  keyOf,
  sorting,
}: {
  /** Read out by screen readers. */
  readonly caption: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string;
  readonly sorting?: Sorting | undefined;
}) {
  const directionOf = ({ head }: Column<Row>) =>
    sorting?.order?.head !== head ? undefined : sorting.order.isDescending ? "descending" : "ascending";
  const classOf = ({ isNumber }: Column<Row>) => (isNumber ? "number" : undefined);
  return (
    <div class="scroll">
      <table>
        <caption class="unseen">{caption}</caption>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.head} scope="col" class={classOf(column)} aria-sort={directionOf(column)}>
                {sorting?.heads.includes(column.head) ? (
                  <button type="button" class="sort" onClick={() => sorting.sortBy(column.head)}>
                    {column.head}
                  </button>
                ) : (
                  column.head
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)}>
              {columns.map((column) => (
                <td key={column.head} class={classOf(column)} data-head={column.head}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

export function Field(props: {
  label: string;
  problem?: string | undefined;
  hint?: string | undefined;
  children: ComponentChildren;
}) {
  return (
    // biome-ignore lint/a11y/noLabelWithoutControl: the control is among the children.
    <label class={props.problem === undefined ? "field" : "field wrong"}>
      <span>{props.label}</span>
      {props.children}
      {props.problem !== undefined && <em role="alert">{props.problem}</em>}
      {props.hint !== undefined && <small>{props.hint}</small>}
    </label>
  );
}

export function Refusal({ error }: { readonly error: Error | undefined }) {
  return error === undefined ? null : (
    <p class="trouble" role="alert">
      {error.message}
    </p>
  );
}

/** The page for an item that does not exist. `subject` is such as `The rule web`. */
export function Missing({ subject }: { readonly subject: string }) {
  return (
    <>
      <h1>Not found</h1>
      <p class="empty">{`${subject} does not exist. It may have been deleted or renamed.`}</p>
    </>
  );
}

type NamedItem = Pick<Rule, "name" | "description" | "problem">;

/** The column with an item's name, description and problem. */
export const NAME_COLUMN: Column<NamedItem> = {
  head: "Name",
  cell: (item) => <Named item={item} />,
  text: ({ name, description, problem }) => [name, description, problem].join(" "),
  sortKey: ({ name }) => name,
};

export function Named({ item, page }: { readonly item: NamedItem; readonly page?: string }) {
  const { name, description, problem } = item;
  return (
    <>
      {page === undefined ? name : <a href={page}>{name}</a>}
      {description !== undefined && <p class="hint">{description}</p>}
      {problem !== undefined && <p class="reason">{problem}</p>}
    </>
  );
}
