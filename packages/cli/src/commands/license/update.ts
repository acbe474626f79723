import type { License } from "@arctic/core";
import * as Args from "@oclif/core/args";
import { requireWritable } from "../../config/config-file.ts";
import { usageFailure } from "../../host/failure.ts";
import { licenseFields, readLicense } from "../../license/license-file.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import type { Session } from "../../session/session.ts";
import { configEntryOf, saveClient } from "../../session/update-config.ts";
import { say } from "../../view/output.ts";

export default class LicenseUpdate extends ClusterCommand {
  static override summary = "Install a renewed license in the cluster.";
  static override description =
    "It reaches all peers within a heartbeat. If the license names the operator key from arctic license operator-key, the " +
    "configuration uses that operator from then on. If no client's secret works any more, use the recovery token of a host.";
  static override examples = [
    "arctic license update license-2.json",
    "arctic license update license-2.json --url https://10.0.0.1:8080 --recovery-token-file recovery.token",
  ];
  static override args = {
    license: Args.string({ required: true, ignoreStdin: true, description: "License file." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LicenseUpdate);
    const document = readLicense(args.license);
    const session = await this.connect(flags);
    await requireAllRevocations(session, document);
    const { license_operator: prepared } = session.config;
    const operator = prepared?.client_id === document.operator?.client_id ? prepared : undefined;
    if (operator !== undefined) requireWritable(session.configPath);
    const entry = operator === undefined ? undefined : await configEntryOf(session);
    const reply = await session.client.putLicense(document);
    if (operator !== undefined && entry !== undefined) saveClient(session, entry, operator);
    this.print(flags, reply, () => licenseFields(reply.license, Date.now()));
    if (operator !== undefined) say(`${session.configPath} now uses the license's operator ${operator.client_id}.`);
  }
}

/** Refuses a license that lacks a revocation or the operator of the present one: it was renewed from an older license. */
async function requireAllRevocations(session: Session, next: License): Promise<void> {
  const { license } = await session.client.getLicense();
  const lost = lostRevocations(license, next);
  if (lost.length === 0) return;
  throw usageFailure(
    `the new license lacks ${lost.join(", ")}, which the present license revokes or names as operator. Nothing was changed.`,
    "Renew the present license instead: arctic license show --json > license.json",
  );
}

/** The ids that the present license revokes or names as operator, and the next one does not. */
function lostRevocations(current: License, next: License): string[] {
  const named = new Set([...(next.ends ?? []).map(({ id }) => id), next.operator?.client_id]);
  const required = [
    ...(current.ends ?? []).map(({ id }) => id),
    ...(current.operator === undefined ? [] : [current.operator.client_id]),
  ];
  return required.filter((id) => !named.has(id));
}
