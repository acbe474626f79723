/** Reads and shows the states that the agent computes for devices and their files. */
import type { Device, DeviceState } from "@arctic/client";
import { agoText } from "@arctic/client/portable";
import { isSuspended } from "@arctic/core/access";
import { useEffect, useState } from "preact/hooks";
import { type RequestError, readPages } from "../api/request.ts";
import { timeText } from "../parts/format.ts";
import { StateBadge } from "../parts/parts.tsx";

/** The states are polled, because no event reports a handshake. */
const ASK_EVERY_MS = 5_000;

interface DeviceStates {
  readonly stateByName: ReadonlyMap<string, DeviceState>;
  readonly refusal?: RequestError;
}

/** Polls the device states while the page is visible, and immediately after a device changes. */
export function useDeviceStates(devices: readonly Device[], everyMs: number = ASK_EVERY_MS): DeviceStates {
  const [states, setStates] = useState<DeviceStates>({ stateByName: new Map() });
  useEffect(() => {
    let isCurrent = true;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const ask = async () => {
      const next = document.hidden || devices.length === 0 ? undefined : await readStates();
      if (!isCurrent) return;
      if (next !== undefined) setStates(next);
      timer = setTimeout(ask, everyMs);
    };
    void ask();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [devices.map(({ etag }) => etag).join()]);
  return states;
}

function readStates(): Promise<DeviceStates> {
  return readPages("/v1/access/device-states?enrolled=true", "states").then(
    (states) => ({ stateByName: new Map(states.map((state) => [state.device, state])) }),
    (refusal: RequestError) => ({ stateByName: new Map(), refusal }),
  );
}

const CONNECTION_WORDS: Readonly<Record<DeviceState["code"], string>> = {
  connected: "connected",
  disconnected: "offline",
  never_connected: "never connected",
  not_seen: "not seen",
  expired: "expired",
  in_conflict: "in conflict",
  unknown: "unknown",
};

export function connectionWord(state: DeviceState | undefined): string {
  if (state === undefined) return "";
  return state.code === "expired" && isSuspended(state.facts) ? "suspended" : CONNECTION_WORDS[state.code];
}

/** Returns `undefined` if the device never expires. */
export function expiryText(device: Device): string | undefined {
  return isSuspended(device) ? "suspended" : device.expires_at && timeText(device.expires_at);
}

export const handshakeOf = (state: DeviceState | undefined): string | undefined =>
  state !== undefined && "handshake_at" in state.facts ? state.facts.handshake_at : undefined;

export function Connection({ state }: { readonly state: DeviceState | undefined }) {
  if (state === undefined) return null;
  const at = handshakeOf(state);
  return (
    <span title={state.text}>
      <StateBadge state={connectionWord(state)} />{" "}
      {at !== undefined && <time dateTime={at}>{agoText(at, Date.now())}</time>}
    </span>
  );
}

export const fileWord = ({ file_status }: Device): string => file_status?.state ?? "";

export function FileBadge({ device }: { readonly device: Device }) {
  return device.file_status === undefined ? null : <StateBadge state={device.file_status.state} />;
}
