import { rulesTable } from "../../access/view.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";

export default class AccessList extends ClusterCommand {
  static override summary = "List the access rules of the cluster.";
  static override examples = ["arctic access list"];

  async run(): Promise<void> {
    const { flags } = await this.parse(AccessList);
    const { client } = await this.connect(flags);
    const rules = await client.allRules();
    this.print(flags, { rules }, (paint) => rulesTable(rules, paint));
  }
}
