/** The probes of a state: new flows, and flows that run through a whole history. The probe program sends them. */
import { FIXED_PORTS, type History } from "./model/history.ts";
import {
  addressIn,
  connectedLans,
  deviceLansOf,
  familyOf,
  type Gateway,
  HOST,
  isDevice,
  type Lan,
  lansOf,
  OWN_NUMBER,
  type Place,
  PORT,
  PUBLIC_ADDRESS,
  PUBLIC_LAN,
  ROUTER,
  type Setup,
  siteOf,
  WEB,
} from "./model/layout.ts";
import { lookalikeOf } from "./model/locations.ts";
import { activeGateway, gatewaysOf, internetClients, networkNamed, type State } from "./model/state.ts";

export interface Probe {
  /** A running flow keeps its name when its destination gets another address. */
  readonly name: string;
  /**
   * Servers answer `tcp`, `udp`, `icmp` and `lookups`, which is UDP from a new port each time. A `stray` is an echo
   * reply without a request, which conntrack does not track. `phone` and `esp` come in pairs: both ends send, and
   * neither answers.
   */
  readonly kind: "tcp" | "udp" | "icmp" | "lookups" | "stray" | "phone" | "esp";
  readonly place: Place;
  /** If absent, the host chooses the source address. */
  readonly source?: string;
  readonly sourcePort?: number;
  readonly destination: string;
  readonly port?: number;
  /** The client's LAN. Absent for a gateway's own programs and for forged sources. */
  readonly from?: Lan;
  readonly to: Target;
  /** The name of the flow in the other direction. */
  readonly partner?: string;
}

type Target =
  | { readonly type: "machine" | "served" | "real-address"; readonly lan: Lan }
  /** A machine at the client's own site. */
  | { readonly type: "neighbour"; readonly lan: Lan }
  | { readonly type: "gateway"; readonly lan: Lan; readonly gateway: Gateway }
  | { readonly type: "web" | "public-lan" | "public-address" | "local" };

export interface Outcome {
  /** The machine at which the probe arrived, and the source address that this machine saw. */
  readonly at?: Place;
  readonly source?: string;
  readonly isAnswered?: true;
}

export type Outcomes = Readonly<Record<string, Outcome | undefined>>;

type Traffic = Pick<Probe, "kind" | "port">;
type Client = Pick<Probe, "place" | "source" | "from">;
type Server = Pick<Probe, "destination" | "to">;

const tcp = (port: number): Traffic => ({ kind: "tcp", port });
const udp = (port: number): Traffic => ({ kind: "udp", port });
const BASIC: readonly Traffic[] = [tcp(PORT.main), udp(PORT.main), { kind: "icmp" }];
const ALL: readonly Traffic[] = [...BASIC, tcp(PORT.barred), udp(PORT.barred), udp(PORT.other), { kind: "stray" }];
const FORGED: readonly Traffic[] = [udp(PORT.main), { kind: "icmp" }, { kind: "stray" }];
const FLOW_PAIRS = [
  ["a", "b"],
  ["a-v6", "b-v6"],
  ["c", "b"],
  ["guests", "inner"],
  ["a", "c"],
] as const;
const NEIGHBOURS = [
  ["a", "a"],
  ["a-v6", "a-v6"],
  ["a", "guests"],
  ["guests", "a"],
] as const;
const DEVICE_FLOWS = [
  ["laptop", "a"],
  ["laptop", "b"],
  ["laptop", "phone"],
  ["phone", "c"],
  ["kiosk.lan", "b"],
  ["a", "kiosk"],
  ["b", "laptop"],
] as const;

/**
 * Returns the prefix by which other sites address a LAN. If the LAN is not a network and another LAN has the same
 * addresses, no prefix addresses it.
 */
export function prefixOf(setup: Setup, state: State, lan: Lan): string {
  const isShared = lansOf(setup).some(({ name, real }) => name !== lan.name && real === lan.real);
  return isShared || networkNamed(state, lan.name)?.isMapped === true ? lan.mapped : lan.real;
}

