/**
 * Serves agents of 0.2 to 0.5: they undo a revoked credential's removals with its other decisions, cannot say what
 * access returns, and accept a license that drops revocations.
 */
import type { LicenseReply } from "@arctic/client";
import { isUnknownQuery } from "@arctic/client/internal";
import type { License } from "@arctic/core";
import { usageFailure } from "../host/failure.ts";
import { confirm } from "../host/prompt.ts";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

/** Returns a warning if some peers cannot keep removals. */
export function undoneRemovalsWarnings(peers: readonly string[]): string[] {
  if (peers.length === 0) return [];
  return [
    `Arctic on ${peers.join(", ")} is too old to keep what a revoked credential removed. Upgrade it first, if you can.`,
  ];
}

/** Handles the error of a revocation. If the agent is too old to keep removals, asks, and revokes with `fallback`. */
export async function revokeAtOldAgent(
  error: unknown,
  flags: { readonly yes: boolean },
  fallback: () => Promise<unknown>,
): Promise<void> {
  if (!isUnknownQuery(error)) throw error;
  await confirmUnlisted(flags);
  await fallback();
}

/** If the answering agent does not check a license that revokes credentials, refuses it or asks for confirmation. */
export async function checkAtOldAgent(
  present: LicenseReply,
  next: License,
  newEnds: NonNullable<License["ends"]>,
  flags: { readonly yes: boolean },
): Promise<void> {
  if (present.keeps_removals === true) return;
  if (next.former_operators?.length)
    throw usageFailure(
      "the answering peer is older than 0.6, and would undo all decisions of the license's former operator. Nothing was changed.",
      "Upgrade all peers first.",
    );
  if (newEnds.some(({ decisions_until, removals_until = decisions_until }) => removals_until !== decisions_until))
    throw usageFailure(
      "the answering peer is older than 0.6, and cannot keep what the revoked credential removed. Nothing was changed.",
      "Upgrade all peers first, or renew the license with --undo-removals.",
    );
  // `--end` without `--decisions-until` undoes nothing, and writes only `decisions_until`.
  if (newEnds.some((end) => end.decisions_until === undefined || end.removals_until !== undefined))
    await confirmUnlisted(flags);
}

async function confirmUnlisted(flags: { readonly yes: boolean }): Promise<void> {
  const warnings = [
    ...undoneRemovalsWarnings(["the answering peer"]),
    "the credentials, peers, networks and rules that the credential removed after that time will return. arctic history lists them.",
  ];
  for (const warning of warnings) say(oneLine(`Warning: ${warning}`));
  await confirm("Restore this access?", flags);
}
