import { existsSync } from "node:fs";
import type { Overview } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import { siteState } from "@arctic/controlplane";
import * as Flags from "@oclif/core/flags";
import { readOverview } from "../diagnosis/read-states.ts";
import { watch, watchFlags } from "../flags/watch-flags.ts";
import { missingText } from "../history/configuration.ts";
import { DEFAULT_ROOT_KEY_PATH } from "../license/root-key.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { savePeers } from "../session/update-config.ts";
import { colorOfState, type Paint } from "../view/color.ts";
import { findingText, say } from "../view/output.ts";
import { millisText } from "../view/status.ts";
import { type Column, oneLine, table } from "../view/table.ts";

type SiteRow = Omit<Overview["sites"][number], "state"> & { readonly state: ReturnType<typeof siteState> };
type Shown = Omit<Overview, "sites"> & { readonly sites: readonly SiteRow[] };

/** The number of rows shown per list, so that all lists fit on one screen. */
const MAX_ROWS = 8;

const REPAIR: Column<SiteRow> = {
  head: "repair",
  cell: ({ repair_bps }) => (repair_bps === undefined ? "" : `${Math.round(repair_bps / 1000)} kbit/s`),
  align: "right",
};

export default class Status extends ClusterCommand {
  static override summary = "Show the sites, their paths and their networks, with problems first.";
  static override description =
    "It asks only one peer, so it is quick even if sites are down. Root can run it on any peer, without a configuration. " +
    "Paths are shown as seen from the answering peer. arctic doctor looks deeper into each host.";
  static override examples = ["arctic status", "arctic status --watch", "arctic status --peer lyon --all"];
  static override flags = {
    all: Flags.boolean({ summary: `Show every row. Default: the first ${MAX_ROWS} of each list.` }),
    ...watchFlags,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(Status);
    const session = await this.connect(flags);
    const { client } = session;
    // This is not a gossiped problem, because that would tell every member where the key is.
    if (existsSync(DEFAULT_ROOT_KEY_PATH))
      say(
        `Warning: ${DEFAULT_ROOT_KEY_PATH} is still on this host. Anybody who copies it can take over the cluster. Move it to a safe place.`,
      );
    await watch(flags, async () => {
      const [overview, peers] = await Promise.all([readOverview(client), client.allPeers()]);
      savePeers(session, peers);
      const shown = { ...overview, sites: overview.sites.map((site) => ({ ...site, state: siteState(site) })) };
      this.print(flags, shown, (paint) => overviewText(shown, flags.all ? Infinity : MAX_ROWS, paint));
    });
  }
}

function overviewText(
  { seen_from, problems, not_checked, sites, networks, devices, services }: Shown,
  maxRows: number,
  paint: Paint,
): string {
  const more = (rows: readonly unknown[]) =>
    rows.length > maxRows ? `\nand ${rows.length - maxRows} more (--all)` : "";
  const section = <Row>(columns: readonly Column<Row>[], rows: readonly Row[]) =>
    rows.length === 0 ? [] : table(columns, rows.slice(0, maxRows), paint) + more(rows);
  const state = { head: "state", cell: (row: { readonly state: string }) => row.state, color: colorOfState };
  const up = sites.filter((site) => site.state === "up").length;
  const unknown = sites.filter((site) => site.state === "unknown").length;
  const counts = `${up} of ${countText(sites.length, "site")} up${unknown === 0 ? "" : `, ${unknown} unknown`}`;
  const verdict = problems.length === 0 ? "No problems" : countText(problems.length, "problem");
  const lines = problems
    .slice(0, maxRows)
    .map((one) => `\n${paint(one.severity === "failing" ? "red" : "yellow", one.severity)}  ${findingText(one, 9)}`);
  return [
    oneLine(`${verdict}. ${counts}, as seen from ${seen_from}.`) +
      lines.join("") +
      more(problems) +
      (not_checked.length === 0 ? "" : `\nNot checked: ${missingText(not_checked)}.`),
    section<SiteRow>(
      [
        { head: "site", cell: ({ name }) => name },
        state,
        { head: "path", cell: ({ line }) => line },
        { head: "rtt", cell: ({ rtt_ms }) => millisText(rtt_ms), align: "right" },
        {
          head: "loss",
          cell: ({ loss }) => (loss === undefined ? "" : `${(loss * 100).toFixed(1)} %`),
          align: "right",
        },
        ...(sites.some(({ repair_bps }) => repair_bps !== undefined) ? [REPAIR] : []),
      ],
      sites,
    ),
    section<Overview["networks"][number]>(
      [
        { head: "network", cell: ({ name }) => name },
        // The state is unknown if no rule leads from this host to the network, or if this host is cut off.
        { ...state, cell: (network) => (network.state === "unknown" ? "-" : network.state) },
        { head: "addresses", cell: ({ cidr }) => cidr },
        { head: "gateway", cell: ({ gateways }) => gateways.join(", ") },
      ],
      networks,
    ),
    section<Overview["devices"][number]>(
      [
        { head: "device", cell: ({ name }) => name },
        {
          head: "state",
          cell: ({ is_expired, is_suspended }) => (is_suspended ? "suspended" : is_expired ? "expired" : ""),
        },
        { head: "address", cell: ({ address }) => address },
        { head: "gateway", cell: ({ gateway }) => gateway },
      ],
      devices,
    ),
    section<Overview["services"][number]>(
      [
        { head: "service", cell: ({ name }) => name },
        state,
        { head: "from", cell: ({ from }) => from },
        { head: "to", cell: ({ to }) => to },
      ],
      services,
    ),
  ]
    .flat()
    .join("\n\n");
}
