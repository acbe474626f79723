/** Builds a device's file in the browser. Shows it with its warnings and a QR code, and offers it for download. */
import type { DeviceWithTunnel } from "@arctic/client";
import { createDeviceKeys } from "@arctic/client/internal";
import { issuedFileOf } from "@arctic/client/portable";
import { deviceFile, deviceFileName, reachText } from "@arctic/controlplane";
import { useState } from "preact/hooks";
import { change, useReading } from "../api/readings.ts";
import { type RequestError, request, unchangedSince } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { download, MAX_QR_BYTES, QrCode, useLeaveQuestion } from "../parts/device-file.tsx";
import { Folded } from "../parts/folded.tsx";
import { Card, Refusal } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { hasScope } from "../state/rights.ts";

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

interface HandOverProps {
  readonly state: State;
  readonly issued: IssuedFile;
  onDone(): void;
}

/** The file follows the device with this key, also through a rename. */
export function HandOver({ state, issued, onDone }: HandOverProps) {
  const { privateKey, recordRefusal } = issued;
  const { public_key } = issued.device;
  const name = state.devices.find((one) => one.public_key === public_key)?.name;
  const { last } = useReading(["device", name], () => request("GET", `/v1/devices/${name}`), {
    isEnabled: name !== undefined,
  });
  const device = last?.public_key === public_key ? last : issued.device;
  const [isSaved, setSaved] = useState(false);
  const { refusal, run } = useAction<void>();
  useLeaveQuestion(privateKey !== undefined && name !== undefined && !isSaved);
  const file = deviceFile(device, privateKey);
  const fileName = deviceFileName(device.name);
  const warnings = (device.file_status?.warnings ?? []).map(({ message }) => message);
  const unrecorded = recordRefusal ? [`Arctic cannot tell when this file is outdated: ${recordRefusal.message}`] : [];
  const save = (text: string): void => {
    download(fileName, text);
    setSaved(true);
    if (hasScope(state, "access.write") && device.person === undefined) run(() => change(() => record(device)));
  };
  return (
    <Card title={`WireGuard file for ${device.name}`}>
      {name === undefined && <p class="reason">No device has this file's key now, so the file does not work.</p>}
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
        </>
      )}
      <div class="actions">
        {file !== undefined && (
          <button type="button" class="primary" onClick={() => save(file)}>
            Download {fileName}
          </button>
        )}
        <button type="button" onClick={onDone}>
          Done
        </button>
      </div>
      <Refusal error={refusal} />
    </Card>
  );
}

export function Faults({ lines }: { readonly lines: readonly string[] }) {
  if (lines.length === 0) return null;
  return (
    <Folded items={lines}>
      {(some) => (
        <ul class="problems" aria-label="Warnings">
          {some.map((line) => (
            <li key={line} class="warning">
              Warning: {line}
            </li>
          ))}
        </ul>
      )}
    </Folded>
  );
}
