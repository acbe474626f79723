/**
 * The reference: plain routers with the state's rules in nftables. Each gateway's `arx-0` is a cable to
 * the router `core`, which represents a provider's private network. The gateways filter and masquerade.
 * The core maps addresses statelessly.
 */

import { cableDevices, deviceRoutes, ownSourcesOnly } from "./devices/cables.ts";
import {
  addressIn,
  cidrOf,
  connectedLans,
  DEVICE_LINK,
  deviceLansOf,
  type Family,
  familyOf,
  type Gateway,
  type Host,
  lansOf,
  OWN_NUMBER,
  type Place,
  PUBLIC_ADDRESS,
  realCidrOf,
  SERVED,
  type Setup,
  siteOf,
  UPLINK_NUMBER,
} from "./model/layout.ts";
import {
  activeGateway,
  cidrAt,
  gatewaysOf,
  internetClients,
  internetGateway,
  limitsOfService,
  losesIpv6Uplink,
  type Network,
  type Permission,
  permissionsOf,
  SERVICES,
  type State,
  visibleCidr,
  visiblePrefix,
} from "./model/state.ts";
import { devicesOf, ip, type Sites, shell, withLength } from "./sites.ts";

const FAMILIES = [4, 6] as const;
const PUBLIC = { 4: "!= 10.0.0.0/8", 6: "2000::/3" } as const;
/** Marks the routes and rules that change with the state. */
const PROTOCOL = "protocol 99";
/**
 * The core also maps a device's requests to the networks of the device's own gateway. The gateway tags these requests
 * with the DSCP, so that the core sends them back. The gateway then labels their connections, and marks the replies to
 * route them through the core.
 */
const FROM_CORE = { dscp: "cs1", label: 5, mark: "0x10000" } as const;
const FLUSH = FAMILIES.map((family) => `ip -${family} rule flush ${PROTOCOL}`).join("\n");

/** Connects the cables. Returns a function that applies a state to the routers. */
export async function joinByRouters(sites: Sites, setup: Setup): Promise<(state: State) => Promise<void>> {
  await shell(
    sites,
    "core",
    "sysctl -qw net.ipv6.conf.default.accept_dad=0 net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1",
    ip(
      setup.hosts.flatMap(({ name }) => [
        `link add to-${name} up type veth peer name arx-0 netns ${sites.name(name)}`,
        ...FAMILIES.flatMap((family) => [
          `address add ${withLength(cableEnd(name, family, "core"))} dev to-${name}`,
          `route add default via ${cableEnd(name, family)} table ${UPLINK_NUMBER[name]}`,
        ]),
      ]),
    ),
  );
  // The other gateway of a site sends that site's own addresses through the core, which a strict filter would drop.
  const loose = "sysctl -qw net.ipv4.conf.arx-0.rp_filter=2";
  await Promise.all(setup.hosts.map(({ name }) => shell(sites, name, cableScript(setup, name), loose)));
  await cableDevices(sites, setup);
  const scriptByPlace = new Map<Place, string>();
  const run = async (place: Place, script: string) => {
    if (scriptByPlace.get(place) !== script) await shell(sites, place, script);
    scriptByPlace.set(place, script);
  };
  return async (state) => {
    const gateways = setup.hosts.map((host) => run(host.name, gatewayScript(setup, state, host)));
    const devices = devicesOf(setup).map((device) => run(device, deviceRoutes(state, device)));
    await Promise.all([run("core", coreScript(state)), ...gateways, ...devices]);
  };
}

const cableEnd = (gateway: Gateway, family: Family, end: "core" | "gateway" = "gateway"): string =>
  `${family === 4 ? `10.72.${UPLINK_NUMBER[gateway]}.` : `fd72:${UPLINK_NUMBER[gateway]}::`}${end === "core" ? 1 : 2}`;
const ipOf = (address: string): string => (familyOf(address) === 6 ? "ip6" : "ip");
const table = (chains: string): string =>
  `nft -f - <<EOF\nadd table inet plain\ndelete table inet plain\ntable inet plain {\n${chains}\n}\nEOF`;
const chain = (name: string, hook: string, rules: readonly string[]): string =>
  `chain ${name} {\n${hook === "" ? "" : `type ${hook};`}\n${rules.join("\n")}\n}`;

