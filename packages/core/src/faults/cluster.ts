/** Faults that show in the gossiped state of a cluster: of its members, its license and its services. */

import { advice, arctic } from "./remedy.ts";
import type { Facts, FaultTable } from "./table.ts";

export const CLUSTER_FAULTS = {
  /** `dialled` is this host's address or name if the other sites can dial no other member, and otherwise empty. */
  site_cut_off: ({ dialled }: Facts<"dialled">) =>
    dialled === ""
      ? "no other site answers, so check this site's uplink first"
      : `no other site has dialled in. They dial ${dialled}: check this host's uplink and ports, and that this address still leads here. If it has changed, correct the DNS name, or else run arctic peers dial NEW-ADDRESS as root at each site`,
  /** `seen` is empty if the peer was never seen, and `affects` is empty if nothing depends on the peer. */
  peer_down: ({ name, seen, affects }: Facts<"name" | "seen" | "affects">) =>
    advice(
      `${name} is down${seen && `, last seen ${seen}`}${affects && `. It affects ${affects}`}`,
      arctic("If it is lost", "peers", "replace", name),
    ),
  peer_never_seen: ({ id }: Facts<"id">) =>
    advice(
      `a host has begun to join as ${id}, but no member has ever reached it: repeat its arctic join`,
      arctic("If it will not come", "peers", "delete", id),
    ),
  agent_down: ({ name }: Facts<"name">) =>
    advice(`${name} carries traffic, but its agent is down`, {
      purpose: "To start it",
      host: name,
      argv: ["systemctl", "start", "arctic-agent"],
    }),
  peer_silent: ({ error }: Facts<"error">) => `it did not answer (${error}): see systemctl status arctic-agent there`,
  peer_not_asked: () =>
    "it was not queried: this host has no operator's secret. Run this command where arctic init ran",

  license_expires: ({ at }: Facts<"at">) => `the license expires at ${at}: renew it`,
  license_in_grace: ({ at }: Facts<"at">) => `the license expired at ${at}: renew it before its grace period ends`,
  license_read_only: ({ at }: Facts<"at">) =>
    `the license expired at ${at}: nothing can be changed until it is renewed`,
  license_suspended: ({ at }: Facts<"at">) => `the license expired at ${at}: services are stopped until it is renewed`,
  license_exceeded: ({ count, most }: Facts<"count" | "most">) =>
    `the cluster has ${count} members, and the license allows ${most}`,
  licenses_differ: ({ count }: Facts<"count">) => `linked peers use ${count} other licenses of this customer`,

  versions_differ: ({ versions }: Facts<"versions">) =>
    `the peers run different versions (${versions}): upgrade the older ones`,
  peers_outdated: ({ peers }: Facts<"peers">) =>
    `Arctic on ${peers} is too old to enforce the rules, so no traffic enters or leaves there: upgrade to 0.9 first`,
  approvals_off: () =>
    advice(
      "root on any member can create a service into every site",
      arctic(
        "To list and approve the services that exist, and to require approvals from then on",
        "services",
        "approve",
        "--all",
      ),
    ),
  same_name: ({ count, what, shared }: Facts<"count" | "what" | "shared">) =>
    `${count} ${what} are named ${shared}, so commands need their ids`,
  edit_conflict: ({ title, kept, discarded, subject }: Facts<"title" | "kept" | "discarded" | "subject">) =>
    advice(
      `${title} had concurrent changes. Kept: ${kept}. Discarded: ${discarded}`,
      arctic("Make the change again, or accept this", "conflicts", "dismiss", subject),
    ),

  service_unapproved: ({ name, id }: Facts<"name" | "id">) =>
    advice(`the service ${name} waits for an operator's approval`, arctic("To approve it", "services", "approve", id)),
  service_shadowed: ({ name, route, other }: Facts<"name" | "route" | "other">) =>
    `the service ${name} gets no traffic for ${route}, because ${other} has the same route to the same peer: delete one`,
  /**
   * `detail` is the service's `reason`, and may be empty. It is text, because it joins any number of faults from both
   * ends of the service.
   */
  service_inactive: ({ detail }: Facts<"detail">) => detail,
  service_degraded: ({ detail }: Facts<"detail">) => detail,
} satisfies FaultTable;
