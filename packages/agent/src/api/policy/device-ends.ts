/** Finds the devices at the ends of a connection that `access check` or `trace` is asked about. */
import type { DeviceEnds } from "@arctic/client/schema";
import { type ConnectionEnd, missingRoute } from "@arctic/controlplane/agent";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { ApiContext } from "../resources/context.ts";
import { statesOfDevices } from "./device-states.ts";

export async function statesAtEnds(
  context: ApiContext,
  peer: LocalPeer,
  source: ConnectionEnd | undefined,
  destination: ConnectionEnd,
): Promise<DeviceEnds | undefined> {
  const devices = [source?.device ?? [], destination.device ?? []].flat();
  if (devices.length === 0) return undefined;
  const states = await statesOfDevices(context, peer, devices);
  const stateOf = (end: ConnectionEnd | undefined) => states.find(({ device }) => device === end?.device?.name);
  const file_warning = source?.device && missingRoute(peer, source.device, destination.address);
  return { source: stateOf(source), destination: stateOf(destination), file_warning };
}
