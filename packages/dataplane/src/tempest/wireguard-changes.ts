import { formatCidr, networkOf } from "../base/addresses/cidr.ts";
import { KEEPALIVE_S } from "../base/timing/tempest.ts";
import {
  clamped,
  endpointText,
  type WireguardConfig,
  type WireguardPeer,
  type WireguardPeerStatus,
} from "./wireguard.ts";

/**
 * Compares a WireGuard interface with its configuration. Pure.
 *
 * Writing a value that has not changed does harm. WireGuard answers each peer from the local address that the peer dialled, and
 * forgets that address when the peer's endpoint or the interface's firewall mark is written. `wg syncconf` always writes the mark.
 */

/** The current state of an interface. */
export interface WireguardDevice {
  readonly listenPort: number;
  /** Hex. Empty if the interface has no key. */
  readonly privateKey: string;
  readonly peers: readonly DevicePeer[];
}

export interface DevicePeer extends WireguardPeerStatus {
  /** Base64url. */
  readonly publicKey: string;
  readonly allowedIps: readonly string[];
  readonly keepaliveS: number;
  readonly presharedKey?: string | undefined;
}

/** An undefined field keeps its value. */
export interface WireguardChanges {
  readonly privateKey: Buffer | undefined;
  readonly listenPort: number | undefined;
  /** The public keys of the peers to remove. */
  readonly removed: readonly string[];
  readonly peers: readonly PeerChange[];
}

/** Adds the peer if the interface lacks it. An undefined field keeps its value. */
export interface PeerChange {
  readonly publicKey: string;
  readonly endpoint: string | undefined;
  readonly keepaliveS: number | undefined;
  readonly allowedIps: readonly string[] | undefined;
  /** Base64url. A change with this field also has `allowedIps`. */
  readonly presharedKey?: string;
}

/** WireGuard takes a key of zeros for no preshared key. */
const NO_PRESHARED_KEY = "A".repeat(43);

/**
 * Returns undefined if nothing differs. A peer that has roamed keeps its endpoint until the configuration names another
 * endpoint.
 * @param planned the result of {@link plannedEndpoints} for the last configuration. Undefined if another process wrote
 * that configuration.
 */
export function wireguardChanges(
  device: WireguardDevice,
  config: WireguardConfig,
  planned: ReadonlyMap<string, string> | undefined,
): WireguardChanges | undefined {
  const foundByKey = new Map(device.peers.map((peer) => [peer.publicKey, peer]));
  const wantedKeys = new Set(config.peers.map((peer) => peer.publicKey));
  const lastPlanned = planned ?? inheritedEndpoints(config, foundByKey);
  const privateKey = Buffer.from(config.privateKey);
  const hasKey = device.privateKey !== "" && clamped(Buffer.from(device.privateKey, "hex")).equals(clamped(privateKey));
  const hasPort = device.listenPort === config.listenPort;
  const removed = [...foundByKey.keys()].filter((key) => !wantedKeys.has(key));
  const peers = config.peers.flatMap(
    (peer) => peerChange(peer, foundByKey.get(peer.publicKey), lastPlanned.get(peer.publicKey)) ?? [],
  );
  if (hasKey && hasPort && removed.length === 0 && peers.length === 0) return undefined;
  return {
    privateKey: hasKey ? undefined : privateKey,
    listenPort: hasPort ? undefined : config.listenPort,
    removed,
    peers,
  };
}

/** Writes each peer's current endpoint again, so that WireGuard forgets the local address that it answers from. */
export function rewrittenEndpoints(device: WireguardDevice): WireguardChanges {
  const peers = device.peers.flatMap(({ publicKey, endpoint }) =>
    endpoint === undefined ? [] : { publicKey, endpoint, keepaliveS: undefined, allowedIps: undefined },
  );
  return { privateKey: undefined, listenPort: undefined, removed: [], peers };
}

/** Each peer's endpoint in a configuration, by public key. */
export function plannedEndpoints({ peers }: WireguardConfig): Map<string, string> {
  return new Map(
    peers.flatMap((peer) => (peer.type === "carrying" ? [[peer.publicKey, endpointText(peer.endpoint)] as const] : [])),
  );
}

/**
 * Treats the endpoints of peers with a session as already set, so that these peers do not move. The kernel's interface
 * outlives a killed data plane.
 */
function inheritedEndpoints(config: WireguardConfig, foundByKey: ReadonlyMap<string, DevicePeer>): Map<string, string> {
  return new Map([...plannedEndpoints(config)].filter(([key]) => foundByKey.get(key)?.handshakeAt !== undefined));
}

function peerChange(
  peer: WireguardPeer,
  found: DevicePeer | undefined,
  planned: string | undefined,
): PeerChange | undefined {
  const endpoint = newEndpointOf(peer, found && planned);
  const keepaliveS = keepaliveOf(peer);
  const allowedIps = allowedIpsOf(peer);
  const changed = {
    endpoint: endpoint === found?.endpoint ? undefined : endpoint,
    keepaliveS: keepaliveS === (found?.keepaliveS ?? 0) ? undefined : keepaliveS,
    allowedIps: canonical(allowedIps) === canonical(found?.allowedIps ?? []) ? undefined : allowedIps,
  };
  const presharedKey = (peer.type === "roaming" && peer.presharedKey) || NO_PRESHARED_KEY;
  if (presharedKey !== (found?.presharedKey ?? NO_PRESHARED_KEY))
    return { publicKey: peer.publicKey, ...changed, allowedIps, presharedKey };
  const isSame = found !== undefined && Object.values(changed).every((value) => value === undefined);
  return isSame ? undefined : { publicKey: peer.publicKey, ...changed };
}

/** The endpoint to set. Undefined if the peer keeps its current endpoint. */
function newEndpointOf(peer: WireguardPeer, planned: string | undefined): string | undefined {
  if (peer.type !== "carrying") return peer.type === "roaming" ? peer.lastEndpoint : undefined;
  return planned === endpointText(peer.endpoint) ? undefined : (peer.lastEndpoint ?? endpointText(peer.endpoint));
}

/** The keepalive interval for a peer in seconds, or 0. */
function keepaliveOf(peer: WireguardPeer): number {
  if (peer.type === "carrying") return peer.isAbsent ? 0 : (peer.keepaliveS ?? KEEPALIVE_S);
  if (peer.type === "standby") return 0;
  return peer.keepaliveS ?? (peer.lastEndpoint === undefined ? 0 : KEEPALIVE_S);
}

/** The addresses that a peer may use. A peer without addresses gets no traffic. */
function allowedIpsOf(peer: WireguardPeer): readonly string[] {
  if (peer.type === "carrying") return [`${peer.overlayAddress}/128`, ...(peer.networks ?? [])];
  return peer.type === "roaming" ? peer.allowedIps : [];
}

/** Normalises a list of CIDRs for comparison. WireGuard lists each network once, in its own order and notation. */
function canonical(cidrs: readonly string[]): string {
  const networks = cidrs.flatMap((text) => networkOf(text) ?? []).map(formatCidr);
  return [...new Set(networks)].sort().join();
}
