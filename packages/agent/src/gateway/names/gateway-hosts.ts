/** Reads the names and addresses by which rules reach gateways. */

import type { ClusterNode, PeerId } from "@arctic/core";
import { isTombstone } from "@arctic/core";
import type { GatewayHost } from "@arctic/core/access";
import { gatewayReportSchema } from "@arctic/dataplane";
import { dnsNameOf } from "@arctic/planner";

export const GATEWAY_REPORT = "app.gateway";

const addressesByReport = new WeakMap<object, string[]>();

/** Returns the peers that have reported their addresses, sorted by id. */
export function gatewayHostsOf({ registry }: ClusterNode): GatewayHost[] {
  const hosts = registry.live(GATEWAY_REPORT).flatMap(({ id, owner, body }) => {
    const record = registry.get("peer", owner, id);
    const addresses = addressesByReport.get(body) ?? addressesIn(body);
    addressesByReport.set(body, addresses);
    if (record === undefined || isTombstone(record) || addresses.length === 0) return [];
    return { peer_id: owner as PeerId, name: dnsNameOf(String(record.body.name)), addresses };
  });
  return hosts.sort((a, b) => (a.peer_id < b.peer_id ? -1 : 1));
}

function addressesIn(report: object): string[] {
  const cidrs = gatewayReportSchema.safeParse(report).data?.links.flatMap(({ addresses }) => addresses) ?? [];
  return [...new Set(cidrs.map((cidr) => cidr.replace(/\/.*/, "")))];
}
