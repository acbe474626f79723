/** Lists a person's devices, and adds and deletes them. */
import type { PageDevice, PageSession } from "@arctic/client/internal";
import { countText } from "@arctic/client/portable";
import { useRef, useState } from "preact/hooks";
import { change } from "../api/readings.ts";
import { useAction } from "../api/use-action.ts";
import { timeText } from "../parts/format.ts";
import { deleteDevice, enrol, type NewFile, replaceFile } from "./api.ts";
import { labelFrom } from "./label.ts";
import { Confirm, RefusalText } from "./parts.tsx";

interface Props {
  readonly session: PageSession;
  onFile(file: NewFile): void;
}

export function Devices(props: Props) {
  const { devices, devices_elsewhere, devices_per_person, lease } = props.session;
  const count = devices.length + devices_elsewhere.length;
  return (
    <>
      {count > 0 && (
        <section class="card">
          <h2>
            {count} of {countText(devices_per_person, "device")}
          </h2>
          <ul class="devices">
            {devices.map((device) => (
              <Device key={device.label} device={device} {...props} />
            ))}
            {devices_elsewhere.map(({ label, url }) => (
              <li key={`${url} ${label}`}>
                <div class="about">
                  <h3>{label}</h3>
                  <p class="hint">
                    Connects to another gateway. Manage it at <a href={`${url}/`}>{url}</a>.
                  </p>
                </div>
              </li>
            ))}
          </ul>
        </section>
      )}
      {lease.is_active && (
        <section class="card">
          <h2>{count === 0 ? "Add your first device" : "Add a device"}</h2>
          {count < devices_per_person ? (
            <AddDevice {...props} />
          ) : (
            <p>
              You have reached your limit of {countText(devices_per_person, "device")}. To add another, delete a device
              first.
            </p>
          )}
        </section>
      )}
    </>
  );
}

function Device({ device, session, onFile }: Props & { readonly device: PageDevice }) {
  const [question, setQuestion] = useState<"delete" | "replace">();
  const { label, file_state, reasons, is_suspended } = device;
  const close = (): void => setQuestion(undefined);
  const why = reasons.length === 0 ? "" : `: ${reasons.join("; ")}`;
  const addedOn = new Date(device.enrolled_at).toLocaleDateString(undefined, { dateStyle: "medium" });
  return (
    <li>
      <div class="about">
        <h3>{label}</h3>
        <p class="hint">
          Added on {addedOn} · {device.address}
        </p>
        {device.connection && !is_suspended && <p class="hint">{connectionText(device.connection)}</p>}
        {file_state === "current" && <p class="hint">Its file is up to date.</p>}
        {file_state === "outdated" && (
          <p class="warn">
            <strong class="state">Its file is outdated</strong>
            {why}. Get a new file.
          </p>
        )}
        {is_suspended && (
          <p class="bad">
            <strong class="state">An administrator has suspended it.</strong> Its file works again when they resume it.
          </p>
        )}
        {file_state === "unusable" && !is_suspended && (
          <p class="bad">
            <strong class="state">It cannot connect</strong>
            {why}. If a new file does not help, tell your administrator.
          </p>
        )}
      </div>
      <div class="actions">
        {session.lease.is_active && !is_suspended && (
          <button
            type="button"
            class={file_state === "outdated" ? "primary" : ""}
            aria-label={`New file for ${label}`}
            onClick={() => setQuestion("replace")}
          >
            New file
          </button>
        )}
        <button type="button" class="danger" aria-label={`Delete ${label}`} onClick={() => setQuestion("delete")}>
          Delete
        </button>
      </div>
      {question === "delete" && (
        <Confirm
          title={`Delete ${label}?`}
          verb="Delete"
          act={() => change(() => deleteDevice(session, label))}
          onClose={close}
        >
          The device loses its access at once, and its file stops working.
        </Confirm>
      )}
      {question === "replace" && (
        <Confirm
          title={`Replace the file of ${label}?`}
          verb="Replace the file"
          act={() => change(() => replaceFile(session, label).then(onFile))}
          onClose={close}
        >
          The old file stops working at once. If you are on that device now, turn its tunnel off first.
        </Confirm>
      )}
    </li>
  );
}

function connectionText({ is_connected, handshake_at }: NonNullable<PageDevice["connection"]>): string {
  if (is_connected) return "It is connected.";
  if (handshake_at !== undefined) return `It last connected on ${timeText(handshake_at)}.`;
  return "The gateway has not seen it yet. Turn its tunnel on in the WireGuard app.";
}

function AddDevice({ session, onFile }: Props) {
  const input = useRef<HTMLInputElement>(null);
  const [text, setText] = useState("");
  const [wasSubmitted, setWasSubmitted] = useState(false);
  const { isRunning, refusal, run } = useAction();
  const label = labelFrom(text);
  const isWrong = wasSubmitted && label === undefined;
  const submit = (event: Event): void => {
    event.preventDefault();
    setWasSubmitted(true);
    if (label === undefined) input.current?.focus();
    else run(() => change(() => enrol(session, label).then(onFile)));
  };
  return (
    <form onSubmit={submit}>
      <label for="name">Name of the device</label>
      <input
        ref={input}
        id="name"
        type="text"
        autocomplete="off"
        aria-describedby="name-hint"
        aria-invalid={isWrong}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      <p id="name-hint" class={isWrong ? "hint danger" : "hint"} aria-live="polite">
        {nameHint(text, label, isWrong)}
      </p>
      <div class="actions">
        <button type="submit" class="primary" aria-disabled={isRunning}>
          Add device
        </button>
      </div>
      <RefusalText refusal={refusal} />
    </form>
  );
}

function nameHint(text: string, label: string | undefined, isWrong: boolean): string {
  if (label !== undefined) return `The device will be called ${label}.`;
  return isWrong || text.trim() !== ""
    ? "Type a name with the letters A to Z, such as laptop or phone."
    : "For example: laptop, or phone.";
}
