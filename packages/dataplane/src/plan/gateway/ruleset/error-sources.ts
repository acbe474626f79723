/**
 * Gives ICMP errors a source that their receiver routes through this gateway. The receiver's reverse path filter
 * (RFC 3704) or a device's WireGuard drops any other error, and path MTU discovery then fails.
 *
 * A plain router answers from its address towards the receiver. The inner namespace has no such address, and a remote
 * gateway may answer from any of its own. Their errors get the address to which the failed packet was sent. That packet
 * came through this gateway, so its sender and each router on the way have a route for the address.
 *
 * "Time exceeded" keeps its source, because the destination's address would end a traceroute early.
 */

import { formatAddress, type IpAddress } from "../../../base/addresses/cidr.ts";
import { LABEL } from "../../desired/mark.ts";
import { INNER_ADDRESS } from "../../desired/veth.ts";
import { addressIn, type Chain, FAMILIES, FAMILY, ICMPV6 } from "../../nftables/nft-objects.ts";
import type { Captures } from "../routing/captures.ts";
import { DEVICE_NAME, OUR_LINKS } from "./expressions.ts";
import { step } from "./stages.ts";

export interface ErrorSourceInput {
  readonly captures: Captures;
  /** Present if the host has devices. `ownAddress` is an IPv4 address of the host in its networks. */
  readonly devices: { readonly ownAddress: IpAddress | undefined } | undefined;
  /** The group from which reconcile/error-resender.ts gets the errors that no rule has corrected. */
  readonly logGroup: number | undefined;
}

/** Bounds the CPU time of the data plane's process. It equals the kernel's default `icmp_msgs_per_sec`. */
const MOST_LOGGED = "1000/second burst 50 packets";

const IS_UNDELIVERABLE = {
  4: "icmp type { destination-unreachable, parameter-problem }",
  6: "icmpv6 type { destination-unreachable, packet-too-big, parameter-problem }",
} as const;

/** An error travels against the packet that it quotes. nft 1.1 refuses to copy an address from the quoted header itself. */
const QUOTED_DIRECTION = { reply: "original", original: "reply" } as const;

/** Builds the chains. They run after NAT, so the quoted packet has the addresses that its sender used. Pure. */
export function errorSourceChains({ captures, devices, logGroup }: ErrorSourceInput): Chain[] {
  const remote = captures.routes.map(({ destination }) => destination);
  return [
    step(
      "error_sources",
      [
        ...FAMILIES.map((family) => `${IS_UNDELIVERABLE[family]} goto undeliverable`),
        ...(devices?.ownAddress === undefined ? [] : [ownHopRule(devices.ownAddress)]),
      ],
      `meta l4proto { icmp, ${ICMPV6} } oifname != ${OUR_LINKS}`,
    ),
    {
      name: "undeliverable",
      rules: [
        // The inner namespace's errors also concern flows that the host does not track.
        ...FAMILIES.map(
          (family) => `iifname ${OUR_LINKS} ${FAMILY[family].ip} saddr ${INNER_ADDRESS[family]} goto from_destination`,
        ),
        // Any other error must quote a known flow. Otherwise its sender could choose its source.
        "ct state != related return",
        // A split tunnel may route nothing but the destination, not even this host's own addresses.
        ...(devices === undefined
          ? []
          : ["iif 0", `iifname ${OUR_LINKS}`].map((from) => `oifname ${DEVICE_NAME} ${from} goto from_destination`)),
        // An error from an address at another site still names the router that sent it.
        ...addressIn("saddr", remote).map((match) => `${match} return`),
        `iifname ${OUR_LINKS} goto from_destination`,
      ],
    },
    {
      name: "from_destination",
      rules: [
        ...FAMILIES.flatMap((family) => {
          const { ip } = FAMILY[family];
          return Object.entries(QUOTED_DIRECTION).map(
            ([own, quoted]) => `ct direction ${own} ${ip} saddr set ct ${quoted} ${ip} daddr return`,
          );
        }),
        // A logged error also passes, so that machines without a filter get errors while the data plane is stopped.
        ...(logGroup === undefined ? [] : [logged(logGroup)]),
      ],
    },
  ];
}

/**
 * A machine in a masqueraded LAN may reply to the gateway and also send to the client's real address, between the same
 * ports. Beyond the veth these packets look alike, so "too big" concerns both, but NAT makes it quote the reply. The
 * resender therefore gets a copy from before NAT. Servers on the internet get none, because it names the client.
 */
export function masqueradedTooBigStep(logGroup: number): Chain {
  const isTooBig = { 4: "icmp type destination-unreachable icmp code 4", 6: "icmpv6 type packet-too-big" };
  return step(
    "masqueraded_too_big",
    FAMILIES.map(
      (family) =>
        `iifname ${OUR_LINKS} ${isTooBig[family]} ct label ${LABEL.masqueraded} ${FAMILY[family].ip} daddr @own${family} ${logged(logGroup)}`,
    ),
  );
}

const logged = (group: number): string => `limit rate ${MOST_LOGGED} log group ${group} queue-threshold 1`;

/** Lets a device's traceroute show this host. The interface for devices has no address from which the kernel could answer. */
function ownHopRule(address: IpAddress): string {
  const isOwnHop = `oifname ${DEVICE_NAME} iif 0 ct state related icmp type time-exceeded`;
  return `${isOwnHop} ip saddr != @own4 ip saddr set ${formatAddress(address)}`;
}
