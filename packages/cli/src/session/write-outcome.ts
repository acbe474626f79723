/** Handles writes that have taken effect, or may have, although the request ended with an error. */
import { ApiError, ConnectionError, type OnSecret } from "@arctic/client";
import { messageOf } from "@arctic/core/internal/base";
import { EXIT, Failure } from "../host/failure.ts";
import { say } from "../view/output.ts";
import { clientSecretText, rescueSecret } from "../view/rescue-secret.ts";
import { oneLine } from "../view/table.ts";
import { failureFromClient, isInEffect } from "./client-failure.ts";

/** True if the agent may have carried out the write that ended with this error. */
export function mayHaveSucceeded(error: unknown): boolean {
  if (error instanceof ConnectionError) return error.wasSent;
  if (!(error instanceof ApiError)) return false;
  return isInEffect(error) || error.status === 500 || ["OUTCOME_UNKNOWN", "REPLY_MALFORMED"].includes(error.code);
}

/** Converts an API client error to a Failure with the given next step. */
export function withNextStep(error: unknown, next: string): Failure {
  const failure = failureFromClient(error);
  if (!(failure instanceof Failure)) return new Failure(EXIT.general, "INTERNAL", messageOf(error), { next });
  return new Failure(failure.exitCode, failure.code, failure.text, { next, details: failure.details });
}

/**
 * Sends a request that creates a credential's secret. If the reply is lost, the Failure says where the secret is saved.
 */
export async function keepingSecret<T>(request: (onSecret: OnSecret) => Promise<T>): Promise<T> {
  let secret: string | undefined;
  try {
    return await request((client) => {
      secret = clientSecretText(client);
    });
  } catch (error) {
    if (secret === undefined || !mayHaveSucceeded(error)) throw error;
    throw withNextStep(error, `The change may have been made. ${rescueSecret(secret)} Try it before you repeat this.`);
  }
}

/**
 * Waits for a deletion or revocation. If it took effect but could not be stored because the disk is full, warns instead
 * of throwing.
 */
export async function awaitRemoval(removal: Promise<unknown>): Promise<void> {
  try {
    await removal;
  } catch (error) {
    if (!isInEffect(error)) throw error;
    say(oneLine(`Warning: ${messageOf(error)}. Free disk space on that host.`));
  }
}
