import type { RunSettings } from "./config.ts";
import { messageOf } from "./linux/log.ts";
import { DEVICE_LINK } from "./planning/names.ts";
import type { HostAccess } from "./reconcile/reconciler.ts";
import { DeviceTunnel } from "./tempest/device-tunnel.ts";
import { type FoundWireguard, openWireguard } from "./tempest/find-wireguard.ts";
import { KeyRotation } from "./tempest/key-rotation.ts";
import type { Wireguard } from "./tempest/wireguard.ts";

/** Opens the host's two WireGuard interfaces: Tempest's, whose key changes, and that of devices. */

type Options = HostAccess & RunSettings;

/** @param onChange is called when the interface needs to be set up again */
export function openTempest(options: Options, found: FoundWireguard, onChange: () => void): Wireguard | undefined {
  const { runner, inner, host } = options;
  return openWireguard(found, { name: host.tunnelInterface, runner, inner, onLost: logLoss(options, onChange) });
}

export function openDeviceTunnel(options: Options, found: FoundWireguard, onChange: () => void): DeviceTunnel {
  const { runner, inner, state, host } = options;
  const missing = inner === undefined ? NO_NAMESPACE : found.missing;
  const place = { name: DEVICE_LINK, runner, inner: undefined, onLost: logLoss(options, onChange) };
  const wireguard = missing === undefined ? openWireguard(found, place) : undefined;
  return new DeviceTunnel({ wireguard, missing, state, port: host.devicePort ?? 0, onDue: onChange });
}

const NO_NAMESPACE =
  "the data plane has no network namespace of its own, so it serves no devices: give it CAP_SYS_ADMIN";

export function openKeyRotation(options: Options, onRotated: () => void): Promise<KeyRotation> {
  const { state, log, tunnelKeyOverlapMs, tunnelKeyLifetimeMs } = options;
  return KeyRotation.open({
    ...{ folder: state.path, overlapMs: tunnelKeyOverlapMs, lifetimeMs: tunnelKeyLifetimeMs, onRotated },
    onFailed: (error) => log.error({ reason: messageOf(error) }, "tunnel_key_failed"),
  });
}

function logLoss({ log }: Options, then: () => void): (reason: string) => void {
  return (reason) => {
    log.error({ reason }, "tunnel_process_lost");
    then();
  };
}
