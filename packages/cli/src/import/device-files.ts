/**
 * Writes the files of a list's devices. Each private key is saved before its device exists, so a repeated import
 * completes an interrupted one.
 */

import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import type { Client, Device } from "@arctic/client";
import { createDeviceKeys } from "@arctic/client/internal";
import { deviceFile, isUsableFileName, shortNames } from "@arctic/controlplane";
import { wireguardPublicKey } from "@arctic/core/access";
import { EXIT, Failure, usageFailure } from "../host/failure.ts";
import { readText, replacePrivate } from "../host/files.ts";

export interface PendingFile {
  readonly name: string;
  readonly path: string;
  readonly privateKey: string;
  readonly public_key: string;
}

const WHAT = "the device's file";

/** Returns the file that a device still needs. Throws a Failure if another file is in the way. */
export function pendingFileOf(
  name: string,
  folder: string,
  existing: Pick<Device, "public_key"> | undefined,
): PendingFile | undefined {
  const path = join(folder, `${name}.conf`);
  if (!existsSync(path)) return existing ? undefined : { name, path, ...createDeviceKeys() };
  const privateKey = /^\[Interface\]\nPrivateKey = (\S{44})\n$/.exec(readText(path, WHAT))?.[1];
  if (privateKey === undefined) {
    if (existing) return undefined;
    throw usageFailure(`${path} exists already.`, "Choose another folder with --out. Nothing was changed.");
  }
  const public_key = wireguardPublicKey(Buffer.from(privateKey, "base64"));
  return existing && existing.public_key !== public_key ? undefined : { name, path, privateKey, public_key };
}

export function saveKeys(files: readonly PendingFile[]): void {
  for (const { path, privateKey } of files) replacePrivate(path, `[Interface]\nPrivateKey = ${privateKey}\n`, WHAT);
}

/** Completes and records the files. Returns their distinct warnings. */
export async function completeFiles(client: Client, files: readonly PendingFile[]): Promise<string[]> {
  const warnings = new Set<string>();
  for (const { name, path, privateKey } of files) {
    const device = await client.getDevice(name);
    const text = deviceFile(device, privateKey);
    if (text === undefined) throw new Failure(EXIT.partial, "CONFLICT", `the gateway of ${name} serves no devices.`);
    await client.recordDeviceFile(device);
    replacePrivate(path, text, WHAT);
    for (const { message } of device.file_status?.warnings ?? []) warnings.add(message);
  }
  const long = files.map(({ path }) => basename(path)).filter((name) => !isUsableFileName(name));
  if (long.length > 0)
    warnings.add(`wg-quick takes at most 15 characters before .conf. On the device, rename ${shortNames(long)}.`);
  return [...warnings];
}
