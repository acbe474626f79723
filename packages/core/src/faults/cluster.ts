/** Faults that show in the gossiped state of a cluster: of its members, its license and its services. */

import type { Facts, FaultTable } from "./table.ts";

export const CLUSTER_FAULTS = {
  site_cut_off: () => "no other site answers, so check this site's uplink first",
  /** `seen` is empty if the peer was never seen, and `affects` is empty if nothing depends on the peer. */
  peer_down: ({ name, seen, affects }: Facts<"name" | "seen" | "affects">) =>
    `${name} is down${seen && `, last seen ${seen}`}${affects && `. It affects ${affects}`}. If it is lost: arctic peers replace ${name}`,
  agent_down: ({ name }: Facts<"name">) => `${name} carries traffic, but its agent is down: start arctic-agent there`,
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
    `Arctic on ${peers} is too old to enforce expiries and removals, so no traffic enters or leaves there: upgrade to 0.8 first`,
  approvals_off: () =>
    "root on any member can create a service into every site. To list and approve the services that exist, and to require approvals from then on: arctic services approve --all",
  same_name: ({ count, what, shared }: Facts<"count" | "what" | "shared">) =>
    `${count} ${what} are named ${shared}, so commands need their ids`,
  edit_conflict: ({ title, kept, discarded, subject }: Facts<"title" | "kept" | "discarded" | "subject">) =>
    `${title} had concurrent changes. Kept: ${kept}. Discarded: ${discarded}. Make the change again, or run arctic conflicts dismiss ${subject}`,

  service_unapproved: ({ name, id }: Facts<"name" | "id">) =>
    `the service ${name} waits for an operator's approval: arctic services approve ${id}`,
  service_shadowed: ({ name, route, other }: Facts<"name" | "route" | "other">) =>
    `the service ${name} gets no traffic for ${route}, because ${other} has the same route to the same peer: delete one`,
  /**
   * `detail` is the service's `reason`, and may be empty. It is text, because it joins any number of faults from both
   * ends of the service.
   */
  service_inactive: ({ detail }: Facts<"detail">) => detail,
  service_degraded: ({ detail }: Facts<"detail">) => detail,
} satisfies FaultTable;
