import { existsSync, rmSync } from "node:fs";
import { createId, nobleCrypto } from "@arctic/core";
import * as Flags from "@oclif/core/flags";
import { usageFailure } from "../../host/failure.ts";
import { writeNew } from "../../host/files.ts";
import { createRootKey, customerFrom, rootKeyText, rootsText } from "../../license/root-key.ts";
import { BaseCommand } from "../../oclif/base-command.ts";
import { fields } from "../../view/table.ts";

export default class LicenseKeygen extends BaseCommand {
  static override summary = "Create a license root, which signs licenses.";
  static override description =
    "Writes two files. Keep the key file secret: it can sign licenses. Copy the roots file to every agent and set " +
    "ARCTIC_LICENSE_ROOTS to its path. The root signs for one customer, unless --any-customer is given. Existing files are never " +
    "replaced.";
  static override examples = [
    "arctic license keygen --out root.key --roots roots.json",
    "arctic license keygen --out root.key --roots roots.json --customer cust_01JD0000000000000000000000",
  ];
  static override flags = {
    out: Flags.string({ required: true, helpValue: "FILE", summary: "Key file to create, with mode 0600." }),
    roots: Flags.string({ required: true, helpValue: "FILE", summary: "Roots file to create, for the agents." }),
    customer: Flags.string({
      helpValue: "CUSTOMER",
      summary: "Customer id. Default: a new one.",
      exclusive: ["any-customer"],
    }),
    "any-customer": Flags.boolean({ summary: "Allow the root to sign for all customers." }),
    "key-id": Flags.string({
      helpValue: "NAME",
      summary: "Name of the root in licenses. Default: root- and eight random hex digits.",
    }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(LicenseKeygen);
    const keyId = flags["key-id"];
    if (keyId !== undefined && (keyId.length === 0 || keyId.length > 64))
      throw usageFailure("--key-id must have 1 to 64 characters.");
    const customer = customerFrom(flags.customer ?? createId("cust", nobleCrypto, Date.now()));
    if (existsSync(flags.roots)) {
      throw usageFailure(`the roots file ${flags.roots} exists already and was not replaced.`, "Choose another file.");
    }

    const key = createRootKey(flags["any-customer"] ? undefined : customer, keyId);
    writeNew(flags.roots, rootsText([key.root]), 0o644, "the roots file");
    try {
      writeNew(flags.out, rootKeyText(key), 0o600, "the key file");
    } catch (error) {
      rmSync(flags.roots);
      throw error;
    }
    const { customer_id } = key.root;
    this.print(flags, { ...key.root, key_file: flags.out, roots_file: flags.roots }, () =>
      fields([
        ["root", key.root.key_id],
        ["customer", customer_id ?? "any"],
        ["public key", key.root.public_key],
        ["key file", `${flags.out} (keep it secret: it can sign licenses)`],
        ["roots file", `${flags.roots} (copy it to every agent: ARCTIC_LICENSE_ROOTS)`],
      ]),
    );
  }
}
