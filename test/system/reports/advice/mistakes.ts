/** The mistakes that people make. Each begins and ends with a firm in which every site reaches every other. */
import { eventually } from "../../manual/support/commands.ts";
import { CAMPUS, DOCKER, type Firm, HQ, OFFICES, type Office, PVE, pcOf, SPARE } from "./firm.ts";

type Action = (firm: Firm) => Promise<unknown>;

export interface Mistake {
  readonly name: string;
  readonly make: Action;
  /** The command whose advice the administrator follows. */
  readonly report?: string;
  /** The codes that the mistake raises. With `status`, the test waits for exactly these problems. */
  readonly codes: readonly string[];
  /** The faults that show only in the words of those problems. */
  readonly causes?: readonly string[];
  /** How many commands the whole advice has. */
  readonly commands?: number;
  readonly choice?: RegExp;
  /** Checks that the traffic flows, and undoes what the mistake has added. */
  readonly check: Action;
}

const BESIDE = OFFICES.filter(({ layout }) => layout !== "router");
const pc = ({ gateway }: Office): string => `${gateway.name}-pc`;
const each = (offices: readonly Office[], act: (office: Office) => Promise<unknown>) => Promise.all(offices.map(act));

export const everySiteWorks: Action = (firm) =>
  each(OFFICES, (office) => firm.reaches(pc(office), ...OFFICES.map(pcOf)));

const firewall = (hook: string, rules: string): string =>
  `nft 'add table inet mine; add chain inet mine ${hook}s { type filter hook ${hook} priority 0; policy drop; }
  add rule inet mine ${hook}s ${rules}'`;
const NO_FIREWALL = "nft delete table inet mine";
const kill = (program: string): string => `kill -9 $(cat /run/${program}.pid)`;

function moveSpare(firm: Firm, from: number, to: number): Promise<unknown> {
  const { lan } = SPARE;
  const addresses = `ip address delete ${lan}.${from}/24 dev eth0; ip address add ${lan}.${to}/24 dev eth0`;
  return firm.on("spare", `${addresses}; ip route replace default via ${lan}.1`);
}

