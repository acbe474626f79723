/** Reads the secret of the provider's client, and hands it to gateways. No other peer ever receives it. */
import { ApiError, type Client, ConnectionError, type Peer, TlsMismatchError } from "@arctic/client";
import { Failure, usageFailure } from "../host/failure.ts";
import { readText } from "../host/files.ts";
import { askHidden } from "../host/prompt.ts";
import { directClient } from "../session/direct-client.ts";
import type { ClusterSession, SessionFlags } from "../session/session.ts";

type ClientSecret = Parameters<Client["putSignInSecret"]>[0];

/** Reads the secret from a file, or else from the terminal. Throws a Failure that does not quote it. */
export async function readSecret(path: string | undefined): Promise<string> {
  if (path === undefined && !process.stdin.isTTY)
    throw usageFailure(
      "the gateway needs the client's secret, and there is no terminal to ask for it.",
      "Add --client-secret-file FILE, with - for stdin. If the client has no secret, add --public-client.",
    );
  const text = path === undefined ? await askHidden("Client secret: ") : readText(path, "the client secret file");
  const secret = text.trim();
  if (secret === "") throw usageFailure("the client secret is empty.", "If the client has none, add --public-client.");
  if (secret.length > 1024 || /[\r\n]/.test(secret))
    throw usageFailure("the client secret is not one line of at most 1,024 characters.", "Give only its value.");
  return secret;
}

/** Sends the secret to the gateway's own endpoint. Returns the reason if the gateway cannot be reached that way. */
export async function handOverSecret(
  session: ClusterSession,
  flags: SessionFlags,
  gateway: Peer,
  secret: ClientSecret,
): Promise<string | undefined> {
  try {
    await (await directClient(session, flags, gateway)).putSignInSecret(secret);
    return undefined;
  } catch (error) {
    const isRefused = error instanceof ApiError && (error.status === 401 || error.code === "API_INTERNAL_ONLY");
    if (isRefused || [ConnectionError, TlsMismatchError, Failure].some((type) => error instanceof type))
      return (error as Error).message.replace(/\.$/, "");
    throw error;
  }
}
