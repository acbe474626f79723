/** Draws WireGuard servers as people run them, with their files and their clients' files. */

import { createDeviceKeys } from "@arctic/client/internal";
import { wireguardKeyText } from "@arctic/controlplane";
import { createRandom } from "@arctic/testkit/base/random.ts";
import { LAYOUTS, type Layout, type Site, siteOf } from "@arctic/testkit/layouts/layouts.ts";

/** The server has the first address, and the clients have the others. */
const SUBNETS = [
  { length: 24, addresses: ["10.8.0.1", "10.8.0.2", "10.8.0.3"], cidr: "10.8.0.0/24" },
  { length: 16, addresses: ["10.66.0.1", "10.66.7.255", "10.66.66.2"], cidr: "10.66.0.0/16" },
  { length: 28, addresses: ["192.168.27.14", "192.168.27.1", "192.168.27.7"], cidr: "192.168.27.0/28" },
  { length: 24, addresses: ["10.213.0.1", "10.213.0.2", "10.213.0.9"], cidr: "10.213.0.0/24" },
] as const;

/** Where a file has each client's name. */
const NAMINGS = {
  above: "\n# NAME\n[Peer]\nBODY\n",
  below: "[Peer]\nBODY\n# NAME\n\n",
  inside: "[Peer]\n# NAME\nBODY\n",
  pivpn: "### begin NAME ###\n[Peer]\nBODY\n### end NAME ###\n",
  "wg-easy": "\n# Client: NAME (0b1c-77)\n[Peer]\nBODY\n",
  "wireguard-ui": "\n# ID: c9\n# Name: NAME\n\n# Notes:\n# spare\n[Peer]\nBODY\n",
} as const;

/** The ways to write a client's addresses that wg accepts. */
const SPELLINGS: Readonly<Record<string, (ipv4: string, ipv6: string | undefined) => string>> = {
  usual: (ipv4, ipv6) => `AllowedIPs = ${ipv4}/32${ipv6 ? `, ${ipv6}/128` : ""}`,
  bare: (ipv4, ipv6) => `allowedips=${ipv4}${ipv6 ? `,${ipv6.toUpperCase()}` : ""}`,
  padded: (ipv4, ipv6) =>
    `AllowedIPs = ${ipv4} / 032${ipv6 ? `\nAllowedIPs = ${ipv6.replace("::", ":0:0000:0:0:")}/0128` : ""}`,
};

/** The phone routes this network. It has the first address there. */
export const BEHIND_PHONE = { cidr: "10.77.0.0/24", address: "10.77.0.1" } as const;
export const SERVER_IPV6 = "fd42:7:7::1";

export interface Server {
  readonly site: Site;
  readonly port: number;
  readonly address: string;
  readonly clients: readonly { readonly name: "laptop" | "phone"; readonly address: string; readonly file: string }[];
  readonly file: string;
  /** The same file, in which the laptop's AllowedIPs tell its address. */
  readonly exactFile: string;
  /** Whether only the server sends keepalives to the phone, whose NAT soon forgets. */
  readonly keepsPhoneAlive: boolean;
  readonly isFullTunnel: boolean;
  readonly isDualStack: boolean;
  readonly hasRouter: boolean;
  /** What was drawn, for people. */
  readonly text: string;
}

export function serverOf(seed: number): Server {
  const random = createRandom(seed);
  const pick = <T>(values: readonly T[]): T => random.pick(values) as T;
  const site = siteOf("north", 1, LAYOUTS[seed % LAYOUTS.length] as Layout);
  const { length, addresses, cidr } = pick(SUBNETS);
  const naming = pick(Object.keys(NAMINGS) as (keyof typeof NAMINGS)[]);
  const spelling = pick(Object.keys(SPELLINGS));
  const port = pick([51_820, 443, 41_194]);
  const features = {
    isFullTunnel: pick([true, false]),
    isDualStack: pick([true, false]),
    hasRouter: pick([true, false]),
    keepsPhoneAlive: pick([true, false]),
  };
  const { isFullTunnel, isDualStack, hasRouter, keepsPhoneAlive } = features;
  const [address, ...others] = addresses;
  const wide = pick([undefined, undefined, `${address}/${length}`, cidr]);
  const keys = createDeviceKeys();
  const clients = (["laptop", "phone"] as const).map((name, at) => {
    const own = createDeviceKeys();
    const ipv4 = others[at] as string;
    const ipv6 = isDualStack ? `fd42:7:7::${at + 2}` : undefined;
    const shared = pick([true, false]) ? [`PresharedKey = ${createDeviceKeys().privateKey}`] : [];
    const isRouter = hasRouter && name === "phone";
    const isIdle = keepsPhoneAlive && name === "phone";
    const split = [
      cidr,
      ...(name === "laptop" ? site.networks : []),
      ...(hasRouter && !isRouter ? [BEHIND_PHONE.cidr] : []),
    ];
    const routes = [...(isFullTunnel ? ["0.0.0.0/0"] : split), ...(ipv6 ? ["fd42:7:7::/64"] : [])];
    const body = [
      `PublicKey = ${wireguardKeyText(own.public_key)}`,
      ...shared,
      SPELLINGS[spelling]?.(ipv4, ipv6),
      ...(isRouter ? [`AllowedIPs = ${BEHIND_PHONE.cidr}`] : []),
      ...(isIdle ? ["PersistentKeepalive = 1"] : []),
    ];
    const file = [
      "[Interface]",
      `PrivateKey = ${own.privateKey}`,
      `Address = ${ipv4}/32${ipv6 ? `, ${ipv6}/128` : ""}`,
      "[Peer]",
      `PublicKey = ${wireguardKeyText(keys.public_key)}`,
      ...shared,
      `Endpoint = ${site.publicAddress}:${port}`,
      `AllowedIPs = ${routes.join(", ")}`,
      ...(isIdle ? [] : ["PersistentKeepalive = 2"]),
    ];
    return {
      name,
      address: ipv4,
      file: file.join("\n"),
      peer: NAMINGS[naming].replaceAll("NAME", name).replace("BODY", body.join("\n")),
    };
  });
  // The kernel calls the network behind the phone from the first address, which the phone must route.
  const otherSubnet = pick([false, true]) && !hasRouter ? "10.44.0.1/24, " : "";
  const own = `Address = ${otherSubnet}${address}/${length}${isDualStack ? `${pick([", ", " "])}${SERVER_IPV6}/64` : ""}`;
  const head = ["[Interface]", `PrivateKey = ${keys.privateKey}`, own, `ListenPort = ${port}`, ""].join("\n");
  const drawn = Object.entries({ layout: site.layout, cidr, port, naming, spelling, wide, ...features });
  const exactFile = head + clients.map(({ peer }) => peer).join("");
  return {
    site,
    port,
    address,
    clients,
    file: wide === undefined ? exactFile : exactFile.replace(/(allowedips *= *)[\d./ ]+/i, `$1${wide}`),
    exactFile,
    ...features,
    text: drawn.map((entry) => entry.join("=")).join(" "),
  };
}
