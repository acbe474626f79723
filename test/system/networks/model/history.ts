/** Draws set-ups and histories from seeds. Pure. */
import { isDeepStrictEqual } from "node:util";
import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import { commandsBetween } from "./commands.ts";
import {
  connectedLans,
  deviceLansOf,
  familyOf,
  GATEWAYS,
  type Gateway,
  HOST_CONFIGURATIONS,
  type Host,
  isDevice,
  type Lan,
  lansOf,
  OWN_NUMBER,
  PORT,
  partOf,
  type Setup,
  siteOf,
} from "./layout.ts";
import { HOME, locationsOf } from "./locations.ts";
import {
  activeGateway,
  BRANCHES,
  EMPTY,
  gatewaysOf,
  groupOf,
  hostIn,
  INTERNET,
  isResolved,
  type Network,
  namedLansAt,
  networkNamed,
  permissionsOf,
  type Rule,
  SERVICES,
  type State,
  sideOf,
  visiblePrefix,
} from "./state.ts";

export interface History {
  readonly seed: number;
  readonly setup: Setup;
  /** The first step configures an empty cluster. */
  readonly steps: readonly Step[];
}

/** The state after a step, and an event that does not change the state. */
export interface Step {
  readonly state: State;
  readonly event?: Event;
}

export type Event =
  | { readonly type: "reload"; readonly gateway: Gateway }
  | { readonly type: "restart"; readonly gateway: Gateway; readonly program: Program; readonly signal: Signal };
export type Program = "arctic-agent" | "arctic-dataplane";
type Signal = "SIGTERM" | "SIGKILL";

/**
 * Consecutive seeds have the same set-up, so that they can share a cluster. Starting a cluster takes longer than
 * running a history.
 */
export const SEEDS_PER_SETUP = 4;
const STEPS = 6;
/** The ports of flows between fixed ports. */
export const FIXED_PORTS = { first: 5000, last: 5999 } as const;
const FIXED = `udp/${FIXED_PORTS.first}-${FIXED_PORTS.last}`;
const PORTS = [
  "all",
  "all",
  "all",
  "tcp",
  "udp,icmp",
  `tcp/${PORT.main},icmp`,
  `${FIXED},esp`,
  `tcp/${PORT.main}-${PORT.barred},udp/${PORT.other},${FIXED}`,
  `tcp/${PORT.barred},udp/${PORT.main},esp,icmp`,
];

export const setupNumberOf = (seed: number): number => Math.floor((seed - 1) / SEEDS_PER_SETUP);

export function historyOf(seed: number): History {
  const streams = createRandom(setupNumberOf(seed));
  const layout = setupFrom(diceOf(streams.fork()), setupNumberOf(seed) % 3 !== 0);
  const drawn = { ...withSettings(diceOf(streams.fork()), layout), isPhoneEnrolled: setupNumberOf(seed) % 3 === 2 };
  const setup = setupNumberOf(seed) % 2 === 0 ? withBranchesBehindNat(drawn) : drawn;
  const ofPeople = Array<Change>(setup.isPhoneEnrolled ? 15 : 0).fill(addOrDeleteDevice);
  const changes = setup.deviceGateways === undefined ? CHANGES : [...CHANGES, ...DEVICE_CHANGES, ...ofPeople];
  const dice = diceOf(createRandom(seed + 2 ** 20).fork());
  const extra = diceOf(createRandom(seed + 2 ** 21).fork());
  const hasNames = seed % 2 === 1 || setup.isPhoneEnrolled === true;
  const first: State = { ...firstState(dice, setup), hasNames, servicesFollowRules: seed % 3 !== 0 };
  const steps: Step[] = [{ state: changeException(extra, changeException(extra, first, setup).state, setup).state }];
  while (steps.length <= STEPS) {
    const state = steps.at(-1)?.state ?? EMPTY;
    const change = state.failure !== undefined && dice.chance(0.5) ? recover : dice.pick(changes);
    const drawnStep = change(dice, state, setup);
    const addsException = change === changeRule && extra.chance(0.7);
    const step = addsException ? changeException(extra, drawnStep.state, setup) : drawnStep;
    const next = { ...step.state, rules: step.state.rules.filter((rule) => isResolved(step.state, rule)) };
    if (opensService(state, next)) continue;
    if (step.event !== undefined || !isDeepStrictEqual(next, state)) steps.push({ ...step, state: next });
  }
  return { seed, setup, steps };
}