/** All addresses that other sites may ever have lead to the core. */
function cableScript(setup: Setup, gateway: Gateway): string {
  const own = lansOf(setup).flatMap(({ site, real }) => (site === siteOf(gateway) ? [real] : []));
  const others = lansOf(setup).flatMap(({ real, mapped }) => [real, mapped].filter((prefix) => !own.includes(prefix)));
  const devices = deviceLansOf(setup).filter(({ device }) => device?.gateway !== gateway);
  const routed = [...new Set(others.map(cidrOf)), ...devices.map(realCidrOf), "10.72.0.0/16"];
  return ip([
    "link set arx-0 up",
    ...FAMILIES.flatMap((family) => [
      `address add ${withLength(cableEnd(gateway, family))} dev arx-0`,
      `route add default via ${cableEnd(gateway, family, "core")} table 200`,
    ]),
    ...routed.map((cidr) => `route add ${cidr} via ${cableEnd(gateway, familyOf(cidr), "core")}`),
  ]);
}

/** A gateway's own address is routed to that gateway, and the rest of a network to the first working gateway. */
function coreScript(state: State): string {
  const lookUp = (priority: number, selector: string, gateway: Gateway) =>
    `rule add priority ${priority} ${selector} table ${UPLINK_NUMBER[gateway]} ${PROTOCOL}`;
  const services = state.services.map((name) => SERVICES[name]);
  const rules = [
    ...services.map(({ entry, exit }) => lookUp(10, `from ${cableEnd(entry, 4)} to ${SERVED}`, exit)),
    ...[...new Set(state.devices.flatMap(({ device }) => device?.gateway ?? []))].map((gateway) =>
      lookUp(15, `iif to-${gateway} fwmark 1`, gateway),
    ),
    ...state.networks.flatMap((network) => [
      ...(network.name === "inner" ? [] : gatewaysOf(state, network.site)).map((gateway) =>
        lookUp(20, `to ${addressIn(visiblePrefix(network), OWN_NUMBER[gateway])}`, gateway),
      ),
      lookUp(30, `to ${cidrOf(visiblePrefix(network))}`, activeGateway(state, network.site)),
    ]),
    ...state.devices.flatMap((lan) => (lan.device ? lookUp(30, `to ${realCidrOf(lan)}`, lan.device.gateway) : [])),
    ...state.internet.map((family) =>
      lookUp(40_000, `to ${family === 4 ? "0.0.0.0/0" : "::/0"}`, internetGateway(state)),
    ),
  ];
  const { failure } = state;
  const mapped = state.networks.filter(({ isMapped }) => isMapped);
  const links = ({ site }: Network) => `{ ${gatewaysOf(state, site).map((gateway) => `"to-${gateway}"`)} }`;
  const rewrite = (field: string, from: string, to: string) => {
    const address = `${ipOf(from)} ${field}`;
    return `${address} ${cidrOf(from)} ${address} set ${address} & ${familyOf(from) === 6 ? "::ff" : "0.0.0.255"} | ${to}0`;
  };
  const chains = [
    chain("arriving", "filter hook prerouting priority raw", [
      ...(failure === undefined || failure.kind === "cut-off" ? [] : [`iifname "to-${failure.gateway}" drop`]),
      "ip daddr 10.72.0.0/16 accept",
      `ip dscp ${FROM_CORE.dscp} meta mark set 1`,
      ...mapped.map((network) => `iifname ${links(network)} ${rewrite("saddr", network.real, network.mapped)}`),
    ]),
    chain("leaving", "filter hook postrouting priority 0", [
      ...(failure === undefined || failure.kind === "cut-off" ? [] : [`oifname "to-${failure.gateway}" drop`]),
      ...mapped.map((network) => rewrite("daddr", network.mapped, network.real)),
    ]),
  ];
  return [FLUSH, policyRules(rules), table(chains.join("\n"))].join("\n");
}

const policyRules = (rules: readonly string[]): string =>
  FAMILIES.map((family) => ip(rules.filter((rule) => familyOf(rule) === family)).replace("ip", `ip -${family}`)).join(
    "\n",
  );

