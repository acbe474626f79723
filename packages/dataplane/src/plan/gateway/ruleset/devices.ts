import { type Cidr, formatCidr, type IpAddress, parseCidr, single } from "../../../base/addresses/cidr.ts";
import { FORBIDDEN_NETWORKS } from "../../../base/addresses/forbidden-addresses.ts";
import type { SiteReport } from "../../contract/gateway-report.ts";
import { partsIn, policyWithinSite, realRules, withHostRules } from "../../contract/mapped-addresses.ts";
import type { ExitPolicy } from "../../contract/plan.ts";
import { type AllowedMatch, atOtherSites, type RouteTable } from "../../contract/route-table.ts";
import type { HostConfig } from "../../desired/host-info.ts";
import type { HostLink } from "../../desired/host-links.ts";
import { HOST_MARK, HOST_MARK_MASK, LABEL, markText } from "../../desired/mark.ts";
import {
  AddressSets,
  AS_ANSWERED,
  AS_BEGUN,
  DENIAL_SET,
  denialRules,
  TO_CLIENT,
  TO_SERVER,
} from "../../nftables/access-chains.ts";
import { allowedHostMatches, outsideOf } from "../../nftables/exit-chains.ts";
import { mappingRules } from "../../nftables/mapping-chains.ts";
import type { TableParts } from "../../nftables/nft.ts";
import { addressIn, type Chain, IS_FIRST, intervalSet } from "../../nftables/nft-objects.ts";
import { DEVICE_NAME, keepSource, linkSet, setMark, VETH_NAME } from "./expressions.ts";
import { type Containers, fromContainers, toContainers } from "./guests.ts";
import { importedSources } from "./imported-sources.ts";
import { ownAddresses, ownSourceRules } from "./own-networks.ts";
import { REDIRECTED_QUERY } from "./resolver.ts";
import { step } from "./stages.ts";

/**
 * The host's chains for devices. Traffic between a device and the real addresses of its own site bypasses the veth, so
 * these chains apply the access rules to it. A packet needs this table's mark to find a route to a device, or to pass
 * the interface's reverse path filter. That traffic therefore stops if another program flushes the table.
 */

export interface DeviceInput {
  readonly table: RouteTable;
  readonly site: SiteReport;
  readonly links: readonly HostLink[];
  readonly containers: readonly Containers[];
  readonly config: HostConfig;
}

const REFUSE = ["meta l4proto tcp reject with tcp reset", "reject with icmpx type admin-prohibited"];

/**
 * Refuses the devices' IPv6, which Arctic does not carry. The refusal makes their programs fall back to IPv4 at once.
 */
const IPV6_STEP = step("device_ipv6", REFUSE, `iifname ${DEVICE_NAME} meta nfproto ipv6`);

/**
 * Drops a device's packets that the main table has not marked. It belongs in the table that survives a flush. It is
 * needed because the kernel delivers packets to the host's own programs before any of Arctic's routing rules apply.
 */
export const DEVICE_GUARD: TableParts = {
  sets: [],
  chains: [
    step("device_unmarked", [
      `iifname ${DEVICE_NAME} meta mark & ${markText(HOST_MARK_MASK)} != ${markText(HOST_MARK.device)} drop`,
    ]),
  ],
};

const ROUTING_STEPS: readonly Chain[] = [
  step("device_marks", [
    `iifname ${DEVICE_NAME} ${setMark(HOST_MARK.device)}`,
    `ip daddr @devices4 iifname != ${VETH_NAME} ${setMark(HOST_MARK.device)}`,
  ]),
  // The label lets `outdated_flows` stop a flow once its device is deleted.
  step("device_routed", [
    `iifname ${DEVICE_NAME} ${IS_FIRST} ct label set ${LABEL.device}`,
    `oifname ${DEVICE_NAME} ${IS_FIRST} ct label set ${LABEL.device}`,
  ]),
];

/** Builds the chains and sets for devices. Pure. */
export function deviceParts(input: DeviceInput): TableParts {
  const sets = new AddressSets();
  const { table } = input;
  const chains = [IPV6_STEP, ...ROUTING_STEPS, ...verdictChains(input, sets), ...sourceChains(input, sets)];
  const addressSets = [
    intervalSet("devices", 4, table.devices),
    ...(table.mappedForDevices.length === 0 ? [] : [intervalSet("seeing_mapped", 4, table.devicesSeeingMapped)]),
  ];
  return { sets: [...addressSets, ...sets.all, DENIAL_SET], chains };
}

