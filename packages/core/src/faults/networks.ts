/** The reasons why a gateway cannot serve one of its own networks. */

import { advice, arctic, onItsHost, onRouter } from "./remedy.ts";
import type { Facts, FaultTable } from "./table.ts";

const unrouted =
  (state: string) =>
  ({ destination }: Facts<"destination">) =>
    `this host ${state} to ${destination}, and the default route would send the traffic out unencrypted: correct the network's addresses, give the host an address there, or run ip route add ${destination} via GATEWAY`;

export const NETWORK_FAULTS = {
  no_route: {
    lost: unrouted("has lost its route"),
    absent: unrouted("has no route"),
    /** The host has no address in any of its networks. `lan` is the subnet of its router, and `network` the mapped address. */
    unanswered: ({ destination, network, lan, router }: Facts<"destination" | "network" | "lan" | "router">) =>
      advice(
        `this host is in ${lan}, and nothing in ${destination} answers through its router ${router}, which would send the traffic out unencrypted`,
        arctic("If the addresses are mistyped", "networks", "update", network, "--cidr", lan),
        onItsHost(
          "If they do lie behind the router, add this route and save it in the network configuration",
          "ip",
          "route",
          "add",
          destination,
          "via",
          router,
        ),
      ),
  },
  network_unanswered: ({ destination, lan, router }: Facts<"destination" | "lan" | "router">) =>
    advice(
      `this host is in ${lan}, and nothing in its network ${destination} has answered through its router ${router} yet. If the addresses are wrong, that router sends the traffic out unencrypted: correct them with arctic networks update`,
      onItsHost(
        "If they are right, add this route and save it in the network configuration",
        "ip",
        "route",
        "add",
        destination,
        "via",
        router,
      ),
    ),
  /** `via` is the gateway's address. The lists have spaces between their items. */
  router_route_missing: {
    sites: ({ router, destinations, via, unmasqueraded }: Facts<"router" | "destinations" | "via" | "unmasqueraded">) =>
      advice(
        `the router ${router} does not send ${destinations.replaceAll(" ", ", ")} to this gateway, so connections between its LAN and those addresses fail. It needs a route for each, and its firewall must let packets pass from the LAN to the LAN`,
        ...destinations.split(" ").map((destination) => onRouter(router, destination, via)),
        ...(unmasqueraded.match(/\S+/g) ?? []).map((network) =>
          arctic(
            "If its firewall drops replies whose requests it has not seen",
            "networks",
            "update",
            network,
            "--masquerade",
          ),
        ),
      ),
    internet: ({ router, lan, via }: Facts<"router" | "lan" | "via">) =>
      advice(
        `a rule sends ${lan} to the internet through another site, but none of its machines has sent such traffic to this gateway instead of the router ${router}. Let the LAN's DHCP server name ${via} as the default router`,
        {
          purpose: "If DHCP cannot do that",
          host: `each machine in ${lan}`,
          argv: ["ip", "route", "replace", "default", "via", via],
        },
      ),
  },
  no_namespace: () =>
    "the data plane has no network namespace of its own, so it cannot map addresses: give it CAP_SYS_ADMIN, or remove --as from the network",
  link_down: {
    no_carrier: ({ link }: Facts<"link">) =>
      `${link}, the interface to its network, has no carrier: check its cable or switch`,
    disabled: ({ link }: Facts<"link">) =>
      advice(
        `${link}, the interface to its network, is down`,
        onItsHost("To bring it up", "ip", "link", "set", link, "up"),
      ),
  },
  twin_reaches_more: () =>
    "this gateway cannot reach hosts on the LAN that another gateway can reach: check its switch port",
  lan_not_probed: ({ error }: Facts<"error">) =>
    `this gateway cannot probe its LAN, so it may not fail over to the other gateway: ${error}`,
} satisfies FaultTable;
