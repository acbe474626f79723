/** Says what must be true so that a machine's packets for a remote address reach this gateway. Pure. */

import { type Advice, advice, onRouter } from "@arctic/core/faults";
import {
  type Cidr,
  formatAddress,
  formatCidr,
  type IpAddress,
  isInCidr,
  parseCidr,
} from "../../base/addresses/cidr.ts";
import { routerOf } from "../../kernel/router/questions.ts";
import type { NetworkPlan } from "../../plan/contract/plan.ts";
import type { HostInfo } from "../../plan/desired/host-info.ts";
import { addressesOn, connectedNetworksOf } from "../../plan/desired/host-links.ts";

export interface SiteContext extends Pick<HostInfo, "links" | "routes"> {
  readonly plan: Pick<NetworkPlan, "access">;
  /** The destinations that the router was seen not to pass to this host. */
  readonly missingRoutes: readonly Cidr[];
}

export interface WayToGateway extends Advice {
  /** Whether the machine's packets go to a router other than this host. */
  readonly isBesideRouter: boolean;
  readonly isMissingAtRouter: boolean;
  /** Whether the machine is in none of this host's subnets, so that a router's firewall sees all its packets. */
  readonly isBehindRouter: boolean;
}

export function wayToGateway(machine: IpAddress, remote: IpAddress, context: SiteContext): WayToGateway {
  const has = (address: IpAddress) => (text: string) => [parseCidr(text)].some((one) => one && isInCidr(one, address));
  const routes = context.plan.access?.networks.find(({ cidr }) => has(machine)(cidr))?.router_routes;
  const router = machine.family === 4 && routes !== undefined ? routerOf(context) : undefined;
  const connected = connectedNetworksOf(context.links).find(({ network }) => isInCidr(network, machine));
  const own = connected ? addressesOn(connected.link).find((one) => isInCidr(connected.network, one)) : router?.via;
  const via = own === undefined ? "this gateway" : formatAddress(own);
  const destination = routes?.find(has(remote));
  const [from, to] = [machine, remote].map(formatAddress);
  const said =
    router === undefined || destination === undefined
      ? advice(`${from} must send its packets for ${to} via ${via}, by a route of its own or of its default router`)
      : advice(
          `the router ${router.address}, or ${from} itself, must route ${destination} via ${via}, and that router's firewall must let those packets pass`,
          onRouter(router.address, destination, via),
        );
  const isMissingAtRouter = context.missingRoutes.some((one) => formatCidr(one) === destination);
  return { ...said, isBesideRouter: routes !== undefined, isMissingAtRouter, isBehindRouter: connected === undefined };
}
