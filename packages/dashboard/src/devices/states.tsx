/** Reads and shows the states that the agent computes for devices and their files. */
import type { Device, DeviceState } from "@arctic/client";
import { agoText } from "@arctic/client/portable";
import { isSuspended } from "@arctic/core/access";
import { useReading } from "../api/readings.ts";
import { readPages } from "../api/request.ts";
import { timeText } from "../parts/format.ts";
import { StateBadge } from "../parts/parts.tsx";

const ASK_EVERY_MS = 5_000;

interface DeviceStates {
  readonly stateByName: ReadonlyMap<string, DeviceState>;
  readonly refusal: Error | undefined;
}

/** The agent asks every gateway that has devices. */
export function useDeviceStates(): DeviceStates {
  const read = () => readPages("/v1/access/device-states?enrolled=true", "states");
  const { value = [], refusal } = useReading(["device-states"], read, { source: "remote", everyMs: ASK_EVERY_MS });
  return { stateByName: new Map(value.map((state) => [state.device, state])), refusal };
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

/** A suspension keeps the device's own expiry. */
export const expiryOf = (device: Device): string | undefined => (device.suspension ?? device).expires_at;

/** Returns `undefined` if the device never expires. */
export function expiryText(device: Device): string | undefined {
  const expires_at = expiryOf(device);
  return isSuspended({ expires_at }) ? "suspended" : expires_at && timeText(expires_at);
}

export const handshakeOf = (state: DeviceState | undefined): string | undefined =>
  state !== undefined && "handshake_at" in state.facts ? state.facts.handshake_at : undefined;

export function Connection({ device, state }: { readonly device: Device; readonly state: DeviceState | undefined }) {
  if (state === undefined) return null;
  // The time belongs to the word before it.
  const at =
    state.code === "expired"
      ? (device.suspension?.changed_at ?? (isSuspended(device) ? undefined : device.expires_at))
      : handshakeOf(state);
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
