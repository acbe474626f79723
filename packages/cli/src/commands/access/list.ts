import { ApiError } from "@arctic/client";
import { rulesTable } from "../../access/view.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { say } from "../../view/output.ts";
import { oneLine } from "../../view/table.ts";

export default class AccessList extends ClusterCommand {
  static override summary = "List the access rules of the cluster, and what services open beyond them.";
  static override examples = ["arctic access list"];

  async run(): Promise<void> {
    const { flags } = await this.parse(AccessList);
    const { client } = await this.connect(flags);
    const [rules, services] = await Promise.all([client.allRules(), client.allServices().catch(noneIfForbidden)]);
    const opened_by_services = services.flatMap(({ opens }) => opens);
    const below =
      opened_by_services.length === 0 ? [] : ["", "Open without a rule:", ...opened_by_services.map(indented)];
    this.print(flags, { rules, opened_by_services }, (paint) => [rulesTable(rules, paint), ...below].join("\n"));
  }
}

const indented = (line: string): string => `  ${oneLine(line)}`;

function noneIfForbidden(error: unknown): never[] {
  if (!(error instanceof ApiError && error.status === 403)) throw error;
  say("Note: this list omits what services open, because the credential lacks the scope services.read.");
  return [];
}
