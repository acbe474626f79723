import type { HostFault } from "../contract/inspection.ts";
import { joinsNetworks, legsOf } from "../contract/legs.ts";
import { type Observed, pathFaults } from "./service-state.ts";

/**
 * Lists the causes behind the states of services, each cause once. The faults of networks are in the gateway's report.
 * Pure.
 */
export function faultsFrom(observed: Observed): HostFault[] {
  const { plan, kernel, pegasus, conflicts } = observed;
  const { missingWireguard } = kernel.hostInfo;
  const live = legsOf(plan).filter(({ refuse }) => refuse === undefined);
  const paths = pathFaults(observed);
  const whole = (code: HostFault["code"], details: readonly (string | undefined)[]): HostFault[] =>
    details.flatMap((detail) => (detail === undefined || live.length === 0 ? [] : { code, detail }));
  const ofPeers = [...Map.groupBy(live, ({ peerId }) => peerId)].flatMap(([peer_id, legs]) => {
    const isEntry = legs.some(({ role }) => role === "entry");
    return [
      ...whole("no_link", pegasus.type === "running" ? paths.link(peer_id, isEntry) : []),
      ...whole("no_tunnel", kernel.tunnelError === undefined ? paths.tunnel(peer_id) : []),
    ].map((fault) => ({ ...fault, peer_id }));
  });
  // Report these faults only for the legs of rules, because a service's own state already names them.
  const peerByLeg = new Map(live.filter(joinsNetworks).map(({ serviceId, peerId }) => [serviceId, peerId]));
  const ofLegs = kernel.desired.faults.flatMap(({ serviceId, part, reason: detail }): HostFault[] => {
    const peer_id = peerByLeg.get(serviceId);
    if (peer_id === undefined || part === "exit" || detail === missingWireguard) return [];
    return [{ code: "traffic_not_carried", detail, peer_id }];
  });
  return [
    ...whole("kernel_incomplete", paths.host.slice(0, 1)),
    ...whole("pegasus_failed", [pegasus.type === "failed" ? pegasus.reason : undefined]),
    ...whole("wireguard_failed", [missingWireguard ?? kernel.tunnelError]),
    ...(kernel.deviceError === undefined ? [] : [{ code: "devices_failed" as const, detail: kernel.deviceError }]),
    ...conflicts.map(({ code, text }) => ({ code, detail: text })),
    ...ofLegs,
    ...ofPeers,
  ];
}
