import type { AccessMatrix } from "@arctic/client";
import * as Flags from "@oclif/core/flags";
import { readAccessMatrix } from "../../diagnosis/read-states.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { say } from "../../view/output.ts";
import { oneLine, table } from "../../view/table.ts";

export default class AccessMatrixCommand extends ClusterCommand {
  static override summary = "Show who reaches whom.";
  static override description =
    "It lists each pair of networks, groups and devices that a rule or a service connects, and says if the gateways refuse " +
    "the pair. With an address or a name in --to, it shows who reaches that server. The dashboard shows the same matrix.";
  static override examples = [
    "arctic access matrix",
    "arctic access matrix --from branches --to hq",
    "arctic access matrix --to 10.1.0.5",
  ];
  static override flags = {
    from: Flags.string({
      summary: "Show only these clients: an address, a CIDR, a device, a named server, or text in a name or a group.",
    }),
    to: Flags.string({ summary: "Show only these servers, in the same forms as --from." }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(AccessMatrixCommand);
    const { client } = await this.connect(flags);
    const matrix = await readAccessMatrix(client, { from: flags.from, to: flags.to });
    this.print(flags, matrix, () => (matrix.cells.length === 0 ? emptyText(matrix, flags) : matrixText(matrix)));
    if (matrix.is_truncated) say("Some rows or columns are left out. Narrow the list with --from and --to.");
    if (!matrix.is_checked) say("These are the rules. To see what the gateways refuse, narrow the list with --from.");
  }
}

/** Tells a search that has found nothing from a denial. */
function emptyText(
  { rows, columns, is_truncated }: AccessMatrix,
  { from, to }: Partial<Record<"from" | "to", string | undefined>>,
): string {
  const unmatched =
    rows.length === 0 && from ? `--from ${from}` : columns.length === 0 && to ? `--to ${to}` : undefined;
  if (unmatched !== undefined)
    return oneLine(
      `The matrix has no network, group, device or named server for ${unmatched}. To test one connection: arctic access check CLIENT SERVER PORT`,
    );
  return is_truncated ? "The first rows and columns are empty." : "No rule or service allows such connections.";
}

function matrixText({ cells }: AccessMatrix): string {
  return table<AccessMatrix["cells"][number]>(
    [
      { head: "from", cell: ({ from }) => from },
      { head: "to", cell: ({ to }) => to },
      { head: "ports", cell: ({ text }) => text },
      { head: "rules", cell: ({ rules }) => rules.join(",") },
      { head: "services", cell: ({ services }) => services.join(",") },
      { head: "refused", cell: ({ refusal = "" }) => refusal },
    ],
    cells,
  );
}
