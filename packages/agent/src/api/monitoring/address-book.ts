/**
 * Translates between the addresses that this gateway's data plane sees and the machines of the cluster. The data plane sees its own
 * site's machines under their real addresses, and all others under the addresses that rules use. The two differ in a mapped network.
 */
import type { Machine } from "@arctic/client/schema";
import { blockedDevicesOf } from "@arctic/controlplane";
import { type Millis, type PeerId, versionAt } from "@arctic/core";
import { type Access, contains, deviceVersionsIn, type Site } from "@arctic/core/access";
import {
  type Cidr,
  formatAddress,
  formatCidr,
  type IpAddress,
  isInCidr,
  parseAnyAddress,
  parseCidr,
} from "@arctic/core/cidr";
import type { LocalPeer } from "../../peer/local-peer.ts";

/** A device had this address from the time `since` on. */
export interface DeviceAddress {
  readonly name: string;
  readonly address: string;
  readonly since: Millis;
  /** The name of the person who has enrolled the device. */
  readonly person?: string;
  /** A device keeps its key when it is renamed. */
  readonly public_key?: string;
  readonly groups?: readonly string[];
}

/** A network, a group or a server had these addresses until this time. `name` is its present name. */
export interface FormerRange {
  readonly name: string;
  readonly cidr: Cidr;
  readonly until: Millis;
  /** Present for a network: its addresses at its own site, and its gateways. */
  readonly lan?: { readonly real: Cidr; readonly peer_ids: readonly string[] };
}

/** The machines that an address, a CIDR or a name stands for. */
export interface MachineSelection {
  /** The addresses to search for at this gateway. They may also cover other machines. */
  readonly addresses: readonly Cidr[];
  /** @param at the start of the machine's flow */
  includes(machine: Machine, at: Millis): boolean;
}

/** A device's record is dated by the operator's clock, which may be ahead of this host's clock. */
const CLOCK_TOLERANCE_MS = 120_000;

export class AddressBook {
  readonly #access: Access;
  readonly #self: PeerId;
  /** This gateway's mapped networks, each with its real addresses. */
  readonly #mapped: readonly { readonly real: Cidr; readonly shared: Cidr }[];
  /** The oldest first. */
  readonly #deviceAddresses: readonly DeviceAddress[];
  readonly #formerRanges: readonly FormerRange[];
  /** If servers share an address, the first server names it. */
  readonly #serverByAddress: ReadonlyMap<string, string>;

  constructor(
    access: Access,
    self: PeerId,
    deviceAddresses: readonly DeviceAddress[],
    formerRanges: readonly FormerRange[] = [],
  ) {
    this.#access = access;
    this.#self = self;
    this.#formerRanges = formerRanges.toSorted((a, b) => a.until - b.until);
    this.#mapped = access.networks.flatMap((site) => {
      const real = site.peer_ids.includes(self) ? realAddressesOf(site) : undefined;
      return real === undefined ? [] : { real, shared: site.addresses };
    });
    this.#deviceAddresses = underLatestNames(deviceAddresses.toSorted((a, b) => a.since - b.since));
    this.#serverByAddress = new Map(
      access.servers.toReversed().flatMap(({ name, addresses }) => addresses.map((address) => [address, name])),
    );
  }

  /**
   * Returns the machine that the data plane saw under an address. It is the device that had the address at that time, under its
   * latest name.
   * @param isLocal whether the machine is on this gateway's side of the flow
   */
  machineAt(seen: string, isLocal: boolean, at: Millis): Machine {
    const parsed = parseAnyAddress(seen);
    if (parsed === undefined) return { address: seen };
    const former = this.#inFormerNetwork(parsed, isLocal, at);
    if (former !== undefined) return former;
    const own = isLocal ? this.#mapped.find(({ real }) => isInCidr(real, parsed)) : undefined;
    const shared = own === undefined ? parsed : translated(parsed, own.real, own.shared);
    const address = formatAddress(shared);
    const site = this.#siteAt(shared);
    if (site === undefined || site.name === site.device) {
      const { name, person } = this.#holderOf(address, at) ?? {};
      return { address, device: name, person };
    }
    const real = realAddressesOf(site);
    const local_address = real && formatAddress(translated(shared, site.addresses, real));
    const name = site.isInternet ? undefined : this.#serverByAddress.get(address);
    return { address, local_address, network: site.name, device: site.device, name };
  }

  /** Returns `undefined` unless the address was in a network whose addresses or mapping have changed since. */
  #inFormerNetwork(seen: IpAddress, isLocal: boolean, at: Millis): Machine | undefined {
    for (const { name, cidr, lan, until } of this.#formerRanges) {
      if (lan === undefined || until < at || cidr.prefix === 0) continue;
      const range = isLocal && lan.peer_ids.includes(this.#self) ? lan.real : cidr;
      if (!isInCidr(range, seen)) continue;
      const address = formatAddress(translated(seen, range, cidr));
      const real = formatAddress(translated(seen, range, lan.real));
      return { address, local_address: real === address ? undefined : real, network: name };
    }
    return undefined;
  }

  /** Takes a CIDR, or the name of a network, a group, a server, or a present or former device. Returns `undefined` for an unknown name. */
  select(selector: string): MachineSelection | undefined {
    const cidr = parseCidr(selector);
    if (cidr !== undefined) {
      const includes = ({ address, local_address }: Machine) => isIn([cidr], address) || isIn([cidr], local_address);
      return { addresses: this.#withRealForms([cidr]), includes };
    }
    const { addresses, networks, isServer, isGateway } = this.#access.select(selector);
    const names = new Set([selector, ...(isServer || isGateway ? [] : networks.map(({ name }) => name))]);
    const devices = this.#devicesWhere(({ name }) => names.has(name));
    const former = this.#formerRanges.filter(({ name }) => names.has(name));
    const members = this.#devicesWhere(({ groups }) => groups?.includes(selector) === true);
    if (addresses.length + devices.addresses.length + members.addresses.length + former.length === 0) return undefined;
    // A device's present address may have belonged to another device before.
    const held = new Set(devices.addresses.map(formatCidr));
    const lans = addresses.filter((one) => !held.has(formatCidr(one)));
    return {
      addresses: [
        ...this.#withRealForms([...lans, ...former.flatMap(({ cidr, lan }) => [cidr, lan?.real ?? cidr])]),
        ...devices.addresses,
        ...members.addresses,
      ],
      includes: (machine, at) =>
        devices.includes(machine, at) ||
        this.#holderOf(machine.address, at)?.groups?.includes(selector) === true ||
        isIn([...lans, ...former.flatMap(({ cidr, until }) => (at <= until ? cidr : []))], machine.address),
    };
  }

  /** Takes a person's name in any letter case. Returns `undefined` if no device was enrolled under that name. */
  selectPerson(name: string): MachineSelection | undefined {
    const devices = this.#devicesWhere(({ person }) => person?.toLowerCase() === name.toLowerCase());
    return devices.addresses.length === 0 ? undefined : devices;
  }

  #devicesWhere(isWanted: (holder: DeviceAddress) => boolean): MachineSelection {
    const holders = this.#deviceAddresses.filter(isWanted);
    const names = new Set(holders.map(({ name }) => name));
    return {
      addresses: [...new Set(holders.map(({ address }) => address))].flatMap((one) => parseCidr(`${one}/32`) ?? []),
      includes: ({ device = "" }) => names.has(device),
    };
  }

  #withRealForms(cidrs: readonly Cidr[]): Cidr[] {
    const realForms = this.#mapped.flatMap(({ real, shared }) =>
      cidrs.flatMap((cidr) => {
        if (contains(cidr, shared)) return real;
        return contains(shared, cidr) ? { ...cidr, network: cidr.network - shared.network + real.network } : [];
      }),
    );
    return [...cidrs, ...realForms];
  }

  #siteAt(address: IpAddress): Site | undefined {
    const around = this.#access.networks.filter(({ addresses }) => isInCidr(addresses, address));
    const isPublic = ({ name }: Site) => this.#access.select(name).addresses.some((part) => isInCidr(part, address));
    return around.find(({ isInternet }) => !isInternet) ?? around.find(isPublic);
  }

  #holderOf(address: string, at: Millis): DeviceAddress | undefined {
    const holders = this.#deviceAddresses.filter((one) => one.address === address);
    return (
      holders.findLast(({ since }) => since <= at) ?? holders.find(({ since }) => since <= at + CLOCK_TOLERANCE_MS)
    );
  }
}

