/**
 * Translates between the addresses that this gateway's data plane sees and the machines of the cluster. The data plane sees its own
 * site's machines under their real addresses, and all others under the addresses that rules use. The two differ in a mapped network.
 */
import type { Machine } from "@arctic/client/schema";
import { blockedDevicesOf } from "@arctic/controlplane";
import { type Millis, type PeerId, versionAt } from "@arctic/core";
import { type Access, contains, deviceVersionsIn, type Site } from "@arctic/core/access";
import { type Cidr, formatAddress, type IpAddress, isInCidr, parseAnyAddress, parseCidr } from "@arctic/core/cidr";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { HistoryStore } from "../../storage/history/history-store.ts";

/** A device had this address from the time `since` on. */
export interface DeviceAddress {
  readonly name: string;
  readonly address: string;
  readonly since: Millis;
  /** The name of the person who has enrolled the device. */
  readonly person?: string;
}

/** The machines that an address, a CIDR or a name stands for. */
export interface MachineSelection {
  /** The addresses to search for at this gateway. They may also cover other machines. */
  readonly addresses: readonly Cidr[];
  includes(machine: Machine): boolean;
}

/** A device's record is dated by the operator's clock, which may be ahead of this host's clock. */
const CLOCK_TOLERANCE_MS = 120_000;

export class AddressBook {
  readonly #access: Access;
  /** This gateway's mapped networks, each with its real addresses. */
  readonly #mapped: readonly { readonly real: Cidr; readonly shared: Cidr }[];
  /** The oldest first. */
  readonly #deviceAddresses: readonly DeviceAddress[];
  /** If servers share an address, the first server names it. */
  readonly #serverByAddress: ReadonlyMap<string, string>;

  constructor(access: Access, self: PeerId, deviceAddresses: readonly DeviceAddress[]) {
    this.#access = access;
    this.#mapped = access.networks.flatMap((site) => {
      const real = site.peer_ids.includes(self) ? realAddressesOf(site) : undefined;
      return real === undefined ? [] : { real, shared: site.addresses };
    });
    this.#deviceAddresses = deviceAddresses.toSorted((a, b) => a.since - b.since);
    this.#serverByAddress = new Map(
      access.servers.toReversed().flatMap(({ name, addresses }) => addresses.map((address) => [address, name])),
    );
  }

  /**
   * Returns the machine that the data plane saw under an address. A device is named as it was at that time, because its address may
   * since have gone to another device.
   * @param isLocal whether the machine is on this gateway's side of the flow
   */
  machineAt(seen: string, isLocal: boolean, at: Millis): Machine {
    const parsed = parseAnyAddress(seen);
    if (parsed === undefined) return { address: seen };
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

  /** Takes a CIDR, or the name of a network, a group, a server, or a present or former device. Returns `undefined` for an unknown name. */
  select(selector: string): MachineSelection | undefined {
    const cidr = parseCidr(selector);
    if (cidr !== undefined) {
      const includes = ({ address, local_address }: Machine) => isIn([cidr], address) || isIn([cidr], local_address);
      return { addresses: this.#withRealForms([cidr]), includes };
    }
    const { addresses } = this.#access.select(selector);
    const held = this.#deviceAddresses.flatMap(({ name, address }) =>
      name === selector ? (parseCidr(`${address}/32`) ?? []) : [],
    );
    if (held.length > 0) return { addresses: [...addresses, ...held], includes: ({ device }) => device === selector };
    if (addresses.length === 0) return undefined;
    return { addresses: this.#withRealForms(addresses), includes: ({ address }) => isIn(addresses, address) };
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

/**
 * Builds the address book. It includes former devices for as long as peers keep replaced records.
 * @param formerEnrolments enrolled devices that may be gone. A gateway's records keep no trace of them.
 */
export function addressBookOf(peer: LocalPeer, formerEnrolments: readonly DeviceAddress[] = []): AddressBook {
  const { node, policy, identity } = peer;
  // An enrolled device that is in conflict does not have its address.
  const inForce = policy.allDevices.filter(({ name }) => policy.access.conflictFacts(name) === undefined);
  const enrolled = [...inForce, ...blockedDevicesOf(peer)].flatMap(({ name, address, person, changed_at }) =>
    person === undefined ? [] : { name, address, person: person.name, since: Date.parse(changed_at) },
  );
  const deviceAddresses = node.registry.live("policy").flatMap((record) =>
    deviceVersionsIn([record])
      .filter(() => node.cluster.clients.deciderOf(record, "access.write") !== undefined)
      .map(({ name, address }) => ({ name, address, since: versionAt(record.version) })),
  );
  return new AddressBook(policy.access, identity.peerId, [...formerEnrolments, ...enrolled, ...deviceAddresses]);
}

const MAX_FORMER_ENROLMENTS = 5_000;

/** Returns the latest enrolments in the history, or none if the history cannot be read. */
export function enrolmentsIn(history: HistoryStore): DeviceAddress[] {
  try {
    return history
      .read(["enrolment"], undefined, MAX_FORMER_ENROLMENTS)
      .flatMap(({ change: { name, at, after } }) =>
        after === undefined
          ? []
          : { name, address: String(after.address), person: String(after.person), since: Date.parse(at) },
      );
  } catch {
    return [];
  }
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
