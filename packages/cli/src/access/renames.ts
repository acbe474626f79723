/** Finds the networks and devices that a compose file renames. Pure. */
import type { Device, Network, Rule } from "@arctic/client";
import { lanNameOf, withNames } from "@arctic/core/access";

interface Listed {
  readonly networks?: readonly Pick<Network, "name" | "cidr" | "as" | "groups">[] | undefined;
  readonly devices?: readonly Pick<Device, "name" | "public_key" | "groups">[] | undefined;
}

interface Present {
  readonly networks: readonly Network[];
  readonly devices?: readonly Device[] | undefined;
  readonly rules: readonly Rule[];
  readonly takesRenames?: boolean;
}

/** The present items, under the names that the file gives them. */
interface Renamed {
  readonly networks: readonly Network[];
  readonly devices: readonly Device[];
  /** Rules follow a renamed network, but not a renamed device. */
  readonly rules: readonly Rule[];
  /** The former names, by type and new name, such as `device anna`. */
  readonly formerNames: ReadonlyMap<string, string>;
  /** The new names of devices and of their LANs, by former name. */
  readonly deviceNames: ReadonlyMap<string, string>;
}

/** A new item in the file renames an item that `--prune` would delete, if it has the same addresses or the same key. */
export function withRenames(listed: Listed, present: Present, isPruning: boolean): Renamed {
  const { networks, devices = [], rules } = present;
  const { networks: listedNetworks = [], devices: listedDevices = [] } = listed;
  // A renamed network keeps its first name reserved, so it has to go if a group or a device needs that name.
  const needed = new Set([
    ...listedDevices.flatMap(({ name }) => [name, lanNameOf(name)]),
    ...[...listedNetworks, ...listedDevices].flatMap(({ groups }) => groups),
  ]);
  const mayRename = ({ name, first_name = name }: Network) => present.takesRenames === true && !needed.has(first_name);
  const ofNetworks = newNames(
    networks,
    listedNetworks,
    ({ cidr, as }) => `${cidr} ${as}`,
    (one) => isPruning && mayRename(one),
  );
  const ofDevices = newNames(
    devices,
    listedDevices,
    ({ public_key }) => public_key,
    () => isPruning,
  );
  const former = (type: string, names: ReadonlyMap<string, string>) =>
    [...names].map(([from, to]): [string, string] => [`${type} ${to}`, from]);
  const lans = [...ofDevices].map(([from, to]): [string, string] => [lanNameOf(from), lanNameOf(to)]);
  return {
    networks: networks.map((network) => ({ ...network, name: ofNetworks.get(network.name) ?? network.name })),
    devices: devices.map((device) => ({ ...device, name: ofDevices.get(device.name) ?? device.name })),
    rules: rules.map((rule) => withNames(rule, ofNetworks)),
    formerNames: new Map([...former("network", ofNetworks), ...former("device", ofDevices)]),
    deviceNames: new Map([...ofDevices, ...lans]),
  };
}

function newNames<T extends { readonly name: string }, Item extends T>(
  present: readonly Item[],
  listed: readonly T[],
  identityOf: (item: T) => string,
  mayRename: (item: Item) => boolean,
): Map<string, string> {
  const presentNames = new Set(present.map(({ name }) => name));
  const listedNames = new Set(listed.map(({ name }) => name));
  const added = listed.filter(({ name }) => !presentNames.has(name));
  const addedByIdentity = new Map(added.map((item) => [identityOf(item), item.name]));
  const names = new Map<string, string>();
  for (const item of present.filter((one) => !listedNames.has(one.name) && mayRename(one))) {
    const name = addedByIdentity.get(identityOf(item));
    addedByIdentity.delete(identityOf(item));
    if (name !== undefined) names.set(item.name, name);
  }
  return names;
}
