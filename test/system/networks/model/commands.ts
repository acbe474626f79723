/** The command lines that lead from one state to the next. */
import { isDeepStrictEqual } from "node:util";
import { addressIn, cidrOf, DEVICE_PORT, HOST, isDevice, PUBLIC_ADDRESS, SERVED } from "./layout.ts";
import { type Server, serversOf, withServerNames } from "./names.ts";
import {
  gatewaysOf,
  groupOf,
  INTERNET,
  isResolved,
  type Network,
  networkNamed,
  type Rule,
  SERVICES,
  type State,
  visiblePrefix,
} from "./state.ts";

/** The lines that stand for what happens to the owner of an enrolled phone. */
export const OWNER = { signsIn: "the phone's owner signs in", leaves: "the phone's owner loses access" } as const;

/** New rules are added before old rules are deleted, so traffic that both states allow is never refused in between. */
export function commandsBetween(before: State, after: State): string[] {
  const gone = before.rules.filter(({ name }) => !after.rules.some((rule) => rule.name === name));
  const deletion = ({ name }: Rule) => `access delete ${name} --yes`;
  return [
    // A lost device is locked out before the rules that name it are deleted.
    ...before.devices
      .filter((one) => isDevice(one) && networkNamed(after, one.name) === undefined)
      .map(({ name, device }) => (device?.isEnrolled ? OWNER.leaves : `devices delete ${name} --yes`)),
    ...gone.filter((rule) => !isResolved(after, rule)).map(deletion),
    ...serversOnlyIn(before, after).map(({ name }) => `names delete ${name} --yes`),
    ...after.networks.flatMap((network) => networkCommands(before, after, network)),
    ...serversOnlyIn(after, before).map(({ name, addresses }) => `names add ${name} ${addresses.join(" ")}`),
    ...after.devices.filter(isDevice).flatMap((device) => deviceCommands(before, after, device)),
    ...after.internet.flatMap((family) => {
      const peers = `--peer ${after.order.join()}`;
      if (!before.internet.includes(family))
        return `networks add ${family === 4 ? "0.0.0.0/0" : "::/0"} --name ${INTERNET[family]} ${peers}`;
      return isDeepStrictEqual(before.order, after.order) ? [] : `networks update ${INTERNET[family]} ${peers}`;
    }),
    ...after.rules.flatMap((rule) => ruleCommands(before, after, rule)),
    ...gone.filter((rule) => isResolved(after, rule)).map(deletion),
    // A network cannot be deleted while a service depends on its rules.
    ...before.services.filter((name) => !after.services.includes(name)).map((name) => `services delete ${name} --yes`),
    ...namesOf(before)
      .filter((name) => !namesOf(after).includes(name))
      .map((name) => `networks delete ${name} --yes`),
    ...after.services
      .filter((name) => !before.services.includes(name))
      .map((name) => {
        const { entry, exit } = SERVICES[name];
        const rules = after.servicesFollowRules ? "" : " --no-follow-rules";
        return `services create --name ${name} --source-peer ${entry} --target-peer ${exit} --dest-cidr ${SERVED}${rules}`;
      }),
  ];
}

function serversOnlyIn(state: State, other: State): Server[] {
  const kept = serversOf(other).map(({ addresses }) => addresses.join());
  return serversOf(state).filter(({ addresses }) => !kept.includes(addresses.join()));
}

function networkCommands(before: State, after: State, network: Network): string[] {
  const { name, site, real, isMapped, isMasqueraded } = network;
  const old = networkNamed(before, name);
  const peers = gatewaysOf(after, site).join();
  const flags = [
    ...(old !== undefined && gatewaysOf(before, site).join() === peers ? [] : [`--peer ${peers}`]),
    ...(isMapped === (old?.isMapped ?? false) ? [] : [`--as ${cidrOf(visiblePrefix(network))}`]),
    ...(isMasqueraded === (old?.isMasqueraded ?? false) ? [] : [isMasqueraded ? "--masquerade" : "--no-masquerade"]),
  ].join(" ");
  if (old !== undefined) return flags === "" ? [] : [`networks update ${name} ${flags}`];
  return [`networks add ${cidrOf(real)} --name ${name} ${flags}${groupFlag(network)}`];
}

function deviceCommands(before: State, after: State, lan: Network): string[] {
  const { name, real, device } = lan;
  const [old, behind] = [before, after].map((state) => networkNamed(state, `${name}.lan`));
  const network = `--network=${behind === undefined ? "" : cidrOf(behind.real)}`;
  if (networkNamed(before, name) !== undefined)
    return old?.name === behind?.name ? [] : [`devices update ${name} ${network}`];
  if (device?.isEnrolled) return [OWNER.signsIn];
  const flags = `--peer ${device?.gateway} --address ${addressIn(real, HOST.main)}${groupFlag(lan)}`;
  // A branch whose internet goes through b would capture the packets to this address.
  const endpoint = name === "laptop" && device?.gateway === "b" ? ` --endpoint ${PUBLIC_ADDRESS}:${DEVICE_PORT}` : "";
  return [`devices add ${name} ${flags}${endpoint}${behind === undefined ? "" : ` ${network}`}`];
}

const groupFlag = (lan: Network): string => (groupOf(lan) === undefined ? "" : ` --group ${groupOf(lan)}`);

function ruleCommands(before: State, after: State, rule: Rule): string[] {
  const old = before.rules.find(({ name }) => name === rule.name);
  if (isDeepStrictEqual(old, rule)) return [];
  const proxy = rule.isProxied === (old?.isProxied ?? true) ? "" : ` --${rule.isProxied ? "" : "no-"}proxy`;
  const { from, to, except = [] } = withServerNames(after, rule);
  const exceptions = (rule.except ?? old?.except) === undefined ? "" : ` --except=${except.join()}`;
  // A new rule opens the gateway that it names without a flag.
  const { opensGateways = true } = rule;
  const opens = opensGateways === (old?.opensGateways ?? true) ? "" : ` --${opensGateways ? "" : "no-"}open-gateways`;
  const flags = `--from ${from.join()} --to ${to.join()} --ports ${rule.ports}${exceptions}${proxy}${opens}`;
  return [old === undefined ? `access allow --name ${rule.name} ${flags}` : `access update ${rule.name} ${flags}`];
}

/** The rule in a compose file. It must say what {@link ruleCommands} says. */
export function ruleInFile({ name, from, to, except, ports, isProxied, opensGateways }: Rule): object {
  return { name, from, to, except, ports: ports.split(","), proxy: isProxied, opens_gateways: opensGateways };
}

const namesOf = ({ networks, internet }: State): string[] => [
  ...networks.map(({ name }) => name),
  ...internet.map((family) => INTERNET[family]),
];
