/** Asks the operator before a revocation or a license brings removed access back. */
import { ApiError } from "@arctic/client";
import * as Flags from "@oclif/core/flags";
import { usageFailure } from "../host/failure.ts";
import { confirm } from "../host/prompt.ts";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

export const restoreFlags = {
  "restore-access": Flags.boolean({
    summary: "Accept that undoing a revoked credential's decisions also ends its suspensions, blocks and restrictions.",
  }),
};

export interface RestoredAccess {
  readonly type: string;
  readonly name: string;
}

interface Refusal {
  readonly restored_access?: readonly RestoredAccess[];
}

/**
 * Sends a request. If the agent refuses because access would return, lists that access, asks for confirmation, and
 * sends the request again. Throws a Failure if the operator does not agree.
 * @param isDecided whether the request has already decided about an item. For any other item, `--yes` is no answer.
 */
export async function withAgreement<T>(
  flags: { readonly yes: boolean; readonly "restore-access": boolean },
  isDecided: (item: RestoredAccess) => boolean,
  send: (query: { readonly restore_access?: "true" }) => Promise<T>,
): Promise<T> {
  try {
    return await send({});
  } catch (error) {
    const needsAnswer = !sayRestoredAccess(error).every(isDecided) && !flags["restore-access"];
    if (needsAnswer && (flags.yes || !process.stdin.isTTY))
      throw usageFailure(
        "undoing the credential's decisions would restore that access. Nothing was changed.",
        "To keep a suspension, first repeat it: arctic devices suspend NAME. To accept the list, add --restore-access. To lock the credential out now and undo nothing: arctic credentials delete NAME",
      );
    await confirm("Restore this access?", flags);
    return send({ restore_access: "true" });
  }
}

/** Lists and returns the access that an agent's refusal names. Throws any other error. */
export function sayRestoredAccess(error: unknown): readonly RestoredAccess[] {
  const { restored_access }: Refusal = (error instanceof ApiError && error.details) || {};
  if (restored_access === undefined) throw error;
  say("This restores access that was removed:");
  for (const { type, name } of restored_access) say(`  ${oneLine(`${type} ${name}`)}`);
  return restored_access;
}
