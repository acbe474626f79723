import type { Client, Device, DeviceState, Peer } from "@arctic/client";
import { agoText, bytesText } from "@arctic/client/portable";
import { lansBehind } from "@arctic/core/access";
import { expiryCell } from "../access/view.ts";
import { askMembers } from "../diagnosis/ask-members.ts";
import { namesText, newFileAdvice } from "../session/file-watch.ts";
import { say } from "../view/output.ts";
import { oneLine, table } from "../view/table.ts";

/** Asks each gateway for its devices' handshakes and traffic. Lists the gateways that did not answer on stderr. */
export async function withStatus(
  client: Client,
  devices: readonly Device[],
  peers: readonly Peer[],
): Promise<Device[]> {
  // Behind a load balancer, the two lists may come from different agents, so `is_local` says nothing.
  const unknown = devices.filter(({ status }) => status === undefined);
  const gateways = peers.filter(({ id }) => unknown.some((device) => gatewayOf(device) === id));
  const up = gateways.filter(({ is_down }) => is_down !== true);
  const answers = await askMembers(client, up, (gateway) => gateway.allDevicesWithEnrolled());
  const seen = answers.flatMap((answer) =>
    answer.type === "answer" ? answer.value.filter(({ status }) => status) : [],
  );
  const all = devices.map((device) => ({
    ...device,
    status: device.status ?? seen.find(({ name }) => name === device.name)?.status,
  }));
  const silent = peers.filter(({ id }) =>
    all.some((device) => gatewayOf(device) === id && device.status === undefined),
  );
  if (silent.length > 0)
    say(
      oneLine(
        `Handshakes and traffic are missing for ${silent.map(({ name }) => name).join(", ")}, which did not report them.`,
      ),
    );
  return all;
}

/** The gateway that has the device's session. */
function gatewayOf({ peer_id, session_peer_id }: Device): Peer["id"] {
  return session_peer_id ?? peer_id;
}

function gatewayText({ peer_id, session_peer_id }: Device, peers: readonly Peer[]): string {
  const nameOf = (wanted: string) => peers.find(({ id }) => id === wanted)?.name || wanted;
  return session_peer_id === undefined ? nameOf(peer_id) : `${nameOf(session_peer_id)} (for ${nameOf(peer_id)})`;
}

/** `state` is absent if the answering agent does not deliver it. */
type ListedDevice = Device & { readonly state?: DeviceState | undefined };

function handshakeText({ state, status }: ListedDevice, now: number): string {
  if (state?.code === "never_connected") return "never";
  const at = state !== undefined && "handshake_at" in state.facts ? state.facts.handshake_at : status?.handshake_at;
  if (at !== undefined) return agoText(at, now);
  return status !== undefined || state?.code === "not_seen" ? "none" : "?";
}

export function devicesTable(devices: readonly ListedDevice[], peers: readonly Peer[], now: number): string {
  if (devices.length === 0) return "The cluster has no devices. To add one: arctic devices add NAME --peer GATEWAY";
  const counted =
    (field: "bytes_in" | "bytes_out") =>
    ({ status }: Device) =>
      status ? bytesText(status[field]) : "?";
  const rows = table<ListedDevice>(
    [
      { head: "name", cell: ({ name }) => name },
      { head: "person", cell: ({ person }) => person?.name ?? "" },
      { head: "address", cell: ({ address }) => address },
      { head: "network", cell: (device) => lansBehind(device).join() },
      { head: "gateway", cell: (device) => gatewayText(device, peers) },
      { head: "groups", cell: ({ groups }) => groups.join(",") },
      { head: "handshake", cell: (device) => handshakeText(device, now) },
      { head: "sent", cell: counted("bytes_in"), align: "right" },
      { head: "received", cell: counted("bytes_out"), align: "right" },
      { head: "expires", cell: (device) => (device.person?.has_lease === false ? "lease ended" : expiryCell(device)) },
      { head: "file", cell: ({ file_status }) => file_status?.state ?? "" },
      { head: "description", cell: ({ description = "" }) => description },
      { head: "problem", cell: ({ problem = "" }) => problem },
    ],
    devices,
  );
  const notes = fileNotes(devices).map(oneLine);
  return notes.length === 0 ? rows : `${rows}\n\n${notes.join("\n")}`;
}

/** Explains the files that are not current. */
function fileNotes(devices: readonly Device[]): string[] {
  const reasons = devices.flatMap(
    ({ name, file_status }) => file_status?.reasons.map(({ message }) => ({ name, message })) ?? [],
  );
  const notes = [...Map.groupBy(reasons, ({ message }) => message)].map(
    ([message, concerned]) => `Outdated file for ${namesText(concerned)}: ${message}.`,
  );
  if (devices.some(({ file_status, person }) => file_status?.state === "unrecorded" && person === undefined))
    notes.push(
      "Unrecorded: the file is from Arctic 0.4, or none was handed over. Arctic cannot tell whether it is outdated.",
    );
  return notes.length === 0 ? [] : [...notes, ...newFileAdvice(devices)];
}
