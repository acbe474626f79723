import { connect } from "node:net";
import { UAPI_TIMING } from "../base/timing/tempest.ts";
import type { DevicePeer, WireguardChanges, WireguardDevice } from "./wireguard-changes.ts";

/** WireGuard's cross-platform configuration protocol, as `wireguard-go` implements it on its unix socket. Keys are in hex. */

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
    socket.setTimeout(UAPI_TIMING.answerLimitMs, () =>
      fail(new Error(`no answer on ${path} within ${UAPI_TIMING.answerLimitMs} ms`)),
    );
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
export function uapiDeviceFrom(lines: readonly string[]): WireguardDevice {
  const device = { listenPort: 0, privateKey: "", peers: [] as DevicePeer[] };
  let peer = emptyPeer("");
  for (const line of lines) {
    const at = line.indexOf("=");
    const key = line.slice(0, at);
    const value = line.slice(at + 1);
    if (key === "public_key") {
      peer = emptyPeer(Buffer.from(value, "hex").toString("base64url"));
      device.peers.push(peer);
    } else if (key === "listen_port") device.listenPort = Number(value);
    else if (key === "private_key") device.privateKey = value;
    else if (key === "preshared_key" && /[^0]/.test(value))
      peer.presharedKey = Buffer.from(value, "hex").toString("base64url");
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
  presharedKey: undefined as string | undefined,
  allowedIps: [] as string[],
  endpoint: undefined as string | undefined,
  handshakeAt: undefined as number | undefined,
  bytesIn: 0,
  bytesOut: 0,
  keepaliveS: 0,
});

/** The request that makes these changes. */
export function uapiSetRequest({ privateKey, listenPort, removed, peers }: WireguardChanges): string {
  const lines = [
    ...(privateKey === undefined ? [] : [`private_key=${privateKey.toString("hex")}`]),
    ...(listenPort === undefined ? [] : [`listen_port=${listenPort}`]),
    ...removed.flatMap((publicKey) => [`public_key=${hexKey(publicKey)}`, "remove=true"]),
    ...peers.flatMap(({ publicKey, endpoint, keepaliveS, allowedIps, presharedKey }) => [
      `public_key=${hexKey(publicKey)}`,
      ...(presharedKey === undefined ? [] : [`preshared_key=${hexKey(presharedKey)}`]),
      ...(endpoint === undefined ? [] : [`endpoint=${endpoint}`]),
      ...(keepaliveS === undefined ? [] : [`persistent_keepalive_interval=${keepaliveS}`]),
      ...(allowedIps === undefined
        ? []
        : ["replace_allowed_ips=true", ...allowedIps.map((one) => `allowed_ip=${one}`)]),
    ]),
  ];
  return `set=1\n${lines.join("\n")}\n\n`;
}

const hexKey = (key: string): string => Buffer.from(key, "base64url").toString("hex");
