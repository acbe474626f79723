/** Changes a device and delivers its WireGuard file, in an order that does not lose a new private key. */
import { existsSync, rmSync } from "node:fs";
import { basename } from "node:path";
import type { DeviceWithTunnel } from "@arctic/client";
import { deviceFile, deviceFileName, isUsableFileName, reachText } from "@arctic/controlplane";
import { wireguardPublicKey } from "@arctic/core/access";
import { commandText } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import { environmentOf } from "../host/environment.ts";
import { EXIT, Failure, usageFailure } from "../host/failure.ts";
import { readText, replacePrivate, writeNew } from "../host/files.ts";
import { mayHaveSucceeded, withNextStep } from "../session/write-outcome.ts";
import { say } from "../view/output.ts";
import { printOrRescue, rescueSecret } from "../view/rescue-secret.ts";
import { oneLine } from "../view/table.ts";
import { qrCodeOf } from "./qr-code.ts";
import { warn } from "./warnings.ts";

export interface Delivery {
  readonly name: string;
  /** Present if this command has generated the device's key. */
  readonly privateKey: string | undefined;
  /** The key of a device that has a file already, and keeps that key. */
  readonly keptKey?: string | undefined;
  /** The file to create, or the device's present file. Without it, the file goes to stdout. */
  readonly out: string | undefined;
  /**
   * Records the file as handed over. Absent if the command only shows the file and the device keeps its existing file.
   */
  readonly record: ((device: DeviceWithTunnel) => Promise<unknown>) | undefined;
  readonly showsQrCode: boolean;
  print(value: object, text: string): void;
}

/**
 * Sends the request, and delivers the file of the returned device. The private key is written to `out` before the
 * request is sent, and `out` is removed if the agent refuses. If the outcome is unknown, the Failure says where the key
 * is.
 */
export async function handOver<T extends DeviceWithTunnel>(delivery: Delivery, request: () => Promise<T>): Promise<T> {
  const { name, privateKey, out } = delivery;
  const keyInPlace = out === undefined ? undefined : privateKeyIn(out, delivery.keptKey);
  const keyOnly = privateKey === undefined ? "" : `[Interface]\nPrivateKey = ${privateKey}\n`;
  const keepKey = () => (out === undefined ? rescueSecret(keyOnly) : `The private key is saved in ${out}.`);
  const remedy = `For the rest of the file: arctic devices get ${name}`;
  if (out !== undefined && keyInPlace === undefined) {
    if (existsSync(out)) throw usageFailure(`${out} exists already.`, "Specify a new file. Nothing was changed.");
    writeNew(out, keyOnly, 0o600, "the device's file");
  }

  const device = await request().catch((error: unknown) => {
    if (privateKey !== undefined && mayHaveSucceeded(error))
      throw withNextStep(error, `The device may have the new key: see arctic history. ${keepKey()} ${remedy}`);
    if (out !== undefined && keyInPlace === undefined) rmSync(out, { force: true });
    throw error;
  });

  let file: string | undefined;
  try {
    file = deviceFile(device, privateKey ?? keyInPlace);
    if (file !== undefined && out !== undefined) replacePrivate(out, file, "the device's file");
  } catch (error) {
    throw new Failure(EXIT.partial, "IO", `the device ${name} is saved, but its file is not: ${messageOf(error)}`, {
      next: privateKey === undefined ? remedy : `${keepKey()} ${remedy}`,
    });
  }
  if (file === undefined) say(`Warning: the file is incomplete until the gateway serves devices. ${remedy}`);
  show(delivery, device, file ?? keyOnly, keyInPlace !== undefined);
  if (file !== undefined) await recordAndCheck(delivery, device);
  return device;
}

/** Returns the private key in a file, if it belongs to this public key. */
function privateKeyIn(path: string, publicKey: string | undefined): string | undefined {
  if (publicKey === undefined || !existsSync(path)) return undefined;
  const key = /^\s*PrivateKey\s*=\s*([\w+/]{43}=)/im.exec(readText(path, "the device's file"))?.[1];
  return key && wireguardPublicKey(Buffer.from(key, "base64")) === publicKey ? key : undefined;
}

function show(delivery: Delivery, device: DeviceWithTunnel, file: string, isRenewed: boolean): void {
  const { name, privateKey, out, print, showsQrCode, keptKey, record } = delivery;
  const printFile = () => print({ ...device, file: file || undefined }, file.trimEnd());
  if (out === undefined && privateKey === undefined) printFile();
  else if (out === undefined) {
    printOrRescue(file, printFile);
    // Print the QR code after the file, which would otherwise push it off the screen.
    const { columns, rows, isTTY } = process.stderr;
    const hasColor = isTTY && environmentOf().isColorWanted;
    if (showsQrCode && device.tunnel !== undefined) say(qrCodeOf(file, { columns, rows, hasColor }));
  }
  if (privateKey !== undefined) say("The private key is stored nowhere else, and is not shown again.");
  say(oneLine(device.problem === undefined ? reachText(device) : `Warning: ${device.problem}`));
  if (out === undefined) {
    if (keptKey !== undefined && record !== undefined) say(renewalText(name));
  } else if (privateKey !== undefined || isRenewed) {
    const path = pathOnDevice(name, out);
    const steps = (isRenewed ? ["down", "up"] : ["up"]).map((verb) => ["wg-quick", verb, path]);
    print(device, oneLine(`Wrote ${out}. On the device: ${steps.map(commandText).join("; ")}`));
  } else {
    const next =
      keptKey === undefined
        ? "It lacks the private key: add the device's PrivateKey line before you use it."
        : renewalText(name);
    print(device, `${oneLine(`Wrote ${out}.`)} ${next}`);
  }
}

/** wg-quick accepts a file without a key, and would send all DNS queries into a tunnel that cannot work. */
function renewalText(name: string): string {
  const present = deviceFileName(name);
  const fresh = present.replace(/conf$/, "new");
  return [
    `The file lacks the private key, which stays on the device. With wg-quick, save it beside the present file as ${fresh}. Then run this, with the name of the present file if it is not ${present}:`,
    `    wg-quick down ./${present}`,
    `    grep PrivateKey ${present} | sed -i '/^.Interface/r /dev/stdin' ${fresh} && mv ${fresh} ${present}`,
    `    wg-quick up ./${present}`,
    "In a WireGuard app, edit the tunnel, and replace everything but its private key.",
  ].join("\n");
}

/**
 * Returns the path to suggest for `wg-quick up`. If wg-quick would reject the file name, warns and suggests another
 * name.
 */
function pathOnDevice(name: string, out: string): string {
  if (isUsableFileName(basename(out))) return out.includes("/") ? out : `./${out}`;
  const usable = deviceFileName(name);
  warn([
    `wg-quick and NetworkManager refuse the name ${basename(out)}: it must have at most 15 characters (letters, digits and _=+.-), and then .conf. Rename it to ${usable} on the device.`,
  ]);
  return `./${usable}`;
}

/**
 * Prints the file's warnings and records the file. The file is already delivered, so a failure to record it is only a
 * warning.
 */
async function recordAndCheck({ name, record }: Delivery, device: DeviceWithTunnel): Promise<void> {
  if (record === undefined || device.tunnel === undefined) return;
  warn(device.file_status?.warnings.map(({ message }) => message) ?? []);
  await record(device).catch((error: unknown) =>
    warn([
      `the file works, but is not on record (${messageOf(error)}), so Arctic cannot tell when it is outdated. To record it: arctic devices update ${name} --new-file`,
    ]),
  );
}
