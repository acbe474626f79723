/**
 * What owners and other programs set up on a gateway, as shell scripts. `wan0` is the uplink, `lan0` the LAN, `guest0` a second
 * LAN, and `arx-0` leads to the other site: it is Arctic's veth, or a plain cable of the same name.
 *
 * The scripts get `$LAN` and `$GUEST` (such as 10.71.1), `$UPLINK` (the gateway's address there) and `$DIR` (a folder).
 * Each firewall bars guests and port 9002 from the other site.
 */
export interface Configuration {
  /** Runs once. */
  readonly setup?: string;
  /** Runs after the set-up, and again after each flush of the ruleset. */
  readonly rules?: string;
  /** A program that goes on running. It has started when it prints `ready`. */
  readonly daemon?: string;
  readonly isFirewall?: boolean;
  /** Programs that `npm test` does not install. */
  readonly needs?: readonly string[];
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

const FIREWALLD = `export DBUS_SYSTEM_BUS_ADDRESS=unix:path=$DIR/bus; mkdir -p "$DIR/etc"; mount -t tmpfs tmpfs /run
dbus-daemon --config-file /usr/share/dbus-1/session.conf --address "$DBUS_SYSTEM_BUS_ADDRESS" --fork
mkdir "$DIR/etc/zones" "$DIR/etc/policies"; cp /etc/firewalld/firewalld.conf "$DIR/etc"
zone() { echo "<zone><interface name='$2'/>$3</zone>" >"$DIR/etc/zones/$1.xml"; }
policy() { echo "<policy target='ACCEPT'><ingress-zone name='$1'/><egress-zone name='$2'/>$3</policy>" >"$DIR/etc/policies/from-$1.xml"; }
zone uplink wan0 "<port port='61000' protocol='tcp'/><port port='51840' protocol='udp'/>"; zone lan lan0; zone guests guest0; zone arctic arx-0
policy lan ANY; policy arctic lan "$(for p in tcp udp; do echo "<rule><port port='9002' protocol='$p'/><reject/></rule>"; done)"
firewalld --nofork --nopid --log-target console --system-config "$DIR/etc" &
until nft list chain inet firewalld filter_FWD_policy_from-lan && firewall-cmd --state; do sleep 0.3; done >/dev/null 2>&1; echo ready; wait`;

/** The guests stand for containers. */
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

/** Gives a link's name, addresses and routes to a bridge, and makes the link its port. */
const bridge = (
  link: string,
): string => `addresses=$(ip -br address show dev ${link} scope global | cut -d ' ' -f 2- | grep -o '[0-9a-f.:]*/[0-9]*')
mac=$(ip -br link show dev ${link} | awk '{ print $3 }')
ip address flush dev ${link}; ip link set ${link} down name port0; ip link add ${link} address $mac type bridge
ip link set port0 master ${link} up; ip link set ${link} up
for address in $addresses; do ip address add $address dev ${link}; done`;

export const CONFIGURATIONS = {
  blank: {},
  "default-drop": { rules: nft(DEFAULT_DROP), isFirewall: true },
  ufw: { rules: UFW, isFirewall: true },
  firewalld: { daemon: FIREWALLD, isFirewall: true, needs: ["firewalld", "dbus-daemon"] },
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

export type ConfigurationName = keyof typeof CONFIGURATIONS;