/** A rename keeps a device's key, and a new key keeps its name and its address. Takes and returns the oldest first. */
function underLatestNames(holders: readonly DeviceAddress[]): DeviceAddress[] {
  const latestNames = new Map<string, string>();
  const renamed = holders.toReversed().map((holder) => {
    const marks = [holder.public_key ?? [], `${holder.name} ${holder.address}`].flat();
    const name = marks.map((mark) => latestNames.get(mark)).find(Boolean) ?? holder.name;
    for (const mark of marks) latestNames.set(mark, name);
    return { ...holder, name };
  });
  return renamed.toReversed();
}

/** The earlier addresses that the history knows. */
export interface PastAddresses {
  readonly devices: readonly DeviceAddress[];
  readonly ranges: readonly FormerRange[];
}

/** Builds the address book. Without `past`, it includes former devices for as long as peers keep replaced records. */
export function addressBookOf(peer: LocalPeer, past: PastAddresses = { devices: [], ranges: [] }): AddressBook {
  const { node, policy, identity } = peer;
  // An enrolled device that is in conflict does not have its address.
  const inForce = policy.allDevices.filter(({ name }) => policy.access.conflictFacts(name) === undefined);
  const enrolled = [...inForce, ...blockedDevicesOf(peer)].flatMap(({ name, address, person, changed_at }) =>
    person === undefined ? [] : { name, address, person: person.name, since: Date.parse(changed_at) },
  );
  const deviceAddresses = node.registry.live("policy").flatMap((record) =>
    deviceVersionsIn([record])
      .filter(() => node.cluster.clients.deciderOf(record, "access.write") !== undefined)
      .map(({ name, address, public_key, groups }) => ({
        name,
        address,
        public_key,
        groups,
        since: versionAt(record.version),
      })),
  );
  return new AddressBook(
    policy.access,
    identity.peerId,
    [...past.devices, ...enrolled, ...deviceAddresses],
    past.ranges,
  );
}

/** Returns `undefined` unless the network is mapped. */
function realAddressesOf(site: Site): Cidr | undefined {
  return site.as === undefined ? undefined : parseCidr(site.cidr);
}

function translated({ family, value }: IpAddress, from: Cidr, to: Cidr): IpAddress {
  return { family, value: value - from.network + to.network };
}

function isIn(cidrs: readonly Cidr[], text: string | undefined): boolean {
  const address = parseAnyAddress(text ?? "");
  return address !== undefined && cidrs.some((cidr) => isInCidr(cidr, address));
}
