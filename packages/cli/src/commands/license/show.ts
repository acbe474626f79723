import * as Args from "@oclif/core/args";
import { licenseFields, readLicense } from "../../license/license-file.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";

export default class LicenseShow extends ClusterCommand {
  static override summary = "Show a license: from a file, or from the cluster.";
  static override description = "A file is not verified: use arctic license verify for that.";
  static override examples = ["arctic license show license.json", "arctic license show --json > license.json"];
  static override args = {
    license: Args.string({ ignoreStdin: true, description: "License file. Default: the license of the cluster." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LicenseShow);
    if (args.license !== undefined) {
      const license = readLicense(args.license);
      return this.print(flags, license, () => licenseFields(license, Date.now()));
    }
    const { client } = await this.connect(flags);
    const { license } = await client.getLicense();
    this.print(flags, license, () => licenseFields(license, Date.now()));
  }
}
