/** Changes a device and delivers its WireGuard file, in an order that does not lose a new private key. */
import { existsSync, rmSync } from "node:fs";
import type { DeviceWithTunnel } from "@arctic/agent/client";
import { deviceFile, reachText } from "@arctic/agent/client/portable";
import { renderUnicodeCompact } from "uqr";
import { EXIT, Failure, messageOf, usageFailure } from "../host/failure.ts";
import { replacePrivate, writeNew } from "../host/files.ts";
import { mayHaveSucceeded, withNextStep } from "../session/write-outcome.ts";
import { say } from "../view/output.ts";
import { printOrRescue, rescueSecret } from "../view/rescue-secret.ts";
import { oneLine } from "../view/table.ts";

/** A camera does not read a larger code from a terminal. */
const MAX_QR_BYTES = 1_200;

export interface Delivery {
  readonly name: string;
  /** Present if this command has generated the device's key. */
  readonly privateKey: string | undefined;
  /** The file to create. Without it, the file goes to stdout. */
  readonly out: string | undefined;
  readonly showsQrCode: boolean;
  print(value: object, text: string): void;
}

/**
 * Sends the request, and delivers the file of the device that it returns. `out` gets the private key before the request is sent,
 * and is removed if the agent refuses. If the outcome is unknown, the Failure says where the key is.
 */
export async function handOver<T extends DeviceWithTunnel>(delivery: Delivery, request: () => Promise<T>): Promise<T> {
  const { name, privateKey, out } = delivery;
  const keyOnly = privateKey === undefined ? "" : `[Interface]\nPrivateKey = ${privateKey}\n`;
  const keepKey = () => (out === undefined ? rescueSecret(keyOnly) : `The private key is saved in ${out}.`);
  const remedy = `For the rest of the file: arctic devices get ${name}`;
  if (out !== undefined) {
    if (existsSync(out)) throw usageFailure(`${out} exists already.`, "Name a new file. Nothing was changed.");
    writeNew(out, keyOnly, 0o600, "the device's file");
  }

  const device = await request().catch((error: unknown) => {
    if (privateKey !== undefined && mayHaveSucceeded(error))
      throw withNextStep(error, `The device may have the new key: see arctic history. ${keepKey()} ${remedy}`);
    if (out !== undefined) rmSync(out, { force: true });
    throw error;
  });

  let file: string | undefined;
  try {
    file = deviceFile(device, privateKey);
    if (file !== undefined && out !== undefined) replacePrivate(out, file, "the device's file");
  } catch (error) {
    throw new Failure(EXIT.partial, "IO", `the device ${name} is saved, but its file is not: ${messageOf(error)}`, {
      next: privateKey === undefined ? remedy : `${keepKey()} ${remedy}`,
    });
  }
  if (file === undefined) say(`Warning: the file is incomplete until the gateway serves devices. ${remedy}`);
  else if (out === undefined && privateKey !== undefined && delivery.showsQrCode) say(qrCodeOf(file));
  show(delivery, device, file ?? keyOnly);
  return device;
}

function qrCodeOf(file: string): string {
  if (file.length > MAX_QR_BYTES) return "The file is too long for a QR code.";
  return renderUnicodeCompact(file, { border: 2 });
}

function show({ privateKey, out, print }: Delivery, device: DeviceWithTunnel, file: string): void {
  if (privateKey !== undefined) say("The private key is stored nowhere else, and is not shown again.");
  say(oneLine(device.problem === undefined ? reachText(device) : `Warning: ${device.problem}`));
  const printFile = () => print({ ...device, file: file || undefined }, file.trimEnd());
  if (out !== undefined)
    print(device, oneLine(`Wrote ${out}. On the device: wg-quick up ${out.includes("/") ? "" : "./"}${out}`));
  else if (privateKey === undefined) printFile();
  else printOrRescue(file, printFile);
}
