/** The devices, rules and networks that histories change, and their translation between the product and the model. */
import type { Client } from "@arctic/client";
import type { PeerId } from "../../packages/core/src/index.ts";
import type { Kind, State, Subject, Value } from "./model.ts";

export interface Item {
  readonly subject: Subject;
  /** The gateway of a device or network. */
  readonly gateway?: string;
  readonly add: string;
  readonly update: string;
  readonly delete: string;
  readonly settingFlag: string;
  /** Returns a different setting for each number. */
  setting(serial: number): string;
}

/** The device that a WireGuard server's file also has. Its gateway has no other device, and so can take the server's key. */
export const IMPORTED = { ...device("tablet", "south", "10.99.0.30"), group: "imported" } as const;

/** There are few subjects, so that operators often change the same subject. */
export const DEVICES: readonly Item[] = [
  device("laptop", "hq", "10.99.0.10"),
  device("phone", "north", "10.99.0.20"),
  IMPORTED,
];
export const ITEMS: readonly Item[] = [
  ...DEVICES,
  {
    subject: "rule web",
    add: "access allow --name web --from plant --to office",
    update: "access update web",
    delete: "access delete web",
    settingFlag: "--ports",
    setting: (serial) => `tcp/${8000 + serial}`,
  },
  {
    subject: "network lab",
    gateway: "south",
    add: "networks add 10.3.0.0/24 --name lab --peer south",
    update: "networks update lab",
    delete: "networks delete lab",
    settingFlag: "--group",
    setting: (serial) => `team-${serial}`,
  },
];

/** The file of a WireGuard server whose only client is {@link IMPORTED}, with this key in base64url. */
export function serverFileWith(key: string): string {
  return `[Interface]
PrivateKey = ${Buffer.alloc(32, "server").toString("base64")}
Address = 10.99.0.1/24
ListenPort = 51820
# tablet
[Peer]
PublicKey = ${Buffer.from(key, "base64url").toString("base64")}
AllowedIPs = 10.99.0.30/32
`;
}

export async function readState(client: Client): Promise<State> {
  const entries = (kind: Kind, list: readonly { name: string }[]): [Subject, Value][] =>
    list.map((fields) => [`${kind} ${fields.name}`, valueFrom(fields)]);
  return new Map([
    ...entries("device", await client.allDevices()),
    ...entries("rule", await client.allRules()),
    ...entries("network", await client.allNetworks()),
  ]);
}

/** Returns the devices and networks that have this gateway. */
export async function subjectsAt(client: Client, gateway: PeerId): Promise<Subject[]> {
  const devices = (await client.allDevices()).filter(({ peer_id }) => peer_id === gateway);
  const networks = (await client.allNetworks()).filter(({ peer_ids }) => peer_ids.includes(gateway));
  return [
    ...devices.map(({ name }): Subject => `device ${name}`),
    ...networks.map(({ name }): Subject => `network ${name}`),
  ];
}

/** Reads a device, rule or network as the API lists it, or as the history records it. */
export function valueFrom({
  dns,
  ports,
  groups,
  public_key,
  expires_at,
  suspension,
}: Readonly<Record<string, unknown>>): Value {
  const kept = (suspension as { expires_at?: string } | undefined)?.expires_at;
  return {
    keptExpiry: kept === undefined ? undefined : Date.parse(kept),
    setting: String(dns ?? ports ?? groups),
    key: typeof public_key === "string" ? public_key : undefined,
    expiresAt: typeof expires_at === "string" ? Date.parse(expires_at) : undefined,
  };
}

function device(name: string, gateway: string, address: string): Item {
  return {
    subject: `device ${name}`,
    gateway,
    add: `devices add ${name} --peer ${gateway} --address ${address}`,
    update: `devices update ${name}`,
    delete: `devices delete ${name}`,
    settingFlag: "--dns",
    setting: (serial) => `10.1.0.${serial}`,
  };
}
