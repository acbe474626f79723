/** The page for one device: its state, its file, and the actions that a help desk needs. */
import type { Device } from "@arctic/client";
import { bytesText } from "@arctic/client/portable";
import { deviceDeletion, wireguardKeyText } from "@arctic/controlplane";
import { isSuspended, lansBehind } from "@arctic/core/access";
import { fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import { useEffect, useRef, useState } from "preact/hooks";
import { useReading } from "../api/readings.ts";
import { request, unchangedSince } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { effectsOf } from "../edit/effects.ts";
import { Confirm, type Question } from "../parts/confirm.tsx";
import { timeText } from "../parts/format.ts";
import { Card, DescriptionList, Missing, Refusal } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";
import { Faults, HandOver, type IssuedFile, putWithNewKey } from "./hand-over.tsx";
import { renaming } from "./rename.ts";
import { Connection, expiryText, FileBadge, useDeviceStates } from "./states.tsx";
import { resumption, suspension } from "./suspend.ts";

/** Follows a renamed device to its new address, so that a file that is shown stays on the page. */
export function DevicePage({ state, name }: { readonly state: State; readonly name: string }) {
  /** `first` is the name under which the page was opened. */
  const shown = useRef({ first: name, name, key: "" });
  const named = state.devices.find((one) => one.name === name);
  if (name !== shown.current.name && named?.public_key !== shown.current.key)
    shown.current = { first: name, name, key: "" };
  const device = named ?? state.devices.find(({ public_key }) => public_key === shown.current.key);
  shown.current = { ...shown.current, name, key: device?.public_key ?? "" };
  useEffect(() => {
    if (device !== undefined && device.name !== name) location.replace(`#/devices/show/${device.name}`);
  }, [device?.name, name]);
  if (device === undefined) return <Missing subject={`The device ${name}`} />;
  return <DeviceDetails key={shown.current.first} state={state} device={device} />;
}

function DeviceDetails({ state, device }: { readonly state: State; readonly device: Device }) {
  const { name, etag, file_status, person } = device;
  const mayDelete = hasScope(state, "access.write");
  const mayWrite = mayDelete && person === undefined;
  const states = useDeviceStates();
  const connection = states.stateByName.get(name);
  const gateway = device.session_peer_id ?? device.peer_id;
  const isGatewayUp = state.peers.some(({ id, is_down }) => id === gateway && !is_down);
  const readAtGateway = () => request("GET", `/v1/devices/${name}`, { peer: gateway });
  const { status } =
    useReading(["device", name, gateway], readAtGateway, { source: "remote", isEnabled: isGatewayUp }).value ?? {};
  const [issued, setIssued] = useState<IssuedFile>();
  const { isRunning, refusal, run } = useAction<void>();
  const showFile = () => run(async () => setIssued({ device: await request("GET", `/v1/devices/${name}`) }));
  const rekey = (): Question => ({
    title: `Give ${name} a new key?`,
    lines: [
      "Its current file stops working, and its connections end. You get a complete new file.",
      ...delayNotes(state, device),
    ],
    act: async () => setIssued(await putWithNewKey(name, fieldsOf(POLICY_FIELDS.device, device), etag)),
  });
  // Omit the warnings while the file's card is open, because that card shows them.
  const faults = [...(file_status?.reasons ?? []), ...((issued === undefined && file_status?.warnings) || [])];
  return (
    <>
      <div class="page-head">
        <h1>{name}</h1>
      </div>
      <Card title="State">
        <DescriptionList
          rows={[
            ["Connection", connection && <Connection key="connection" device={device} state={connection} />],
            ["Sent", status && bytesText(status.bytes_in)],
            ["Received", status && bytesText(status.bytes_out)],
            ["File", file_status && <FileBadge key="file" device={device} />],
            ["File handed over", file_status?.issued_at && timeText(file_status.issued_at)],
            ["Enrolled by", person?.name],
            ["Description", device.description],
            ["Address", device.address],
            ["Network behind it", lansBehind(device).join(", ") || undefined],
            ["Gateway", nameOf(state.peers, device.peer_id)],
            ["Connected through", gateway !== device.peer_id && nameOf(state.peers, gateway)],
            ["Public key", <code key="key">{wireguardKeyText(device.public_key)}</code>],
            ["Groups", device.groups.join(", ")],
            person
              ? [person.has_lease ? "Lease ends" : "Lease ended", timeText(person.lease_ends_at)]
              : ["Expires", expiryText(device) ?? "never"],
          ]}
        />
        {connection !== undefined && (connection.code !== "connected" || person?.has_lease === false) && (
          <p>{connection.text}</p>
        )}
        {device.problem !== undefined && <p class="reason">{device.problem}</p>}
        <Faults lines={faults.map(({ message }) => message)} />
        {faults.map(({ code, facts }) => (
          <Networks key={code} list={facts.routes ?? facts.networks} />
        ))}
        <Refusal error={refusal ?? states.refusal} />
      </Card>
      <div class="actions">
        <button type="button" disabled={isRunning || issued?.privateKey !== undefined} onClick={showFile}>
          Show the file
        </button>
        {mayWrite && (
          <>
            <a class="button" href={`#/devices/edit/${name}`}>
              Edit
            </a>
            <Confirm verb="Rename" ask={() => renaming(state, device)} />
            <Confirm verb="New key" ask={rekey} />
          </>
        )}
        {mayDelete && (
          <Confirm
            verb={isSuspended(device) ? "Resume" : "Suspend"}
            ask={() => (isSuspended(device) ? resumption(device) : suspension(device, delayNotes(state, device)))}
          />
        )}
        {mayDelete && <Confirm verb="Delete" ask={() => deletion(state, device)} />}
      </div>
      {issued !== undefined && (
        <HandOver key={issued.device.public_key} state={state} issued={issued} onDone={() => setIssued(undefined)} />
      )}
    </>
  );
}

export async function deletion(state: State, device: Device): Promise<Question> {
  return {
    title: `Delete the device ${device.name}?`,
    lines: [
      "Its connections end, and its file stops working.",
      ...delayNotes(state, device),
      ...(await effectsOf([deviceDeletion(device)])),
    ],
    act: async () => {
      await request("DELETE", `/v1/devices/${device.name}`, { headers: unchangedSince(device.etag) });
      location.replace("#/devices");
    },
  };
}

function delayNotes({ peers }: State, { peer_id }: Device): string[] {
  return peers
    .filter(({ id, is_down }) => id === peer_id && is_down)
    .map(({ name }) => `The gateway ${name} is down, and locks the key out only when it receives this change.`);
}

/** A finding's message names only its first networks. */
function Networks({ list = "" }: { readonly list: string | undefined }) {
  const [first, ...others] = list.split(", ");
  return others.length === 0 ? null : (
    <details>
      <summary>{`${first} and ${others.length} more`}</summary>
      {list}
    </details>
  );
}
