/**
 * The access matrix that the CLI and the dashboard display. The agent computes it. If the agent cannot deliver it, the
 * CLI calls the same function with that agent's lists.
 */
import type { AccessMatrix, AccessVerdict, MatrixQuery, Service } from "@arctic/client/schema";
import { type Access, DEFAULT_CLUSTER_DOMAIN, isCarried, type Network } from "@arctic/core/access";
import { withoutClusterDomain } from "@arctic/core/internal";
import { isPlaceholder } from "../devices/enrolled.ts";
import { deviceCountOf, matching, type Party, partiesOf } from "../overview/parties.ts";
import { type Reach, reachBetween, type Sample } from "../overview/reach.ts";
import { type NamingPolicy, namedIn } from "../records/service-openings.ts";

export interface MatrixSource extends NamingPolicy {
  /** Includes the networks that are not in force. */
  readonly networks: readonly Network[];
  readonly services: readonly Service[];
  /** A search may end in this domain. */
  readonly clusterDomain?: string | undefined;
  /** Decides one connection, as `arctic access check` does. */
  check(sample: Sample): Promise<Pick<AccessVerdict, "is_allowed" | "reason">>;
}

const DEFAULT_LIMIT = 120;
/** Larger matrices are not checked, because checking a cell needs the plans of the gateways at both ends. */
const MAX_CHECKED_CELLS = 64;
const UNFILTERED = { state: "whole", is_unfiltered: true, text: "not filtered by Arctic" } as const;

export async function accessMatrixOf(source: MatrixSource, query: MatrixQuery): Promise<AccessMatrix> {
  const { from = "", to = "", limit = DEFAULT_LIMIT } = query;
  const parties = partiesOf(source.networks, source.access);
  const { clusterDomain = DEFAULT_CLUSTER_DOMAIN } = source;
  const short = (search: string) =>
    search.includes(clusterDomain) ? withoutClusterDomain(search, clusterDomain) : search;
  const allRows = matching(parties.rows, short(from), source.access);
  const allColumns = matching(parties.columns, short(to), source.access);
  const rows = allRows.slice(0, limit);
  const columns = allColumns.slice(0, limit);
  const reachOf = reachBetween(namedIn(source), source.services);
  const allowed = rows.flatMap((row) =>
    columns.flatMap((column) => {
      const reach = isUnfiltered(row, column, source.access) ? undefined : reachOf(row, column);
      return reach === undefined ? [] : { row, column, reach };
    }),
  );
  const isChecked = allowed.length <= MAX_CHECKED_CELLS;
  const cells: AccessMatrix["cells"] = [];
  for (const { row, column, reach } of allowed) {
    const { isWhole, text, rules, services } = reach;
    const refusal = isChecked ? await refusalOf(reach, source) : undefined;
    const state = refusal !== undefined ? "refused" : isWhole ? "whole" : "part";
    cells.push({ from: row.name, to: column.name, state, text, rules, services, refusal });
  }
  for (const row of rows)
    for (const column of columns.filter((one) => isUnfiltered(row, one, source.access)))
      cells.push({ from: row.name, to: column.name, ...UNFILTERED, rules: [], services: [] });
  return {
    rows: rows.map(headingOf),
    columns: columns.map(headingOf),
    cells,
    is_truncated: Math.max(allRows.length, allColumns.length) > limit,
    is_checked: isChecked,
  };
}

/** Whether two networks are behind one gateway. A network and itself count only in a search for hosts. */
function isUnfiltered(row: Party, column: Party, access: Access): boolean {
  if (row.kind !== "network" || column.kind !== "network") return false;
  if (row.name === column.name && row.focus === undefined && column.focus === undefined) return false;
  const [from, to] = [row, column].map(({ name }) => access.select(name).networks.find((one) => one.name === name));
  if (from === undefined || to === undefined || from.isInternet) return false;
  return from.addresses.family === to.addresses.family && !isCarried(from, to);
}

/** Returns the reason if the gateways refuse all sample connections of a cell. */
async function refusalOf(reach: Reach, source: MatrixSource): Promise<string | undefined> {
  let refusal: string | undefined;
  for (const sample of reach.samples()) {
    if (isPlaceholder(sample.source) || isPlaceholder(sample.destination)) continue;
    const { is_allowed, reason } = await source.check(sample);
    if (is_allowed) return undefined;
    refusal = `${sample.source} to ${sample.destination} ${sample.port} is ${reason}`;
  }
  return refusal;
}

function headingOf(party: Party): AccessMatrix["rows"][number] {
  return { kind: party.kind, name: party.name, device_count: deviceCountOf(party) };
}
