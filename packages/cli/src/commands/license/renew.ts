import { isId, type License, msFromRfc3339, rfc3339FromMs } from "@arctic/core";
import { predecessorsAfter } from "@arctic/core/internal";
import * as Flags from "@oclif/core/flags";
import { instantFlag } from "../../flags/time-flag.ts";
import { usageFailure } from "../../host/failure.ts";
import { writeNew } from "../../host/files.ts";
import { expiryFrom, licenseFields, licenseText, readLicense, signLicense } from "../../license/license-file.ts";
import { operatorOf } from "../../license/operator-key.ts";
import { readRootKey } from "../../license/root-key.ts";
import { BaseCommand } from "../../oclif/base-command.ts";
import { integerFlag } from "../../oclif/read-flags.ts";

export default class LicenseRenew extends BaseCommand {
  static override summary = "Issue the successor of a license.";
  static override description =
    "It keeps the customer and the license id, so a cluster accepts it in place of the old one. Limits, features and revocations " +
    "stay, unless you change them. --end revokes peers and credentials, overriding the operators' decisions. --operator-key adds an operator " +
    "who outranks all others. Use both to recover a cluster whose highest secret was lost or stolen. The decisions of an earlier operator stay valid.";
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
        "time when it was safe. Their revocations and deletions stay. Default: now.",
    }),
    "undo-removals": Flags.boolean({
      dependsOn: ["decisions-until"],
      summary: "Also undo their revocations and deletions after that time. Use it if a thief deleted things.",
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
    const ends = withRevocations(old.ends, flags.end ?? [], {
      now: rfc3339FromMs(now),
      decisionsUntil: flags["decisions-until"],
      undoesRemovals: flags["undo-removals"],
    });
    const license = signLicense(key, {
      ...terms,
      ...(ends.length === 0 ? {} : { ends }),
      ...operatorOf(old, flags["operator-key"]),
      renews: predecessorsAfter(old),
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

type Ends = NonNullable<License["ends"]>;

/** How the credentials in `--end` end. The instants are RFC 3339. */
interface Cutoff {
  readonly now: string;
  readonly decisionsUntil: string | undefined;
  readonly undoesRemovals: boolean;
}

/**
 * Merges the old license's revocations with the new revocations. A credential that is already revoked changes its entry
 * only with `--decisions-until`.
 */
function withRevocations(current: Ends | undefined, ids: readonly string[], cutoff: Cutoff): Ends {
  const { now, decisionsUntil, undoesRemovals } = cutoff;
  const named = ids.map((id): Ends[number] => {
    if (isId("peer", id)) return { id };
    if (!isId("cli", id))
      throw usageFailure(`--end ${id} is not the id of a peer or credential.`, "Ids start with peer_ or cli_.");
    const earlier = current?.find((end) => end.id === id);
    if (decisionsUntil === undefined) return earlier ?? { id, decisions_until: now };
    const removedUntil = earlier === undefined ? now : (earlier.removals_until ?? earlier.decisions_until);
    return {
      id,
      decisions_until: decisionsUntil,
      removals_until: undoesRemovals ? decisionsUntil : (removedUntil ?? decisionsUntil),
    };
  });
  const kept = (current ?? []).filter(({ id }) => !named.some((other) => other.id === id));
  return [...kept, ...named];
}
