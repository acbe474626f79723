/**
 * The machines and addresses of the three sites. Both worlds, the routers' and Arctic's, have this layout.
 *
 *     pc-a, guest-a ── a ──┬── b, b2 ── pc-b ── inner   guest-b is in a second LAN of b and b2, with public addresses
 *              pc-c ── c ──┴── wire                     the wire is the internet, and has a web server
 *
 * The devices `phone` and `kiosk` are on the wire. The `laptop` begins behind the router `home`, and moves
 * (locations.ts). The set-up names the gateways of all three.
 */
import { CONFIGURATIONS, type Configuration } from "../../gateway/configurations.ts";

export const GATEWAYS = ["a", "b", "b2", "c"] as const;
export type Gateway = (typeof GATEWAYS)[number];
export type Site = "a" | "b" | "c";
export const MACHINES = ["pc-a", "guest-a", "pc-b", "guest-b", "inner", "pc-c"] as const;
export const DEVICES = ["laptop", "phone", "kiosk"] as const;
export type DeviceName = (typeof DEVICES)[number];
export type Place = Gateway | (typeof MACHINES)[number] | DeviceName | `nat-${Gateway}` | "home" | "wire" | "core";
export type Family = 4 | 6;

/** What stays the same for the life of a cluster. */
export interface Setup {
  /** Site b has the second gateway b2 if it is listed. */
  readonly hosts: readonly Host[];
  /** Whether the LANs of a and c have the same addresses. Both are then always mapped. */
  readonly hasSameAddresses: boolean;
  /** Whether the uplink of c loses packets, so that c duplicates packets. */
  readonly isLossy: boolean;
  /** The gateway of each device. Absent if the histories have no devices. */
  readonly deviceGateways?: Readonly<Record<DeviceName, Gateway>>;
  /** Whether a person enrols the phone with a sign-in. Otherwise the operator adds it. */
  readonly isPhoneEnrolled?: boolean;
}

export interface Host {
  readonly name: Gateway;
  readonly configuration: keyof typeof HOST_CONFIGURATIONS;
  /** Which addresses of the host's first LAN its `exit_allow_host` lists. */
  readonly allowHost: "none" | "real" | "mapped";
  readonly hasNamespace: boolean;
  /** Whether the uplink leads through a NAT router that has no IPv6, and lets only the operator in. */
  readonly isBehindNat?: boolean;
  readonly isMetered?: boolean;
  readonly hasFlowLog?: boolean;
}

/** A LAN in one address family. An address consists of a prefix and a host number. */
export interface Lan {
  readonly name: string;
  readonly site: Site;
  readonly machine: Place;
  /** The gateway's interface that leads to this LAN. */
  readonly link: "lan0" | "guest0" | typeof DEVICE_LINK;
  readonly real: string;
  /** The LAN's prefix when it is mapped with `--as`. */
  readonly mapped: string;
  /** Present for a device, whose only address has the number `HOST.main`, and for the LAN behind a device. */
  readonly device?: { readonly name: DeviceName; readonly gateway: Gateway; readonly isEnrolled: boolean };
}

export const DEVICE_LINK = "arctic-dev";
export const DEVICE_PORT = 51830;

/** Host numbers of each machine. A rule for a part of a network covers 8 to 15. */
export const HOST = { main: 10, firstFlow: 11, outsidePart: 50, served: 100 } as const;
export const FLOW_ADDRESSES = 5;
/** The LANs' default router. At site b, the gateways share it. */
export const ROUTER = 1;
export const OWN_NUMBER = { a: 1, b: 3, b2: 4, c: 1 } as const;
export const UPLINK_NUMBER = { a: 11, b: 13, b2: 14, c: 12 } as const;
/** Every firewall blocks the port `barred`. The public address of b forwards the port `other` to pc-b. */
export const PORT = { main: 7000, other: 7001, barred: 9002 } as const;
/** The provider's resolver, which is the upstream of every gateway. */
export const PROVIDER_DNS = "10.70.0.1";
export const WEB = { 4: "198.51.100.10", 6: "2001:db8:ff::10" } as const;
export const PUBLIC_LAN = { 4: "192.0.2.", 6: "2001:db8:3::" } as const;
export const PUBLIC_ADDRESS = "203.0.113.13";
/** The destination of services: a part of b's LAN, by its real addresses. */
export const SERVED = "10.71.3.96/27";

