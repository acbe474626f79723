/** Draws two sites, and lists what each machine must see. Pure. */
import { createRandom } from "@arctic/testkit/base/random.ts";
import {
  LAYOUTS,
  type Layout,
  type Machine,
  PUBLISHED_PORT,
  type Site,
  siteOf,
} from "@arctic/testkit/layouts/layouts.ts";

export interface Office extends Site {
  readonly isMasqueraded: boolean;
  /** The address by which rules know the gateway. */
  readonly ownAddress: string;
}

/** North has open ports and both devices. South is behind NAT. */
export interface Company {
  readonly north: Office;
  readonly south: Office;
  readonly text: string;
}

/** Rules let the laptop reach everything and be reached. The phone may only reach the LANs. */
export const LAPTOP: Machine = { name: "laptop", address: "10.213.0.20" };
export const PHONE: Machine = { name: "phone", address: "10.213.0.21" };

export function companyOf(north: Layout, south: Layout, masqueraded: readonly string[]): Company {
  const officeOf = (name: string, number: number, layout: Layout): Office => {
    const site = siteOf(name, number, layout);
    const ownAddress = layout === "cloud" ? `10.99.0.${number}` : site.gateway.address;
    return { ...site, ownAddress, isMasqueraded: layout !== "cloud" && masqueraded.includes(name) };
  };
  const text = `north=${north} south=${south} masqueraded=${masqueraded.join() || "none"}`;
  return { north: officeOf("north", 1, north), south: officeOf("south", 2, south), text };
}

/** Each six seeds in a row put every layout in the north. */
export function drawCompany(seed: number): Company {
  const random = createRandom(seed);
  const masqueraded = ["north", "south"].filter(() => random.pick([true, false]));
  return companyOf(LAYOUTS[seed % LAYOUTS.length] as Layout, random.pick(LAYOUTS) as Layout, masqueraded);
}

export interface Expectation {
  readonly machine: string;
  /** As the probe program's command `try` takes it. */
  readonly probe: string;
  readonly outcome: string;
}

interface Server {
  readonly address: string;
  readonly port: number;
  /** The source that it sees in place of the client's. */
  readonly sees?: string | undefined;
}

export function expectationsOf({ north, south }: Company): Expectation[] {
  const laptop: Server = { address: LAPTOP.address, port: 9000 };
  const toPhone: Server = { address: PHONE.address, port: 9000 };
  return [[north, south] as const, [south, north] as const].flatMap(([near, far]) => [
    ...answered(clientsAt(near), [...lanServersAt(far), ...gatewayServersAt(far), laptop]),
    ...answered([LAPTOP], [...lanServersAt(near), ...gatewayServersAt(near)]),
    ...answered([PHONE], lanServersAt(near)),
    ...refused([PHONE], gatewayServersAt(near)),
    ...refused(clientsAt(near), [toPhone]),
    ...lookupsAt(near),
  ]);
}

/** Every gateway's resolver knows this name, which the probe `dns` asks for. */
export const ALIAS = "files.test";

/** A container asks its gateway's resolver at the gateway's own address, and at the fixed address. */
const lookupsAt = ({ container, ownAddress }: Office): Expectation[] =>
  container === undefined
    ? []
    : [ownAddress, "198.19.0.53"].map((server) => ({
        machine: container.name,
        probe: `dns ${server} ${LAPTOP.address}`,
        outcome: "answered",
      }));

/** A container has its gateway's address. */
const clientsAt = ({ gateway, container, ownAddress, machines }: Office): Machine[] => [
  ...[gateway, container ?? []].flat().map(({ name }) => ({ name, address: ownAddress })),
  ...machines,
];

const lanServersAt = ({ machines, isMasqueraded, ownAddress }: Office): Server[] =>
  machines.map(({ address }) => ({ address, port: 9000, sees: isMasqueraded ? ownAddress : undefined }));

const gatewayServersAt = ({ ownAddress: address, container, isMasqueraded }: Office): Server[] => [
  { address, port: 9000 },
  ...(container === undefined ? [] : [{ address, port: PUBLISHED_PORT, sees: isMasqueraded ? "any" : undefined }]),
];

function answered(clients: readonly Machine[], servers: readonly Server[]): Expectation[] {
  return clients.flatMap(({ name: machine, address: own }) =>
    servers.flatMap(({ address, port, sees = own }) =>
      ["tcp", "udp", "fragmented"].map((kind) => ({
        machine,
        probe: `${kind} ${address} ${port}`,
        outcome: sees === "any" ? "answered" : `answered, seen as ${sees}`,
      })),
    ),
  );
}

function refused(clients: readonly Machine[], servers: readonly Server[]): Expectation[] {
  return clients.flatMap(({ name: machine }) =>
    servers.flatMap(({ address, port }) =>
      ["tcp", "udp"].map((kind) => ({ machine, probe: `${kind} ${address} ${port}`, outcome: "no answer" })),
    ),
  );
}

/**
 * Two machines exchange datagrams between fixed ports. The second begins later, and its datagrams fill an Ethernet frame.
 * @param port the first of the ports that the calls use
 */
export function callsOf({ north, south }: Company, port: number): Expectation[] {
  const pairs = [[north, south] as const, [south, north] as const].flatMap(([near, far]) =>
    [...near.machines.slice(0, 1), LAPTOP].flatMap((first) => far.machines.map((second) => ({ first, second }))),
  );
  return pairs.flatMap(({ first, second }, at) => {
    const [own, other] = [port + 2 * at, port + 2 * at + 1];
    return [
      { machine: first.name, probe: `exchange ${second.address} ${own} ${other} 0 100`, outcome: "heard" },
      { machine: second.name, probe: `exchange ${first.address} ${other} ${own} 1.5 1460`, outcome: "heard" },
    ];
  });
}
