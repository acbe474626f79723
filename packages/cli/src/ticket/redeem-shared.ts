/**
 * Redeems a shared ticket at any member. The request holds no secret, so it can go to a server that is not verified yet.
 * The reply has to prove that the server's certificate belongs to a member of the ticket's cluster.
 */
import { hostname } from "node:os";
import {
  ApiError,
  ConnectionError,
  fetchTlsFingerprint,
  firstListening,
  parseEndpoint,
  type RedeemedShared,
  TlsMismatchError,
} from "@arctic/client";
import { type SharedTicket, sharedSecretOf } from "@arctic/client/internal";
import { invitedIdentity } from "@arctic/client/portable";
import {
  admitPeer,
  checkLicense,
  nobleCrypto as crypto,
  type Identity,
  isTombstone,
  mintedAt,
  operatorKeyFrom,
  rfc3339FromMs,
  verifyRecord,
} from "@arctic/core";
import { authorityAfter } from "@arctic/core/internal";
import { EXIT, Failure } from "../host/failure.ts";
import { openClient, pinned } from "../session/clients.ts";
import { RESET_COMMAND } from "../session/local-agent.ts";
import { clockFailureOf } from "./redeem.ts";

const NEW_TICKET = "Create a new one on a member: arctic peers invite --uses N --expires TIME";

/** The failure's code and advice for each `details.reason` of a member's refusal. */
const FAILURE_BY_REASON: Readonly<Record<string, readonly [code: string, next: string]>> = {
  expired: ["TICKET_EXPIRED", NEW_TICKET],
  withdrawn: ["TICKET_WITHDRAWN", NEW_TICKET],
  used: ["TICKET_USED", `${NEW_TICKET}. If fewer of your hosts have joined, look for unknown hosts: arctic peers list`],
  joined: [
    "HOST_CLONED",
    `Was this host copied from an image in which the agent had run? Delete its keys, then run the same command again: ${RESET_COMMAND}`,
  ],
};

/**
 * Derives this host's identity. It stays the same if the command is repeated, so that a lost reply costs no further use
 * of the ticket. The host name tells apart hosts that were copied from one image.
 */
export function identityFor({ secret, id }: SharedTicket, hostKey: Uint8Array): Identity {
  return invitedIdentity(secret, crypto.sha256(Buffer.concat([hostKey, Buffer.from(hostname())])), mintedAt(id));
}

/**
 * Has the first member that answers at one of the ticket's addresses admit the identity. `timeoutMs` applies to each
 * step. Returns the reply and the address that worked. Throws a Failure or an ApiError.
 */
export async function redeemShared(
  ticket: SharedTicket,
  identity: Identity,
  timeoutMs: number,
): Promise<{ redeemed: RedeemedShared; address: string }> {
  const complaints: string[] = [];
  let untried = ticket.addresses.map((address) => parseEndpoint(address));
  while (untried.length > 0) {
    const endpoint = await firstListening(untried, timeoutMs);
    if (Array.isArray(endpoint)) throw noMember(ticket, [...complaints, ...endpoint.map(({ message }) => message)]);
    untried = untried.filter((other) => other !== endpoint);
    const outcome = await redeemAt(endpoint.text, ticket, identity, timeoutMs).catch((error: unknown) =>
      complaintOf(error, endpoint.text),
    );
    if (typeof outcome !== "string") return { redeemed: outcome, address: endpoint.text.replace("https://", "") };
    complaints.push(outcome);
  }
  throw noMember(ticket, complaints);
}

/** Returns the reply, or a complaint if the server is not a member. */
async function redeemAt(
  url: string,
  ticket: SharedTicket,
  identity: Identity,
  timeoutMs: number,
): Promise<RedeemedShared | string> {
  const fingerprint = await fetchTlsFingerprint(url, timeoutMs);
  const operator = operatorKeyFrom(crypto, sharedSecretOf(ticket.secret), { clientId: ticket.id });
  const admission = admitPeer({ crypto, operator, customerId: ticket.customerId, now: Date.now() }, identity);
  const client = openClient({ endpoints: [url], trust: pinned(fingerprint), timeoutMs });
  const redeemed = await client.redeemSharedTicket({ admission: { ...admission } });
  return isFromMember(redeemed, ticket, fingerprint) ? redeemed : `${url} is not a member of the ticket's cluster`;
}

/** True if the reply has the ticket's cluster and license root, and its records show that a member has this certificate. */
function isFromMember(redeemed: RedeemedShared, ticket: SharedTicket, fingerprint: string): boolean {
  const { cluster_id: id, license_root, invited_by } = redeemed;
  if (id !== ticket.clusterId || license_root.public_key !== ticket.licenseRoot) return false;
  const license = checkLicense(crypto, [license_root], redeemed.license);
  if (!license.ok || license.value.customer_id !== ticket.customerId) return false;
  const records = redeemed.records.flatMap((value) => {
    const verified = verifyRecord(crypto, value);
    return verified.ok ? verified.value : [];
  });
  const own = records.find(({ kind, owner }) => kind === "peer" && owner === invited_by);
  if (own === undefined || isTombstone(own) || own.body.tls_fingerprint !== fingerprint) return false;
  const source = { registry: { all: () => records }, cluster: { id, license: license.value } };
  return authorityAfter(crypto, source, {}).standingOf(invited_by) === "member";
}

/** Returns a complaint if another address may do better. Throws a refusal that every member would repeat. */
function complaintOf(error: unknown, url: string): string {
  if (error instanceof ConnectionError || error instanceof TlsMismatchError) return error.message;
  if (!(error instanceof ApiError)) throw error;
  const [code, next] = FAILURE_BY_REASON[Object(error.details).reason] ?? [];
  if (code !== undefined && next !== undefined) throw new Failure(EXIT.general, code, `${error.message}.`, { next });
  if (error.code === "NODE_LIMIT_EXCEEDED")
    throw new Failure(EXIT.general, error.code, `${error.message}.`, {
      next: "Remove a host, or install a larger license. Then run the same command again.",
    });
  if (error.code === "LICENSE_EXPIRED") throw error;
  const wrongClock = clockFailureOf(error);
  if (wrongClock !== undefined) throw wrongClock;
  return `${url}: ${error.message}`;
}

function noMember({ expiresAt }: SharedTicket, complaints: readonly string[]): Failure {
  if (expiresAt <= Date.now())
    return new Failure(EXIT.general, "TICKET_EXPIRED", `the ticket expired at ${rfc3339FromMs(expiresAt)}.`, {
      next: NEW_TICKET,
    });
  const reasons = complaints.join("; ") || "the ticket has no address";
  return new Failure(EXIT.connection, "CONNECTION", `no member of the ticket's cluster answers: ${reasons}.`, {
    next: "This host must reach a member over TCP. Run the same command again, or name another member with --via HOST:PORT.",
  });
}