export function newFlows(setup: Setup, state: State): Probe[] {
  const lans = lansOf(setup);
  const machineIn = (lan: Lan, number: number = HOST.main): Server => ({
    destination: addressIn(prefixOf(setup, state, lan), number),
    to: { type: "machine", lan },
  });
  const farFrom = (from: Lan) =>
    lans.filter((to) => to.site !== from.site && familyOf(to.real) === familyOf(from.real));
  const working = setup.hosts
    .map(({ name }) => name)
    .filter((name) => gatewaysOf(state, siteOf(name)).includes(name) && name !== state.failure?.gateway);
  const gatewaysIn = (lan: Lan): Server[] =>
    working
      .filter((gateway) => connectedLans(setup, gateway).some(({ name }) => name === lan.name))
      .flatMap((gateway) =>
        [...new Set([OWN_NUMBER[gateway], ...(gateway === activeGateway(state, lan.site) ? [ROUTER] : [])])].map(
          (number): Server => ({ ...machineIn(lan, number), to: { type: "gateway", lan, gateway } }),
        ),
      );
  const fromMachines = lans.flatMap((from) => {
    const client = clientIn(from, HOST.main);
    const isOwn = (prefix: string) => lans.some(({ site, real }) => site === from.site && real === prefix);
    return [
      ...farFrom(from).flatMap((to) => [
        ...probesOf(client, machineIn(to), ALL),
        ...probesOf(clientIn(from, HOST.outsidePart), machineIn(to), [udp(PORT.main)]),
        ...probesOf(client, machineIn(to, HOST.outsidePart), [tcp(PORT.main)]),
        ...(from.link === "lan0" && from.name !== "inner" ? gatewaysIn(to) : []).flatMap((gateway) =>
          probesOf(client, gateway, BASIC),
        ),
        ...(prefixOf(setup, state, to) === to.real || isOwn(to.real)
          ? []
          : probesOf(
              client,
              { destination: addressIn(to.real, HOST.main), to: { type: "real-address", lan: to } },
              BASIC,
            )),
      ]),
      ...(from.site === "b" ? [] : publicProbes(client, from)),
      ...(from.site === "b" || familyOf(from.real) === 6 ? [] : probesOf(client, served(setup), BASIC)),
    ];
  });
  const fromGateways = working.flatMap((gateway) =>
    lans
      .filter(({ site }) => site !== siteOf(gateway))
      .flatMap((to) => probesOf({ place: gateway }, machineIn(to), BASIC)),
  );
  // A machine claims an address of the server's own LAN, or of the third site.
  const forged = lans
    .filter(({ name }) => ["a", "c", "b-v6"].includes(name))
    .flatMap((from) =>
      farFrom(from).flatMap((to) =>
        farFrom(from)
          .filter((claimed) => claimed.name === to.name || (claimed.site !== to.site && claimed.link === "lan0"))
          .flatMap((claimed) => {
            const source = addressIn(prefixOf(setup, state, claimed), 9);
            return probesOf({ place: from.machine, source }, machineIn(to), FORGED);
          }),
      ),
    );
  // Without an onward service, only the hub's own permissions could carry these probes.
  const throughHub = state.services.includes("direct") || setup.hasSameAddresses ? [] : ["10.71.1.9", "10.201.1.9"];
  const lent = throughHub.flatMap((source) => probesOf({ place: "pc-c", source }, served(setup), FORGED));
  const ofDevices = deviceLansOf(setup).flatMap((device) => {
    const others = [...lans, ...deviceLansOf(setup)].filter(
      ({ real, machine }) => familyOf(real) === 4 && machine !== device.machine,
    );
    const client = clientIn(device, HOST.main);
    // A 0.4 device file routes only the real addresses of the device's own site.
    const forms = (server: Server): Server[] => {
      if (!("lan" in server.to) || server.to.lan.site !== device.site) return [server];
      const { lan } = server.to;
      const destination = server.destination.replace(lan.mapped, lan.real);
      return destination === server.destination ? [server] : [server, { ...server, destination }];
    };
    const toEachForm = (from: Client, server: Server, traffic: readonly Traffic[]): Probe[] =>
      forms(server).flatMap((form) => probesOf(from, form, traffic));
    return [
      ...others.flatMap((other) => [
        ...toEachForm(client, machineIn(other), ALL),
        ...(isDevice(device) ? [] : toEachForm(clientIn(device, HOST.outsidePart), machineIn(other), [udp(PORT.main)])),
        ...(isDevice(other) ? [] : toEachForm(client, machineIn(other, HOST.outsidePart), [tcp(PORT.main)])),
        ...(other.device ? [] : probesOf(clientIn(other, HOST.main), machineIn(device), ALL)),
        ...(device.name === "laptop" ? gatewaysIn(other) : []).flatMap((one) => toEachForm(client, one, BASIC)),
        // The phone claims the address of each other machine.
        ...(device.name === "phone" ? others : [])
          .filter((claimed) => claimed !== other && claimed.site === device.site)
          .flatMap(({ real }) =>
            toEachForm({ place: "phone", source: addressIn(real, HOST.main) }, machineIn(other), [udp(PORT.main)]),
          ),
      ]),
      ...working.flatMap((gateway) => probesOf({ place: gateway }, machineIn(device), BASIC)),
      ...publicProbes(client, device),
      ...(device.site === "b" ? [] : probesOf(client, served(setup), BASIC)),
    ];
  });
  const comparable = ofDevices.filter((probe) => isComparable(setup, state, probe));
  return [
    ...fromMachines,
    ...fromGateways,
    ...forged,
    ...lent,
    ...comparable,
    ...localProbes(setup, state),
    ...neighbourProbes(setup),
  ];
}

