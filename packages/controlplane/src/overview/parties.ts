/** The rows and columns of the matrix: networks, groups of devices, and the devices that rules name directly. Pure. */

import { type Access, contains, type Network as Member, overlaps, type Selection } from "@arctic/core/access";
import { type Cidr, parseCidr } from "@arctic/core/cidr";
import { uncut } from "@arctic/core/internal";
import { readNetwork } from "@arctic/core/readers";
import { isPlaceholder } from "../devices/enrolled.ts";

export interface Party {
  readonly kind: "network" | "group" | "device";
  readonly name: string;
  /** The networks that the party stands for. A device is a network of one address, plus the LAN behind it, if any. */
  readonly members: readonly Member[];
  /** Present if a search has selected only some of the party's hosts. */
  readonly focus?: Focus;
}

/** The hosts that a search by an address or a name has selected. */
export interface Focus {
  /** The address or the name, for display. */
  readonly label: string;
  readonly parts: readonly FocusedPart[];
}

/** Selected addresses in one network. They have two forms if the network is mapped. */
interface FocusedPart {
  readonly network: string;
  /** As rules see them. */
  readonly seen: Cidr;
  /** As their own site and services see them. */
  readonly real: Cidr;
}

/** A device appears only on the side on which a rule names it, so that many devices do not make the matrix wide. */
export function partiesOf(networks: readonly Member[], access: Access): Record<"rows" | "columns", Party[]> {
  const ofDevices = access.networks.filter(({ device }) => device !== undefined);
  const groups = sorted(ofDevices.flatMap((member) => member.groups)).map(
    (name): Party => ({ kind: "group", name, members: ofDevices.filter((member) => member.groups.includes(name)) }),
  );
  const named = (selections: readonly Selection[]): Party[] => {
    const names = selections.flatMap((one) =>
      one.networks.flatMap(({ device, groups }) =>
        device === undefined || groups.includes(uncut(one).selector) ? [] : device,
      ),
    );
    return sorted(names).map((name) => ({ kind: "device", name, members: access.select(name).networks }));
  };
  const shared = [
    ...networks
      .toSorted((a, b) => compareNames(a.name, b.name))
      .map((network): Party => ({ kind: "network", name: network.name, members: [network] })),
    ...groups,
  ];
  return {
    rows: [...shared, ...named(access.rules.flatMap(({ from }) => from))],
    columns: [...shared, ...named(access.rules.flatMap(({ to }) => to))],
  };
}

export const deviceCountOf = ({ members }: Party): number =>
  new Set(members.flatMap(({ device, cidr }) => (isPlaceholder(cidr) ? [] : (device ?? [])))).size;

/**
 * Returns the parties that a search selects. An address, a CIDR, or the full name of a server or a device selects those
 * hosts. Any other text selects the parties that have it in a name, a group, an address or a named server.
 */
export function matching(parties: readonly Party[], search: string, access: Access): Party[] {
  const word = search.trim().toLowerCase();
  if (word === "") return [...parties];
  const hosts = hostsNamed(word, parties, access);
  if (hosts !== undefined)
    return parties.flatMap((party) => {
      const parts = party.members.flatMap((member) => hosts.flatMap((cidr) => partIn(member, cidr, access) ?? []));
      return parts.length === 0 ? [] : { ...party, focus: { label: word, parts } };
    });
  const servers = access.servers.filter(({ name }) => name.includes(word));
  const withServer = new Set(servers.flatMap((server) => access.select(server.name).networks.map(({ name }) => name)));
  const isMatch = ({ name, cidr, as = "", groups }: Member): boolean =>
    withServer.has(name) || [name, cidr, as, ...groups].some((text) => text.includes(word));
  return parties.filter(({ members }) => members.some(isMatch));
}

/** Returns the addresses that a search stands for, or `undefined` if the search is only a text. */
function hostsNamed(word: string, parties: readonly Party[], access: Access): readonly Cidr[] | undefined {
  const read = readNetwork(word);
  const cidr = read.ok ? parseCidr(read.value) : undefined;
  if (cidr === undefined) {
    const { isServer, networks, addresses } = access.select(word);
    return isServer || networks.some(({ device }) => device === word) ? addresses : undefined;
  }
  // The first address of a network, as in `10.1.0.0`, stands for the network. So does the internet's CIDR.
  const isNetwork = (text = ""): boolean => text.startsWith(`${word}/`) && text !== (read.ok && read.value);
  const namesNetwork = parties.some(({ members }) => members.some((one) => isNetwork(one.cidr) || isNetwork(one.as)));
  return namesNetwork || cidr.prefix === 0 ? undefined : [cidr];
}

/** Returns the addresses that a network has in common with `wanted`, which may be in either form. */
function partIn(member: Member, wanted: Cidr, access: Access): FocusedPart | undefined {
  const real = parseCidr(member.cidr);
  const seen = parseCidr(member.as ?? member.cidr);
  if (real === undefined || seen === undefined) return undefined;
  // The internet excludes private addresses and the other networks.
  if (seen.prefix === 0 && !access.select(member.name).addresses.some((part) => overlaps(part, wanted)))
    return undefined;
  const isSeenElsewhere = () => access.networks.some((one) => !one.isInternet && overlaps(one.addresses, wanted));
  const whole = overlaps(seen, wanted) ? seen : overlaps(real, wanted) && !isSeenElsewhere() ? real : undefined;
  if (whole === undefined) return undefined;
  const part = contains(whole, wanted) ? wanted : whole;
  const within = ({ network }: Cidr): Cidr => ({ ...part, network: part.network - whole.network + network });
  return { network: member.name, seen: within(seen), real: within(real) };
}

function sorted(names: readonly string[]): string[] {
  return [...new Set(names)].sort(compareNames);
}

function compareNames(a: string, b: string): number {
  return a.localeCompare(b, "en", { numeric: true });
}
