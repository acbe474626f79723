import type { Client, Redeemed } from "@arctic/client";
import { type IssuedTicket, prepareTicket } from "@arctic/client/portable";
import { isPublicAddress, publicStandIn } from "@arctic/controlplane";
import type { KnownCluster } from "../config/config.ts";
import { EXIT, Failure } from "../host/failure.ts";
import { type GlobalFlags, outputFormat } from "../oclif/base-command.ts";
import type { SessionFlags } from "../session/session.ts";
import { instructionText, say } from "../view/output.ts";
import { sharedTicketFrom, ticketFrom } from "./ticket.ts";

/** Returns the client with which to create a ticket, whose holder must dial the issuer. Flags can choose the issuer. */
export async function ticketIssuer(client: Client, { url, peer }: SessionFlags): Promise<Client> {
  // A credential may invite without the right to list the peers.
  const peers = (url ?? peer) === undefined ? await client.allPeers().catch(() => []) : [];
  const issuer = publicStandIn(peers);
  return issuer === undefined ? client : client.viaPeer(issuer.id);
}

/**
 * Creates a ticket that lets one new host join. `known` is the cluster in the configuration, which the agent's reply
 * must match.
 */
export async function invite(client: Client, known: KnownCluster | undefined): Promise<IssuedTicket> {
  const prepared = prepareTicket(Date.now());
  const terms = await client.createTicket(prepared.body);
  requireKnown(client, known, terms);
  return prepared.issue(terms);
}

/** Like {@link invite}, for a ticket that admits several hosts. */
export async function inviteSeveral(
  client: Client,
  known: KnownCluster | undefined,
  wanted: SharedTerms,
): Promise<IssuedSharedTicket> {
  const made = await client.createSharedTicket(wanted);
  requireKnown(client, known, made);
  return { ticket: made.ticket, id: made.id, ...wanted };
}

interface SharedTerms {
  readonly uses: number;
  readonly expires_at: string;
}

interface IssuedSharedTicket extends SharedTerms {
  readonly ticket: string;
  readonly id: string;
}

function requireKnown(
  client: Client,
  known: KnownCluster | undefined,
  { cluster_id, license_root }: Pick<Redeemed, "cluster_id" | "license_root">,
): void {
  const isKnown = known === undefined || known.cluster_id === cluster_id;
  if (!isKnown || (known?.license_root ?? license_root.public_key) !== license_root.public_key)
    throw new Failure(
      EXIT.authentication,
      "CLUSTER_UNEXPECTED",
      `${client.currentEndpoint()} reports a different cluster or license root from the configuration; no ticket was made.`,
      { next: "That host may be compromised. If you changed the license root yourself, delete license_root there." },
    );
}

/** Instructions for using the ticket. */
export function joinInstructions({ ticket }: IssuedTicket, peerName?: string): string {
  const naming = peerName === undefined ? [] : ["--name", peerName];
  return instructionText(
    "To add a host, run there",
    ["arctic", "join", ticket, ...naming],
    "one host, valid for 1 hour",
  );
}

/** Returns the cause and the remedy if a ticket has only private addresses. */
export function privateTicketText(addresses: readonly string[]): string | undefined {
  if (addresses.some(isPublicAddress)) return undefined;
  const port = addresses[0]?.split(":").at(-1) ?? "8080";
  return (
    `The ticket has only private addresses (${addresses.join(", ")}), which a host elsewhere on the internet cannot reach. ` +
    `For such a host, run on the inviting host: arctic peers update NAME --address PUBLIC:${port}, and then arctic peers invite`
  );
}

/** Says nothing to a program that asked for JSON or YAML, because it may read both outputs as one. */
export function noteIfPrivate(ticket: string, flags: GlobalFlags): void {
  if (outputFormat(flags) !== "table") return;
  const text = privateTicketText((sharedTicketFrom(ticket) ?? ticketFrom(ticket)).addresses);
  if (text !== undefined) say(text);
}