/** Arctic refuses to delete the last network at one end of a service that follows the rules. */
function opensService(before: State, after: State): boolean {
  const hasEnds = (state: State, entry: string) => networkNamed(state, "b") && namedLansAt(state, entry).length > 0;
  const entries = before.servicesFollowRules ? before.services.map((name) => SERVICES[name].entry) : [];
  return entries.some((entry) => hasEnds(before, entry) && !hasEnds(after, entry));
}

export function setupText({ hosts, hasSameAddresses, isLossy, deviceGateways }: Setup): string {
  const texts = hosts.map(({ name, configuration, allowHost, hasNamespace, isBehindNat, isMetered, hasFlowLog }) => {
    const traits = [
      configuration,
      allowHost !== "none" && `exit_allow_host ${allowHost}`,
      !hasNamespace && "no namespace",
      isBehindNat && "behind NAT",
      isMetered && "metered",
      hasFlowLog && "flow log",
    ];
    return `${name} (${traits.filter(Boolean).join(", ")})`;
  });
  const devices = Object.entries(deviceGateways ?? {}).map(([name, gateway]) => `; ${name} at ${gateway}`);
  return `${texts.join(", ")}${devices.join("")}${hasSameAddresses ? "; a and c have the same addresses" : ""}${isLossy ? "; c's uplink loses packets" : ""}`;
}

export function stepText(before: State, { state, event }: Step): string {
  if (event?.type === "reload") return `${event.gateway} reloads its firewall`;
  if (event?.type === "restart") return `${event.program} on ${event.gateway} gets ${event.signal}, and starts again`;
  const failure = state.failure
    ? `${state.failure.gateway} is ${state.failure.kind}`
    : `${before.failure?.gateway} returns`;
  return [
    ...(before.location.text === state.location.text ? [] : [`the laptop is ${state.location.text}`]),
    ...(before.failure === state.failure ? commandsBetween(before, state) : [failure]),
  ].join("; ");
}

interface Dice {
  chance(probability: number): boolean;
  /** @param values must not be empty. */
  pick<T>(values: readonly T[]): T;
}

const diceOf = (random: Random): Dice => ({
  chance: (probability) => random.next() < probability,
  pick: <T>(values: readonly T[]) => random.pick(values) as T,
});

function setupFrom(dice: Dice, hasDevices: boolean): Setup {
  const hasTwin = dice.chance(0.6);
  const withoutNamespace = dice.pick(["a", "c", "", "", "", "", ""]);
  const names = Object.keys(HOST_CONFIGURATIONS) as Host["configuration"][];
  const hosts = GATEWAYS.filter((name) => hasTwin || name !== "b2").map((name): Host => {
    const hasNamespace = name !== withoutNamespace;
    // Without the inner namespace, a host has no arx-0 for a firewall to name. Two gateways cannot both have the
    // address of `snat`.
    const fitting = hasNamespace ? names.filter((one) => one !== "snat" || name !== "b2") : ["blank" as const];
    const configuration = dice.chance(0.25) ? "blank" : dice.pick(fitting);
    return { name, configuration, allowHost: dice.pick(["none", "none", "real", "real", "mapped"]), hasNamespace };
  });
  const setup = { hosts, hasSameAddresses: dice.chance(0.25), isLossy: dice.chance(0.25) };
  if (!hasDevices) return setup;
  const gateway = () => dice.pick(hosts.filter(({ hasNamespace }) => hasNamespace)).name;
  const ofStaff = gateway();
  return { ...setup, deviceGateways: { laptop: ofStaff, phone: ofStaff, kiosk: gateway() } };
}

/** Makes some sites metered, and turns on the flow log at some gateways. */
function withSettings(dice: Dice, setup: Setup): Setup {
  const metered = ["a", "b", "c"].filter(() => dice.chance(0.3));
  const hosts = setup.hosts.map((host) => ({
    ...host,
    isMetered: metered.includes(siteOf(host.name)),
    hasFlowLog: dice.chance(0.6),
  }));
  return { ...setup, hosts };
}

/** Only the gateways of devices stay reachable, and gateway a. It is the relay, so it must not be metered. */
function withBranchesBehindNat(setup: Setup): Setup {
  const ofDevices = Object.values(setup.deviceGateways ?? {});
  const hosts = setup.hosts.map((host) =>
    host.name === "a" ? { ...host, isMetered: false } : { ...host, isBehindNat: !ofDevices.includes(host.name) },
  );
  return { ...setup, hosts };
}