/** Traffic within one LAN, and between two LANs of one gateway. */
function neighbourProbes(setup: Setup): Probe[] {
  return NEIGHBOURS.flatMap(([near, far]) => {
    const lan = lanNamed(setup, far);
    const server: Server = { destination: addressIn(lan.real, HOST.outsidePart), to: { type: "neighbour", lan } };
    return probesOf(clientIn(lanNamed(setup, near), HOST.main), server, BASIC);
  });
}

/** What the laptop reaches without a tunnel: the machine and the router beside it, and at home the web. */
function localProbes({ deviceGateways }: Setup, { location }: State): Probe[] {
  if (deviceGateways === undefined) return [];
  const neighbours = [HOST.main, ROUTER].map((number) => addressIn(location.prefix, number));
  return [...neighbours, ...(location.site === undefined ? [WEB[4]] : [])].flatMap((destination) =>
    probesOf({ place: "laptop" }, { destination, to: { type: "local" } }, BASIC),
  );
}

/**
 * False if the laptop would send packets with its tunnel address on the local network, which no program does by
 * itself. That happens for destinations in the local network. It also happens for destinations that the laptop's file
 * need not route, if a site or the home router would accept them.
 */
function isComparable(setup: Setup, state: State, { place, from, to, destination }: Probe): boolean {
  const { prefix, site } = state.location;
  if (place === "laptop") {
    const isFull = internetClients(state).some(({ network }) => network.name === "laptop");
    const isRouted = isFull || ("lan" in to && [to.lan.name, "laptop"].every((name) => networkNamed(state, name)));
    const isOutOfReach = site === undefined && !destination.startsWith(lookalikeOf(setup).prefix);
    return !destination.startsWith(prefix) && (isOutOfReach || isRouted);
  }
  if (!("lan" in to) || to.lan.name !== "laptop") return true;
  const gateway = setup.hosts.find(({ name }) => name === place);
  const clients = gateway === undefined ? [from ?? []].flat() : connectedLans(setup, gateway.name);
  return clients.every((lan) => prefixOf(setup, state, lan) !== prefix);
}

const clientIn = (from: Lan, number: number): Client => ({
  place: from.machine,
  source: addressIn(from.real, number),
  from,
});

const lanNamed = (setup: Setup, name: string): Lan =>
  [...lansOf(setup), ...deviceLansOf(setup)].find((lan) => lan.name === name) as Lan;