/** The first mistake is made while the firm is built: no router has a route yet. */
export const MISTAKES: readonly Mistake[] = [
  {
    name: "no router gets its routes",
    make: (firm) => firm.arctic("access allow --name mesh --from all,staff --to all"),
    codes: BESIDE.map(() => "router_route_missing"),
    commands: BESIDE.length * (OFFICES.length - 1),
    check: everySiteWorks,
  },
  {
    name: "a router forgets a route, and somebody traces a PC",
    make: async (firm) => {
      await firm.on(PVE.router, `ip route delete ${HQ.lan}.0/24`);
    },
    report: `trace ${PVE.lan}.20 ${pcOf(HQ)} http`,
    codes: [],
    check: (firm) => firm.reaches("pve-guest", pcOf(HQ)),
  },
  {
    name: "a gateway gets another address in its LAN",
    make: async (firm) => {
      await moveSpare(firm, 5, 6);
      // The router's stale entry would carry the old routes for up to a minute.
      await firm.on(SPARE.router, "sleep 5; ip neighbour flush all");
    },
    codes: ["router_route_missing"],
    commands: OFFICES.length - 1,
    check: async (firm) => {
      await firm.reaches(pc(SPARE), pcOf(HQ));
      await moveSpare(firm, 6, 5);
      const routes = `ip route show via ${SPARE.lan}.6 | cut -d ' ' -f 1`;
      await firm.on(SPARE.router, `for to in $(${routes}); do ip route replace $to via ${SPARE.lan}.5; done`);
      await everySiteWorks(firm);
    },
  },
  {
    name: "a VLAN behind the router is added without masquerade",
    make: (firm) => firm.arctic(`networks add ${CAMPUS.vlan}.0/24 --peer campus --name cameras`),
    codes: BESIDE.map(() => "router_route_missing"),
    check: async (firm) => {
      await Promise.all([firm.reaches("laptop", `${CAMPUS.vlan}.10`), firm.reaches("campus-vlan", pcOf(SPARE))]);
      await firm.reaches(pc(DOCKER), `${CAMPUS.vlan}.10`);
      await firm.arctic("networks delete cameras --yes");
    },
  },
  {
    name: "a VLAN behind the router ignores pings",
    make: async (firm) => {
      await firm.on(
        CAMPUS.router,
        "ip address add 172.30.0.77/24 dev br1; nft add rule ip site passing ip daddr 172.30.0.0/24 icmp type echo-request drop",
      );
      await firm.on("campus-vlan", "ip address add 172.30.0.10/24 dev eth0");
      await firm.arctic(
        "access update mesh --to hq,spare,docker,pve,campus --from hq,spare,docker,pve,campus,staff --yes",
      );
      await firm.arctic(
        "networks add 172.30.0.0/24 --peer campus --name quiet --masquerade",
        "access allow --name quiet --from staff --to quiet",
      );
    },
    codes: ["network_unanswered"],
    check: async (firm) => {
      await firm.reaches("laptop", "172.30.0.10");
      await eventually(firm.sites, "cloud", "arctic status");
      await firm.arctic(
        "access delete quiet --yes",
        "networks delete quiet --yes",
        "access update mesh --from all,staff --to all",
      );
    },
  },
  {
    name: "a gateway has a leg in a second VLAN, whose machines use the router",
    make: async (firm) => {
      await firm.on(SPARE.router, "ip address add 172.29.0.1/24 dev br0");
      await firm.on(pc(SPARE), "ip address add 172.29.0.10/24 dev eth0");
      await firm.on("spare", "ip address add 172.29.0.5/24 dev eth0");
      await firm.arctic("networks add 172.29.0.0/24 --peer spare --name leg --masquerade");
    },
    codes: BESIDE.slice(1).map(() => "router_route_missing"),
    check: async (firm) => {
      await eventually(firm.sites, pc(SPARE), `curl -sfm 2 --interface 172.29.0.10 http://${pcOf(HQ)}/`);
      await firm.arctic("networks delete leg --yes");
      await firm.on("spare", "ip address delete 172.29.0.5/24 dev eth0");
    },
  },
  {
    name: "a domain is forwarded, but the laptops' gateway has no LAN",
    make: async (firm) => {
      await firm.on(
        pc(HQ),
        "dnsmasq -C /dev/null --no-resolv --user=root --pid-file=$PWD/dns.pid --local=/corp.example/ --host-record=files.corp.example,192.0.2.7",
      );
      await firm.arctic(`names forward corp.example --to ${pcOf(HQ)}`);
    },
    codes: ["domain_unusable"],
    check: async (firm) => {
      await eventually(firm.sites, "laptop", "busybox nslookup -type=a files.corp.example | grep 192.0.2.7");
      await firm.arctic("names delete corp.example --yes", "networks delete cloud-host --yes");
      await firm.on(pc(HQ), "kill $(cat dns.pid)");
    },
  },
  {
    name: "each spare machine's LAN is mistyped",
    make: async (firm) => {
      for (const { gateway, lan } of BESIDE)
        await firm.arctic(`networks update ${gateway.name} --cidr ${lan.replace("192.168", "172.18")}.0/24 --yes`);
    },
    codes: BESIDE.map(() => "network_refused"),
    causes: ["no_route", "rule_network_unusable"],
    check: everySiteWorks,
  },
  {
    name: "Docker's policy drops what each gateway forwards",
    make: (firm) => each(OFFICES.slice(1), ({ gateway }) => firm.on(gateway.name, "iptables -P FORWARD DROP")),
    codes: BESIDE.flatMap(() => ["firewall_drops", "firewall_drops"]),
    check: async (firm) => {
      await everySiteWorks(firm);
      await each(BESIDE, ({ gateway }) => firm.on(gateway.name, "iptables -P FORWARD ACCEPT"));
    },
  },
  {
    name: "a firewall drops what laptops send into their gateway's LAN",
    make: async (firm) => {
      await firm.connect("phone", "hq");
      await firm.reaches("phone", pcOf(HQ));
      await firm.on("hq", firewall("forward", 'iifname != "arctic-dev" accept'));
    },
    codes: ["firewall_drops", "firewall_drops"],
    check: async (firm) => {
      await firm.reaches("phone", pcOf(HQ), pcOf(SPARE));
      await firm.on("hq", NO_FIREWALL);
    },
  },
  {
    name: "the public host's firewall accepts only the agent's port",
    make: (firm) =>
      firm.on(
        "cloud",
        firewall(
          "input",
          "meta iif lo accept; add rule inet mine inputs tcp dport 8080 accept; add rule inet mine inputs ct state established,related accept",
        ),
      ),
    report: "doctor",
    codes: [],
    causes: ["port_closed", "port_filtered", "device_port_closed", "resolver_port_closed"],
    commands: 3,
    check: async (firm) => {
      await firm.on("laptop", "wg-quick down ./laptop.conf; wg-quick up ./laptop.conf");
      await firm.reaches("laptop", pcOf(HQ), pcOf(SPARE));
      await eventually(firm.sites, "laptop", "busybox nslookup -type=a www.example.org | grep 203.0.113.80");
      await firm.on("cloud", NO_FIREWALL);
    },
  },
  {
    name: "a rule sends a LAN beside a router to the internet",
    make: async (firm) => {
      await firm.on(
        "internet",
        "ip address add 198.51.100.10/32 dev lo; mkdir -p www; echo public >www/index.html; busybox httpd -h www",
      );
      await firm.arctic(
        "networks add 0.0.0.0/0 --peer hq --name internet",
        "access allow --name out --from spare --to internet --yes",
      );
    },
    codes: ["router_route_missing"],
    check: async (firm) => {
      await firm.on(SPARE.router, `nft add rule ip site passing ip saddr ${pcOf(SPARE)} ip daddr 198.51.100.10 drop`);
      await firm.reaches(pc(SPARE), "198.51.100.10");
      await eventually(firm.sites, "cloud", "arctic status | grep 'No problems'");
      await firm.on(pc(SPARE), `ip route replace default via ${SPARE.lan}.1`);
      await firm.arctic("access delete out --yes", "networks delete internet --yes");
    },
  },
  {
    name: "a LAN behind a stateful router is not masqueraded",
    make: async (firm) => {
      await firm.on(SPARE.router, "ip route add 10.213.0.0/16 via 192.168.2.5");
      await firm.arctic("networks update spare --no-masquerade");
      await eventually(firm.sites, pc(HQ), `! ping -c 4 -i 0.2 -W 1 ${pcOf(SPARE)}`);
    },
    codes: ["replies_lost"],
    check: everySiteWorks,
  },
  {
    name: "the interface to a LAN is down",
    make: (firm) => firm.on("hq", "ip link set br0 down"),
    codes: ["network_refused"],
    causes: ["link_down", "network_degraded"],
    check: everySiteWorks,
  },
  {
    name: "an agent and a data plane have crashed",
    make: (firm) => Promise.all([firm.on("docker", kill("arctic-agent")), firm.on("pve", kill("arctic-dataplane"))]),
    codes: ["agent_down", "dataplane_down"],
    causes: ["no_dataplane"],
    check: everySiteWorks,
  },
  {
    name: "no rule allows a laptop a port",
    make: (firm) => firm.arctic("access update mesh --from all --yes"),
    report: `trace laptop ${pcOf(CAMPUS)} http`,
    codes: [],
    causes: ["no_rule"],
    check: async (firm) => {
      await firm.reaches("laptop", pcOf(CAMPUS));
      await firm.arctic("access update mesh --from all,staff");
    },
  },
  {
    name: "no rule names a gateway's own address",
    make: (firm) => firm.on("spare", "mkdir -p www; echo gateway >www/index.html; busybox httpd -h www"),
    report: `trace ${pcOf(HQ)} ${SPARE.gateway.address} http`,
    codes: [],
    causes: ["gateway_not_named"],
    check: (firm) => firm.reaches(pc(HQ), SPARE.gateway.address),
  },
  {
    name: "a rule names a gateway's address, but does not open it",
    make: (firm) =>
      firm.arctic(`access allow --name closed --from docker --to ${SPARE.gateway.address} --no-open-gateways`),
    codes: ["rule_gateway_closed"],
    check: (firm) => firm.reaches(pc(DOCKER), SPARE.gateway.address),
  },
  {
    name: "a service leads a rule's traffic to the wrong peer",
    make: (firm) =>
      firm.arctic(
        `services create --name 'R&D' --source-peer hq --target-peer docker --source-cidr ${HQ.lan}.0/24 --dest-cidr ${SPARE.lan}.8/29`,
      ),
    codes: ["rule_diverted"],
    check: everySiteWorks,
  },
  {
    name: "root on a host creates a service",
    make: (firm) =>
      firm.on(
        "hq",
        "arctic services create --name lab --source-peer hq --target-peer campus --dest-cidr 192.168.105.0/24",
      ),
    codes: ["service_unapproved"],
    check: async (firm) => {
      await firm.reaches(pc(HQ), `${CAMPUS.vlan}.10`);
      await firm.arctic("services delete lab --yes");
    },
  },
  {
    name: "the only relay is turned off",
    make: async (firm) => {
      await firm.arctic("peers update cloud --no-relay");
      await firm.on(PVE.router, `nft add rule ip site passing ip daddr ${DOCKER.publicAddress} drop`);
    },
    report: `trace ${pcOf(PVE)} ${pcOf(DOCKER)} http`,
    codes: [],
    causes: ["no_link"],
    check: everySiteWorks,
  },
  {
    name: "two operators change one rule while a site is cut off",
    make: async (firm) => {
      const [ticket] = /arctic-login1:\S+/.exec(await firm.arctic("credentials invite --name bob --role admin")) ?? [];
      await firm.on("hq", `arctic login ${ticket}; arctic config set default_peer hq`);
      await eventually(firm.sites, "hq", "arctic access list");
      await firm.on(
        "hq",
        "nft 'add table inet mine; add chain inet mine out { type filter hook output priority 0; }; add rule inet mine out oifname wan0 drop'",
      );
      await firm.on("hq", "arctic access update mesh --description one");
      await firm.arctic("access update mesh --description other");
      await firm.on("hq", NO_FIREWALL);
    },
    codes: ["edit_conflict"],
    check: everySiteWorks,
  },
];