function firstState(dice: Dice, setup: Setup): State {
  const lans = lansOf(setup).filter(({ name }) => name === "a" || name === "b" || dice.chance(0.7));
  let state: State = {
    ...EMPTY,
    networks: lans.map((lan) => networkFrom(dice, setup, lan)),
    internet: dice.pick([[], [], [4], [4, 6]] as const),
    order: orderFrom(dice, setup),
    services: servicesFrom(dice, setup),
  };
  if (dice.chance(0.5))
    state = { ...state, rules: [{ name: "mesh", from: ["all"], to: ["all"], ports: "all", isProxied: true }] };
  for (let left = dice.pick([2, 3]); left > 0; left -= 1) state = addRule(dice, state, setup).state;
  if (setup.deviceGateways === undefined) return state;
  for (const { name } of deviceLansOf(setup)) if (dice.chance(0.8)) state = withDevice(state, setup, name);
  for (let left = 3; left > 0; left -= 1) state = addDeviceRule(dice, state, setup).state;
  return addGatewayRule(dice, moveLaptop(dice, state, setup).state, setup).state;
}

/** If only one of two sites with the same addresses is mapped, docs/tasks/access.md promises less than routers do. */
const mustBeMapped = ({ hasSameAddresses }: Setup, { site, link }: Lan): boolean =>
  hasSameAddresses && site !== "b" && link === "lan0";

const networkFrom = (dice: Dice, setup: Setup, lan: Lan): Network => ({
  ...lan,
  isMapped: dice.chance(0.25) || mustBeMapped(setup, lan),
  isMasqueraded: dice.chance(0.25),
});

function orderFrom(dice: Dice, { hosts, deviceGateways }: Setup): Gateway[] {
  const alone = Object.values(deviceGateways ?? {}).includes("b2") ? [] : ["b"];
  const orders = hosts.some(({ name }) => name === "b2") ? ["b,b2", "b,b2", "b2,b", "b2,b", ...alone] : ["b"];
  return dice.pick(orders).split(",") as Gateway[];
}

/** A service between two sites with the same addresses has no effect (docs/tasks/services.md). */
function servicesFrom(dice: Dice, { hasSameAddresses }: Setup): State["services"] {
  const services = dice.pick<State["services"]>([[], [], ["direct"], ["to-hub"], ["direct", "to-hub"]]);
  return services.filter((name) => name === "direct" || !hasSameAddresses);
}

/** Draws a rule between two sites. Returns no rule unless two sites have networks of the same address family. */
function ruleFrom(dice: Dice, state: State, name: string): Rule[] {
  const pairs = state.networks.flatMap((from) =>
    state.networks
      .filter((to) => to.site !== from.site && familyOf(to.real) === familyOf(from.real))
      .map((to) => [from, to] as const),
  );
  if (pairs.length === 0) return [];
  const [from, to] = dice.pick(pairs);
  const sideWith = (network: Network): string[] => {
    const site = state.networks.filter((other) => other.site === network.site).map((other) => other.name);
    const group = network.site === "b" ? site : [BRANCHES];
    return dice.pick([[network.name], site, site, group, group, ["all"], [partOf(visiblePrefix(network))]]);
  };
  const isToInternet = from.site !== "b" && state.internet.includes(4) && dice.chance(0.6);
  const servers = isToInternet ? state.internet.map((family) => INTERNET[family]) : sideWith(to);
  const clients = isToInternet && familyOf(from.real) === 6 ? [BRANCHES] : sideWith(from);
  const ports = dice.pick(PORTS);
  return [
    {
      name,
      from: clients,
      to: servers,
      ports,
      isProxied: !/all|tcp/.test(ports) || dice.chance(0.8),
    },
  ];
}

type Change = (dice: Dice, state: State, setup: Setup) => Step;

function freeRuleName({ rules }: State): string {
  const names = Array.from({ length: 20 }, (_, at) => `rule-${at + 1}`);
  return names.find((one) => !rules.some((rule) => rule.name === one)) ?? "";
}

const addRule: Change = (dice, state) => ({
  state: { ...state, rules: [...state.rules, ...ruleFrom(dice, state, freeRuleName(state))] },
});