function gatewayScript(setup: Setup, state: State, host: Host): string {
  const clients = internetClients(state).filter(
    ({ network }) => network.site === siteOf(host.name) && network.site !== "b",
  );
  const rules = clients.flatMap((client) => {
    const selector = `from ${cidrAt(client.network.site, client)} iif ${client.network.link}`;
    return [
      `rule add priority 100 ${selector} table main suppress_prefixlength 0 ${PROTOCOL}`,
      `rule add priority 101 ${selector} table 200 ${PROTOCOL}`,
    ];
  });
  const toDevices = state.devices.map(
    (lan) =>
      `rule add priority 90 to ${realCidrOf(lan)} fwmark ${FROM_CORE.mark}/${FROM_CORE.mark} table 200 ${PROTOCOL}`,
  );
  return [
    FLUSH,
    policyRules([...new Set(rules), ...toDevices]),
    table(gatewayChains(setup, state, host).join("\n")),
  ].join("\n");
}

function gatewayChains(setup: Setup, state: State, host: Host): string[] {
  const site = siteOf(host.name);
  const isMember = gatewaysOf(state, site).includes(host.name);
  const isServed = ({ device, site: own, isMapped }: Network) =>
    device ? device.gateway === host.name : isMember && own === site && (host.hasNamespace || !isMapped);
  const served = state.networks.filter(isServed);
  const permissions = permissionsOf(state);
  const outgoing = permissions.filter(({ from }) => isServed(from.network));
  const incoming = permissions.filter(({ to }) =>
    to === "internet" ? isMember && site === "b" : isServed(to.network),
  );
  const services = state.services.map((name) => SERVICES[name]);
  // An entry gives a service's packets the address of its cable, by which the core and the exit recognize them.
  const entering = services.some(({ entry }) => entry === host.name) ? [`ip daddr ${SERVED}`] : [];
  const exiting = services.flatMap(({ entry, exit }) => (exit === host.name ? `ip saddr ${cableEnd(entry, 4)}` : []));
  const isOpen = ({ name, link, isMapped }: Network) =>
    link === "lan0" && name !== "inner" && (host.allowHost === "real" || (host.allowHost === "mapped" && isMapped));
  const matches = (permission: Permission, source = cidrAt(site, permission.from)): string[] => {
    const { to, ports } = permission;
    const destination = to === "internet" ? PUBLIC[familyOf(source)] : cidrAt(site, to);
    const addresses = `${ipOf(source)} saddr ${source} ${ipOf(source)} daddr ${destination}`;
    return portMatches(ports, familyOf(source)).map((match) => `${addresses} ${match}`);
  };
  const toInternet = incoming.filter(({ to }) => to === "internet").flatMap((one) => matches(one));
  const ownPrograms = outgoing.flatMap((permission) => {
    const { network, isPart } = permission.from;
    const hasAddress = !isPart && connectedLans(setup, host.name).some(({ name }) => name === network.name);
    if (!hasAddress || permission.to === "internet") return [];
    const address = addressIn(network.real, OWN_NUMBER[host.name]);
    const unbound = matches(permission, cableEnd(host.name, familyOf(address)));
    return unbound.map((match) => `${match} snat ${ipOf(address)} to ${address}`);
  });
  const DEVICES = `"${DEVICE_LINK}"`;
  const local = outgoing.filter((one) => incoming.includes(one));
  const ownToDevices = local.flatMap((permission) => {
    const { network, isPart } = permission.from;
    if (isPart || !connectedLans(setup, host.name).some(({ name }) => name === network.name)) return [];
    const snat = `snat ip to ${addressIn(visiblePrefix(network), OWN_NUMBER[host.name])}`;
    return matches(permission, "0.0.0.0/0").map((match) => `fib saddr type local ${match} ${snat}`);
  });
  // In a LAN with two gateways, replies may go to the other gateway.
  const hidingDevices = served.filter(
    ({ real, isMasqueraded }) => familyOf(real) === 4 && (isMasqueraded || gatewaysOf(state, site).length > 1),
  );
  const mappedLans = served.filter(({ real, isMapped }) => isMapped && familyOf(real) === 4);
  const fromDevices = state.devices.filter(isServed).map((lan) => `iifname "arx-0" ip saddr ${realCidrOf(lan)}`);
  const toMapped = local.flatMap((one) => {
    const { from, to } = one;
    if (from.network.device === undefined || to === "internet" || !to.network.isMapped) return [];
    return matches(one).map((match) => match.replace(`daddr ${cidrAt(site, to)}`, `daddr ${visibleCidr(to)}`));
  });
  const backToCore = `ct direction reply ct label ${FROM_CORE.label} meta mark set meta mark | ${FROM_CORE.mark}`;
  const KNOWN = "ct state established,related accept";
  const accept = (match: string) => `${match} accept`;
  const toPublic = [
    ...toInternet.map((match) => `oifname != { "lan0", "guest0", "arx-0" } ${match} accept`),
    ...toInternet
      .filter((match) => match.startsWith("ip "))
      .map((match) => accept(match.replace(`ip daddr ${PUBLIC[4]}`, `ct original ip daddr ${PUBLIC_ADDRESS}`))),
  ];
  // The other gateway of this site sends its clients through the core, which maps them.
  const arriving = (one: Permission) => [
    ...matches(one),
    ...(one.from.network.site === site ? matches(one, visibleCidr(one.from)) : []),
  ];
  const limits = state.services.flatMap((name) =>
    SERVICES[name].entry === host.name ? limitsOfService(state, name) : [],
  );
  const served4 = `ip daddr ${SERVED}`;
  return [
    chain("to_service", "filter hook forward priority -20", [
      ...['iifname "arx-0"', 'oifname != "arx-0"', "ct direction reply"].map(accept),
      ...limits.flatMap(({ allowed, governed, refusesUnnamed }) => [
        ...allowed.flatMap(({ from, ports }) =>
          portMatches(ports, 4).map((match) => `ip saddr ${cidrAt(site, from)} ${served4} ${match} accept`),
        ),
        ...governed.map((lan) => `ip saddr ${realCidrOf(lan)} ${served4} drop`),
        ...(refusesUnnamed ? [`${served4} drop`] : []),
      ]),
    ]),
    chain("to_networks", "", incoming.flatMap((one) => (one.to === "internet" ? [] : arriving(one))).map(accept)),
    chain("from_devices", "filter hook prerouting priority raw", ownSourcesOnly(state, host.name)),
    chain("from_core", "filter hook prerouting priority 10", [
      ...mappedLans.map(
        ({ mapped }) =>
          `iifname ${DEVICES} ct direction original ip daddr ${cidrOf(mapped)} ip dscp set ${FROM_CORE.dscp}`,
      ),
      ...fromDevices.map((match) => `${match} ct direction original ct label set ${FROM_CORE.label}`),
      backToCore,
    ]),
    chain("own_to_core", "route hook output priority 10", [backToCore]),
    chain("device_forward", "filter hook forward priority -10", [
      ...[`iifname != ${DEVICES} oifname != ${DEVICES}`, 'iifname "arx-0"', 'oifname "arx-0"'].map(accept),
      "goto device_rules",
    ]),
    chain("device_own", "filter hook postrouting priority srcnat + 20", [`oifname ${DEVICES} iif 0 goto device_rules`]),
    chain("device_rules", "", [
      ...(state.failure?.gateway === host.name && state.failure.kind !== "cut-off" ? ["drop"] : []),
      KNOWN,
      ...toPublic.map((match) => `iifname ${DEVICES} ${match}`),
      // As at another site, a rule to the server does not open the port forward that leads there.
      `iifname ${DEVICES} ct original ip daddr ${PUBLIC_ADDRESS} drop`,
      ...local
        .filter(({ to }) => to !== "internet")
        .flatMap((one) => [...matches(one), ...matches(one, visibleCidr(one.from)).map((match) => `iif 0 ${match}`)])
        .map(accept),
      "drop",
    ]),
    chain("device_nat", "nat hook postrouting priority srcnat + 10", [
      ...ownToDevices.map((match) => `oifname ${DEVICES} ${match}`),
      ...hidingDevices.map(({ real }) => `ct label ${FROM_CORE.label} ip daddr ${cidrOf(real)} masquerade`),
      `iifname != ${DEVICES} accept`,
      'oifname "arx-0" accept',
      ...hidingDevices.map(({ real }) => `ip daddr ${cidrOf(real)} masquerade`),
      `ct original ip daddr ${PUBLIC[4]} masquerade`,
    ]),
    chain(
      "ipv6_uplink",
      "filter hook forward priority -10",
      connectedLans(setup, host.name)
        .filter((lan) => losesIpv6Uplink(state, lan))
        .map(({ link }) => `iifname "${link}" oifname != { "lan0", "guest0", "arx-0" } ip6 daddr ${PUBLIC[6]} drop`),
    ),
    chain("forward", "filter hook forward priority -10", [
      'iifname != "arx-0" oifname != "arx-0" accept',
      // A router maps addresses by NAT, which cannot translate untracked packets. The core's stateless mapping could.
      ...served
        .filter(({ isMapped }) => isMapped)
        .flatMap(({ real }) =>
          ["saddr", "daddr"].map((field) => `ct state invalid ${ipOf(real)} ${field} ${cidrOf(real)} drop`),
        ),
      'iifname != "arx-0" accept',
      // An exit accepts a source address from its own networks only in a tracked flow. The network's other gateway
      // sends packets with such sources.
      ...served
        .filter(({ real }) => familyOf(real) === 4)
        .map(({ real }) => `oifname ${DEVICES} ct state invalid ip saddr ${cidrOf(real)} drop`),
      KNOWN,
      ...exiting
        .flatMap((match) => (site === "b" ? [match] : entering.map((onward) => `${match} ${onward}`)))
        .map(accept),
      "jump to_networks",
      ...toPublic,
      "drop",
    ]),
    chain("input", "filter hook input priority -10", [
      `iifname != { "arx-0", ${DEVICES} } accept`,
      KNOWN,
      "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept",
      ...served.filter(isOpen).map(({ real }) => `${ipOf(real)} daddr ${cidrOf(real)} jump to_networks`),
      "meta l4proto { icmp, ipv6-icmp } jump to_networks",
      ...incoming
        .flatMap((one) => (one.to !== "internet" && one.to.own !== undefined && one.opensGateways ? arriving(one) : []))
        .map(accept),
      "drop",
    ]),
    // The host's own source NAT skips traffic to other sites and to devices, as docs/reference/routing.md says.
    chain("entry_nat", "nat hook postrouting priority srcnat - 10", [
      ...mappedLans.map(
        ({ real, mapped }) =>
          `oifname ${DEVICES} iifname { "lan0", "guest0" } ip saddr ${cidrOf(real)} snat ip to ip saddr & 0.0.0.255 | ${mapped}0`,
      ),
      `oifname ${DEVICES} iifname { "lan0", "guest0" } snat ip to ip saddr`,
      'oifname != "arx-0" accept',
      ...entering.map((match) => `${match} masquerade`),
      ...ownPrograms,
      "snat ip to ip saddr",
    ]),
    chain("exit_nat", "nat hook postrouting priority srcnat + 10", [
      'iifname != "arx-0" accept',
      ...exiting.map((match) => `${match} masquerade`),
      `ct original ip daddr ${PUBLIC_ADDRESS} masquerade`,
      ...served.filter((one) => one.isMasqueraded).map(({ real }) => `${ipOf(real)} daddr ${cidrOf(real)} masquerade`),
      ...FAMILIES.map((family) => `${family === 4 ? "ip" : "ip6"} daddr ${PUBLIC[family]} masquerade`),
    ]),
    chain("leaving", "filter hook postrouting priority srcnat + 20", [
      'oifname != "arx-0" accept',
      KNOWN,
      "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept",
      // Without the inner namespace, a gateway carries only traffic from its LANs (docs/reference/dataplane.md).
      ...(host.hasNamespace ? [] : ['iifname { "lan0", "guest0" } goto from_lan', "drop"]),
      "goto from_lan",
    ]),
    chain("from_lan", "", [
      ...[...entering.map((match) => `ct state new ${match}`), ...outgoing.flatMap((one) => matches(one))].map(accept),
      ...toMapped.map(accept),
      "drop",
    ]),
  ];
}

function portMatches(ports: string, family: Family): string[] {
  return ports.split(",").map((item) => {
    const [protocol, range] = item.split("/");
    if (protocol === "all") return "";
    if (range !== undefined) return `${protocol} dport ${range}`;
    return `meta l4proto ${protocol === "icmp" && family === 6 ? "ipv6-icmp" : protocol}`;
  });
}
