import { WITH_FIREWALLD } from "@arctic/testkit/hosts/firewalld.ts";

/**
 * The configurations that administrators and other programs set up on a gateway, as shell scripts. `wan0` is the
 * uplink, `lan0` the LAN and `guest0` a second LAN. `arx-0` leads to the other site: it is Arctic's veth, or a plain
 * cable of the same name.
 *
 * The scripts get `$LAN` and `$GUEST` (such as 10.71.1), `$UPLINK` (the gateway's uplink address) and `$DIR` (a
 * folder). Each firewall blocks guests and port 9002 from reaching the other site.
 */
export interface Configuration {
  /** Runs once. */
  readonly setup?: string;
  /** Runs after the set-up, and again after each flush of the ruleset. */
  readonly rules?: string;
  /** A long-running program. It prints `ready` once it has started. */
  readonly daemon?: string;
  readonly isFirewall?: boolean;
}

const nft = (chains: string): string => `nft -f - <<EOF\ntable inet site {\n${chains}\n}\nEOF`;
const chain = (type: string, hook: string, priority: string, ...rules: string[]): string =>
  `chain ${type}_${hook} {\ntype ${type} hook ${hook} priority ${priority};\n${rules.join("\n")}\n}`;

const DEFAULT_DROP = [
  chain(
    "filter",
    "input",
    "filter; policy drop",
    "ct state vmap { established : accept, related : accept, invalid : drop }",
    "iif lo accept",
    "meta l4proto ipv6-icmp accept",
    "tcp dport 61000 accept",
    "udp dport 51840 accept",
  ),
  chain(
    "filter",
    "forward",
    "filter; policy drop",
    "ct state established,related accept",
    'iifname "lan0" accept',
    'iifname "arx-0" meta l4proto { tcp, udp } th dport 9002 reject',
    'iifname "arx-0" oifname "lan0" accept',
  ),
].join("\n");

const iptables = (program: string): string => `for t in ${program} ${program.replace("ip", "ip6")}; do
  $t -F; $t -P FORWARD DROP
  $t -A FORWARD -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
  $t -A FORWARD -i lan0 -j ACCEPT
  for p in tcp udp; do $t -A FORWARD -i arx-0 -p $p --dport 9002 -j DROP; done
  $t -A FORWARD -i arx-0 -o lan0 -j ACCEPT
done`;

const UFW = `rm -rf "$DIR/ufw"; cp -a /etc/ufw "$DIR/ufw"; unshare -m sh -ec '
  mount --bind "$DIR/ufw" /etc/ufw; mount -t tmpfs tmpfs /run
  ufw allow 61000/tcp; ufw allow 51840/udp; ufw route allow in on lan0
  ufw route deny in on arx-0 to any port 9002; ufw route allow in on arx-0 out on lan0; ufw --force enable'`;

const FIREWALLD = `${WITH_FIREWALLD}
zone() { echo "<zone><interface name='$2'/>$3</zone>" >"$DIR/etc/zones/$1.xml"; }
policy() { echo "<policy target='ACCEPT'><ingress-zone name='$1'/><egress-zone name='$2'/>$3</policy>" >"$DIR/etc/policies/from-$1.xml"; }
zone uplink wan0 "<port port='61000' protocol='tcp'/><port port='51840' protocol='udp'/>"; zone lan lan0; zone guests guest0; zone arctic arx-0
policy lan ANY; policy arctic lan "$(for p in tcp udp; do echo "<rule><port port='9002' protocol='$p'/><reject/></rule>"; done)"
start_firewalld; echo ready; exec sleep infinity`;

/** The guests represent containers. */
const DOCKER = `iptables -F; iptables -t nat -F; iptables -N DOCKER-USER || true; iptables -P FORWARD DROP
iptables -A FORWARD -j DOCKER-USER
iptables -A FORWARD -o guest0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
iptables -A FORWARD -i guest0 ! -o guest0 -j ACCEPT
iptables -t nat -A POSTROUTING -s $GUEST.0/24 ! -o guest0 -j MASQUERADE
iptables -A DOCKER-USER -i lan0 -j ACCEPT; iptables -A DOCKER-USER -i arx-0 -o lan0 -j ACCEPT
iptables -A DOCKER-USER -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT`;