/** Adds a rule from all networks, or from a device, to a gateway's own address. */
const addGatewayRule: Change = (dice, state, setup) => {
  const addresses = setup.hosts.flatMap(({ name: gateway }) =>
    state.networks
      .filter(({ site }) => gatewaysOf(state, site).includes(gateway) && gateway !== state.failure?.gateway)
      .filter((network) => connectedLans(setup, gateway).some(({ name }) => name === network.name))
      .map((network) => hostIn(visiblePrefix(network), OWN_NUMBER[gateway])),
  );
  if (addresses.length === 0) return { state };
  const from = state.devices.length > 0 && dice.chance(0.5) ? [dice.pick(state.devices).name] : ["all"];
  const rule = {
    name: freeRuleName(state),
    from,
    to: [dice.pick(addresses)],
    ports: dice.pick(PORTS),
    isProxied: true,
    opensGateways: true,
  };
  return { state: { ...state, rules: [...state.rules, rule] } };
};

const closeOrOpenGateway: Change = (dice, state) => {
  const chosen = dice.pick(state.rules.filter(({ opensGateways }) => opensGateways !== undefined));
  const rules = state.rules.map((rule) => (rule === chosen ? { ...rule, opensGateways: !rule.opensGateways } : rule));
  return { state: { ...state, rules } };
};

/** Adds a rule from or to devices. The rule's other side has networks of any site, other devices, or the internet. */
const addDeviceRule: Change = (dice, state) => {
  if (state.devices.length === 0) return { state };
  const selectorOf = (one: Network): string =>
    dice.pick([one.name, groupOf(one) ?? one.name, isDevice(one) ? one.name : partOf(visiblePrefix(one))]);
  const lans = state.networks.filter(({ real }) => familyOf(real) === 4);
  const devices = [selectorOf(dice.pick(state.devices))];
  const others = [
    ...(lans.length === 0 || dice.chance(0.4) ? [selectorOf(dice.pick(state.devices))] : []),
    ...(lans.length === 0 ? [] : [dice.chance(0.5) ? "all" : selectorOf(dice.pick(lans))]),
  ];
  const internet = state.internet.includes(4) && dice.chance(0.5) ? [INTERNET[4]] : [];
  const [from, to] = dice.chance(0.65) ? [devices, [...others, ...internet]] : [others, devices];
  const ports = dice.pick(PORTS);
  const rule = { name: freeRuleName(state), from, to, ports, isProxied: !/all|tcp/.test(ports) || dice.chance(0.8) };
  // Arctic refuses a rule from a device to itself.
  if (permissionsOf({ ...state, rules: [rule] }).length === 0) return { state };
  return { state: { ...state, rules: [...state.rules, rule] } };
};

/** Adds a device, or the LAN behind an existing device. */
function withDevice(state: State, setup: Setup, name: string): State {
  const added = deviceLansOf(setup)
    .filter((lan) => lan.name === name && (isDevice(lan) || networkNamed(state, lan.machine) !== undefined))
    .map((lan) => ({ ...lan, isMapped: false, isMasqueraded: false }));
  return { ...state, devices: [...state.devices, ...added] };
}

const addOrDeleteDevice: Change = (dice, state, setup) => {
  const lans = deviceLansOf(setup);
  const enrolled = lans.filter(({ device }) => device?.isEnrolled);
  const { name, device } = dice.pick(enrolled.length > 0 && dice.chance(0.8) ? enrolled : lans);
  // A person signs in at the gateway itself.
  if (device?.isEnrolled && device.gateway === state.failure?.gateway) return { state };
  if (networkNamed(state, name) !== undefined)
    return { state: { ...state, devices: state.devices.filter((one) => ![one.name, one.machine].includes(name)) } };
  return addDeviceRule(dice, withDevice(state, setup, name), setup);
};

/**
 * A site whose gateway has failed has no path to the laptop's gateway, so during a failure the laptop
 * stays away from the sites.
 */
const moveLaptop: Change = (dice, state, setup) => {
  const locations = locationsOf(setup).filter(({ site }) => site === undefined || state.failure === undefined);
  return { state: { ...state, location: dice.pick(locations) } };
};

const changeRule: Change = (dice, state) => {
  const chosen = dice.pick(state.rules);
  const changed = (rule: Rule) =>
    dice.chance(0.5) ? [{ ...rule, ports: dice.pick(PORTS), isProxied: true }] : ruleFrom(dice, state, rule.name);
  return { state: { ...state, rules: state.rules.flatMap((rule) => (rule === chosen ? changed(rule) : [rule])) } };
};

