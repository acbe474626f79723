/** The page that lists all devices, and shows which are connected and which need a new file. */
import type { Device, DeviceState } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import { lansBehind } from "@arctic/core/access";
import { Confirm } from "../parts/confirm.tsx";
import { Folded } from "../parts/folded.tsx";
import { List } from "../parts/list.tsx";
import { type Column, Refusal } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";
import { deletion } from "./device.tsx";
import {
  Connection,
  connectionWord,
  expiryText,
  FileBadge,
  fileWord,
  handshakeOf,
  useDeviceStates,
} from "./states.tsx";

export function DevicesPage({ state }: { readonly state: State }) {
  const { devices, peers } = state;
  const { stateByName, refusal } = useDeviceStates();
  const mayWrite = hasScope(state, "access.write");
  const deleteButton = (device: Device) => <Confirm verb="Delete" ask={() => deletion(state, device)} />;
  const columns: Column<Device>[] = [
    {
      head: "Name",
      cell: (device) => <Name device={device} />,
      text: ({ name, person, description, problem }) => [name, person?.name, description, problem].join(" "),
      sortKey: ({ name }) => name,
    },
    {
      head: "Connection",
      isState: true,
      cell: (device) => <Connection device={device} state={stateByName.get(device.name)} />,
      text: ({ name }) => connectionWord(stateByName.get(name)),
      sortKey: ({ name }) => handshakeOf(stateByName.get(name)),
    },
    { head: "File", cell: (device) => <FileBadge device={device} />, text: fileWord },
    { head: "Address", cell: (device) => [device.address, ...lansBehind(device)].join(", ") },
    { head: "Gateway", cell: ({ peer_id }) => nameOf(peers, peer_id) },
    { head: "Groups", cell: ({ groups }) => groups.join(", ") },
    {
      head: "Expires",
      cell: expiryText,
      sortKey: ({ expires_at }) => expires_at,
    },
    ...(mayWrite ? [{ head: "Change", cell: deleteButton }] : []),
  ];
  return (
    <>
      <div class="page-head">
        <h1>Devices</h1>
        <div class="actions">
          {mayWrite && (
            <a class="button" href="#/devices/new">
              Add a device
            </a>
          )}
          <a class="button" href="#/devices/defaults">
            Defaults
          </a>
        </div>
      </div>
      <Refusal error={refusal} />
      <Warnings warnings={warningsOf(devices, [...stateByName.values()])} />
      {devices.length === 0 ? (
        <p class="empty">There are no devices yet. Laptops, phones and routers join with WireGuard's own app.</p>
      ) : (
        <List caption="Devices" rows={devices} keyOf={({ name }) => name} columns={columns} />
      )}
    </>
  );
}

function Name({ device: { name, person, description, problem } }: { readonly device: Device }) {
  return (
    <>
      <a href={`#/devices/show/${name}`}>{name}</a>
      {person && <p class="hint">{person.has_lease ? person.name : `${person.name}, lease ended`}</p>}
      {description !== undefined && <p class="hint">{description}</p>}
      {problem !== undefined && <p class="reason">{problem}</p>}
    </>
  );
}

/** A text, and the devices that it concerns. */
type Warning = readonly [text: string, devices: readonly string[]];

const NAMES_SHOWN = 3;

function Warnings({ warnings }: { readonly warnings: readonly Warning[] }) {
  if (warnings.length === 0) return null;
  return (
    <ul class="problems" aria-label="Warnings">
      {warnings.map(([text, names]) => (
        <li key={text} class="warning">
          {`Warning for ${countText(names.length, "device")}: ${text}`}
          <Folded items={names} shown={NAMES_SHOWN}>
            {(some) => <span class="hint">{some.join(", ")}</span>}
          </Folded>
        </li>
      ))}
    </ul>
  );
}

/** Returns one warning for each gateway that cannot be queried, for each reason of outdated files, and for each other text. */
function warningsOf(devices: readonly Device[], states: readonly DeviceState[]): Warning[] {
  const unknown = states.flatMap(({ code, device, facts }) =>
    code === "unknown"
      ? { name: device, text: `the gateway ${facts.gateway} cannot be asked, so the connection is unknown.` }
      : [],
  );
  const ofFiles = devices.flatMap(({ name, file_status, person }) => {
    const { reasons = [], warnings = [] } = file_status ?? {};
    const outdated = person
      ? []
      : reasons.map(({ message }) => `the file is outdated: ${message}. Hand over a new one.`);
    return [...outdated, ...warnings.map(({ message }) => message)].map((text) => ({ name, text }));
  });
  const byText = Map.groupBy([...unknown, ...ofFiles], ({ text }) => text);
  return [...byText].map(([text, concerned]) => [text, concerned.map(({ name }) => name)]);
}
