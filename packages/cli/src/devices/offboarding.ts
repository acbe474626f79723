/** Handles the devices that are affected when a credential is revoked. */
import type { Client, Device, RevokedKey } from "@arctic/client";
import { wireguardKeyText } from "@arctic/controlplane";
import { messageOf } from "@arctic/core/internal/base";
import { unlessForbidden } from "../access/observe.ts";
import { awaitRemoval } from "../session/write-outcome.ts";
import { gatewayWarnings, ruleWarnings, warn } from "./warnings.ts";

export interface DeviceState {
  readonly devices: readonly Device[];
  readonly revokedKeys: readonly RevokedKey[];
}

/** Returns `undefined` if the caller may not read devices. */
export async function readDeviceState(client: Client): Promise<DeviceState | undefined> {
  const devices = await unlessForbidden(client.allDevices());
  return devices && { devices, revokedKeys: await client.allRevokedKeys() };
}

/** Returns the devices that one of the credentials added, or whose present key one of them has ever set. */
export function devicesOf(clientIds: readonly string[], devices: readonly Device[]): Device[] {
  return devices.filter(({ added_by, key_set_by, key_also_set_by = [] }) =>
    [added_by, key_set_by, ...key_also_set_by].some((id) => id !== undefined && clientIds.includes(id)),
  );
}

/** Whether the device was deleted, so that {@link keepLockedOut} deletes it again if it returns. */
export function isDeletedIn({ devices, revokedKeys }: DeviceState, name: string): boolean {
  return revokedKeys.some(({ device }) => device === name) && !devices.some((device) => device.name === name);
}

/** Deletes the devices, and returns those that it could not delete. One failure does not stop the other deletions. */
export async function deleteDevices(client: Client, devices: readonly Device[]): Promise<Device[]> {
  if (devices.length === 0) return [];
  const rules = await client.allRules().catch(() => []);
  const failed: Device[] = [];
  for (const device of devices) {
    try {
      await awaitRemoval(client.deleteDevice(device.name));
      warn(ruleWarnings(device, rules));
    } catch (error) {
      failed.push(device);
      warn([
        `${device.name} still has access (${messageOf(error)}). To lock it out: arctic devices delete ${device.name}`,
      ]);
    }
  }
  warn(await gatewayWarnings(client, devices));
  return failed;
}

/**
 * Deletes each device that came back with a revoked key, and warns about every other device or key that is no longer
 * locked out. This is needed because undoing a credential's decisions also undoes its deletions and key revocations.
 */
export async function keepLockedOut(
  client: Client,
  before: DeviceState,
  after: DeviceState,
): Promise<{ deleted: Device[]; failed: Device[] }> {
  const workedBefore = keysOf(before.devices.filter(({ is_expired }) => !is_expired));
  const revokedBefore = keysOf(before.revokedKeys);
  const revived = after.devices.filter(({ public_key }) => revokedBefore.has(public_key));
  const failed = await deleteDevices(client, revived);
  const deleted = revived.filter((device) => !failed.includes(device));

  const returned = after.devices.filter(
    (device) => !device.is_expired && !workedBefore.has(device.public_key) && !revived.includes(device),
  );
  const known = keysOf([...after.devices, ...after.revokedKeys]);
  const forgotten = before.revokedKeys.filter(({ public_key }) => !known.has(public_key));
  warn([
    ...deleted.map(
      (device) =>
        `${device.name} came back with a revoked key, and was deleted again. If that key is safe: ${addCommand(device)}`,
    ),
    ...returned.map(
      ({ name }) => `${name} was locked out, and has access again. To lock it out: arctic devices delete ${name}`,
    ),
    ...forgotten.map(
      ({ device, public_key }) =>
        `the former key ${wireguardKeyText(public_key)} of ${device} is not in use, but no longer revoked. Remove it from your compose files.`,
    ),
  ]);
  return { deleted, failed };
}

function keysOf(items: readonly { readonly public_key: string }[]): Set<string> {
  return new Set(items.map(({ public_key }) => public_key));
}

/** Returns the command that adds the device again with the same settings. */
function addCommand(device: Device): string {
  const values = {
    peer: device.peer_id,
    "public-key": wireguardKeyText(device.public_key),
    address: device.address,
    group: device.groups.join(","),
    network: device.network,
    routes: device.routes && (device.routes.join(",") || "auto"),
    dns: device.dns && (device.dns.join(",") || "none"),
    "search-domains": device.search_domains && (device.search_domains.join(",") || "none"),
    endpoint: device.endpoint,
    mtu: device.mtu?.toString(),
    expires: device.expires_at,
  };
  // Omit values that are unsafe in a shell: an attacker may have signed them, and the operator will paste the command.
  const flags = Object.entries(values).filter(([, value = ""]) => /^[\w.,:/+=[\]-]+$/.test(value));
  return ["arctic devices add", device.name, ...flags.map(([flag, value]) => `--${flag} ${value}`)].join(" ");
}
