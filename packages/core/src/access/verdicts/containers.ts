/** Finds the gateway whose container or guest has an address. The data plane's guests.ts serves the same subnets. Pure. */

import { isContainerBridge } from "../../base/container-bridges.ts";
import { type IpAddress, isInCidr, networkOf } from "../../encoding/cidr.ts";
import type { PeerId } from "../../identity/id.ts";
import { overlaps } from "../match.ts";
import { atItsSite } from "../matches-at-gateway.ts";
import type { Topology } from "./topology.ts";

/**
 * Returns the gateways that count a client with this address as one of their programs. Many hosts have the same
 * container subnet, so the answering host hides the others. Several results mean that the address is ambiguous.
 */
export function gatewaysOfContainer(address: IpAddress, { access, gateways, self }: Topology): PeerId[] {
  if (address.family !== 4 || access.lanAt(address) !== undefined) return [];
  const lans = access.networks.filter(({ isInternet }) => !isInternet);
  const owners = [...new Set(lans.flatMap(({ peer_ids }) => peer_ids))].filter((peer) =>
    gateways(peer)
      .links.filter(({ name = "" }) => isContainerBridge(name))
      .flatMap(({ addresses }) => addresses.flatMap((text) => networkOf(text) ?? []))
      .filter((subnet) => isInCidr(subnet, address))
      .some((subnet) =>
        lans.every(
          (lan) => !overlaps(subnet, lan.peer_ids.includes(peer) ? atItsSite(lan.addresses, lan) : lan.addresses),
        ),
      ),
  );
  return owners.includes(self) ? [self] : owners;
}
