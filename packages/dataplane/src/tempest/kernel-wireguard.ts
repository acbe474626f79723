import { isDeepStrictEqual } from "node:util";
import { HERE } from "../base/linux/namespace.ts";
import { readWireguardDigest, readWireguardPeers } from "../base/linux/netlink/wireguard-peers.ts";
import { runOrThrow } from "../base/linux/runner.ts";
import { mayBeOurs } from "../plan/desired/host-links.ts";
import { findLink, type Wireguard, type WireguardPlace } from "./wireguard.ts";
import {
  type DevicePeer,
  plannedEndpoints,
  type WireguardChanges,
  type WireguardDevice,
  wireguardChanges,
} from "./wireguard-changes.ts";

/** The kernel's WireGuard, configured by `wg`. The interface outlives this process. */
export function kernelWireguard({ name, runner: onHost, inner }: WireguardPlace): Wireguard {
  const runner = inner?.runner ?? onHost;
  /** Each peer's endpoint in this process's last configuration, by public key. */
  let planned: ReadonlyMap<string, string> | undefined;
  /** The last state in which the interface needed no change. While it lasts, a reconciliation starts no program. */
  let settled: { readonly digest: string; readonly config: unknown } | undefined;
  const readDigest = () => (inner?.within ?? HERE)(() => readWireguardDigest(name));
  const findOwner = async (): Promise<"nobody" | "arctic" | "other"> => {
    const link = await findLink(runner, name);
    if (link === undefined) return "nobody";
    return inner !== undefined || mayBeOurs(link) ? "arctic" : "other";
  };
  const readDevice = async (): Promise<WireguardDevice> =>
    deviceFromDump(await runOrThrow(runner, ["wg", "show", name, "dump"]));
  return {
    up: async () => {
      if (settled !== undefined && settled.digest === readDigest()) return 0;
      const owner = await findOwner();
      if (owner === "other")
        throw new Error(`an interface named ${name} belongs to another program: remove it or give it another name`);
      // The socket belongs to the namespace of the process that creates the interface.
      const where = inner === undefined ? [] : ["netns", inner.path];
      if (owner === "nobody")
        await runOrThrow(onHost, ["ip", "link", "add", "name", name, ...where, "type", "wireguard"]);
      return 0;
    },
    configure: async (config) => {
      const digest = readDigest();
      if (isDeepStrictEqual(settled, { digest, config })) return;
      const changes = wireguardChanges(await readDevice(), config, planned);
      settled = digest === undefined || changes !== undefined ? undefined : { digest, config };
      if (changes !== undefined) {
        const secrets = presharedKeysText(changes);
        // The error leaves out wg's message, which may quote a line of its input.
        if (secrets !== "" && (await runner.run(["wg", "addconf", name, "/dev/stdin"], secrets)).code !== 0)
          throw new Error(`wg addconf ${name} could not set the preshared keys`);
        const key = changes.privateKey?.toString("base64");
        const { code, stderr } = await runner.run(["wg", "set", name, ...wgSetArguments(changes)], key);
        if (code !== 0) throw new Error(`wg set ${name} failed with code ${code}: ${stderr.trim() || "no message"}`);
      }
      planned = plannedEndpoints(config);
    },
    status: async () => {
      const peers = (inner?.within ?? HERE)(() => readWireguardPeers(name));
      if (peers !== undefined)
        return new Map(peers.map((peer) => [peer.publicKey, { ...peer, ...handshakeOf(peer.handshakeAtS) }]));
      // The kernel has refused. `wg` gives the reason.
      try {
        return new Map((await readDevice()).peers.map((peer) => [peer.publicKey, peer]));
      } catch (error) {
        if ((await findOwner()) === "arctic") throw error;
        return new Map();
      }
    },
    down: async () => {
      planned = undefined;
      settled = undefined;
      if ((await findOwner()) === "arctic") await runOrThrow(runner, ["ip", "link", "delete", "dev", name]);
    },
  };
}

/**
 * The arguments after `wg set NAME`. The private key goes through standard input: it must stay out of the process list, and
 * Ubuntu's AppArmor profile lets wg read no file outside /etc/wireguard.
 */
export function wgSetArguments({ privateKey, listenPort, removed, peers }: WireguardChanges): string[] {
  return [
    ...(privateKey === undefined ? [] : ["private-key", "/dev/stdin"]),
    ...(listenPort === undefined ? [] : ["listen-port", String(listenPort)]),
    ...removed.flatMap((publicKey) => ["peer", base64FromKey(publicKey), "remove"]),
    ...peers.flatMap(({ publicKey, endpoint, keepaliveS, allowedIps }) => [
      "peer",
      base64FromKey(publicKey),
      ...(endpoint === undefined ? [] : ["endpoint", endpoint]),
      ...(keepaliveS === undefined ? [] : ["persistent-keepalive", String(keepaliveS)]),
      ...(allowedIps === undefined ? [] : ["allowed-ips", allowedIps.join(",")]),
    ]),
  ];
}

/** The input of `wg addconf`, because `wg set` needs a file for each preshared key. It clears these peers' allowed IPs. */
function presharedKeysText({ peers }: WireguardChanges): string {
  const sections = peers.map(({ publicKey, presharedKey }) =>
    presharedKey
      ? `[Peer]\nPublicKey = ${base64FromKey(publicKey)}\nPresharedKey = ${base64FromKey(presharedKey)}\n`
      : "",
  );
  return sections.join("");
}

const NONE = "(none)";

/** Parses `wg show NAME dump`: a line for the interface, then one for each peer. Tabs separate the fields. */
export function deviceFromDump(text: string): WireguardDevice {
  const [first = "", ...lines] = text.trim().split("\n");
  const [privateKey = NONE, , listenPort] = first.split("\t");
  return {
    listenPort: Number(listenPort),
    privateKey: privateKey === NONE ? "" : Buffer.from(privateKey, "base64").toString("hex"),
    peers: lines.map(peerFromDump),
  };
}

function peerFromDump(line: string): DevicePeer {
  const [
    publicKey = "",
    presharedKey = NONE,
    endpoint,
    allowedIps = NONE,
    handshakeAtS,
    bytesIn,
    bytesOut,
    keepaliveS,
  ] = line.split("\t");
  return {
    publicKey: Buffer.from(publicKey, "base64").toString("base64url"),
    presharedKey: presharedKey === NONE ? undefined : Buffer.from(presharedKey, "base64").toString("base64url"),
    endpoint: endpoint === NONE ? undefined : endpoint,
    allowedIps: allowedIps === NONE ? [] : allowedIps.split(","),
    ...handshakeOf(Number(handshakeAtS)),
    bytesIn: Number(bytesIn),
    bytesOut: Number(bytesOut),
    keepaliveS: keepaliveS === "off" ? 0 : Number(keepaliveS),
  };
}

const handshakeOf = (seconds: number) => ({
  handshakeAt: seconds === 0 ? undefined : seconds * 1000,
  precisionMs: 1000,
});

const base64FromKey = (key: string): string => Buffer.from(key, "base64url").toString("base64");
