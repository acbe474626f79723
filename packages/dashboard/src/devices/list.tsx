/** The page that lists all devices, and shows which are connected and which need a new file. */
import type { Device, DeviceState } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import { Confirm } from "../parts/confirm.tsx";
import { List } from "../parts/list.tsx";
import { type Column, Refusal } from "../parts/parts.tsx";
import { nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";
import type { State } from "../state/store.ts";
import { deletion } from "./device.tsx";
import { Faults } from "./hand-over.tsx";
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
  const { stateByName, refusal } = useDeviceStates(devices);
  const mayWrite = hasScope(state, "access.write");
  const deleteButton = (device: Device) => <Confirm verb="Delete" ask={() => deletion(state, device)} />;
  const columns: Column<Device>[] = [
    {
      head: "Name",
      cell: (device) => <Name device={device} />,
      text: ({ name, person, description }) => [name, person?.name, description].join(" "),
      sortKey: ({ name }) => name,
    },
    {
      head: "Last handshake",
      cell: ({ name }) => <Connection state={stateByName.get(name)} />,
      text: ({ name }) => connectionWord(stateByName.get(name)),
      sortKey: ({ name }) => handshakeOf(stateByName.get(name)),
    },
    { head: "File", cell: (device) => <FileBadge device={device} />, text: fileWord, isExtra: true },
    { head: "Address", cell: ({ address }) => address, isExtra: true },
    { head: "Gateway", cell: ({ peer_id }) => nameOf(peers, peer_id), isExtra: true },
    { head: "Groups", cell: ({ groups }) => groups.join(", "), isExtra: true },
    {
      head: "Expires",
      cell: expiryText,
      sortKey: ({ expires_at }) => expires_at,
      isExtra: true,
    },
    ...(mayWrite ? [{ head: "Change", cell: deleteButton, isExtra: true }] : []),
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
      <Faults lines={summaryOf(devices, [...stateByName.values()])} />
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

/**
 * Returns one line for each gateway that cannot be queried, one for the outdated files, and one for each distinct
 * warning.
 */
function summaryOf(devices: readonly Device[], states: readonly DeviceState[]): string[] {
  const unknown = states.flatMap((state) => (state.code === "unknown" ? state : []));
  const byGateway = Map.groupBy(unknown, ({ facts }) => facts.gateway);
  const outdated = devices.filter(({ file_status, person }) => file_status?.state === "outdated" && !person);
  const warnings = devices.flatMap(({ name, file_status }) =>
    (file_status?.warnings ?? []).map(({ message }) => ({ name, message })),
  );
  const byMessage = Map.groupBy(warnings, ({ message }) => message);
  return [
    ...[...byGateway.values()].map(([first, ...others]) => {
      const more = others.length === 0 ? "" : ` This also affects ${countText(others.length, "other device")}.`;
      return `${first?.text}.${more}`;
    }),
    ...(outdated.length === 0 ? [] : [`${namesOf(outdated)}: the file is outdated. Hand over a new one.`]),
    ...[...byMessage].map(([message, named]) => `${namesOf(named)}: ${message}`),
  ];
}

function namesOf(items: readonly { readonly name: string }[]): string {
  const names = items.slice(0, 3).map(({ name }) => name);
  return items.length > 3 ? `${names.join(", ")} and ${items.length - 3} more` : names.join(", ");
}
