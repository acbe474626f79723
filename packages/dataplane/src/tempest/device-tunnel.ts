import { isDeepStrictEqual } from "node:util";
import { type Fault, fault, faultText } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import { deviceIpv6Address } from "@arctic/core/match";
import * as z from "zod";
import type { StateDir } from "../base/linux/state-dir.ts";
import { readUdpListeners } from "../base/linux/udp-listeners.ts";
import { DEVICE_TUNNEL_TIMING } from "../base/timing/tempest.ts";
import type { DeviceReport, PlanDevices } from "../plan/contract/plan.ts";
import { HandshakeLog } from "./handshake-log.ts";
import type { Wireguard, WireguardPeerStatus } from "./wireguard.ts";

export const DEVICE_KEY_FILE = "device-key.json";
export const PRESHARED_KEYS_FILE = "device-preshared-keys.json";
export const DEVICE_ENDPOINTS_FILE = "device-endpoints.json";

/** The longest delay that a timer accepts. */
const MAX_DELAY_MS = 2 ** 31 - 1;

const endpointSchema = z.string().regex(/^[\w.:%[\]-]+$/);

export interface DeviceTunnelOptions {
  /** Undefined if this host cannot serve devices. */
  readonly wireguard: Wireguard | undefined;
  /** The reason why this host cannot serve devices. */
  readonly missing: Fault<"devices_failed"> | undefined;
  readonly state: StateDir;
  readonly port: number;
  /** Called when a device has expired. */
  readonly onDue: () => void;
}

/**
 * The WireGuard interface that devices join. It exists only while the plan has devices. Its key comes from the agent
 * and does not rotate, because every device's configuration file contains the public key. Call one method at a time.
 */
export class DeviceTunnel {
  readonly #options: DeviceTunnelOptions;
  readonly #handshakes: HandshakeLog;
  #key: string | undefined;
  #presharedKeys: Readonly<Record<string, string>> | undefined;
  #listenPort: number | undefined;
  /** Undefined at startup, when a previous data plane may have left an interface. */
  #state: "up" | "down" | undefined;
  #hasPeers = false;
  #timer: NodeJS.Timeout | undefined;
  #saver: NodeJS.Timeout | undefined;
  #saving: Promise<void> = Promise.resolve();
  /** Why the devices of the plan cannot connect. */
  fault: Fault<"devices_failed"> | undefined;

  constructor(options: DeviceTunnelOptions) {
    this.#options = options;
    this.#handshakes = new HandshakeLog(options.state);
  }