const WG_QUICK = `cat >"$DIR/vpn.conf" <<EOF
[Interface]
PrivateKey = $(wg genkey)
Address = 10.99.0.2/32, fd99::2/128
[Peer]
PublicKey = $(wg genkey | wg pubkey)
Endpoint = 10.70.0.1:51820
AllowedIPs = 0.0.0.0/0, ::/0
EOF
wg-quick up "$DIR/vpn.conf"; echo ready; sleep infinity`;

/** Moves an interface's name, addresses and routes to a bridge, and makes the interface a port of that bridge. */
const bridge = (
  link: string,
): string => `addresses=$(ip -br address show dev ${link} scope global | cut -d ' ' -f 2- | grep -o '[0-9a-f.:]*/[0-9]*')
mac=$(ip -br link show dev ${link} | awk '{ print $3 }')
ip address flush dev ${link}; ip link set ${link} down name port0; ip link add ${link} address $mac type bridge
ip link set port0 master ${link} up; ip link set ${link} up
for address in $addresses; do ip address add $address dev ${link}; done`;

/** Moves the rule for the local table, as ifupdown2 does once the host has a VRF. */
const MOVE_LOCAL_RULE =
  "for f in -4 -6; do ip $f rule add priority 32765 table local; ip $f rule delete priority 0; done";
const NO_ROUTER = "sysctl -qw net.ipv4.ip_forward=0 net.ipv6.conf.all.forwarding=0";

/** The NAT network of libvirt's page on firewalls, on the bridge vm0. */
const LIBVIRT = `vms=10.73.\${LAN##*.}.0/24; iptables -F; iptables -t nat -F
for p in udp tcp; do for port in 53 67; do iptables -A INPUT -i vm0 -p $p --dport $port -j ACCEPT; done; done
iptables -A FORWARD -d $vms -o vm0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
iptables -A FORWARD -s $vms -i vm0 -j ACCEPT; iptables -A FORWARD -i vm0 -o vm0 -j ACCEPT
iptables -A FORWARD -o vm0 -j REJECT; iptables -A FORWARD -i vm0 -j REJECT
iptables -t nat -A POSTROUTING -s $vms ! -d $vms -j MASQUERADE`;

/** kube-proxy and flannel. The machines on vm0 represent pods, and 10.70.0.1 port 9003 represents a service. */
const K3S = `pods=10.73.\${LAN##*.}.0/24; iptables -F; iptables -t nat -F
iptables -A FORWARD -m conntrack --ctstate INVALID -j DROP; iptables -A FORWARD -m mark --mark 0x4000/0x4000 -j ACCEPT
iptables -A FORWARD -s $pods -j ACCEPT; iptables -A FORWARD -d $pods -j ACCEPT
for chain in PREROUTING OUTPUT; do service="-t nat -A $chain -d 10.70.0.1 -p tcp --dport 9003"
  iptables $service -j MARK --set-xmark 0x4000/0x4000; iptables $service -j DNAT --to-destination \${pods%0/24}11:9003
done
iptables -t nat -A POSTROUTING -m mark --mark 0x4000/0x4000 -j MASQUERADE --random-fully
iptables -t nat -A POSTROUTING -s $pods -d $pods -j RETURN
iptables -t nat -A POSTROUTING -s $pods ! -d 224.0.0.0/4 -j MASQUERADE --random-fully`;

/**
 * What zebra installs: an address on the loopback interface, routes that use next-hop objects, and a
 * summary route that drops.
 */
const FRR = `ip address add 10.255.0.\${LAN##*.}/32 dev lo; ip nexthop add id 7 via 10.70.0.1 dev wan0 proto zebra || ip nexthop add id 7 via 10.70.0.1 dev lan0 proto zebra
ip route add 172.20.0.0/16 nhid 7 proto bgp metric 20; ip route add 172.21.0.0/24 via $GUEST.10 proto ospf metric 20
ip route add blackhole 172.16.0.0/12 proto 196 metric 20`;

/**
 * Shorewall assigns helpers in the raw table. Apart from what its rules allow, it accepts only related connections.
 */
