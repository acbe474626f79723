/** The host events of the matrix: what happens to which interface of which gateway. Pure. */
import type { Gateway } from "@arctic/testkit/sites/sites.ts";

/**
 * - `uplink`: the gateway's only uplink.
 * - `one-of-two`: the preferred uplink of a gateway whose setting `uplinks` names two.
 * - `lan`: the interface that leads to all networks of the site.
 */
const INTERFACES = ["uplink", "one-of-two", "lan"] as const;

/**
 * Each change takes something away for some seconds, and then restores the interface as its network manager would.
 *
 * - `down-up`: the interface goes down and comes up.
 * - `address-returns`: its addresses are removed and added.
 * - `route-returns`: its static routes are removed and added. An uplink has the default route.
 * - `new-address`: its addresses are removed, and it gets other addresses in the same subnets.
 * - `recreated`: the interface is deleted and created anew.
 */
const CHANGES = ["down-up", "address-returns", "route-returns", "new-address", "recreated"] as const;

export type InterfaceRole = (typeof INTERFACES)[number];
export type Change = (typeof CHANGES)[number];

export interface HostEvent {
  readonly name: `host/${Gateway}/${InterfaceRole}/${Change}`;
  readonly gateway: Gateway;
  readonly role: InterfaceRole;
  readonly change: Change;
}

export const HOST_EVENTS: readonly HostEvent[] = INTERFACES.flatMap((role) =>
  CHANGES.flatMap((change) =>
    (["entry", "exit"] as const).map(
      (gateway): HostEvent => ({ name: `host/${gateway}/${role}/${change}`, gateway, role, change }),
    ),
  ),
);

/** Groups the events that run one after the other in the same sites. */
export function seriesOf(events: readonly HostEvent[]): HostEvent[][] {
  return [...Map.groupBy(events, ({ role }) => role).values()];
}