export const HOST_CONFIGURATIONS = {
  ...CONFIGURATIONS,
  // The start of firewalld's forward chain, which accepts whatever the host has translated.
  "accepts-translated": {
    rules: `nft 'add table inet site; add chain inet site forward { type filter hook forward priority filter + 10; }
      add rule inet site forward ct status dnat accept; add rule inet site forward ct state established,related accept
      add rule inet site forward iifname "arx-0" meta l4proto { tcp, udp } th dport ${PORT.barred} reject'`,
    isFirewall: true,
  },
  "unused-table": {
    setup: `ip rule add from 192.168.9.0/24 table 100 priority 2000
      for net in 10.71.1 10.71.2 10.71.3; do ip route add $net.0/25 via 10.70.0.1 table 100; done`,
  },
} as const satisfies Record<string, Configuration>;

export function lansOf({ hasSameAddresses }: Setup): Lan[] {
  const c = hasSameAddresses ? 1 : 2;
  return [
    { name: "a", site: "a", machine: "pc-a", link: "lan0", real: "10.71.1.", mapped: "10.201.1." },
    { name: "a-v6", site: "a", machine: "pc-a", link: "lan0", real: "fd71:1::", mapped: "fd21:1::" },
    { name: "guests", site: "a", machine: "guest-a", link: "guest0", real: "10.71.9.", mapped: "10.201.9." },
    { name: "b", site: "b", machine: "pc-b", link: "lan0", real: "10.71.3.", mapped: "10.203.3." },
    { name: "b-v6", site: "b", machine: "pc-b", link: "lan0", real: "fd71:3::", mapped: "fd23:3::" },
    { name: "inner", site: "b", machine: "inner", link: "lan0", real: "10.71.4.", mapped: "10.203.4." },
    { name: "c", site: "c", machine: "pc-c", link: "lan0", real: `10.71.${c}.`, mapped: "10.202.2." },
    { name: "c-v6", site: "c", machine: "pc-c", link: "lan0", real: `fd71:${c}::`, mapped: "fd22:2::" },
  ];
}

/** Each device, and the LAN behind the kiosk. */
export function deviceLansOf({ deviceGateways, isPhoneEnrolled = false }: Setup): Lan[] {
  if (deviceGateways === undefined) return [];
  const lan = (machine: DeviceName, name: string, real: string): Lan => {
    const device = {
      name: machine,
      gateway: deviceGateways[machine],
      isEnrolled: isPhoneEnrolled && machine === "phone",
    };
    return { name, site: siteOf(device.gateway), machine, link: DEVICE_LINK, real, mapped: real, device };
  };
  return [...DEVICES.map((name, at) => lan(name, name, `10.213.${at + 1}.`)), lan("kiosk", "kiosk.lan", "10.71.8.")];
}

export const isDevice = ({ name, device }: Lan): boolean => name === device?.name;

/** The real addresses of a LAN or a device. */
export const realCidrOf = (lan: Lan): string =>
  isDevice(lan) ? `${addressIn(lan.real, HOST.main)}/32` : cidrOf(lan.real);

/** The LANs in which a gateway has an address. */
export const connectedLans = (setup: Setup, gateway: Gateway): Lan[] =>
  lansOf(setup).filter(({ site, name }) => site === siteOf(gateway) && name !== "inner");

export const siteOf = (gateway: Gateway): Site => (gateway === "b2" ? "b" : gateway);
export const familyOf = (address: string): Family => (address.includes(":") ? 6 : 4);
export const addressIn = (prefix: string, number: number): string =>
  prefix + number.toString(familyOf(prefix) === 6 ? 16 : 10);
export const cidrOf = (prefix: string): string => (familyOf(prefix) === 6 ? `${prefix}/64` : `${prefix}0/24`);
export const partOf = (prefix: string): string => `${prefix}8/${familyOf(prefix) === 6 ? 125 : 29}`;
export const uplinkOf = (gateway: Gateway, family: Family = 4): string =>
  `${family === 4 ? "10.70.0." : "fd70::"}${UPLINK_NUMBER[gateway]}`;
