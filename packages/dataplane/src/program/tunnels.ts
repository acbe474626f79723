import { fault, faultText } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import { HERE } from "../base/linux/namespace.ts";
import type { HostAccess } from "../kernel/reconcile/reconciler.ts";
import { DEVICE_LINK } from "../plan/desired/names.ts";
import { DeviceTunnel } from "../tempest/device-tunnel.ts";
import { type FoundWireguard, openWireguard } from "../tempest/find-wireguard.ts";
import { KeyRotation } from "../tempest/key-rotation.ts";
import { TunnelController, type TunnelControllerOptions } from "../tempest/tunnel-controller.ts";
import type { RunSettings } from "./config.ts";

export interface TunnelEvents extends Required<Pick<TunnelControllerOptions, "activity" | "onAsked" | "onMoved">> {
  /** An interface needs to be set up again. */
  onChange(): void;
  /** Polls Tempest's peers. The next poll is scheduled when this poll has finished. */
  onPollDue(): Promise<void>;
}

/** The host's two WireGuard interfaces: one for Tempest, whose key rotates, and one for devices. */
export class Tunnels {
  readonly tempest: TunnelController;
  readonly devices: DeviceTunnel;
  /** {@link start} sets it. */
  rotation!: KeyRotation;
  readonly #options: HostAccess & RunSettings;
  readonly #found: FoundWireguard;
  readonly #events: TunnelEvents;
  #pollTimer: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(options: HostAccess & RunSettings, found: FoundWireguard, events: TunnelEvents) {
    this.#options = options;
    this.#found = found;
    this.#events = events;
    const { runner, inner, state, host, log } = options;
    const onLost = (reason: string): void => {
      log.error({ reason }, "tunnel_process_lost");
      events.onChange();
    };
    this.tempest = new TunnelController({
      wireguard: openWireguard(found, { name: host.tunnelInterface, runner, inner, onLost }),
      state,
      within: inner?.within ?? HERE,
      tunnelKey: () => this.rotation.current,
      activity: events.activity,
      onAsked: events.onAsked,
      onMoved: events.onMoved,
      onOffered: () => this.schedulePoll(),
    });
    const cause = inner === undefined ? "no_namespace" : found.missing;
    const missing = cause && fault("devices_failed", { cause });
    const place = { name: DEVICE_LINK, runner, inner: undefined, onLost };
    const wireguard = missing === undefined ? openWireguard(found, place) : undefined;
    this.devices = new DeviceTunnel({ wireguard, missing, state, port: host.devicePort ?? 0, onDue: events.onChange });
  }

  get backend(): FoundWireguard["backend"] {
    return this.#found.backend;
  }

  async start(): Promise<void> {
    const { state, log, tunnelKeyOverlapMs, tunnelKeyLifetimeMs } = this.#options;
    this.rotation = await KeyRotation.open({
      folder: state.path,
      overlapMs: tunnelKeyOverlapMs,
      lifetimeMs: tunnelKeyLifetimeMs,
      onRotated: () => {
        log.info({ public_key: this.rotation.announced }, "tunnel_key_taken");
        // Install the key with a poll. A full reconciliation would delay the next polls, which must follow the peers'
        // keys.
        if (!this.#isStopped) this.#poll();
      },
      onFailed: (error) => log.error({ reason: messageOf(error) }, "tunnel_key_failed"),
    });
    await this.tempest.recallOffers();
    const cause = this.#found.missing;
    if (cause !== undefined)
      log.error({ reason: faultText(fault("wireguard_failed", { cause })) }, "wireguard_missing");
  }

  schedulePoll(): void {
    clearTimeout(this.#pollTimer);
    const delayMs = this.tempest.pollDelayMs;
    if (this.#isStopped || delayMs === undefined) return;
    this.#pollTimer = setTimeout(() => this.#poll(), delayMs);
  }

  #poll(): void {
    void this.#events.onPollDue().finally(() => this.schedulePoll());
  }

  stopTimers(): void {
    this.#isStopped = true;
    clearTimeout(this.#pollTimer);
    this.rotation.stop();
  }
}
