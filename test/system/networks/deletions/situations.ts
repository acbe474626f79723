/** The things that an operator deletes, one after another, while flows from the machine pc-a are running. */
import { addressIn, deviceLansOf, HOST, type Lan, lansOf, type Place, PORT, type Setup, WEB } from "../model/layout.ts";
import { EMPTY, INTERNET, type Network, type Rule, type State } from "../model/state.ts";

/** The server of a TCP and a UDP flow. */
export interface Target {
  readonly place: Place;
  readonly address: string;
  readonly port: number;
}

export interface Situation {
  readonly name: string;
  /** Arctic carries the flows to the targets in the state `before`, and no longer in the state `after`. */
  readonly targets: readonly Target[];
  readonly before: State;
  readonly after: State;
  /** Before the deletion, each gateway gets this many further laptops, which may all reach each other. They stay. */
  readonly crowd?: number;
}

export const SETUP: Setup = {
  hosts: (["a", "b"] as const).map((name) => ({ name, configuration: "blank", allowHost: "none", hasNamespace: true })),
  hasSameAddresses: false,
  isLossy: false,
  deviceGateways: { laptop: "a", phone: "a", kiosk: "a" },
};

function network(name: string, isMapped = false): Network {
  const lan = [...lansOf(SETUP), ...deviceLansOf(SETUP)].find((one) => one.name === name) as Lan;
  return { ...lan, isMapped, isMasqueraded: false };
}

/** TCP to the port `other` takes the tunnel, and TCP to the port `main` takes the proxy. */
function rules(name: string, from: readonly string[], to: readonly string[]): Rule[] {
  return [
    { name, from, to, ports: `udp,tcp/${PORT.main}`, isProxied: true },
    { name: `${name}-unproxied`, from, to, ports: `tcp/${PORT.other}`, isProxied: false },
  ];
}

const onBothPorts = (place: Place, address: string): Target[] =>
  [PORT.main, PORT.other].map((port) => ({ place, address, port }));

const laptop = network("laptop");
const own = [network("a", true), network("a-v6")];
const toB = rules("to-b", ["a"], ["b"]);
const toInternet = rules("to-internet", ["a", "a-v6"], [INTERNET[4], INTERNET[6]]);

const withFarNetwork: State = { ...EMPTY, networks: [...own, network("b")], internet: [4, 6], rules: toB };
const withInternet: State = { ...withFarNetwork, rules: [...toB, ...toInternet] };
const withDevice: State = {
  ...withFarNetwork,
  devices: [laptop],
  rules: [...toB, { name: "to-laptop", from: ["a"], to: ["laptop"], ports: "all", isProxied: true }],
};

const deviceDeletion = (port: number) => ({
  targets: [{ place: "laptop" as const, address: addressIn(laptop.real, HOST.main), port }],
  before: withDevice,
  after: withFarNetwork,
});

export const SITUATIONS: readonly Situation[] = [
  {
    name: "the rules that lead a mapped network and an IPv6 network to the internet",
    targets: [...onBothPorts("wire", WEB[4]), ...onBothPorts("wire", WEB[6])],
    before: withInternet,
    after: withFarNetwork,
  },
  { name: "a device", ...deviceDeletion(PORT.main) },
  {
    name: "the far network",
    targets: onBothPorts("pc-b", addressIn("10.71.3.", HOST.main)),
    before: withFarNetwork,
    after: { ...EMPTY, networks: own, internet: [4, 6] },
  },
  {
    name: "the last service of a gateway without networks",
    targets: [{ place: "pc-b", address: addressIn("10.71.3.", HOST.served), port: PORT.main }],
    before: { ...EMPTY, services: ["direct"] },
    after: EMPTY,
  },
  { name: "a device among 160,000 allowed pairs", ...deviceDeletion(PORT.other), crowd: 200 },
];