  /** Stores the private key and the devices' preshared keys, base64url. Returns true if a key has changed. */
  async setKey(key: string, presharedKeys: Readonly<Record<string, string>> = {}): Promise<boolean> {
    const haveChanged = !isDeepStrictEqual(presharedKeys, await this.#storedPresharedKeys());
    if (haveChanged) await this.#options.state.save(PRESHARED_KEYS_FILE, JSON.stringify(presharedKeys));
    this.#presharedKeys = presharedKeys;
    await this.#options.state.save(DEVICE_KEY_FILE, JSON.stringify(key));
    const isNew = key !== this.#key;
    this.#key = key;
    return isNew || haveChanged;
  }

  async #storedPresharedKeys(): Promise<Readonly<Record<string, string>>> {
    if (this.#presharedKeys !== undefined) return this.#presharedKeys;
    return (await this.#options.state.recall(PRESHARED_KEYS_FILE, z.record(z.string(), z.string()))) ?? {};
  }

  /**
   * Makes the interface serve these devices, except those that have expired. Failures are in `fault`.
   * @param haveUplinksChanged whether to contact the devices, so that they roam to the host's current address.
   */
  async follow(devices: PlanDevices | undefined, haveUplinksChanged = false): Promise<void> {
    const { wireguard, missing, state, onDue } = this.#options;
    const port = devices?.port ?? this.#options.port;
    const ends = ({ expires_at }: PlanDevices["peers"][number]) => (expires_at ? Date.parse(expires_at) : Infinity);
    const now = Date.now();
    const live = devices?.peers.filter((peer) => ends(peer) > now) ?? [];
    clearTimeout(this.#timer);
    if (live.length > 0)
      this.#timer = setTimeout(onDue, Math.min(MAX_DELAY_MS, ...live.map((one) => ends(one) - now))).unref();
    this.fault = devices && missing;
    if (wireguard === undefined) return;
    try {
      if (devices === undefined) return await this.#remove();
      this.#key ??= await state.recall(DEVICE_KEY_FILE, z.string());
      if (this.#key === undefined) {
        this.#state = undefined;
        this.fault = fault("devices_failed", { cause: "no_key", port: String(port) });
        return;
      }
      await wireguard.up();
      // Start a handshake with each device if the interface is new. A device does not notice that its session is lost,
      // and would keep using the session for 15 seconds before its next handshake.
      const status = await wireguard.status();
      const isNew = status.size === 0;
      this.#handshakes.record(status);
      if (isNew && this.#hasPeers) this.#handshakes.markGap();
      // Do not initiate with a shared key: a device contacted from this host's own address would stop dialling the
      // address that the gateways share.
      const mayCall = (isNew || haveUplinksChanged) && devices.is_shared !== true;
      if (mayCall) await wireguard.forgetSources?.();
      const last = mayCall ? await this.#lastEndpoints(status) : undefined;
      const presharedKeys = await this.#storedPresharedKeys();
      const peers = live.map(
        ({ public_key: publicKey, cidrs, refused_ipv6 = [], keepalive_s }) =>
          ({
            type: "roaming",
            publicKey,
            presharedKey: presharedKeys[publicKey],
            allowedIps: [...withIpv6(cidrs), ...refused_ipv6],
            keepaliveS: keepalive_s,
            lastEndpoint: last?.[publicKey],
          }) as const,
      );
      await wireguard.configure({ privateKey: Buffer.from(this.#key, "base64url"), listenPort: port, peers });
      this.#listenPort = port;
      this.#state = "up";
      this.#hasPeers = peers.length > 0;
      this.#saver ??= setInterval(() => this.#save(), DEVICE_TUNNEL_TIMING.saveEveryMs).unref();
    } catch (error) {
      this.#state = undefined;
      const cause = devices?.port === undefined ? "setup_failed" : "import_failed";
      this.fault = fault("devices_failed", { cause, error: messageOf(error), port: String(port) });
    }
  }

  async report(checkedPort?: number): Promise<DeviceReport> {
    const { wireguard, missing, port } = this.#options;
    const status = this.#state === "up" ? await wireguard?.status() : undefined;
    if (status !== undefined) this.#handshakes.record(status);
    const peers = [...(status ?? [])].map(([public_key, { handshakeAt, endpoint, bytesIn, bytesOut }]) => ({
      public_key,
      endpoint,
      bytes_in: bytesIn,
      bytes_out: bytesOut,
      handshake_at: handshakeAt === undefined ? undefined : new Date(handshakeAt).toISOString(),
    }));
    return {
      port,
      missing: missing && faultText(missing),
      ...(checkedPort && { is_port_taken: this.#isTaken(checkedPort) }),
      peers,
      history: await this.#handshakes.history(),
    };
  }

  #isTaken(port: number): boolean {
    return !(this.#state === "up" && port === this.#listenPort) && readUdpListeners(port).length > 0;
  }

  /** Removes the interface, because only a running data plane can lock a device out. */
  async leave(): Promise<void> {
    clearTimeout(this.#timer);
    await this.#remove();
  }

  /** The devices' endpoints by public key: from the interface or, if it is new, from the previous process. */
  async #lastEndpoints(
    status: ReadonlyMap<string, WireguardPeerStatus>,
  ): Promise<Record<string, string | undefined> | undefined> {
    if (status.size > 0) return Object.fromEntries([...status].map(([key, { endpoint }]) => [key, endpoint]));
    return this.#options.state.recall(DEVICE_ENDPOINTS_FILE, z.record(z.string(), endpointSchema));
  }

  #save(): Promise<void> {
    const save = async () => {
      const { peers } = await this.report();
      const endpoints = Object.fromEntries(peers.map(({ public_key, endpoint }) => [public_key, endpoint]));
      if (peers.length > 0) await this.#options.state.save(DEVICE_ENDPOINTS_FILE, JSON.stringify(endpoints));
      await this.#handshakes.save();
    };
    this.#saving = this.#saving.then(save).catch(() => {});
    return this.#saving;
  }

  async #remove(): Promise<void> {
    clearInterval(this.#saver);
    this.#saver = undefined;
    if (this.#state === "up") await this.#save();
    this.#hasPeers = false;
    if (this.#state !== "down") await this.#options.wireguard?.down();
    this.#state = "down";
  }
}

/** Adds the device's IPv6 addresses. WireGuard must admit a device's IPv6 packets, so that the host can refuse them. */
function withIpv6(cidrs: readonly string[]): string[] {
  const addresses = cidrs.flatMap((cidr) => (cidr.endsWith("/32") ? cidr.slice(0, -"/32".length) : []));
  return [...cidrs, ...addresses.map((address) => `${deviceIpv6Address(address)}/128`)];
}
