import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { expiryText, limitText } from "../../view/format.ts";
import { fields } from "../../view/table.ts";

export default class LicenseStatus extends ClusterCommand {
  static override summary = "Show the state, expiry and limits of the cluster's license.";
  static override examples = ["arctic license status"];

  async run(): Promise<void> {
    const { flags } = await this.parse(LicenseStatus);
    const { client } = await this.connect(flags);
    const { license, state, days_left, hash } = await client.getLicense();
    const value = {
      license_id: license.license_id,
      customer_id: license.customer_id,
      state,
      expires_at: license.expires_at,
      days_left,
      max_nodes: license.max_nodes,
      max_services: license.max_services,
      hash,
    };
    this.print(flags, value, () =>
      fields([
        ["license", value.license_id],
        ["customer", value.customer_id],
        ["state", state],
        ["expires", expiryText(value.expires_at, Date.now())],
        ["nodes", limitText(value.max_nodes)],
        ["services", limitText(value.max_services)],
      ]),
    );
  }
}
