/** Chooses the address that a gateway assigns to itself, and the name of its network. */

import type { Client, Network, PeerId } from "@arctic/client";
import { freeAddress } from "@arctic/core/access";
import { parseCidr } from "@arctic/core/cidr";
import { selectorsOf } from "@arctic/core/internal";
import { EXIT, Failure } from "../host/failure.ts";

export function hostNetworkName(gateway: string): string {
  return `${gateway.slice(0, 55)}-host`;
}

/**
 * Returns the CIDR of the gateway's own address, or else of the lowest unused address in the device range. Throws a
 * Failure if there is none.
 */
export async function ownAddressFor(
  client: Client,
  [peer]: readonly PeerId[],
  networks: readonly Network[],
): Promise<string> {
  const present = networks.find(({ own_address, peer_ids }) => own_address && peer_ids[0] === peer);
  if (present !== undefined) return present.cidr;
  const [{ range: text = "" }, devices, rules] = await Promise.all([
    client.listDevices({ limit: 1 }),
    client.allDevices(),
    client.allRules(),
  ]);
  const named = [...networks.map(({ cidr }) => cidr), ...rules.flatMap(selectorsOf)];
  const taken = new Set([...devices.map(({ address }) => address), ...named.map((one) => one.replace(/\/32$/, ""))]);
  const range = parseCidr(text);
  const address = range && freeAddress(range, taken, { rank: 0, of: 1 }, 0);
  if (address !== undefined) return `${address}/32`;
  throw new Failure(EXIT.general, "CONFLICT", "the device range has no free address.", {
    next: "Give the address as an argument, such as 10.99.0.1.",
  });
}
