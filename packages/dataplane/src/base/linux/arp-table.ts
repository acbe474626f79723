import { readFileSync } from "node:fs";

/** An IPv4 neighbour whose MAC address the kernel knows. */
export interface ArpEntry {
  readonly address: string;
  readonly link: string;
  readonly mac: string;
}

/** `ATF_COM` in linux/if_arp.h. */
const IS_COMPLETE = 0x2;

/** Reads the ARP table of this process's network namespace (proc_net(5)). Empty if the file is unreadable. */
export function readArpTable(): ArpEntry[] {
  try {
    const [, ...lines] = readFileSync("/proc/self/net/arp", "latin1").trimEnd().split("\n");
    return lines.flatMap((line) => {
      const [address = "", , flags, mac = "", , link = ""] = line.split(/\s+/);
      return (Number(flags) & IS_COMPLETE) === 0 || !/^(\w\w:){5}\w\w$/.test(mac) ? [] : { address, link, mac };
    });
  } catch {
    return [];
  }
}
