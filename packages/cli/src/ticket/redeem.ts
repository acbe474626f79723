import { ApiError, ConnectionError, type Redeemed, TlsMismatchError } from "@arctic/client";
import { hostTagOf, proofOf, type Ticket } from "@arctic/client/portable";
import { base64urlFromBytes, rfc3339FromMs } from "@arctic/core";
import { EXIT, Failure } from "../host/failure.ts";
import { openClient, pinned } from "../session/clients.ts";
import { privateTicketText } from "./invite.ts";

/**
 * Redeems the ticket at the inviting agent. The same host may repeat this, for example after a lost reply. `timeoutMs`
 * applies to each address. Returns the reply and the address that worked. Throws a Failure or an ApiError.
 */
export async function redeem(
  ticket: Ticket,
  hostKey: Uint8Array,
  timeoutMs: number,
): Promise<{ redeemed: Redeemed; address: string }> {
  const { secret, addresses, tlsFingerprint } = ticket;
  const client = openClient({
    endpoints: addresses.map((address) => `https://${address}`),
    trust: pinned(tlsFingerprint),
    timeoutMs,
  });
  try {
    const redeemed = await client.redeemTicket({
      proof: base64urlFromBytes(proofOf(secret)),
      host: base64urlFromBytes(hostTagOf(secret, hostKey)),
      time: rfc3339FromMs(Date.now()),
    });
    const { cluster_id, license_root } = redeemed;
    if (cluster_id !== ticket.clusterId || license_root.public_key !== ticket.licenseRoot)
      throw unexpected(client.currentEndpoint());
    return { redeemed, address: client.currentEndpoint().replace("https://", "") };
  } catch (error) {
    throw failureOf(error, ticket);
  }
}

function failureOf(error: unknown, { addresses, expiresAt }: Ticket): unknown {
  const places = addresses.join(", ");
  const next = "Create a new one on a member: arctic peers invite";
  if (error instanceof ConnectionError && error.wasSent)
    return new Failure(EXIT.connection, "CONNECTION", `${error.message}.`, {
      next: "Run the same command again: the ticket still works on this host.",
    });
  if (error instanceof ConnectionError)
    return new Failure(EXIT.connection, "CONNECTION", `the inviting host does not answer: ${error.message}.`, {
      next: [
        `This host must reach ${places} over TCP. Does the agent run there, and does a firewall let this host in? The ticket is unused.`,
        privateTicketText(addresses) ?? [],
      ]
        .flat()
        .join(" "),
    });
  if (error instanceof TlsMismatchError)
    return new Failure(
      EXIT.connection,
      "TLS_FINGERPRINT",
      `another program answers at ${places}, not the agent that made this ticket.`,
      {
        next: `The ticket is unused. If the inviting host was installed again, create a new ticket there: arctic peers invite`,
      },
    );
  if (!(error instanceof ApiError)) return error;
  if (error.code === "NOT_FOUND" && expiresAt <= Date.now())
    return new Failure(EXIT.general, "TICKET_EXPIRED", `the ticket expired at ${rfc3339FromMs(expiresAt)}.`, {
      next,
    });
  if (error.code === "NOT_FOUND")
    return new Failure(EXIT.general, "TICKET_USED", "the ticket was used already, or withdrawn.", {
      next: `${next}. If you did not use it, look there for an unknown host: arctic peers list`,
    });
  if (error.code === "CONFLICT") return usedElsewhere(error);
  return clockFailureOf(error) ?? error;
}

/** Returns the failure for a member's refusal of this host's clock, and `undefined` for any other refusal. */
export function clockFailureOf({ code, details }: ApiError): Failure | undefined {
  const { time } = (details ?? {}) as { readonly time?: string };
  if (code !== "INVALID_REQUEST" || time === undefined) return undefined;
  return new Failure(
    EXIT.general,
    "CLOCK_WRONG",
    `this host's clock is wrong, or the inviting host's: the new host's clock shows ${rfc3339FromMs(Date.now())}, and that peer's ${time}.`,
    { next: "Set it (timedatectl set-ntp true), then run the same command again. The ticket is unused." },
  );
}

function usedElsewhere({ details }: ApiError): Failure {
  const { peer_id } = details as { readonly peer_id: string };
  return new Failure(EXIT.general, "TICKET_USED", `another host has used this ticket. It is ${peer_id} now.`, {
    next: `If you do not know that host, revoke it on a member: arctic peers delete ${peer_id}. Then make a new ticket: arctic peers invite`,
  });
}

function unexpected(endpoint: string): Failure {
  return new Failure(
    EXIT.authentication,
    "CLUSTER_UNEXPECTED",
    `${endpoint} reports a different cluster or license root from the ticket. This host did not join.`,
    { next: "The inviting host may be compromised. Ask the person who created the ticket." },
  );
}
