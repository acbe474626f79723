import { connect } from "node:net";
import {
  allowedIpsOf,
  keepaliveOf,
  newEndpointOf,
  type WireguardConfig,
  type WireguardPeer,
  type WireguardPeerStatus,
} from "./wireguard.ts";

/** WireGuard's cross-platform configuration protocol, as `wireguard-go` implements it on its unix socket. Keys are in hex. */

const ANSWER_LIMIT_MS = 60_000;

/** The part of a peer's `get=1` output that decides whether it needs a new configuration. */
export interface UapiPeer extends WireguardPeerStatus {
  /** Base64url. */
  readonly publicKey: string;
  readonly allowedIps: readonly string[];
  readonly keepaliveS: number;
}

export interface UapiDevice {
  readonly listenPort: number;
  /** Hex. Empty if the device has none. */
  readonly privateKey: string;
  readonly peers: readonly UapiPeer[];
}

/** Sends one request and returns the lines of the answer. Throws an error with the errno if the request was refused. */
export function uapiRequest(path: string, request: string): Promise<string[]> {
  return new Promise((resolve, reject) => {
    const socket = connect(path);
    let text = "";
    const fail = (error: Error): void => {
      socket.destroy();
      reject(error);
    };
    socket.setEncoding("utf8");
    socket.setTimeout(ANSWER_LIMIT_MS, () => fail(new Error(`no answer on ${path} within ${ANSWER_LIMIT_MS} ms`)));
    socket.on("error", fail);
    socket.on("connect", () => socket.write(request));
    socket.on("close", () => fail(new Error(`${path} was closed before it answered`)));
    socket.on("data", (chunk: string) => {
      text += chunk;
      if (!text.endsWith("\n\n")) return;
      socket.removeAllListeners("close");
      socket.destroy();
      const lines = text.trim().split("\n");
      const errno = lines.find((line) => line.startsWith("errno="));
      if (errno === "errno=0") resolve(lines);
      else reject(new Error(`${path} refused the request: ${errno ?? "no errno"}`));
    });
  });
}

/** Parses the answer to `get=1`: the device's lines, then a section for each peer that begins with its public key. */
export function uapiDeviceFrom(lines: readonly string[]): UapiDevice {
  const device = { listenPort: 0, privateKey: "", peers: [] as UapiPeer[] };
  let peer = emptyPeer("");
  for (const line of lines) {
    const at = line.indexOf("=");
    const [key, value] = [line.slice(0, at), line.slice(at + 1)];
    if (key === "public_key") {
      peer = emptyPeer(Buffer.from(value, "hex").toString("base64url"));
      device.peers.push(peer);
    } else if (key === "listen_port") device.listenPort = Number(value);
    else if (key === "private_key") device.privateKey = value;
    else if (key === "allowed_ip") peer.allowedIps.push(value);
    else if (key === "endpoint") peer.endpoint = value;
    else if (key === "rx_bytes") peer.bytesIn = Number(value);
    else if (key === "tx_bytes") peer.bytesOut = Number(value);
    else if (key === "persistent_keepalive_interval") peer.keepaliveS = Number(value);
    else if (key === "last_handshake_time_sec") peer.handshakeAt = Number(value) * 1000 || undefined;
    else if (key === "last_handshake_time_nsec" && peer.handshakeAt)
      peer.handshakeAt += Math.floor(Number(value) / 1e6);
  }
  return device;
}

const emptyPeer = (publicKey: string) => ({
  publicKey,
  allowedIps: [] as string[],
  endpoint: undefined as string | undefined,
  handshakeAt: undefined as number | undefined,
  bytesIn: 0,
  bytesOut: 0,
  keepaliveS: 0,
});

/**
 * Builds the request that leads from the current device to the configuration. Returns undefined if nothing differs. Sets an
 * endpoint only for a new peer or if the plan has changed it, so that a roaming peer keeps its current one.
 */
export function uapiChange(
  device: UapiDevice,
  config: WireguardConfig,
  plannedEndpoints: ReadonlyMap<string, string>,
): string | undefined {
  const known = new Map(device.peers.map((peer) => [peer.publicKey, peer]));
  const wanted = new Set(config.peers.map((peer) => peer.publicKey));
  const privateKey = Buffer.from(config.privateKey).toString("hex");
  const lines = [
    ...(device.privateKey === privateKey ? [] : [`private_key=${privateKey}`]),
    ...(device.listenPort === config.listenPort ? [] : [`listen_port=${config.listenPort}`]),
    ...device.peers
      .filter((peer) => !wanted.has(peer.publicKey))
      .flatMap((peer) => [`public_key=${hexKey(peer.publicKey)}`, "remove=true"]),
    ...config.peers.flatMap((peer) => peerLines(peer, known.get(peer.publicKey), plannedEndpoints.get(peer.publicKey))),
  ];
  return lines.length === 0 ? undefined : `set=1\n${lines.join("\n")}\n\n`;
}

function peerLines(peer: WireguardPeer, found: UapiPeer | undefined, planned: string | undefined): string[] {
  const [endpoint, keepaliveS, allowedIps] = [
    newEndpointOf(peer, found && planned),
    keepaliveOf(peer),
    allowedIpsOf(peer),
  ];
  const lines = [
    ...(endpoint === undefined ? [] : [`endpoint=${endpoint}`]),
    ...((found?.keepaliveS ?? 0) === keepaliveS ? [] : [`persistent_keepalive_interval=${keepaliveS}`]),
    ...((found?.allowedIps ?? []).toSorted().join() === allowedIps.toSorted().join()
      ? []
      : ["replace_allowed_ips=true", ...allowedIps.map((one) => `allowed_ip=${one}`)]),
  ];
  return found !== undefined && lines.length === 0 ? [] : [`public_key=${hexKey(peer.publicKey)}`, ...lines];
}

const hexKey = (key: string): string => Buffer.from(key, "base64url").toString("hex");
