/** Builds a device's file in the browser. Shows it with its warnings and a QR code, and offers it for download. */
import type { DeviceWithTunnel } from "@arctic/client";
import { createDeviceKeys } from "@arctic/client/internal";
import { issuedFileOf } from "@arctic/client/portable";
import { deviceFile, deviceFileName, reachText } from "@arctic/controlplane";
import { type RequestError, request, unchangedSince } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { download, MAX_QR_BYTES, QrCode } from "../parts/device-file.tsx";
import { Card, Refusal } from "../parts/parts.tsx";

export interface IssuedFile {
  readonly device: DeviceWithTunnel;
  /** Undefined if the device keeps its existing key. */
  readonly privateKey?: string | undefined;
  /** Why the agent has not recorded the file. */
  readonly recordRefusal?: RequestError | undefined;
}

/**
 * Adds or re-keys a device. Unless the device has made its own key, the private key is generated in the browser, so the agent
 * never sees it.
 */
export async function putWithNewKey(
  name: string,
  settings: object,
  etag: string | undefined,
  ownKey = "",
): Promise<IssuedFile> {
  const { privateKey, public_key } = ownKey === "" ? createDeviceKeys() : { privateKey: undefined, public_key: ownKey };
  const device = await request("PUT", `/v1/devices/${name}`, {
    body: { ...settings, public_key },
    headers: unchangedSince(etag),
  });
  // The key exists only here, so a failure to record the file must not hide it.
  const recordRefusal = await record(device).then(
    () => undefined,
    (error: RequestError) => error,
  );
  return { device, privateKey, recordRefusal };
}

async function record(device: DeviceWithTunnel): Promise<void> {
  if (device.tunnel !== undefined)
    await request("PUT", `/v1/devices/${device.name}/file`, { body: issuedFileOf(device) });
}

/** @param recordsDownload whether a download counts as handing the file over */
export function HandOver({
  issued,
  recordsDownload,
}: {
  readonly issued: IssuedFile;
  readonly recordsDownload?: boolean;
}) {
  const { device, privateKey, recordRefusal } = issued;
  const { refusal, run } = useAction<void>();
  const file = deviceFile(device, privateKey);
  const fileName = deviceFileName(device.name);
  const warnings = (device.file_status?.warnings ?? []).map(({ message }) => message);
  const unrecorded = recordRefusal ? [`Arctic cannot tell when this file is outdated: ${recordRefusal.message}`] : [];
  const save = (text: string): void => {
    download(fileName, text);
    if (recordsDownload) run(() => record(device));
  };
  return (
    <Card title={`WireGuard file for ${device.name}`}>
      <Faults lines={[...warnings, ...unrecorded]} />
      <p>{device.problem ?? reachText(device)}</p>
      {file !== undefined && (
        <>
          {privateKey !== undefined && file.length <= MAX_QR_BYTES && <QrCode text={file} />}
          <pre class="ticket">{file}</pre>
          <p class="hint">
            {privateKey === undefined
              ? "Only the device has its private key. Add its PrivateKey line to this file."
              : "Scan or save it now. The private key is stored nowhere else, and is not shown again."}
          </p>
          <div class="actions">
            <button type="button" class="primary" onClick={() => save(file)}>
              Download {fileName}
            </button>
          </div>
          <Refusal error={refusal} />
        </>
      )}
    </Card>
  );
}

export function Faults({ lines }: { readonly lines: readonly string[] }) {
  if (lines.length === 0) return null;
  return (
    <ul class="problems" aria-label="Warnings">
      {lines.map((line) => (
        <li key={line} class="warning">
          Warning: {line}
        </li>
      ))}
    </ul>
  );
}
