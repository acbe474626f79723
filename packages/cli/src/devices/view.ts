import { existsSync } from "node:fs";
import type { Client, Device, DeviceWithTunnel, Peer } from "@arctic/agent/client";
import { deviceFile, reachText } from "@arctic/agent/client/portable";
import { renderUnicodeCompact } from "uqr";
import { askMembers } from "../diagnosis/ask-members.ts";
import { usageFailure } from "../host/failure.ts";
import { writeNew } from "../host/files.ts";
import { agoText, bytesText } from "../view/format.ts";
import { say } from "../view/output.ts";
import { oneLine, table } from "../view/table.ts";

/** A camera does not read a larger code from a terminal. */
const MAX_QR_BYTES = 1_200;

/** Throws a failure before a key is made that could not be saved. */
export function requireNewFile(path: string | undefined): void {
  if (path !== undefined && existsSync(path))
    throw usageFailure(`${path} exists already.`, "Name a new file. Nothing was changed.");
}

/** Writes the file to `out`, or else shows its QR code on stderr. Returns what belongs on stdout. */
export function handOver(
  device: DeviceWithTunnel,
  privateKey: string | undefined,
  out: string | undefined,
  isText: boolean,
) {
  const file = deviceFile(device, privateKey);
  if (file !== undefined && out !== undefined) writeNew(out, file, 0o600, "the device's file");
  else if (file !== undefined && privateKey !== undefined && isText)
    say(
      file.length <= MAX_QR_BYTES ? renderUnicodeCompact(file, { border: 2 }) : "The file is too long for a QR code.",
    );
  if (privateKey !== undefined) say("The private key is stored nowhere else, and is not shown again.");
  say(oneLine(device.problem === undefined ? reachText(device) : `Warning: ${device.problem}`));
  const text =
    out === undefined
      ? file?.trimEnd()
      : oneLine(`Wrote ${out}. On the device: wg-quick up ${out.includes("/") ? "" : "./"}${out}`);
  return { value: { ...device, file: out === undefined ? file : undefined }, text: text ?? "" };
}

/** Asks each gateway for the handshakes and the traffic of its devices. Says on stderr which one did not answer. */
export async function withStatus(
  client: Client,
  devices: readonly Device[],
  peers: readonly Peer[],
): Promise<Device[]> {
  const gateways = peers.filter(({ id, is_local }) => !is_local && devices.some(({ peer_id }) => peer_id === id));
  const up = gateways.filter(({ is_down }) => is_down !== true);
  const answers = await askMembers(client, up, (gateway) => gateway.allDevices());
  const seen = answers.flatMap((answer) =>
    answer.type === "answer" ? answer.value.filter(({ status }) => status) : [],
  );
  const all = devices.map((device) => ({
    ...device,
    status: device.status ?? seen.find(({ name }) => name === device.name)?.status,
  }));
  const silent = peers.filter(({ id }) => all.some(({ peer_id, status }) => peer_id === id && status === undefined));
  if (silent.length > 0)
    say(
      oneLine(
        `Handshakes and traffic are missing for ${silent.map(({ name }) => name).join(", ")}, which did not tell them.`,
      ),
    );
  return all;
}

export function devicesTable(devices: readonly Device[], peers: readonly Peer[], now: number): string {
  if (devices.length === 0) return "The cluster has no devices. To add one: arctic devices add NAME --peer GATEWAY";
  const counted =
    (field: "bytes_in" | "bytes_out") =>
    ({ status }: Device) =>
      status ? bytesText(status[field]) : "?";
  return table<Device>(
    [
      { head: "name", cell: ({ name }) => name },
      { head: "address", cell: ({ address }) => address },
      { head: "network", cell: ({ network = "" }) => network },
      { head: "gateway", cell: ({ peer_id }) => peers.find(({ id }) => id === peer_id)?.name || peer_id },
      { head: "groups", cell: ({ groups }) => groups.join(",") },
      {
        head: "handshake",
        cell: ({ status }) => (status ? agoText(status.handshake_at, now).replace("-", "none") : "?"),
      },
      { head: "sent", cell: counted("bytes_in"), align: "right" },
      { head: "received", cell: counted("bytes_out"), align: "right" },
      {
        head: "expires",
        cell: ({ is_expired, expires_at = "" }) => (is_expired ? "expired" : expires_at.replace(/\.\d+Z$/, "Z")),
      },
      { head: "problem", cell: ({ problem = "" }) => problem },
    ],
    devices,
  );
}