/** Gives a rule another exception, if the rule still connects something. */
const changeException: Change = (dice, state) => {
  const chosen = dice.pick(state.rules.filter(({ opensGateways }) => opensGateways === undefined));
  if (chosen === undefined) return { state };
  const [clients = [], servers = []] = (["from", "to"] as const).map((side) =>
    sideOf(state, { ...chosen, except: [] }, side),
  );
  const parts = servers
    .filter(({ network, isPart }) => !isPart && !network.device && !clients.some((one) => one.network === network))
    .map(({ network }) => partOf(visiblePrefix(network)));
  const wholes = [...clients, ...servers].flatMap(({ network }) => (network.device?.isEnrolled ? [] : network.name));
  const candidates = parts.length > 0 && dice.chance(0.5) ? parts : wholes;
  const changed = { ...chosen, except: candidates.length === 0 ? [] : [dice.pick(candidates)] };
  if (changed.except.length === 0 || permissionsOf({ ...state, rules: [changed] }).length === 0) return { state };
  return { state: { ...state, rules: state.rules.map((rule) => (rule === chosen ? changed : rule)) } };
};

const deleteRule: Change = (dice, state) => {
  const chosen = dice.pick(state.rules);
  return { state: { ...state, rules: state.rules.filter((rule) => rule !== chosen) } };
};

const addOrDeleteNetwork: Change = (dice, state, setup) => {
  const lan = dice.pick(lansOf(setup));
  const others = state.networks.filter(({ name }) => name !== lan.name);
  const added = networkNamed(state, lan.name) === undefined ? [networkFrom(dice, setup, lan)] : [];
  return { state: { ...state, networks: [...others, ...added] } };
};

const changeNetwork: Change = (dice, state, setup) => {
  const name = dice.pick(["a", "b", dice.pick(lansOf(setup)).name]);
  const changed = (network: Network): Network =>
    dice.chance(0.5) && !mustBeMapped(setup, network)
      ? { ...network, isMapped: !network.isMapped }
      : { ...network, isMasqueraded: !network.isMasqueraded };
  return { state: { ...state, networks: state.networks.map((one) => (one.name === name ? changed(one) : one)) } };
};

const changeInternet: Change = (dice, state) => ({
  state: { ...state, internet: dice.pick([[], [4], [4, 6]] as const) },
});

const changeOrder: Change = (dice, state, setup) => ({
  state: state.failure === undefined ? { ...state, order: orderFrom(dice, setup) } : state,
});

/** Only a service's source peer can create the service. */
const changeServices: Change = (dice, state, setup) => ({
  state: state.failure === undefined ? { ...state, services: servicesFrom(dice, setup) } : state,
});

/** Only one gateway fails at a time. Gateway a never fails, because the operator works through it. */
const fail: Change = (dice, state) => {
  if (state.failure !== undefined) return { state };
  const active = activeGateway(state, "b");
  const gateway = dice.pick<Gateway>([active, active, active, dice.pick(state.order), "c"]);
  const canGiveWay = gateway === active && state.order.length > 1;
  const kind = dice.pick(["unplugged", "unplugged", "crashed", canGiveWay ? "cut-off" : "unplugged"] as const);
  const location = state.location.site === undefined ? state.location : HOME;
  return { state: { ...state, location, failure: { gateway, kind } } };
};

const recover: Change = (_, state) => ({ state: { ...state, failure: undefined } });

const workingGateway = (dice: Dice, { failure }: State, { hosts }: Setup): Gateway =>
  dice.pick(hosts.filter(({ name }) => name !== failure?.gateway)).name;

const reload: Change = (dice, state, setup) => ({
  state,
  event: { type: "reload", gateway: workingGateway(dice, state, setup) },
});

const restart: Change = (dice, state, setup) => ({
  state,
  event: {
    type: "restart",
    gateway: workingGateway(dice, state, setup),
    program: dice.pick(["arctic-agent", "arctic-dataplane", "arctic-dataplane"]),
    signal: dice.pick(["SIGTERM", "SIGKILL"]),
  },
});

const DEVICE_CHANGES = [
  addGatewayRule,
  closeOrOpenGateway,
  closeOrOpenGateway,
  addDeviceRule,
  addDeviceRule,
  addOrDeleteDevice,
  addOrDeleteDevice,
  addOrDeleteDevice,
  ...Array<Change>(6).fill(moveLaptop),
];
const CHANGES = [
  addRule,
  changeRule,
  changeRule,
  deleteRule,
  deleteRule,
  addOrDeleteNetwork,
  addOrDeleteNetwork,
  changeNetwork,
  changeNetwork,
  changeNetwork,
  changeInternet,
  changeOrder,
  changeServices,
  fail,
  fail,
  reload,
  reload,
  restart,
  restart,
];
