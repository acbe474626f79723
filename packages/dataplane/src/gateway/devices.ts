import { overlaps } from "@arctic/core/match";
import { type Cidr, formatCidr, outermost, parseCidr } from "../addresses/cidr.ts";
import type { Site } from "../contract/gateway-report.ts";
import { realRules } from "../contract/mapped-addresses.ts";
import type { ExitPolicy, NetworkPlan } from "../contract/plan.ts";
import type { RouteTable } from "../contract/route-table.ts";
import { AddressSets, AS_ANSWERED, AS_BEGUN, TO_CLIENT, TO_SERVER } from "../nftables/access-chains.ts";
import { allowedHostMatches } from "../nftables/exit-chains.ts";
import type { TableParts } from "../nftables/nft.ts";
import { addressIn, IS_FIRST, intervalSet } from "../nftables/nft-objects.ts";
import type { DesiredObjects, DesiredRoute } from "../planning/desired.ts";
import type { HostConfig, HostInfo } from "../planning/host-info.ts";
import { MASQUERADE_LABEL, markText } from "../planning/mark.ts";
import { ALIAS_PREFIX, DEVICE_LINK, DEVICE_TABLES } from "../planning/names.ts";
import { HOST_MARK, HOST_MARK_MASK } from "./host-marks.ts";
import { keepSource } from "./own-networks.ts";
import { hook, LAST, setMark, VETH_NAME } from "./return-path.ts";

/**
 * The host's link for devices is one more LAN, so their traffic with other sites takes the veth. Their traffic within this site
 * never does, so these chains apply the rules to it. Only a packet that this table has marked finds a route to a device, or passes
 * the link's reverse path filter. So that traffic stops while another program has flushed the table.
 */

const LINK = `"${DEVICE_LINK}"`;
/** WireGuard's usual MTU, which the devices choose by themselves. */
const MTU = 1420;
const owner = "devices";

const cidrsOf = (texts: readonly string[] = []): Cidr[] => texts.flatMap((text) => parseCidr(text) ?? []);

/** The host's state with the devices as a LAN that it routes to. Without a namespace, the host has no devices. */
export function withDeviceRoutes<T extends Pick<HostInfo, "routes">>(
  { access }: NetworkPlan,
  host: T,
  { hasInnerNamespace }: HostConfig,
): T {
  if (access?.devices === undefined || !hasInnerNamespace) return host;
  const { range, peers } = access.devices;
  const networks = outermost(cidrsOf([range ?? [], ...peers.map(({ cidrs }) => cidrs)].flat()));
  return { ...host, routes: [...host.routes, ...networks.map((network) => ({ network, links: [DEVICE_LINK] }))] };
}

/** The link and its routes. `hostRouting` has the rules that lead to them. */
export function deviceObjects({ devices }: RouteTable): Partial<DesiredObjects> {
  const setting = (name: string) => ({
    path: `net/ipv4/conf/${DEVICE_LINK}/${name}`,
    value: "1",
    isForeign: false,
    owner,
  });
  return {
    links: [{ kind: "given", name: DEVICE_LINK, alias: `${ALIAS_PREFIX}${owner}`, mtu: MTU, owner }],
    sysctls: ["forwarding", "rp_filter", "src_valid_mark"].map(setting),
    routes: devices.map(formatCidr).flatMap((destination): DesiredRoute[] => [
      { family: 4, table: DEVICE_TABLES.open, type: "unicast", destination, link: DEVICE_LINK, owner },
      { family: 4, table: DEVICE_TABLES.closed, type: "unreachable", destination, owner },
    ]),
  };
}

