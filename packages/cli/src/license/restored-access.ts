/** Asks the operator before a revocation or a license brings removed access back. */
import { ApiError } from "@arctic/client";
import { confirm } from "../host/prompt.ts";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

interface Refusal {
  readonly restored_access?: readonly { readonly type: string; readonly name: string }[];
}

/**
 * Sends a request. If the agent refuses because access would return, lists that access, asks for confirmation, and
 * sends the request again. Throws a Failure if the operator does not agree.
 */
export async function withAgreement<T>(
  flags: { readonly yes: boolean },
  send: (query: { readonly restore_access?: "true" }) => Promise<T>,
): Promise<T> {
  try {
    return await send({});
  } catch (error) {
    sayRestoredAccess(error);
    await confirm("Restore this access?", flags);
    return send({ restore_access: "true" });
  }
}

/** Lists the access that an agent's refusal names. Throws any other error. */
export function sayRestoredAccess(error: unknown): void {
  const { restored_access }: Refusal = (error instanceof ApiError && error.details) || {};
  if (restored_access === undefined) throw error;
  say("This restores access that was removed:");
  for (const { type, name } of restored_access) say(`  ${oneLine(`${type} ${name}`)}`);
}
