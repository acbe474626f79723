import { ApiError, ConnectionError, TlsMismatchError } from "@arctic/client";
import { isUnknownField } from "@arctic/client/portable";

import { EXIT, Failure } from "../host/failure.ts";

/** Turns an error of the API client into a Failure. Returns other errors unchanged. */
export function failureFromClient(error: unknown, isFirstStep = true): unknown {
  if (error instanceof ConnectionError) {
    return new Failure(EXIT.connection, "CONNECTION", `${error.message}.`, {
      next: error.wasSent
        ? "The agent may have carried out the request. Check before you repeat it."
        : "Check that arctic-agent runs on that host, and that a firewall does not block the port. On a very slow connection, add --timeout 30.",
    });
  }
  if (error instanceof TlsMismatchError) {
    return new Failure(EXIT.connection, "TLS_FINGERPRINT", `${error.message}.`, {
      next:
        "Someone may be intercepting the connection. If the agent was installed again, run arctic cluster identity on its " +
        "host, and pass the fingerprint from there with --tls-fingerprint.",
    });
  }
  if (error instanceof ApiError) {
    return new Failure(exitCodeOf(error), error.code, `${sentence(error.message)} (${error.code}, ${error.endpoint})`, {
      next: isUnknownField(error.details) ? UPGRADE : nextStep(error, isFirstStep),
      details: error.details,
    });
  }
  return error;
}

/** Returns true if the error reports a removal that took effect, although the agent could not write it to disk. */
export function isInEffect(error: unknown): boolean {
  return error instanceof ApiError && hasDetail(error, "is_in_effect");
}

function hasDetail({ details }: ApiError, name: string): boolean {
  return typeof details === "object" && details !== null && name in details;
}

function nextStep(error: ApiError, isFirstStep: boolean): string | undefined {
  const { code } = error;
  if (hasDetail(error, "revocable_by"))
    return "Run the command with that credential. If its secret is unavailable: arctic license operator-key --help";
  const isUnchanged = isFirstStep && !isInEffect(error) && (code === "STORAGE_FULL" || code === "PEER_UNREACHABLE");
  return isUnchanged ? `Nothing was changed. ${nextSteps[code]}` : nextSteps[code];
}

const UPGRADE =
  "An agent is older than this CLI, and does not know that setting. Upgrade Arctic on the peer that the change is for.";

const nextSteps: Readonly<Record<string, string | undefined>> = {
  UNAUTHORIZED:
    "The cluster does not accept this credential or token. Check the current cluster with arctic config list. If the host " +
    "joined another cluster, use that cluster's configuration.",
  TOKEN_EXPIRED: "Get a new token, or run the command without --token.",
  FORBIDDEN:
    "Ask an admin for a credential with that scope. The viewer role can read everything, and the operator role can also make changes.",
  API_INTERNAL_ONLY: "Send the request to another peer with --url, and select this peer with --peer.",
  NOT_BOOTSTRAPPED:
    "To create a cluster there: arctic init on that host. To add it to a cluster: arctic peers invite on a member.",
  ALREADY_BOOTSTRAPPED: "To see its cluster: arctic cluster identity --url URL",
  HANDSHAKE_FAILED:
    "The host must allow this cluster to add it. Run arctic bootstrap --reopen --url URL --accept-key KEY for it, with the " +
    "public key of the peer that adds it (arctic cluster identity).",
  LICENSE_MISMATCH: "Both hosts need a license of the same customer.",
  LICENSE_EXPIRED:
    "Renew the license: arctic license renew --key FILE --license FILE --expires 365d --out NEW_FILE, then arctic license update NEW_FILE. Until then, you can still delete devices, rules, networks, services, credentials and peers.",
  CANNOT_REVOKE_CURRENT:
    "Use the credential that created it. To replace the secret of the shared credential: arctic credentials rotate",
  SIGNATURE_NEEDED:
    "This needs an operator's signature. Run it where the operator's credential is configured, usually on the host where arctic " +
    "init ran, without --token and --recovery-token-file.",
  REPLY_MALFORMED: "A proxy or another program may have answered. Check that --url is the address of the agent.",
  STORAGE_FULL: "Free disk space on that host.",
  NODE_LIMIT_EXCEEDED: "Renew the license with a higher --max-nodes.",
  SERVICE_LIMIT_EXCEEDED: "Renew the license with a higher --max-services.",
  PEER_UNREACHABLE: "To see which peers are down: arctic status",
  OUTCOME_UNKNOWN: "The change may have been made. Check before you repeat it.",
  PRECONDITION_FAILED: "Someone else changed it at the same time. Run the command again.",
  RATE_LIMITED: "Wait a minute, then try again.",
};

function exitCodeOf(error: ApiError) {
  // The reply came from a proxy or another program.
  if (error.code === "REPLY_MALFORMED") return EXIT.connection;
  return error.status === 401 || error.status === 403 ? EXIT.authentication : EXIT.general;
}

function sentence(text: string): string {
  return /[.!?]$/.test(text) ? text : `${text}.`;
}
