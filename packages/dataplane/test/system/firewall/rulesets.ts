/**
 * Generates random firewalls as shell scripts. They mix rules that the reader understands with rules that it does not.
 */

type Choose = <T>(values: readonly T[]) => T;

const NFT_CONDITIONS = [
  'iifname "lan0"',
  'iifname != "lan0"',
  'oifname "arx-*"',
  'oifname != { "lan0", "eth9" }',
  "iif lo",
  'iifname "l*"',
  "ip saddr 10.71.1.0/24",
  "ip daddr != 10.71.3.10",
  "ip6 daddr fd71:3::/64",
  "ip6 saddr != fd00::/8",
  "ip daddr 10.71.3.99",
  "tcp dport 22",
  "udp dport != 22",
  "tcp dport { 80, 8000-9000 }",
  "th dport 22",
  "th dport != 8088",
  "udp dport 1-1023",
  "meta l4proto tcp",
  "meta l4proto { udp, 1 }",
  "meta l4proto != 58",
  "meta nfproto ipv6",
  "ip protocol icmp",
  "ip6 nexthdr udp",
  "ct state new",
  "ct state established,related",
  "ct state != new",
  "ct state invalid",
  "ct state untracked",
  "ct state { new, related }",
  "ct status dnat",
  "ct status snat",
  "ct status != confirmed",
  "icmp type echo-request",
  "icmpv6 type != echo-request",
];
const NFT_RARE_CONDITIONS = [
  "tcp dport > 1000",
  "tcp flags syn",
  "ip ttl 63",
  "meta mark 7",
  "ip saddr @hosts",
  "limit rate over 1000/second",
  "fib daddr type local",
  "ip daddr 10.71.3.1-10.71.3.20",
  "ip daddr . tcp dport { 10.71.3.10 . 22 }",
  "meta length < 70",
  "ct state ! new",
  "ct state == new,related",
];
const NFT_RARE_STATEMENTS = [
  "notrack",
  "meta mark set 7",
  "tcp dport set 22",
  "ip daddr set 10.71.3.99",
  "counter log",
  "ct mark set 1 accept",
  "ct state vmap { new : accept, invalid : drop }",
  "tcp dport vmap @verdicts",
  "tcp option maxseg size set 1000 drop",
];

function nftTable(choose: Choose, name: string): string {
  const some = <T>(counts: readonly number[], make: () => T): T[] => Array.from({ length: choose(counts) }, make);
  const rarely = (rare: readonly string[], usual: readonly string[]) =>
    choose(choose([rare, ...Array(9).fill(usual)]) as string[]);
  const rules = (chain: string, statements: readonly string[]) =>
    some([0, 1, 2, 4], () => {
      const conditions = some([0, 1, 1, 1, 2, 2], () => rarely(NFT_RARE_CONDITIONS, NFT_CONDITIONS));
      return `add rule ${table} ${chain} ${conditions.join(" ")} ${rarely(NFT_RARE_STATEMENTS, statements)}`;
    });
  const table = `${choose(["inet", "inet", "ip", "ip6"])} ${name}`;
  const verdicts = ["accept", "accept", "drop", "reject", "return"];
  const base = some([1, 1, 2], () => choose(["forward", "forward", "prerouting", "postrouting"])).flatMap(
    (hook, at) => [
      `add chain ${table} base${at} { type filter hook ${hook} priority ${choose([-300, -150, 0, 0, 200])}; policy ${choose(["accept", "accept", "drop"])}; }`,
      ...rules(`base${at}`, [...verdicts, "jump middle", "goto middle"]),
    ],
  );
  const nat = some([0, 0, 0, 1], () =>
    choose([
      ["prerouting", "dnat ip to 10.71.3.99"],
      ["postrouting", "masquerade"],
    ]),
  ).flatMap(([hook, action = ""]) => [
    `add chain ${table} translate { type nat hook ${hook} priority 0; }`,
    ...rules("translate", [action]),
  ]);
  return [
    `add table ${table} { ${choose(["", "", "", "", "", "flags dormant;"])} }`,
    `add set ${table} hosts { type ipv4_addr; elements = { 10.71.1.10 }; }`,
    `add map ${table} verdicts { type inet_service : verdict; elements = { 22 : drop }; }`,
    `add chain ${table} inner`,
    ...rules("inner", verdicts),
    `add chain ${table} middle`,
    ...rules("middle", [...verdicts, "jump inner", "goto inner"]),
    ...base,
    ...nat,
  ]
    .map((line) => `nft '${line}'`)
    .join("\n");
}

