/** Lets the operator decide about the credentials and devices that would outlast a revoked credential. */
import { ApiError } from "@arctic/client";
import * as Flags from "@oclif/core/flags";
import { usageFailure } from "../host/failure.ts";
import { ask } from "../host/prompt.ts";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

export const keepFlags = {
  "keep-created": Flags.boolean({ summary: "Keep the credentials that a revoked credential has created." }),
  "keep-devices": Flags.boolean({ summary: "Keep the devices that a revoked credential has added or re-keyed." }),
};

export interface RemainingAccess {
  readonly credentials: readonly NamedCredential[];
  readonly devices: readonly string[];
}

interface NamedCredential {
  readonly client_id: string;
  readonly name?: string | undefined;
}

/** Returns the access that an agent's refusal lists. Throws any other error. */
export function remainingAccessIn(error: unknown): RemainingAccess {
  const details: { readonly remaining_access?: RemainingAccess } = (error instanceof ApiError && error.details) || {};
  if (details.remaining_access === undefined) throw error;
  return details.remaining_access;
}

export function sayRemainingAccess({ credentials, devices }: RemainingAccess): void {
  if (credentials.length > 0)
    say(oneLine(`These credentials come from a credential that is being revoked: ${namesOf(credentials)}`));
  if (devices.length > 0)
    say(oneLine(`The holder of that credential may have the keys of these devices: ${devices.join(", ")}`));
}

/** Asks on the terminal. `--yes` is no answer, so a script gets a Failure with the advice `next`. */
export function decide(question: string, flags: { readonly yes: boolean }, next: string): Promise<boolean> {
  if (process.stdin.isTTY && !flags.yes) return ask(question);
  throw usageFailure("the holder of a revoked credential could keep access. Nothing was changed.", next);
}

export function namesOf(clients: readonly NamedCredential[]): string {
  return clients.map(({ name, client_id }) => (name === undefined ? client_id : `${name} (${client_id})`)).join(", ");
}
