import { isDeepStrictEqual } from "node:util";
import { isId, type License } from "@arctic/core";
import { lostByRenewal } from "@arctic/core/internal";
import * as Args from "@oclif/core/args";
import { requireWritable } from "../../config/config-file.ts";
import { isDeletedIn, keepLockedOut, readDeviceState } from "../../devices/offboarding.ts";
import { warn } from "../../devices/warnings.ts";
import { EXIT, Failure, usageFailure } from "../../host/failure.ts";
import { licenseFields, readLicense } from "../../license/license-file.ts";
import { decide, keepFlags, remainingAccessIn, sayRemainingAccess } from "../../license/remaining-access.ts";
import { type RestoredAccess, restoreFlags, withAgreement } from "../../license/restored-access.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { configEntryOf, saveClient } from "../../session/update-config.ts";
import { say } from "../../view/output.ts";

export default class LicenseUpdate extends ClusterCommand {
  static override summary = "Install a renewed license in the cluster.";
  static override description =
    "It reaches all peers within a heartbeat. If the license contains the operator key from arctic license operator-key, the " +
    "configuration uses that operator from then on. If no credential's secret works any more, use the recovery token of a host. " +
    "If the license would restore access that was removed, the CLI lists that access and asks; a script needs --restore-access. It also asks if the license revokes " +
    "a credential whose own credentials or devices remain. A script must then add --keep-created or --keep-devices.";
  static override examples = [
    "arctic license update license-2.json",
    "arctic license update license-2.json --url https://10.0.0.1:8080 --recovery-token-file recovery.token",
  ];
  static override args = {
    license: Args.string({ required: true, ignoreStdin: true, description: "License file." }),
  };
  static override flags = { ...keepFlags, ...restoreFlags };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LicenseUpdate);
    const document = readLicense(args.license);
    const session = await this.connect(flags);
    const present = await session.client.getLicense();
    requireAllRevocations(present.license, document);
    const newEnds = newClientEnds(present.license, document);
    // Devices that return are deleted again, except after `--undo-removals`, which writes two equal instants.
    const keepsRemovals = newEnds.some(
      (end) => end.removals_until === undefined || end.removals_until !== end.decisions_until,
    );
    const readDevices = () => readDeviceState(session.client).catch(() => undefined);
    const before = keepsRemovals ? await readDevices() : undefined;
    const { license_operator: prepared } = session.config;
    const operator = prepared?.client_id === document.operator?.client_id ? prepared : undefined;
    if (operator !== undefined) requireWritable(session.configPath);
    const entry = operator === undefined ? undefined : await configEntryOf(session);
    const undoesRemovals = newEnds.length > 0 && !keepsRemovals;
    const isDecided = ({ type, name }: RestoredAccess): boolean =>
      undoesRemovals || (type === "device" && before !== undefined && isDeletedIn(before, name));
    const install = (keepsCreated: boolean, keepsDevices: boolean) =>
      withAgreement(flags, isDecided, (agreed) =>
        session.client.putLicense(document, {
          ...agreed,
          ...(keepsCreated && { keep_created: "true" }),
          ...(keepsDevices && { keep_devices: "true" }),
        }),
      );
    const reply = await install(flags["keep-created"], flags["keep-devices"]).catch(async (error: unknown) => {
      sayRemainingAccess(remainingAccessIn(error));
      const next = "Delete them first, or add --keep-created for the credentials, and --keep-devices for the devices.";
      if (await decide("Keep them?", flags, next)) return install(true, true);
      throw new Failure(EXIT.general, "NOT_CONFIRMED", "nothing was changed.", { next });
    });
    if (operator !== undefined && entry !== undefined) saveClient(session, entry, operator);
    this.print(flags, reply, () => licenseFields(reply.license, Date.now()));
    if (operator !== undefined) say(`${session.configPath} now uses the license's operator ${operator.client_id}.`);
    if (!keepsRemovals) return;
    const after = await readDevices();
    if (before !== undefined && after !== undefined) await keepLockedOut(session.client, before, after);
    else warn(["devices that a revoked credential had locked out may work again: check arctic devices list."]);
  }
}

/** Returns the revocations of credentials that the next license adds or changes. */
function newClientEnds({ ends: present = [] }: License, { ends = [] }: License): NonNullable<License["ends"]> {
  return ends.filter((end) => isId("cli", end.id) && !present.some((held) => isDeepStrictEqual(held, end)));
}

/**
 * Throws a usage failure if the new license lacks a revocation or the operator of the current license. Such a license
 * was renewed from an older one.
 */
function requireAllRevocations(license: License, next: License): void {
  const lost = lostByRenewal(license, next);
  if (lost.length === 0) return;
  throw usageFailure(
    `the new license lacks ${lost.join(", ")}, which the current license revokes or lists as its operator. Nothing was changed.`,
    "Renew the current license instead: arctic license show --json > license.json",
  );
}
