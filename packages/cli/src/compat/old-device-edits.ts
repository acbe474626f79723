/** Serves agents of 0.4 to 0.6, which store no suspensions, and do not check the new name of a device. */

import type { AccessStatus, Rule } from "@arctic/client";
import { rulesNamingDevice } from "@arctic/controlplane";
import { SUSPENDED_EXPIRY } from "@arctic/core/access";
import { EXIT, Failure } from "../host/failure.ts";
import { takesChangeSets } from "./single-changes.ts";

/** If false, a suspension is only the expiry `SUSPENDED_EXPIRY`. */
export function storesSuspensions({ revision }: AccessStatus): boolean {
  return revision !== undefined;
}

/** Throws a Failure if the agent cannot rename a device, or would let it gain the access of another device's rule. */
export function requireRenamable(status: AccessStatus, rules: readonly Rule[], name: string): void {
  if (!takesChangeSets(status))
    throw new Failure(EXIT.general, "PEER_OUTDATED", "the answering agent is too old to rename a device.", {
      next: "Upgrade Arctic there, or ask another peer with --url. Nothing was changed.",
    });
  const [foreign] = storesSuspensions(status) ? [] : rulesNamingDevice(rules, name);
  if (foreign !== undefined)
    throw new Failure(EXIT.general, "CONFLICT", `the rule ${foreign.name} refers to the name ${name} already.`, {
      next: "Choose another name, or first change that rule. Nothing was changed.",
    });
}

/** Returns a compose file with each suspension as an expiry. */
export function withExpiriesForSuspensions<
  File extends { readonly suspended?: string[] | undefined; readonly devices: { name: string }[] },
>(file: File): File {
  const devices = file.devices.map((one) =>
    file.suspended?.includes(one.name) ? { ...one, expires_at: SUSPENDED_EXPIRY } : one,
  );
  return { ...file, devices, suspended: undefined };
}
