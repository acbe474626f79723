import { checkLicense, licenseStateAt, nobleCrypto } from "@arctic/core";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { EXIT, Failure } from "../../host/failure.ts";
import { licenseFields, readLicense } from "../../license/license-file.ts";
import { readRoots } from "../../license/root-key.ts";
import { BaseCommand } from "../../oclif/base-command.ts";

export default class LicenseVerify extends BaseCommand {
  static override summary = "Verify the signature of a license.";
  static override description =
    "Checks the license as an agent does, without contacting one. Exits with 1 if the license is not valid.";
  static override examples = ["arctic license verify license.json --roots roots.json"];
  static override args = {
    license: Args.string({ required: true, ignoreStdin: true, description: "License file." }),
  };
  static override flags = {
    roots: Flags.string({ required: true, helpValue: "FILE", summary: "Roots file of the agents." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LicenseVerify);
    const checked = checkLicense(nobleCrypto, readRoots(flags.roots), readLicense(args.license));
    if (!checked.ok) {
      throw new Failure(
        EXIT.general,
        checked.rejection.code.toUpperCase(),
        `${args.license}: ${checked.rejection.message}.`,
      );
    }
    const now = Date.now();
    const license = checked.value;
    this.print(flags, { valid: true, state: licenseStateAt(license, now), license }, () => licenseFields(license, now));
  }
}
