import type { Client } from "@arctic/agent/client";
import { type IssuedTicket, prepareTicket } from "@arctic/agent/client/portable";
import type { KnownCluster } from "../config/config.ts";
import { EXIT, Failure } from "../host/failure.ts";

/**
 * Creates a ticket that lets one new host join. `known` is the cluster in the configuration, which the agent's reply
 * must match.
 */
export async function invite(client: Client, known: KnownCluster | undefined): Promise<IssuedTicket> {
  const prepared = prepareTicket(Date.now());
  const terms = await client.createTicket(prepared.body);
  const { cluster_id, license_root } = terms;
  const isKnown = known === undefined || known.cluster_id === cluster_id;
  if (!isKnown || (known?.license_root ?? license_root.public_key) !== license_root.public_key)
    throw new Failure(
      EXIT.authentication,
      "CLUSTER_UNEXPECTED",
      `${client.currentEndpoint()} reports a different cluster or license root from the configuration; no ticket was made.`,
      { next: "That host may be compromised. If you changed the license root yourself, delete license_root there." },
    );
  return prepared.issue(terms);
}

/** Instructions for using the ticket. */
export function joinInstructions({ ticket }: IssuedTicket): string {
  return `To add a host, run there:  arctic join ${ticket}  (one host, valid for 1 hour)`;
}
