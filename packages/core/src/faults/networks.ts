/** The reasons why a gateway cannot serve one of its own networks. */

import type { Facts, FaultTable } from "./table.ts";

const unrouted =
  (state: string) =>
  ({ destination }: Facts<"destination">) =>
    `this host ${state} to ${destination}, and the default route would send the traffic out unencrypted: correct the network's addresses, give the host an address there, or run ip route add ${destination} via GATEWAY`;

export const NETWORK_FAULTS = {
  no_route: {
    lost: unrouted("has lost its route"),
    absent: unrouted("has no route"),
  },
  no_namespace: () =>
    "the data plane has no network namespace of its own, so it cannot map addresses: give it CAP_SYS_ADMIN, or remove --as from the network",
  link_down: {
    no_carrier: ({ link }: Facts<"link">) =>
      `${link}, the interface to its network, has no carrier: check its cable or switch`,
    disabled: ({ link }: Facts<"link">) => `${link}, the interface to its network, is down: ip link set ${link} up`,
  },
  twin_reaches_more: () =>
    "this gateway cannot reach hosts on the LAN that another gateway can reach: check its switch port",
  lan_not_probed: ({ error }: Facts<"error">) =>
    `this gateway cannot probe its LAN, so it may not fail over to the other gateway: ${error}`,
} satisfies FaultTable;