/** The kernel's counterpart of `decide` for traffic between a device and its own site. */
export function deviceParts(
  table: RouteTable,
  site: Pick<Site, "links" | "lans" | "port_forwards">,
  exitPolicy: ExitPolicy,
): TableParts {
  const { has_internet = false, masqueraded = [] } = table.access?.devices ?? {};
  const own = outermost(table.networks.map(({ real }) => real));
  const isHere = (side: readonly Cidr[]) => side.some((one) => own.some((network) => overlaps(network, one)));
  const rules = realRules(table).filter(
    ({ sources, destinations }) => isHere(sources) && (has_internet || isHere(destinations)),
  );
  const sets = new AddressSets();
  const ipv4 = (side: "saddr" | "daddr", texts: readonly string[]) =>
    addressIn(
      side,
      cidrsOf(texts).filter(({ family }) => family === 4),
    );
  const onlyIn = (side: "saddr" | "daddr", texts: readonly string[]) =>
    texts.length === 0 ? [] : [ipv4(side, texts)[0]?.replace("{", "!= {").concat(" return") ?? "return"];
  const uplinks = site.links.filter(({ is_uplink }) => is_uplink).map(({ name }) => `"${name}"`);
  const masquerade = `ct label set ${MASQUERADE_LABEL}`;
  const refuse = ["meta l4proto tcp reject with tcp reset", "reject with icmpx type admin-prohibited"];
  const ownAddresses = site.port_forwards.map((address) => `${address}/32`);
  const forwarded = ipv4("daddr", ownAddresses).map(
    (match) => `ct status dnat ct original ip saddr @devices4 ct original ${match}`,
  );
  const chains = [
    {
      name: "device_marks",
      rules: [
        hook("filter", "prerouting", LAST + 1),
        `iifname ${VETH_NAME} return`,
        `meta mark & ${markText(HOST_MARK_MASK)} == ${markText(HOST_MARK.veth)} return`,
        `iifname ${LINK} ${setMark(HOST_MARK.device)}`,
        `ip daddr @devices4 ${setMark(HOST_MARK.device)}`,
      ],
    },
    {
      name: "device_request",
      rules: [
        "ip saddr != @own4 return",
        ...(uplinks.length === 0 ? [] : [`iifname { ${uplinks.join(", ")} } return`]),
        ...onlyIn("saddr", exitPolicy.sources),
        ...onlyIn("daddr", exitPolicy.allow),
        "fib daddr type local accept",
        ...ipv4("daddr", masqueraded).map((match) => `${IS_FIRST} iifname ${LINK} ${match} ${masquerade}`),
        "ip daddr @own4 accept",
        ...forwarded.map((match) => `${match} accept`),
        ...ipv4("daddr", site.lans).map((match) => `${match} return`),
        ...(has_internet ? [`${IS_FIRST} ${masquerade}`, "accept"] : []),
      ],
    },
    {
      // This chain sees every packet, so deleting a rule ends its open flows. The chain returns if no rule allows the packet.
      name: "device_rules",
      rules: [
        "ct state related accept",
        ...forwarded.map((match) => `${match} goto device_port_forward`),
        ...sets.conditionsOf(rules, TO_CLIENT).map((condition) => `ct direction reply ${condition} accept`),
        ...sets.conditionsOf(rules, TO_SERVER).map((condition) => `${condition} goto device_request`),
      ],
    },
    {
      // The internet contains the uplink's port forwards, so the rules apply to the address that the device has dialled.
      name: "device_port_forward",
      rules: sets
        .conditionsOf(has_internet && forwarded.length > 0 ? rules : [], AS_BEGUN)
        .flatMap((condition) => [`ct direction reply ${condition} accept`, `${condition} goto device_request`]),
    },
    {
      name: "device_forward",
      rules: [
        hook("filter", "forward", -10),
        `iifname != ${LINK} oifname != ${LINK} return`,
        `iifname ${VETH_NAME} return`,
        `oifname ${VETH_NAME} return`,
        "jump device_rules",
        ...refuse,
      ],
    },
    {
      name: "device_input",
      rules: [
        hook("filter", "input", -10),
        `iifname != ${LINK} return`,
        "ct direction reply ct state related accept",
        // The gateway's own programs get their address from `own_source`.
        ...sets.conditionsOf(rules, AS_ANSWERED).map((condition) => `ct direction reply ${condition} accept`),
        ...allowedHostMatches(exitPolicy).map((match) => `${match} jump device_rules`),
        ...refuse,
      ],
    },
    {
      name: "device_own_source",
      rules: [
        hook("nat", "postrouting", 89),
        `oifname != ${LINK} return`,
        "fib saddr type local jump own_source",
        // A device answers by its gateway in any case, and has no route to the address that a masquerade would choose.
        `iifname ${VETH_NAME} ${keepSource(4)}`,
        `ip saddr @own4 ${keepSource(4)}`,
      ],
    },
    {
      name: "device_own",
      rules: [
        hook("filter", "postrouting", LAST),
        `oifname != ${LINK} return`,
        "iif != 0 return",
        "fib saddr type != local return",
        "jump device_rules",
        "drop",
      ],
    },
  ];
  return { sets: [intervalSet("devices", 4, table.devices), ...sets.all], chains };
}