const OPTIONS = [
  "-i lan0",
  "! -i lan0",
  "-o arx-+",
  "! -o arx-0",
  "-s 10.71.1.0/24",
  "! -d 10.71.3.10",
  "-d fd71:3::/64",
  "-d 10.71.3.99",
  "-p tcp",
  "! -p udp",
  "-p tcp --dport 22",
  "-p udp ! --dport 1:1023",
  "-p tcp -m multiport --dports 80,8000:9000",
  "-p 58",
  "-m conntrack --ctstate NEW",
  "-m state ! --state NEW,RELATED",
  "-m conntrack --ctstate DNAT",
  "-m addrtype --dst-type LOCAL",
  "-p icmp --icmp-type 8",
  "-p icmpv6 --icmpv6-type 129",
  "-m comment --comment -j",
  '-m comment --comment "-j DROP"',
];
const RARE_OPTIONS = [
  "-p tcp --syn",
  "-m recent --set",
  "-m mark --mark 7",
  "-p icmp --icmp-type 8/0",
  "-p icmp --icmp-type any",
  "-m socket",
  "-m rpfilter",
  "-m conntrack --ctstate SNAT",
  "-m limit --limit 1000/s",
  "-m addrtype ! --src-type LOCAL",
  "-s 10.0.1.0/255.0.255.0",
];
const TARGETS = {
  filter: ["FORWARD", "REJECT", "LOG --log-prefix -j"],
  mangle: ["PREROUTING", "MARK --set-mark 7", "TTL --ttl-set 1"],
  raw: ["PREROUTING", "NOTRACK", "CT --notrack"],
  nat: ["PREROUTING", "DNAT --to-destination 10.71.3.99", "REDIRECT"],
} as const;

function iptablesTable(choose: Choose): string {
  const table = choose(["filter", "filter", "filter", "mangle", "raw", "nat"] as const);
  const [chain, ...own] = TARGETS[table];
  const program = `${choose(["iptables", "iptables", "ip6tables"])}-${choose(["nft", "legacy"])} -t ${table}`;
  const rules = (name: string, jumps: readonly string[]) =>
    Array.from({ length: choose([1, 2, 4]) }, () => {
      const options = Array.from({ length: choose([0, 1, 1, 2]) }, () =>
        choose(choose([RARE_OPTIONS, ...Array(7).fill(OPTIONS)]) as string[]),
      );
      const targets = ["ACCEPT", "DROP", "DROP", "RETURN", ...own].map((target) => `-j ${target}`);
      return `${program} -A ${name} ${options.join(" ")} ${choose([...targets, ...jumps])}`;
    });
  const policy = `${program} -P ${chain} ${choose(["ACCEPT", "DROP"])}`;
  return [`${program} -N inner`, ...rules("inner", []), ...rules(chain, ["-j inner", "-g inner"]), policy].join("\n");
}

/** The firewall programs reject some lines, such as rules for the other address family. */
export function randomFirewall(choose: Choose): string {
  const makers = [() => nftTable(choose, choose(["site", "filter", "other"])), () => iptablesTable(choose)];
  return Array.from({ length: choose([1, 1, 2]) }, () => choose(makers)()).join("\n");
}

export const NO_FIREWALL = `nft flush ruleset
for family in ip ip6; do for table in $(cat /proc/net/\${family}_tables_names); do
  printf '*%s\\n' $table; \${family}tables-legacy-save -t $table | sed -n 's/^\\(:[A-Z]*\\) [A-Z]* .*/\\1 ACCEPT/p'; echo COMMIT
done | \${family}tables-legacy-restore; done`;
