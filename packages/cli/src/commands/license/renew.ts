import { isId, type License, msFromRfc3339, rfc3339FromMs } from "@arctic/core";
import * as Flags from "@oclif/core/flags";
import { instantFlag } from "../../flags/time-flag.ts";
import { usageFailure } from "../../host/failure.ts";
import { writeNew } from "../../host/files.ts";
import { expiryFrom, licenseFields, licenseText, readLicense, signLicense } from "../../license/license-file.ts";
import { operatorFrom } from "../../license/operator-key.ts";
import { readRootKey } from "../../license/root-key.ts";
import { BaseCommand } from "../../oclif/base-command.ts";
import { integerFlag } from "../../oclif/read-flags.ts";

export default class LicenseRenew extends BaseCommand {
  static override summary = "Issue the successor of a license.";
  static override description =
    "It keeps the customer and the license id, so a cluster accepts it in place of the old one. Limits, features and revocations " +
    "stay, unless you change them. --end revokes peers and credentials, overriding the operators' decisions. --operator-key adds an operator " +
    "who outranks all others. Use both to recover a cluster whose first secret was stolen.";
  static override examples = [
    "arctic license renew --key root.key --license license.json --expires 365d --out license-2.json",
    "arctic license renew --key root.key --license license.json --expires 365d --max-nodes 50 --out license-2.json",
    "arctic license renew --key root.key --license license.json --expires 365d --operator-key KEY --end cli_01JD0000000000000000000000 --decisions-until 2026-03-01T08:00:00Z --out license-2.json",
  ];
  static override flags = {
    key: Flags.string({ required: true, helpValue: "FILE", summary: "Key file of the license root." }),
    license: Flags.string({ required: true, helpValue: "FILE", summary: "License file to renew." }),
    expires: Flags.string({
      required: true,
      helpValue: "WHEN",
      summary: "never, a duration such as 365d, its last day such as 2030-01-31, or a time.",
    }),
    "max-nodes": integerFlag({ min: 1, helpValue: "COUNT", summary: "Maximum number of peers." }),
    "max-services": integerFlag({ min: 0, helpValue: "COUNT", summary: "Maximum number of services." }),
    feature: Flags.string({
      multiple: true,
      multipleNonGreedy: true,
      helpValue: "NAME",
      summary: "Name of a feature. Can be repeated.",
    }),
    end: Flags.string({
      multiple: true,
      multipleNonGreedy: true,
      helpValue: "ID",
      summary: "Id of a peer or credential to revoke permanently. Can be repeated.",
    }),
    "decisions-until": instantFlag({
      helpValue: "TIME",
      dependsOn: ["end"],
      summary:
        "Also undo the decisions that the credentials in --end made after this time (RFC 3339, UTC). For a stolen secret, give the last " +
        "time when it was safe. Default: now.",
    }),
    "operator-key": Flags.string({
      helpValue: "KEY",
      summary: "Operator key from arctic license operator-key. Its operator outranks all others.",
    }),
    out: Flags.string({ helpValue: "FILE", summary: "File to create. Default: stdout." }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(LicenseRenew);
    const key = readRootKey(flags.key);
    const old = readLicense(flags.license);
    const now = Date.now();
    if ((msFromRfc3339(old.issued_at) ?? 0) >= now) {
      throw usageFailure(
        `${flags.license} was issued at ${old.issued_at}, which is in the future.`,
        "Correct the clock of this machine: a successor needs a later time of issue.",
      );
    }
    const { signature: _signature, key_id: _keyId, ...terms } = old;
    const ends = withRevocations(old.ends, flags.end ?? [], flags["decisions-until"] ?? rfc3339FromMs(now));
    const license = signLicense(key, {
      ...terms,
      ...(ends.length === 0 ? {} : { ends }),
      ...operatorOf(old, flags["operator-key"]),
      issued_at: rfc3339FromMs(now),
      expires_at: expiryFrom(flags.expires, now),
      max_nodes: flags["max-nodes"] ?? old.max_nodes,
      max_services: flags["max-services"] ?? old.max_services,
      features: flags.feature ?? old.features,
    });
    if (flags.out === undefined) {
      process.stdout.write(licenseText(license));
      return;
    }
    writeNew(flags.out, licenseText(license), 0o644, "the license");
    this.print(flags, license, () => licenseFields(license, now));
  }
}

/**
 * Returns the operator for the new license. Refuses to replace an existing operator, because that would undo all its
 * decisions.
 */
function operatorOf({ operator: current }: License, text: string | undefined): Pick<License, "operator"> {
  if (text === undefined) return {};
  const operator = operatorFrom(text);
  if (current === undefined || current.client_id === operator.client_id) return { operator };
  throw usageFailure(
    `the license already lists the operator ${current.client_id}. Replacing it would undo all its decisions.`,
    "Use that operator to create more credentials: arctic credentials create",
  );
}

type Ends = NonNullable<License["ends"]>;

/**
 * Merges the old license's revocations with the new revocations. A new entry replaces an old entry with the same id.
 */
function withRevocations(current: Ends | undefined, ids: readonly string[], decisionsUntil: string): Ends {
  const named = ids.map((id): Ends[number] => {
    if (isId("peer", id)) return { id };
    if (isId("cli", id)) return { id, decisions_until: decisionsUntil };
    throw usageFailure(`--end ${id} is not the id of a peer or credential.`, "Ids start with peer_ or cli_.");
  });
  const kept = (current ?? []).filter(({ id }) => !named.some((other) => other.id === id));
  return [...kept, ...named];
}
