/** Lets this gateway take over the key and the port of an existing WireGuard server, so that its clients keep their files. */

import { isDeepStrictEqual } from "node:util";
import { MAX_IMPORTED } from "@arctic/client/schema";
import { shortNames } from "@arctic/controlplane";
import { type DeviceService, Refusal } from "@arctic/controlplane/agent";
import { failoverOf, wireguardPublicKey } from "@arctic/core/access";
import { commandText } from "@arctic/core/faults";
import { settingsFor } from "../../gateway/failover/gateway-keys.ts";
import { wiredAddresses } from "../../gateway/network/own-addresses.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { LocalMetadata } from "../../storage/store/store.ts";
import type { Call, Handlers } from "../resources/context.ts";
import { reply } from "../resources/context.ts";
import { askDataplane } from "../resources/report.ts";

export const importedServerHandlers: Pick<
  Handlers,
  "checkImportedServer" | "putImportedServer" | "deleteImportedServer"
> = {
  checkImportedServer: async (call) => {
    const is_port_taken = await isPortTaken(call, call.body.port);
    const peer = call.peer();
    checkFilesSurvive(peer, call.body, await connectedKeys(call), new Set(call.body.client_keys));
    return reply({ is_port_taken, addresses: wiredAddresses() });
  },
  putImportedServer: async (call) => {
    const peer = call.peer();
    const { private_key, port } = call.body;
    const public_key = wireguardPublicKey(Buffer.from(private_key, "base64url"));
    if (await isPortTaken(call, port))
      throw new Refusal("CONFLICT", `another program has UDP port ${port}: first stop the old WireGuard interface`);
    checkFilesSurvive(
      peer,
      { public_key, port },
      await connectedKeys(call),
      new Set(Object.keys(call.body.preshared_keys)),
    );
    const before = settingsFor(public_key, peer.metadata);
    const entries = Object.entries({ ...before?.preshared_keys, ...call.body.preshared_keys });
    const preshared_keys = Object.fromEntries(entries.filter((entry): entry is [string, string] => entry[1] !== null));
    if (Object.keys(preshared_keys).length > MAX_IMPORTED)
      throw new Refusal("TOO_LARGE", `a gateway keeps at most ${MAX_IMPORTED} preshared keys`);
    const is_changed = before?.port !== port || !isDeepStrictEqual(before?.preshared_keys, preshared_keys);
    const version = Math.max(Math.floor(call.context.clock.now()), (before?.version ?? 0) + 1);
    if (is_changed) store(peer, { private_key, public_key, port, preshared_keys, version });
    return reply({ is_changed });
  },
  deleteImportedServer: (call) => {
    const peer = call.peer();
    if (peer.metadata.imported_server === undefined)
      throw new Refusal("NOT_FOUND", `${peer.nameOf(peer.identity.peerId)} has imported no WireGuard server`);
    checkFilesSurvive(peer, undefined);
    store(peer, undefined);
    return reply(undefined);
  },
};

function store(peer: LocalPeer, imported_server: LocalMetadata["imported_server"]): void {
  peer.storeMetadata({ ...peer.metadata, imported_server });
  peer.dataplane.changed();
}

const DNS_PORT = 53;

/** Throws Refusal if the data plane cannot serve an imported server's clients. */
async function isPortTaken(call: Pick<Call<"putImportedServer">, "context">, port: number): Promise<boolean> {
  const devices = await askDataplane(call, (dataplane) => dataplane.devices({}));
  if (devices.missing !== undefined) throw new Refusal("CONFLICT", devices.missing);
  if (port === DNS_PORT)
    throw new Refusal(
      "CONFLICT",
      "UDP port 53 is the port of this gateway's DNS resolver: write another ListenPort into the file, and let the host's firewall redirect port 53 of the uplink to it",
    );
  const { tunnel } = await askDataplane(call, (dataplane) => dataplane.identity());
  if (tunnel.port === port)
    throw new Refusal(
      "CONFLICT",
      `UDP port ${port} is also the port of this gateway's tunnel to other sites: set ARCTIC_TUNNEL_PORT to another port, and restart the data plane`,
    );
  return (await askDataplane(call, (dataplane) => dataplane.devices({ check_port: port }))).is_port_taken === true;
}

/** Returns the keys of the devices that have ever had a handshake with this gateway. */
async function connectedKeys(call: Pick<Call<"putImportedServer">, "context">): Promise<ReadonlySet<string>> {
  const { history, peers } = await askDataplane(call, (dataplane) => dataplane.devices({}));
  const present = peers.flatMap(({ public_key, handshake_at }) => (handshake_at === undefined ? [] : public_key));
  return new Set([...Object.keys(history?.handshakes ?? {}), ...present]);
}

/**
 * Throws Refusal if a device or a failover depends on another key or port than the wanted one. A port that no device has
 * used yet may be corrected.
 * @param clients the keys of the wanted server's clients
 */
function checkFilesSurvive(
  peer: LocalPeer,
  wanted: DeviceService | undefined,
  connected: ReadonlySet<string> = new Set(),
  clients: ReadonlySet<string> = new Set(),
): void {
  const self = peer.identity.peerId;
  const gateway = peer.nameOf(self);
  const failover = failoverOf(peer.policy.failovers, self);
  const present = (failover === undefined && peer.metadata.imported_server) || peer.devices.service;
  const hasKey = wanted !== undefined && present?.public_key === wanted.public_key;
  if (hasKey && present.port === wanted.port) return;
  const devices = peer.policy.allDevices.filter(({ peer_id }) => peer_id === self);
  // A device that has moved here from a lost gateway still has a file with that gateway's key.
  const hasPresentKey = (device: (typeof devices)[number]): boolean => {
    const file = wanted && peer.policy.issuedFileOf(device);
    return file === undefined ? !clients.has(device.public_key) : file.gateway_key === present?.public_key;
  };
  const names = devices
    .filter((device) => connected.has(device.public_key) || (!hasKey && hasPresentKey(device)))
    .map(({ name }) => name);
  if (names.length > 0 && hasKey)
    throw new Refusal(
      "CONFLICT",
      `${shortNames(names)} connected to ${gateway} on UDP port ${present.port}, and would be cut off: keep ListenPort = ${present.port}, and let the host's firewall redirect port ${wanted.port} to it`,
    );
  if (names.length > 0) {
    const why = wanted === undefined ? "still has devices" : "already has devices under another key";
    throw new Refusal(
      "CONFLICT",
      `${gateway} ${why}, and their files would stop working: first delete or move ${shortNames(names)}`,
    );
  }
  if (failover !== undefined)
    throw new Refusal(
      "CONFLICT",
      `${gateway} has the key of the failover ${failover.name}: first run ${commandText(["arctic", "devices", "failover", "--remove", gateway])}`,
    );
}
