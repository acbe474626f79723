import { runOrThrow } from "../linux/runner.ts";
import {
  allowedIpsOf,
  base64FromKey,
  keepaliveOf,
  keyFromBase64,
  linkExists,
  newEndpointOf,
  plannedEndpoints,
  type Wireguard,
  type WireguardConfig,
  type WireguardPeerStatus,
  type WireguardPlace,
} from "./wireguard.ts";

/** The kernel's WireGuard, controlled by `wg`. The interface outlives this process. */
export function kernelWireguard({ name, runner: onHost, inner }: WireguardPlace): Wireguard {
  const runner = inner?.runner ?? onHost;
  /** Each peer's endpoint in the last configuration, by public key. A peer that has roamed keeps its present one. */
  let planned: ReadonlyMap<string, string> = new Map();
  return {
    up: async () => {
      // The socket belongs to the namespace of the process that creates the interface.
      const where = inner === undefined ? [] : ["netns", inner.path];
      if (!(await linkExists(runner, name)))
        await runOrThrow(onHost, ["ip", "link", "add", "name", name, ...where, "type", "wireguard"]);
      return 0;
    },
    configure: async (config) => {
      // Ubuntu's AppArmor profile lets wg read no file outside /etc/wireguard.
      await runOrThrow(runner, ["wg", "syncconf", name, "/dev/stdin"], wireguardConfigText(config, planned));
      planned = plannedEndpoints(config);
    },
    status: async () => {
      const { code, stdout } = await runner.run(["wg", "show", name, "dump"]);
      return code === 0 ? statusFromDump(stdout) : new Map();
    },
    down: async () => {
      planned = new Map();
      if (await linkExists(runner, name)) await runOrThrow(runner, ["ip", "link", "delete", "dev", name]);
    },
  };
}

/** @param planned the endpoints that the interface already has. `wg syncconf` keeps an endpoint that the text omits. */
export function wireguardConfigText(
  { privateKey, listenPort, peers }: WireguardConfig,
  planned: ReadonlyMap<string, string> = new Map(),
): string {
  return [
    "[Interface]",
    `PrivateKey = ${Buffer.from(privateKey).toString("base64")}`,
    `ListenPort = ${listenPort}`,
    ...peers.flatMap((peer) => {
      const [allowedIps, endpoint] = [allowedIpsOf(peer), newEndpointOf(peer, planned.get(peer.publicKey))];
      return [
        "",
        "[Peer]",
        `PublicKey = ${base64FromKey(peer.publicKey)}`,
        ...(allowedIps.length === 0 ? [] : [`AllowedIPs = ${allowedIps.join(", ")}`]),
        ...(endpoint === undefined ? [] : [`Endpoint = ${endpoint}`]),
        `PersistentKeepalive = ${keepaliveOf(peer) || "off"}`,
      ];
    }),
    "",
  ].join("\n");
}

/** Parses `wg show NAME dump`: a line for the interface, then one for each peer. Tabs separate the fields. */
export function statusFromDump(text: string): Map<string, WireguardPeerStatus> {
  const status = new Map<string, WireguardPeerStatus>();
  for (const line of text.trim().split("\n").slice(1)) {
    const [publicKey, , endpoint, , handshakeAtS, bytesIn, bytesOut] = line.split("\t");
    if (publicKey === undefined) continue;
    status.set(keyFromBase64(publicKey), {
      endpoint: endpoint === "(none)" ? undefined : endpoint,
      handshakeAt: Number(handshakeAtS) === 0 ? undefined : Number(handshakeAtS) * 1000,
      precisionMs: 1000,
      bytesIn: Number(bytesIn),
      bytesOut: Number(bytesOut),
    });
  }
  return status;
}
