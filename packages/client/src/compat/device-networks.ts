/** Serves 0.3 peers, which do not know devices: a device's networks are also written as ordinary network records. */
import { type Device, lanNameOf, networksOfDevice, type Subject } from "@arctic/core/access";
import { valueOfNetwork } from "../schema/access.ts";

/**
 * Returns the statements that describe a device as networks. Without a value, they delete those networks.
 * @param hadNetwork whether a network was behind the device before this change
 */
export function deviceNetworkStatements(name: string, value: Omit<Device, "name"> | undefined, hadNetwork: boolean) {
  const networks = value === undefined ? [] : networksOfDevice({ ...value, name, more_networks: undefined });
  const names = new Set([name, ...networks.map((one) => one.name), ...(hadNetwork ? [lanNameOf(name)] : [])]);
  return [...names].map((one) => {
    const subject: Subject = `network:${one}`;
    const network = networks.find((own) => own.name === one);
    const input = network && { cidr: network.cidr, peer_ids: [...network.peer_ids], groups: [...network.groups] };
    return { subject, value: input && valueOfNetwork(input), notes: { for_device: true } };
  });
}