function served(setup: Setup): Server {
  const lan = lanNamed(setup, "b");
  return { destination: addressIn(lan.real, HOST.served), to: { type: "served", lan } };
}

function publicProbes(client: Client, { real }: Lan): Probe[] {
  const family = familyOf(real);
  const atExit = [tcp(PORT.main), udp(PORT.main), tcp(PORT.other), udp(PORT.other)];
  return [
    ...probesOf(client, { destination: WEB[family], to: { type: "web" } }, BASIC),
    ...probesOf(client, { destination: addressIn(PUBLIC_LAN[family], HOST.main), to: { type: "public-lan" } }, BASIC),
    ...(family === 4 ? probesOf(client, { destination: PUBLIC_ADDRESS, to: { type: "public-address" } }, atExit) : []),
  ];
}

function probesOf(client: Client, server: Server, traffic: readonly Traffic[]): Probe[] {
  const source = client.source === undefined ? "" : ` ${client.from === undefined ? "forging " : ""}${client.source}`;
  return traffic.map(({ kind, port }) => ({
    name: `${kind}${port === undefined ? "" : `/${port}`} from ${client.place}${source} to ${server.destination}`,
    kind,
    ...(port === undefined ? {} : { port }),
    ...client,
    ...server,
  }));
}

/** Each pair of LANs has its own addresses, because conntrack distinguishes ESP flows only by address. */
export function runningFlows({ seed, setup }: History, state: State): Probe[] {
  const firstPort = FIXED_PORTS.first + (seed % 50) * 20;
  const flow = (client: Client, server: Server, traffic: Traffic & Pick<Probe, "sourcePort">, to: string): Probe => ({
    name: `running ${traffic.kind} from ${client.from?.name} to ${to}`,
    ...client,
    ...server,
    ...traffic,
  });
  const answered = (sourcePort: number) => [
    tcp(PORT.main),
    { ...udp(PORT.main), sourcePort },
    { kind: "icmp" } as const,
  ];
  const between = FLOW_PAIRS.flatMap(([one, other], at) => {
    // Each history has the first pair, and two of the others.
    if (at > 0 && (at + seed) % 4 > 1) return [];
    const number = HOST.firstFlow + at;
    const port = firstPort + 2 * at;
    return [[one, other] as const, [other, one] as const].flatMap(([near, far]) => {
      const lan = lanNamed(setup, far);
      const client = clientIn(lanNamed(setup, near), number);
      const server: Server = {
        destination: addressIn(prefixOf(setup, state, lan), number),
        to: { type: "machine", lan },
      };
      const paired = [{ kind: "phone", port, sourcePort: port }, { kind: "esp" }] as const;
      const single =
        near === one ? [...answered(port + 1), { kind: "lookups", port: PORT.main } as const] : [tcp(PORT.main)];
      return [
        ...single.map((traffic) => flow(client, server, traffic, far)),
        ...paired.map((traffic) => ({
          ...flow(client, server, traffic, far),
          partner: `running ${traffic.kind} from ${far} to ${near}`,
        })),
      ];
    });
  });
  const web: Server = { destination: WEB[4], to: { type: "web" } };
  const a = clientIn(lanNamed(setup, "a"), HOST.main);
  const c = clientIn(lanNamed(setup, "c"), HOST.main);
  const ofDevices = (setup.deviceGateways === undefined ? [] : DEVICE_FLOWS).flatMap(([near, far], at) => {
    const from = lanNamed(setup, near);
    const lan = lanNamed(setup, far);
    const prefix = prefixOf(setup, state, lan);
    const server: Server = { destination: addressIn(prefix, HOST.main), to: { type: "machine", lan } };
    return answered(firstPort + 10 + at).map((traffic) => flow(clientIn(from, HOST.main), server, traffic, far));
  });
  return [
    ...between,
    ...ofDevices.filter((probe) => isComparable(setup, state, probe)),
    ...answered(firstPort + 18).map((traffic) => flow(a, web, traffic, "the web")),
    ...answered(firstPort + 19).map((traffic) => flow(seed % 2 === 0 ? a : c, served(setup), traffic, "the service")),
  ];
}
