/**
 * Faults to seed into a healthy cluster, one at a time. The sites a, b and c each have a network, and a
 * rule leads to b.
 */
import type { Cluster } from "../networks/cluster.ts";
import type { Place } from "../networks/model/layout.ts";

export interface Tools extends Cluster {
  shell(place: Place, script: string): Promise<string>;
}

type Action = (tools: Tools) => Promise<unknown>;

export interface SeededFault {
  readonly name: string;
  /** The code and the subject of each problem that all reports must name. */
  readonly expected: readonly string[];
  readonly seed: Action;
  readonly heal: Action;
  /** What other commands must print while the fault lasts. */
  readonly outputs?: Readonly<Record<string, RegExp>>;
  /** A peer that cannot be queried while the fault lasts. */
  readonly silences?: string;
  /** The fault is reported immediately, so the test suite includes it. */
  readonly isQuick?: true;
}

const arctic =
  (...lines: string[]): Action =>
  async (tools) => {
    for (const line of lines) await tools.arctic(line);
  };
const on =
  (place: Place, script: string): Action =>
  ({ shell }) =>
    shell(place, script);

/** Builds a fault that is a configuration mistake. */
const mistake = (name: string, expected: string, lines: string[], undo: string[]): SeededFault => ({
  name,
  expected: expected === "" ? [] : [expected],
  isQuick: true,
  seed: arctic(...lines),
  heal: arctic(...undo),
});

const firewall = (name: string, expected: string[], place: Place, hook: string, rule: string): SeededFault => ({
  name,
  expected,
  heal: on(place, "nft delete table inet fault"),
  seed: on(
    place,
    `nft 'add table inet fault; add chain inet fault ${hook}s { type filter hook ${hook} priority 0; }; add rule inet fault ${hook}s ${rule}'`,
  ),
});

const stopped = (
  name: string,
  expected: string,
  ...programs: ("arctic-agent" | "arctic-dataplane")[]
): SeededFault => ({
  name,
  expected: [expected],
  ...(programs.includes("arctic-agent") && { silences: "c" }),
  seed: ({ stop }) => Promise.all(programs.map((program) => stop("c", program, "SIGKILL"))),
  heal: ({ start }) => Promise.all(programs.map((program) => start("c", program))),
});

/** A table with this flag can be changed only by the process that owns it, and is deleted when that process exits. */
const TAKE_TABLE = "add table inet arctic; delete table inet arctic; add table inet arctic { flags owner; }";

const refusedRuleset = (name: string, gateway: "a" | "b", hop: string): SeededFault => {
  const cause = `${gateway} cannot apply its configuration: nft refused [ -~]+$`;
  let owner = "";
  return {
    name,
    expected: [`plan_refused ${gateway}`],
    seed: async ({ shell }) => {
      const script = `(echo '${TAKE_TABLE}'; exec sleep 300) 2>&- | nft -i >/dev/null 2>&1 & echo $!`;
      owner = (await shell(gateway, script)).trim();
    },
    heal: ({ shell }) => shell(gateway, `kill ${owner}`),
    outputs: {
      "networks list": new RegExp(`^${gateway} .* inactive +${cause}`, "m"),
      "trace 10.71.1.10 10.71.3.10:7000": new RegExp(`✗ ${hop} +${cause}`, "m"),
      "trace 10.71.1.10 10.71.3.10": new RegExp(`✗ ${hop} +${cause}`, "m"),
    },
  };
};

/** Builds a fault that needs a running resolver. */
const resolverFault = (
  name: string,
  expected: string,
  { seed, heal }: Pick<SeededFault, "seed" | "heal">,
): SeededFault => ({
  name,
  expected: [expected],
  seed: (tools) => tools.arctic("names add x 10.71.3.10").then(() => seed(tools)),
  heal: (tools) => heal(tools).then(() => tools.arctic("names delete x --yes")),
});

const takenDnsPort = (): SeededFault => {
  let pid = "";
  return resolverFault("another resolver has port 53", "resolver_port_taken c", {
    seed: async ({ shell }) => {
      pid = (await shell("c", "dnsmasq -d -C /dev/null -R -h >/dev/null 2>&1 & echo $!")).trim();
    },
    heal: ({ shell }) => shell("c", `kill ${pid}`),
  });
};

