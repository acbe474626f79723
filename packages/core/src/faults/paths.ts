/** Faults of the paths between hosts, and of the uplinks that those paths use. */

import { objectMissing } from "./host.ts";
import { advice, arctic } from "./remedy.ts";
import type { Facts, FaultTable } from "./table.ts";

const LOOP_ADVICE =
  "Narrow the services' routes to the networks that each site has, or give a site's router an unreachable route for the rest";

export const PATH_FAULTS = {
  no_link: {
    no_answer: ({ peer_name }: Facts<"peer_name">) => `no link to ${peer_name}: no answer yet`,
    dial_failed: ({ peer_name, error }: Facts<"peer_name" | "error">) => `no link to ${peer_name}: ${error}`,
    relay_needed: ({ peer_name, relay }: Facts<"peer_name" | "relay">) =>
      advice(
        `no direct path to ${peer_name}, although other members reach it: open the ports between the two hosts`,
        arctic("If both are behind NAT, they need a relay", "peers", "update", relay, "--relay"),
      ),
  },
  no_tunnel: {
    object_missing: objectMissing,
    probes_unanswered: ({ peer_name }: Facts<"peer_name">) =>
      `probes through the tunnel to ${peer_name} get no answer: is its data plane running?`,
    /** `since` is the time of the last handshake, or empty if there was none. */
    no_handshake: ({ peer_name, endpoint, since }: Facts<"peer_name" | "endpoint" | "since">) =>
      `no tunnel handshake with ${peer_name} at ${endpoint} ${since ? `since ${since}` : "yet"}; UDP must pass between the two hosts on that port`,
  },
  peer_behind_vpn: ({ peer_name, address, link }: Facts<"peer_name" | "address" | "link">) =>
    `the route to ${peer_name} (${address}) leads through ${link}, another program's tunnel, and fails if that tunnel fails; bypass it with a route: ip route add ${address} via GATEWAY`,
  routing_loop: {
    packets: ({ destinations }: Facts<"destinations">) =>
      `routing loop: packets of this site to ${destinations} went to another site and came back. ${LOOP_ADVICE}`,
    connection: ({ service, at, destination, peer_name }: Facts<"service" | "at" | "destination" | "peer_name">) =>
      `service ${service}: routing loop: at ${at}, a connection to ${destination} went to ${peer_name} and came back. ${LOOP_ADVICE}`,
  },
  replies_lost: ({ machine, router, network }: Facts<"machine" | "router" | "network">) =>
    advice(
      `no reply from ${network} has returned, although ${machine} is up and received requests from other sites. Unless its own firewall drops them, its replies get lost at the router ${router}`,
      arctic("To bypass the router", "networks", "update", network, "--masquerade"),
    ),
  uplink_unusable: {
    absent: () => "this host has no such interface; it is used when it appears",
    disabled: ({ link }: Facts<"link">) => `the interface is administratively down: ip link set ${link} up`,
    no_carrier: () => "the interface has no carrier: check its cable or its modem",
    no_address: () => "the interface has no address: give it one, or check its DHCP client",
    no_route: () => "no route uses the interface: give it a default route",
    address_shared: ({ other_link, address }: Facts<"other_link" | "address">) =>
      `${other_link} has the address ${address}, too, so replies could not be told apart: give one of the modems a different subnet`,
    no_udp: () => "peers answer over TCP on this uplink, but not over UDP: allow UDP to their tunnel ports",
    no_peer_answers: () => "no peer answers on any uplink, so the state of this one is unknown",
    no_answer: () => "peers answer on another uplink, but not on this one: check its connection and its default route",
  },
} satisfies FaultTable;
