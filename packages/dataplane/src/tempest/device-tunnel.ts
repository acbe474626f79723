import * as z from "zod";
import type { DeviceReport, PlanDevices } from "../contract/plan.ts";
import { messageOf } from "../linux/log.ts";
import type { StateDir } from "../linux/state-dir.ts";
import type { Wireguard } from "./wireguard.ts";

export const DEVICE_KEY_FILE = "device-key.json";

/** The longest delay that a timer takes. */
const MAX_DELAY_MS = 2 ** 31 - 1;

export interface DeviceTunnelOptions {
  /** Undefined if this host cannot serve devices. */
  readonly wireguard: Wireguard | undefined;
  /** The reason why this host cannot serve devices. */
  readonly missing: string | undefined;
  readonly state: StateDir;
  readonly port: number;
  /** Called when a device has expired. */
  readonly onDue: () => void;
}

/**
 * The WireGuard interface that devices join. It exists only while the plan has devices. Its key comes from the agent and never
 * changes, because it stands in every device's file. Call one method at a time.
 */
export class DeviceTunnel {
  readonly #options: DeviceTunnelOptions;
  #key: string | undefined;
  /** Undefined at the start, when a former data plane may have left an interface. */
  #state: "up" | "down" | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** Why the devices of the plan cannot connect. */
  error: string | undefined;

  constructor(options: DeviceTunnelOptions) {
    this.#options = options;
  }

  /** Stores the private key, base64url. Returns true if the key has changed. */
  async setKey(key: string): Promise<boolean> {
    await this.#options.state.save(DEVICE_KEY_FILE, JSON.stringify(key));
    const isNew = key !== this.#key;
    this.#key = key;
    return isNew;
  }

  /** Makes the interface serve these devices, except those that have expired. Failures are in `error`. */
  async follow(devices: PlanDevices | undefined): Promise<void> {
    const { wireguard, missing, state, port, onDue } = this.#options;
    const ends = ({ expires_at }: PlanDevices["peers"][number]) => (expires_at ? Date.parse(expires_at) : Infinity);
    const live = devices?.peers.filter((peer) => ends(peer) > Date.now()) ?? [];
    clearTimeout(this.#timer);
    if (live.length > 0)
      this.#timer = setTimeout(onDue, Math.min(MAX_DELAY_MS, ...live.map((one) => ends(one) - Date.now()))).unref();
    this.error = devices && missing;
    if (wireguard === undefined) return;
    try {
      if (devices === undefined) return await this.#remove();
      this.#key ??= await state.recall(DEVICE_KEY_FILE, z.string());
      if (this.#key === undefined) throw new Error("the agent has not sent the key for devices: upgrade arctic-agent");
      await wireguard.up();
      const peers = live.map(
        ({ public_key, cidrs }) => ({ type: "roaming", publicKey: public_key, allowedIps: cidrs }) as const,
      );
      await wireguard.configure({ privateKey: Buffer.from(this.#key, "base64url"), listenPort: port, peers });
      this.#state = "up";
    } catch (error) {
      this.#state = undefined;
      this.error = `devices cannot connect: ${messageOf(error)}. If another program has UDP port ${port}, set ARCTIC_DEVICE_PORT`;
    }
  }

  async report(): Promise<DeviceReport> {
    const { wireguard, missing, port } = this.#options;
    const status = this.#state === "up" ? await wireguard?.status() : undefined;
    const peers = [...(status ?? [])].map(([public_key, { handshakeAt, endpoint, bytesIn, bytesOut }]) => ({
      ...{ public_key, endpoint, bytes_in: bytesIn, bytes_out: bytesOut },
      handshake_at: handshakeAt === undefined ? undefined : new Date(handshakeAt).toISOString(),
    }));
    return { port, missing, peers };
  }

  /** Removes the interface, because only a running data plane can lock a device out. */
  leave(): Promise<void> {
    clearTimeout(this.#timer);
    return this.#remove().catch(() => {});
  }

  async #remove(): Promise<void> {
    if (this.#state !== "down") await this.#options.wireguard?.down();
    this.#state = "down";
  }
}