/** The kernel's counterpart of `decide` for traffic between a device and its own site. */
function verdictChains({ table, site, links, containers, config }: DeviceInput, sets: AddressSets): Chain[] {
  const hasInternet = table.access?.devices?.has_internet === true;
  const policy = policyWithinSite(table, config.exitPolicy);
  const rules = rulesWithinSite(table, hasInternet);
  const portForwards = ipv4In("daddr", cidrsOf(site.port_forwards.map((address) => `${address}/32`))).map(
    (match) => `ct status dnat ct original ip saddr @devices4 ct original ${match}`,
  );
  const ownMapped = ownAddresses(table, links, 4).map((address) => single(mappedFormOf(table, address)));
  const hostAccess = withHostRules(table, policy, site);
  // The gateway's own programs and its containers get their address from `own_source`.
  const answers = [
    "ct direction reply ct state related accept",
    ...sets.conditionsOf(rules, AS_ANSWERED).map((condition) => `ct direction reply ${condition} accept`),
  ];
  // A container's packets count as the gateway's, so the rules apply to the addresses that the device sees.
  const containerChains = (): Chain[] => [
    {
      name: "device_published",
      rules: [
        ...outsideOf("saddr", policy.sources).map((match) => `${match} return`),
        ...sets.conditionsOf(rules, AS_BEGUN).map((condition) => `${condition} accept`),
      ],
    },
    {
      name: "device_container",
      rules: [
        ...answers,
        ...allowedHostMatches(hostAccess, [4], AS_BEGUN).map(
          (match) => `ct direction original ${match} jump device_published`,
        ),
      ],
    },
  ];
  return [
    ...(containers.length === 0 ? [] : containerChains()),
    { name: "device_request", rules: requestRules(table, site, policy, portForwards, containers) },
    {
      // This chain sees every packet, so deleting a rule ends its open flows. The chain returns if no rule allows the packet.
      name: "device_rules",
      rules: [
        "ct state related accept",
        ...portForwards.map((match) => `${match} goto device_port_forward`),
        ...sets.conditionsOf(rules, TO_CLIENT).map((condition) => `ct direction reply ${condition} accept`),
        ...sets.conditionsOf(rules, TO_SERVER).map((condition) => `${condition} goto device_request`),
      ],
    },
    {
      // The uplink's port forwards count as part of the internet, so apply the rules to the address that the device
      // dialled.
      name: "device_port_forward",
      rules: sets
        .conditionsOf(hasInternet && portForwards.length > 0 ? rules : [], AS_BEGUN)
        .flatMap((condition) => [`ct direction reply ${condition} accept`, `${condition} goto device_request`]),
    },
    { name: "device_denied", rules: [...denialRules(config.hostDenialLogGroup), ...REFUSE] },
    step("device_forward", [
      // Drop spoofed device addresses, because the inner namespace identifies a device by its address alone.
      ...toMapped(table).map((match) => `iifname != ${DEVICE_NAME} ip saddr @devices4 ${match} drop`),
      `iifname != ${DEVICE_NAME} oifname != ${DEVICE_NAME} return`,
      `iifname ${VETH_NAME} return`,
      `oifname ${VETH_NAME} return`,
      // `device_own` judges these packets, after NAT.
      ...fromContainers(containers).map((match) => `${match} return`),
      ...toContainers(containers).map((match) => `${match} jump device_container`),
      "jump device_rules",
      "goto device_denied",
    ]),
    step(
      "device_input",
      [
        ...(table.hasResolver ? [`${REDIRECTED_QUERY} accept`] : []),
        // Label the flow here for `arctic top`, because a flow to the host's own programs never reaches `device_routed`.
        `${IS_FIRST} ct label set ${LABEL.device}`,
        ...answers,
        ...allowedHostMatches(hostAccess).map((match) => `${match} jump device_rules`),
        "goto device_denied",
      ],
      `iifname ${DEVICE_NAME}`,
    ),
    { name: "device_own_rules", rules: ["jump device_rules", "drop"] },
    step(
      "device_own",
      [
        ...containers.map(({ link }) => `iifname "${link}" goto device_own_rules`),
        "iif != 0 return",
        // Let the refusals from `device_ipv6` pass.
        "meta nfproto ipv6 ct direction reply return",
        // This step runs after source NAT, so the host's own source may already be mapped.
        ...ipv4In("saddr", table.mappedForDevices.length === 0 ? [] : ownMapped).map(
          (match) => `${match} goto device_own_rules`,
        ),
        "fib saddr type local goto device_own_rules",
      ],
      `oifname ${DEVICE_NAME}`,
    ),
  ];
}

/** The rules with a source at this site. The host's own packets to devices may also have mapped sources. */
function rulesWithinSite(table: RouteTable, hasInternet: boolean): AllowedMatch[] {
  const isHere = (side: readonly Cidr[]) => table.ownAmong(side).length > 0;
  const real = realRules(table).filter(
    ({ sources, destinations }) => isHere(sources) && (hasInternet || isHere(destinations)),
  );
  const fromMapped = table.rules
    .map((rule) => ({ ...rule, sources: table.mappedForDevices.flatMap(({ seen }) => partsIn(seen, rule.sources)) }))
    .filter(({ sources, destinations }) => sources.length > 0 && isHere(destinations));
  return [...real, ...fromMapped];
}

