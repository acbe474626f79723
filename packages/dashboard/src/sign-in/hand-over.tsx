/** Shows a new file, with the steps that take it into the WireGuard app. */
import { deviceFileName } from "@arctic/controlplane";
import { useState } from "preact/hooks";
import { download, MAX_QR_BYTES, QrCode, useLeaveQuestion } from "../parts/device-file.tsx";
import type { NewFile } from "./api.ts";
import { Heading, Notice } from "./parts.tsx";

const TARGETS = {
  computer: "A computer",
  "this-phone": "This phone or tablet",
  "other-phone": "Another phone or tablet",
};
type Target = keyof typeof TARGETS;

const APP_URL = "https://www.wireguard.com/install/";

export function HandOver({ file, onDone }: { readonly file: NewFile; onDone(): void }) {
  useLeaveQuestion(true);
  const isOnPhone = matchMedia("(pointer: coarse)").matches;
  const [target, setTarget] = useState<Target>(isOnPhone ? "this-phone" : "computer");
  const targets: Target[] = isOnPhone ? ["this-phone", "other-phone", "computer"] : ["computer", "other-phone"];
  return (
    <section class="card">
      <Heading>Set up {file.label}</Heading>
      <Notice tone="warn" title="Do this now, and do not share the file with anyone.">
        It contains the device's secret key. The key exists only on this page, and is discarded when you leave.
      </Notice>
      <fieldset>
        <legend>What is this device?</legend>
        <div class="actions">
          {targets.map((one) => (
            <label key={one} class="choice">
              <input type="radio" name="target" checked={one === target} onChange={() => setTarget(one)} />
              {one === "other-phone" && !isOnPhone ? "A phone or tablet" : TARGETS[one]}
            </label>
          ))}
        </div>
      </fieldset>
      <Steps file={file} target={target} />
      <div class="actions">
        <button type="button" onClick={onDone}>
          I have set it up
        </button>
      </div>
    </section>
  );
}

function Steps({ file, target }: { readonly file: NewFile; readonly target: Target }) {
  // The file's name becomes the name of an interface. The prefix avoids names that Linux reserves, such as `lo`.
  const fileName = deviceFileName(`vpn-${file.label}`);
  const tunnelName = fileName.replace(/\.conf$/, "");
  const isScanned = target === "other-phone" && file.text.length <= MAX_QR_BYTES;
  return (
    <>
      <ol>
        {file.isReplacement ? (
          <li>Turn the old tunnel off in the WireGuard app, and delete it. It no longer works.</li>
        ) : (
          <li>
            Install the{" "}
            <a href={APP_URL} target="_blank" rel="noreferrer">
              WireGuard app
            </a>{" "}
            on the device.
          </li>
        )}
        {isScanned ? (
          <li>
            In the app, tap + and scan this QR code. Name the tunnel <b>{tunnelName}</b>.
            <QrCode text={file.text} />
          </li>
        ) : (
          <>
            <li>
              {target === "other-phone"
                ? "The file is too long for a QR code. Copy it to the device."
                : "Save the file."}
              <div class="actions">
                <button type="button" class="primary" onClick={() => download(fileName, file.text)}>
                  Download {fileName}
                </button>
              </div>
            </li>
            <li>
              {target === "computer"
                ? "In the app, choose to import a tunnel from a file, and select this file."
                : "In the app, tap +, choose to add a tunnel from a file, and select this file in your downloads."}{" "}
              Then delete the download.
            </li>
          </>
        )}
        <li>Turn the tunnel on.</li>
      </ol>
      {target === "computer" && (
        <div class="hint">
          On Linux, keep the file and run this in its folder instead:
          <pre>sudo wg-quick up ./{fileName}</pre>
        </div>
      )}
    </>
  );
}
