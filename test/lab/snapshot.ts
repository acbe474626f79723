import type { Host } from "./host.ts";

/** Lists what a package could leave behind: files, accounts, units, processes and network settings, one per line. */
const SNAPSHOT_SCRIPT = `
find / -xdev \\( -path /proc -o -path /sys -o -path /root -o -path /var/log \\) -prune -o -iname '*arctic*' -print
getent passwd | grep arctic
getent group | grep arctic
systemctl list-unit-files --no-legend 'arctic*'
ls -l /proc/[0-9]*/exe 2>/dev/null | grep -o '/usr/lib/arctic.*'
grep -als ARCTIC_KEEPS= /proc/[0-9]*/environ
nft list ruleset
ip rule; ip -6 rule
ip xfrm policy; ip xfrm state
ip -brief link | cut -d' ' -f1 | cut -d@ -f1
(ip route show table all; ip -6 route show table all) | grep -v fe80
grep -rs . /proc/sys/net/ipv4/conf /proc/sys/net/ipv6/conf
grep -s . /proc/sys/net/ipv4/ip_forward /proc/sys/net/core/*
`;

export async function snapshotOf(host: Host): Promise<ReadonlySet<string>> {
  const { output } = await host.try(SNAPSHOT_SCRIPT);
  return new Set(output.split("\n"));
}

/** Throws if the snapshots differ, with a list of added and missing lines. */
export function expectSame(before: ReadonlySet<string>, now: ReadonlySet<string>): void {
  const left = [...now].filter((line) => !before.has(line)).map((line) => `+ ${line}`);
  const gone = [...before].filter((line) => !now.has(line)).map((line) => `- ${line}`);
  if (left.length + gone.length > 0) throw new Error(`the host has changed:\n${[...left, ...gone].join("\n")}`);
}