/** The checks for a request that a rule allows. Returning from the chain refuses the packet. */
function requestRules(
  table: RouteTable,
  site: SiteReport,
  policy: ExitPolicy,
  portForwards: readonly string[],
  containers: readonly Containers[],
): string[] {
  const { has_internet = false, masqueraded = [] } = table.access?.devices ?? {};
  const masquerade = `ct label set ${LABEL.masqueraded}`;
  const uplinks = site.links.filter(({ is_uplink }) => is_uplink).map(({ name }) => name);
  const unrouted = cidrsOf(site.faults.filter(({ code }) => code === "no_route").map(({ cidr }) => cidr));
  // A packet from an uplink with a device's or a LAN's source is forged. Other networks of this site are not checked,
  // because a cloud network may lie behind the default route.
  const forged = ["ip saddr @devices4", ...ipv4In("saddr", cidrsOf(site.lans))];
  const refused = [
    // NAT may have given a container the gateway's mapped address.
    [
      "iif != 0 ip saddr != @own4",
      ...containers.map(({ subnet }) => `ct original ip saddr != ${formatCidr(subnet)}`),
    ].join(" "),
    ...(uplinks.length === 0 ? [] : forged.map((match) => `iifname ${linkSet(uplinks)} ${match}`)),
    // An open connection only pauses while its network is lost: `to_exit_networks` holds its packets back.
    ...[...ipv4In("saddr", unrouted), ...ipv4In("daddr", unrouted)].map(
      (match) => `ct state new,invalid,untracked ${match}`,
    ),
    ...ipv4In("daddr", FORBIDDEN_NETWORKS),
    ...outsideOf("saddr", policy.sources),
  ];
  return [
    ...refused.map((match) => `${match} return`),
    "fib daddr type local accept",
    ...outsideOf("daddr", policy.allow).map((match) => `${match} return`),
    ...ipv4In("daddr", cidrsOf(masqueraded)).map(
      (match) => `${IS_FIRST} iifname ${DEVICE_NAME} ${match} ${masquerade}`,
    ),
    "ip daddr @own4 accept",
    ...portForwards.map((match) => `${match} accept`),
    ...ipv4In("daddr", cidrsOf(site.lans)).map((match) => `${match} return`),
    // NAT skips a packet without a conntrack entry, so it would leave with the device's private address.
    ...(has_internet ? ["ct state invalid,untracked return", `${IS_FIRST} ${masquerade}`, "accept"] : []),
  ];
}

/** Source NAT for packets to devices, and for packets from devices that the inner namespace translates. */
function sourceChains({ table, links, containers }: DeviceInput, sets: AddressSets): Chain[] {
  const { mappedForDevices } = table;
  const hasMapped = mappedForDevices.length > 0;
  const fromHost = ["fib saddr type local", ...fromContainers(containers)];
  const mappedChains = (): Chain[] => [
    {
      name: "own_mapped_source",
      rules: ownSourceRules(table, ownAddresses(table, links, 4), sets, (address) => mappedFormOf(table, address)),
    },
    {
      name: "device_mapped_source",
      rules: [
        ...fromHost.map((match) => `${match} jump own_mapped_source`),
        ...mappingRules("saddr", mappedForDevices),
      ],
    },
  ];
  const imported = importedSources(table, links, containers, sets);
  return [
    ...(hasMapped ? mappedChains() : []),
    ...imported.chains,
    step("device_own_source", [
      ...toMapped(table).map((match) => `iifname ${DEVICE_NAME} ${match} ${keepSource(4)}`),
      `oifname != ${DEVICE_NAME} return`,
      "meta nfproto ipv6 return",
      // Keep the source: a device always replies through its gateway, and has no route to the address that masquerading
      // would choose.
      `iifname ${VETH_NAME} ${keepSource(4)}`,
      ...(hasMapped ? ["ip daddr @seeing_mapped4 jump device_mapped_source"] : []),
      ...imported.rules,
      ...fromHost.map((match) => `${match} jump own_source`),
      `ip saddr @own4 ${keepSource(4)}`,
    ]),
  ];
}

/** Matches the packets that the inner namespace translates for devices. */
function toMapped({ mappedForDevices }: RouteTable): string[] {
  const networks = mappedForDevices.map(({ seen }) => seen);
  return ipv4In("daddr", networks).map((match) => `oifname ${VETH_NAME} ${match}`);
}

const mappedFormOf = ({ mappedForDevices }: RouteTable, address: IpAddress): IpAddress =>
  atOtherSites({ mapped: mappedForDevices }, address);

const cidrsOf = (texts: readonly string[]): Cidr[] => texts.flatMap((text) => parseCidr(text) ?? []);

const ipv4In = (side: "saddr" | "daddr", networks: readonly Cidr[]): string[] =>
  addressIn(
    side,
    networks.filter(({ family }) => family === 4),
  );
