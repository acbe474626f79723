import type { PeerId } from "@arctic/core";
import { type Policy, wireguardPublicKey } from "@arctic/core/access";
import type { DataplaneClient } from "@arctic/dataplane";
import type { Clock } from "../../base/host/clock.ts";
import type { GatewayKeyState, KeysToAnnounce } from "./gateway-keys.ts";
import { HeardDevices } from "./heard-devices.ts";

type Link = Pick<DataplaneClient, "devices">;

interface Gateway {
  readonly identity: { readonly peerId: PeerId };
  readonly policy: Pick<Policy, "allDevices" | "sessions">;
}

/** Keeps the data plane's key for devices up to date. Within a failover, it also watches which devices send to this gateway. */
export class DeviceSync {
  /** The public key and the port with which the data plane serves devices. `undefined` if it cannot. */
  service: { readonly public_key: string; readonly port: number } | undefined;
  readonly #gateway: Gateway;
  readonly #keys: () => GatewayKeyState;
  readonly #clock: Pick<Clock, "now">;
  readonly #heard = new HeardDevices();
  /** The keys as of the data plane's last answer. */
  #offered: GatewayKeyState | undefined;
  #hasHadSharedKey = false;

  constructor(gateway: Gateway, keys: () => GatewayKeyState, clock: Pick<Clock, "now">) {
    this.#gateway = gateway;
    this.#keys = keys;
    this.#clock = clock;
  }

  /** Whether the data plane has answered since the agent last connected to it. */
  get hasAnswered(): boolean {
    return this.#offered !== undefined;
  }

  /** Whether the data plane serves devices with the key of a failover. */
  get isShared(): boolean {
    return this.#offered?.isShared === true && this.service !== undefined;
  }

  /** The field `device_keys` of this peer's record. `undefined` until the data plane has answered. */
  get announced(): KeysToAnnounce | undefined {
    if (this.#offered === undefined) return undefined;
    // After a restore, the peer's own record may arrive before the failover does, and may hold the key's last copy.
    const { sealed: _, ...publicKeys } = this.#offered.announced;
    return this.#hasHadSharedKey ? this.#offered.announced : publicKeys;
  }

  /** The port of the imported server whose keys the data plane has. */
  get importedPort(): number | undefined {
    return this.#offered?.imported?.port;
  }

  isHeard(publicKey: string): boolean {
    return this.isShared && this.#heard.has(publicKey, this.#clock.now());
  }

  /** Call this after each connect, because the data plane may have been replaced. */
  reset(): void {
    this.#offered = undefined;
    this.service = undefined;
  }

  /**
   * Sends the key if the keys have changed, and returns true if it was sent. After a failure, the next call tries
   * again.
   */
  async offerKey(link: Link): Promise<boolean> {
    const keys = this.#keys();
    if (keys === this.#offered) return false;
    const request = {
      private_key: keys.privateKey.toString("base64url"),
      preshared_keys: keys.imported?.preshared_keys,
    };
    const report = await link.devices(request).catch(() => undefined);
    if (report === undefined) return false;
    this.#offered = keys;
    this.#hasHadSharedKey ||= keys.isShared;
    this.service =
      report.missing === undefined
        ? { public_key: wireguardPublicKey(keys.privateKey), port: keys.imported?.port ?? report.port }
        : undefined;
    return true;
  }

  async watch(link: Link): Promise<void> {
    const report = this.isShared ? await link.devices({}).catch(() => undefined) : undefined;
    if (report !== undefined) this.#heard.note(report, this.#ownSessions(), this.#clock.now());
  }

  /** Returns the public keys of the devices whose session this gateway has. */
  #ownSessions(): Set<string> {
    const { identity, policy } = this.#gateway;
    const own = policy.allDevices.filter((device) => policy.sessions.gatewayOf(device) === identity.peerId);
    return new Set(own.map(({ public_key }) => public_key));
  }
}