const RULE = "access allow --name x";
const NO_RULE = "access delete x --yes";
const NO_NETWORK = "networks delete x --yes";
const SERVICE = "services create --source-peer a --target-peer b --dest-cidr";

export const FAULTS: readonly SeededFault[] = [
  {
    ...mistake("a site only receives connections, and still knows its paths", "", [], []),
    outputs: {
      "status --peer b": /^a +up +direct[\s\S]*^c +up +direct/m,
      "peers list --peer b": /^a .* direct /m,
      // No rule connects a and c, but c keeps a link to its relay.
      "status --peer a": /^b +up +direct[\s\S]*^c +up +direct/m,
    },
  },
  mistake(
    "an open ticket with a network",
    "",
    ["peers invite --network 10.71.8.0/24 --network-name x --group branches"],
    ["peers delete x --yes"],
  ),
  mistake(
    "a service leads a rule's connections to a third gateway",
    "rule_diverted x",
    [`${RULE} --from a --to c`, `${SERVICE} 10.71.2.0/24 --name x`],
    ["services delete x --yes", NO_RULE],
  ),
  mistake(
    "a rule whose group is empty",
    "",
    ["networks update c --group branches,g", `${RULE} --from g --to a`, "networks update c --group branches"],
    [NO_RULE],
  ),
  mistake(
    "a rule for a server that was renumbered",
    "rule_matches_nothing x",
    [
      "networks add 10.71.9.0/24 --peer a --name x",
      `${RULE} --from b --to 10.71.9.200`,
      "networks update x --cidr 10.71.9.0/25",
    ],
    [NO_RULE, NO_NETWORK],
  ),
  mistake(
    "a rule within one site",
    "rule_matches_nothing x",
    ["networks add 10.71.9.0/24 --peer a --name x --group g", `${RULE} --from g --to a`],
    [NO_RULE, NO_NETWORK],
  ),
  mistake(
    "a rule between two families",
    "rule_matches_nothing x",
    ["networks add fd71:3::/64 --peer b --name x", `${RULE} --from a --to x`],
    [NO_RULE, NO_NETWORK],
  ),
  mistake(
    "a mistyped network",
    "network_refused x",
    ["networks add 10.17.3.0/24 --peer b --name x", `${RULE} --from a --to x`],
    [NO_RULE, NO_NETWORK],
  ),
  mistake(
    "a second gateway that is not in the network",
    "network_degraded b",
    ["networks update b --peer b,c"],
    ["networks update b --peer b"],
  ),
  mistake(
    "two services with one name",
    "same_name",
    [`${SERVICE} 10.71.4.0/25 --name x`, `${SERVICE} 10.71.4.128/25 --name y`, "services update y --name x"],
    ["rollback --yes", "services delete x --yes", "services delete y --yes"],
  ),
  mistake(
    "two services with one route",
    "service_shadowed y",
    [`${SERVICE} 10.71.4.0/24 --name x`, `${SERVICE} 10.71.4.0/24 --name y`],
    ["services delete x --yes", "services delete y --yes"],
  ),
  mistake(
    "a service to the entry's own LAN",
    "service_degraded x",
    [`${SERVICE} 10.71.1.0/24 --name x`],
    ["services delete x --yes"],
  ),
  {
    ...mistake(
      "a laptop has never connected, which is no fault of the cluster",
      "",
      ["devices add x --peer a --address 10.213.0.9", `${RULE} --from x --to b`],
      [NO_RULE, "devices delete x --yes"],
    ),
    outputs: {
      "access check x 10.71.3.10 tcp/7000 --peer c": /^allowed by the rule x; but x has never connected/,
      "trace 10.213.0.9 10.71.3.10:7000": /✗ entry +x has never connected/,
    },
  },
  {
    name: "IPv6 goes round a rule to the internet, through the LAN's own router",
    expected: ["rule_ipv6_bypass x"],
    seed: async (tools) => {
      await tools.shell("c", "ip address add 2001:db8:7::1/64 dev lan0");
      await tools.shell("c", "ip route add default via 2001:db8:7::2 dev lan0 metric 2000");
      await arctic("networks add 0.0.0.0/0 --peer b --name x", `${RULE} --from c --to x`)(tools);
    },
    heal: async (tools) => {
      await arctic(NO_RULE, NO_NETWORK)(tools);
      await tools.shell("c", "ip route delete default via 2001:db8:7::2 dev lan0 metric 2000");
      await tools.shell("c", "ip address delete 2001:db8:7::1/64 dev lan0");
    },
  },
  {
    name: "a LAN's cable is pulled",
    expected: ["network_refused b"],
    isQuick: true,
    seed: on("wire", "ip link set b.lan0 down"),
    heal: on("wire", "ip link set b.lan0 up"),
  },
  {
    name: "a gateway loses its address in the LAN",
    expected: ["network_refused c"],
    seed: on("c", "ip address delete 10.71.2.1/24 dev lan0"),
    heal: on("c", "ip address add 10.71.2.1/24 dev lan0"),
  },
  {
    ...firewall("the exit's firewall drops what it forwards", ["firewall_drops b"], "b", "forward", "drop"),
    isQuick: true,
  },
  firewall("the entry's firewall drops what it forwards", ["firewall_drops c"], "c", "forward", 'oifname "arx-0" drop'),
  firewall("a firewall drops UDP, so the links carry it", [], "b", "input", "udp dport 51840 drop"),
  {
    name: "no server answers for two forwarded domains",
    expected: ["forwarder_down a|b|c", "forwarder_down a|b|c"],
    seed: arctic("names forward corp.example --to 10.71.3.10", "names forward lab.example --to 10.71.3.11"),
    heal: arctic("names delete corp.example --yes", "names delete lab.example --yes"),
    outputs: { status: /^(?=[\s\S]*queries for corp\.example)(?=[\s\S]*queries for lab\.example)/ },
  },
  takenDnsPort(),
  resolverFault(
    "a firewall drops the resolver's queries",
    "resolver_port_closed c",
    firewall("", [], "c", "input", 'iifname "lan0" udp dport 61053 drop'),
  ),
  refusedRuleset("nft refuses the entry's ruleset", "a", "entry"),
  refusedRuleset("nft refuses the exit's ruleset", "b", "exit"),
  {
    ...stopped("a data plane is killed", "dataplane_down c", "arctic-dataplane"),
    isQuick: true,
    outputs: { "networks list": /^c .* inactive +c cannot reach its data plane/m },
  },
  stopped("an agent is killed", "agent_down c", "arctic-agent"),
  {
    name: "a site's line is cut",
    expected: ["peer_down c"],
    silences: "c",
    seed: on("wire", "ip link set c.wan0 down"),
    heal: on("wire", "ip link set c.wan0 up"),
  },
  {
    name: "a host loses power",
    expected: ["peer_down c"],
    silences: "c",
    seed: async (tools) => {
      await tools.shell("wire", "ip link set c.wan0 down");
      await stopped("", "", "arctic-agent", "arctic-dataplane").seed(tools);
    },
    heal: async (tools) => {
      await tools.shell("wire", "ip link set c.wan0 up");
      await stopped("", "", "arctic-agent", "arctic-dataplane").heal(tools);
    },
  },
  {
    name: "a provider drops everything between two sites, and there is no relay",
    expected: ["no_link b|c"],
    outputs: { status: /arctic peers update a --relay/ },
    seed: async (tools) => {
      await tools.arctic("peers update a --no-relay");
      await tools.shell(
        "wire",
        `nft 'add table bridge fault; add chain bridge fault cut { type filter hook forward priority 0; }
        add rule bridge fault cut iifname . oifname { "b.wan0" . "c.wan0", "c.wan0" . "b.wan0" } drop'`,
      );
    },
    heal: async (tools) => {
      await tools.shell("wire", "nft delete table bridge fault");
      await tools.arctic("peers update a --relay");
    },
  },
  {
    // This fault comes last, because it cannot be undone.
    name: "a gateway is revoked",
    expected: ["network_without_gateway c"],
    silences: "c",
    isQuick: true,
    seed: arctic("peers delete c --yes"),
    heal: arctic("networks delete c --yes"),
  },
];
