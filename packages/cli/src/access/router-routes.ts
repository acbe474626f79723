/** The routes that a LAN's router needs if the gateway stands beside it. */

import type { Client, Network } from "@arctic/client";
import { accessIn, DEVICE_RANGE, masqueradeOffer, routerDestinations } from "@arctic/controlplane";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";
import { observeAccess, observedState, unlessForbidden } from "./observe.ts";

interface RouterRoute {
  readonly cidr: string;
  readonly via: string;
}

/** Returns `undefined` if the gateway is the LAN's router. */
export async function routerRoutesOf(
  client: Client,
  { name, route_via: via }: Network,
): Promise<RouterRoute[] | undefined> {
  if (via === undefined) return undefined;
  const [observed, devices] = await Promise.all([
    observeAccess(client),
    unlessForbidden(client.listDevices({ limit: 1 })),
  ]);
  const destinations = routerDestinations(name, accessIn(observedState(observed), Date.now()));
  return destinations.map((cidr) => ({ cidr: cidr === DEVICE_RANGE ? (devices?.range ?? cidr) : cidr, via }));
}

export function routerRoutesText(routes: readonly RouterRoute[]): string {
  const head = "The LAN's router needs these routes:";
  return [head, ...routes.map(({ cidr, via }) => `  ${cidr} via ${via}`)].join("\n");
}

/** Says what the router of a new network needs, if no preview could know that the gateway stands beside it. */
export async function adviseOnRouter(client: Client, name: string): Promise<void> {
  const network = (await client.allNetworks()).find((one) => one.name === name);
  const routes = network && (await routerRoutesOf(client, network));
  if (network === undefined || routes === undefined) return;
  if (routes.length > 0) say(routerRoutesText(routes));
  if (!network.masquerade) say(oneLine(`Note: ${masqueradeOffer(network.name)}.`));
}