const SHOREWALL = `${iptables("iptables")}
iptables -t raw -F; for chain in PREROUTING OUTPUT; do iptables -t raw -A $chain -p tcp --dport 21 -j CT --helper ftp; done
iptables -I FORWARD 3 -i arx-0 -p tcp --dport 10000:65535 -j DROP`;

/** Exempts the server's port from connection tracking, as is usual for a busy DNS server. */
const NOTRACK = ["dport", "sport"].map((side) => `meta l4proto { tcp, udp } th ${side} 9000 notrack`);

export const CONFIGURATIONS = {
  blank: {},
  "default-drop": { rules: nft(DEFAULT_DROP), isFirewall: true },
  ufw: { rules: UFW, isFirewall: true },
  "iptables-legacy": { rules: iptables("iptables-legacy"), isFirewall: true },
  masquerade: {
    rules: nft(`${DEFAULT_DROP}\n${chain("nat", "postrouting", "srcnat", 'oifname "wan0" masquerade')}`),
    isFirewall: true,
  },
  snat: {
    setup: "ip address add $LAN.2/24 dev lan0",
    rules: nft(chain("nat", "postrouting", "srcnat", 'iifname "arx-0" oifname "lan0" snat ip to $LAN.2')),
  },
  dnat: {
    rules: nft(
      chain(
        "nat",
        "prerouting",
        "dstnat",
        "ip daddr 10.71.1.1 meta l4proto { tcp, udp } th dport 9000 dnat ip to 10.71.3.10",
        "ip daddr $UPLINK tcp dport 9000 dnat ip to $LAN.10",
      ),
    ),
  },
  docker: { rules: DOCKER },
  strict: {
    setup:
      "for f in /proc/sys/net/ipv4/conf/*/rp_filter /proc/sys/net/ipv4/conf/all/src_valid_mark; do echo 1 >$f; done",
    rules: `${nft(chain("filter", "forward", "filter", "ct state invalid drop"))}
sysctl -qw net.netfilter.nf_conntrack_tcp_loose=0`,
  },
  marks: {
    setup: `for f in -4 -6; do ip $f rule add fwmark 1 lookup 101; ip $f rule add fwmark 0x4/0xf lookup 101 priority 50; done
ip route add default via 10.70.0.1 table 101`,
    rules: nft(
      [
        chain("filter", "prerouting", "mangle", "ct state new ct mark set 0xca60", "meta mark set ct mark"),
        chain("filter", "forward", "filter", "meta mark != 0xca60 ct state new drop"),
      ].join("\n"),
    ),
  },
  "wg-quick": { daemon: WG_QUICK },
  bridge: {
    setup: `${bridge("lan0")}\nsysctl -qew net.bridge.bridge-nf-call-iptables=1 net.bridge.bridge-nf-call-ip6tables=1`,
  },
  "static-routes": { setup: "ip route add 10.71.3.192/26 via $GUEST.10" },
  "wide-route": { setup: "ip route add 10.0.0.0/8 via 10.70.0.1" },
} as const satisfies Record<string, Configuration>;

/**
 * The additional configurations need the bystanders' bridge `vm0`, the scenarios' ports, a private /etc/iproute2 for
 * their data plane, or several seconds to start.
 */
export const ALL_CONFIGURATIONS = {
  ...CONFIGURATIONS,
  firewalld: { daemon: FIREWALLD, isFirewall: true },
  "no-router": { setup: NO_ROUTER },
  "local-rule-moved": { setup: MOVE_LOCAL_RULE },
  "named-tables": {
    setup: `mkdir -p "$DIR/iproute2"; cd "$DIR/iproute2"; echo "97 arctic" >>rt_protos; printf '60998 veth\\n254 usual\\n' >>rt_tables`,
  },
  proxmox: { setup: `${bridge("lan0")}\n${MOVE_LOCAL_RULE}\n${NO_ROUTER}` },
  libvirt: { rules: LIBVIRT },
  k3s: { rules: K3S },
  frr: { setup: FRR },
  shorewall: { rules: SHOREWALL, isFirewall: true },
  notrack: { rules: nft(["prerouting", "output"].map((hook) => chain("filter", hook, "raw", ...NOTRACK)).join("\n")) },
} as const satisfies Record<string, Configuration>;

export type ConfigurationName = keyof typeof ALL_CONFIGURATIONS;
