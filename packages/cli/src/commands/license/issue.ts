import { createId, nobleCrypto, rfc3339FromMs } from "@arctic/core";
import * as Flags from "@oclif/core/flags";
import { usageFailure } from "../../host/failure.ts";
import { writeNew } from "../../host/files.ts";
import { expiryFrom, licenseFields, licenseText, signLicense } from "../../license/license-file.ts";
import { customerFrom, readRootKey } from "../../license/root-key.ts";
import { BaseCommand } from "../../oclif/base-command.ts";
import { integerFlag } from "../../oclif/read-flags.ts";

export default class LicenseIssue extends BaseCommand {
  static override summary = "Issue a license.";
  static override description =
    "A license allows the hosts of one customer to form a cluster, and sets how many peers and services it may have. The " +
    "customer defaults to that of the license root. The license goes to stdout, or to a new file with --out.";
  static override examples = [
    "arctic license issue --key root.key --max-nodes 10 --max-services 100 --expires 365d --out license.json",
    "arctic license issue --key root.key --customer cust_01JD0000000000000000000000 --max-nodes 3 --max-services 10 --expires 2030-01-31T00:00:00Z --out license.json",
  ];
  static override flags = {
    key: Flags.string({ required: true, helpValue: "FILE", summary: "Key file of the license root." }),
    customer: Flags.string({
      helpValue: "CUSTOMER",
      summary: "Customer id. Default: the customer of the license root.",
    }),
    "max-nodes": integerFlag({ required: true, min: 1, helpValue: "COUNT", summary: "Maximum number of peers." }),
    "max-services": integerFlag({
      required: true,
      min: 0,
      helpValue: "COUNT",
      summary: "Maximum number of services.",
    }),
    expires: Flags.string({
      required: true,
      helpValue: "WHEN",
      summary: "never, a duration such as 365d, its last day such as 2030-01-31, or a time.",
    }),
    feature: Flags.string({
      multiple: true,
      multipleNonGreedy: true,
      helpValue: "NAME",
      summary: "Name of a feature. Can be repeated.",
    }),
    out: Flags.string({ helpValue: "FILE", summary: "File to create. Default: stdout." }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(LicenseIssue);
    const key = readRootKey(flags.key);
    const customer = flags.customer ?? key.root.customer_id;
    if (customer === undefined) {
      throw usageFailure(`the license root ${key.root.key_id} has no customer.`, "Add --customer cust_…");
    }
    const now = Date.now();
    const license = signLicense(key, {
      customer_id: customerFrom(customer),
      license_id: createId("lic", nobleCrypto, now),
      replaces: [],
      issued_at: rfc3339FromMs(now),
      expires_at: expiryFrom(flags.expires, now),
      max_nodes: flags["max-nodes"],
      max_services: flags["max-services"],
      features: flags.feature ?? [],
    });
    if (flags.out === undefined) {
      process.stdout.write(licenseText(license));
      return;
    }
    writeNew(flags.out, licenseText(license), 0o644, "the license");
    this.print(flags, license, () => licenseFields(license, now));
  }
}
