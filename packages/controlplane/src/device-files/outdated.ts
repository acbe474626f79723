/**
 * Decides whether an issued file still works as a fresh file would. Differences that are only textual are ignored.
 * Pure.
 */

import type { FileFinding, OUTDATED_CODES } from "@arctic/client/schema";
import type { IssuedFile } from "@arctic/core/access";
import { formatCidr } from "@arctic/core/cidr";
import { shortHashOf } from "../base/sha256.ts";
import { hostPortText } from "../records/host-port.ts";
import { type FreshFile, hostOf, isPrivateHost } from "./fresh-file.ts";
import { cidrsFrom, cidrsText, firstOf, intersect, publicPartOf, subtract, yieldsTo } from "./routes.ts";

/**
 * Returns the reasons why the issued file is outdated, if there are any.
 * @param address the device's current address
 */
export function outdatedReasons(issued: IssuedFile, fresh: FreshFile, address: string): FileFinding[] {
  const reasons: FileFinding[] = [];
  if (issued.gateway_key !== fresh.gateway.publicKey)
    reasons.push(
      reason(
        "gateway_key_changed",
        { gateway: fresh.gateway.name },
        `the gateway ${fresh.gateway.name} has a different key`,
      ),
    );
  if (!isEndpointAsGood(issued.endpoint, fresh))
    reasons.push(reason("endpoint_changed", { endpoint: fresh.endpoint }, `the endpoint is now ${fresh.endpoint}`));
  if (issued.address !== address) reasons.push(reason("address_changed", { address }, `the address is now ${address}`));
  reasons.push(...routeReasons(issued, fresh));
  const dns = [...fresh.dns, ...fresh.searchDomains];
  if (String([...issued.dns, ...issued.search_domains].sort()) !== String(dns.toSorted()))
    reasons.push(
      reason("dns_changed", { dns: dns.join(",") }, `DNS is now ${dns.join(", ") || "left to the local network"}`),
    );
  // An MTU below the fresh file's still works on every path.
  if (issued.mtu > fresh.mtu)
    reasons.push(reason("mtu_lowered", { mtu: String(fresh.mtu) }, `the MTU is now ${fresh.mtu}`));
  return reasons;
}

/**
 * Returns a digest of what a device needs from its file. An unrecorded file has exact routes, so every network counts,
 * even without a rule.
 */
export function revisionOf(fresh: FreshFile): string {
  const { gateway, endpoint, dns, searchDomains, mtu, networks, routes } = fresh;
  const needed = fresh.areRoutesDerived ? [...networks, ...publicPartOf(routes)] : routes;
  const parts = [gateway.publicKey, endpoint, dns, searchDomains, mtu, needed.map(formatCidr)];
  return shortHashOf(JSON.stringify(parts), 12);
}

function reason(code: (typeof OUTDATED_CODES)[number], facts: FileFinding["facts"], message: string): FileFinding {
  return { code, facts, message };
}

/**
 * Whether the issued endpoint is as good as the fresh one. If a gateway later announces a name, its address still
 * counts as good, unless the address is private and the name is not.
 */
function isEndpointAsGood(endpoint: string, fresh: FreshFile): boolean {
  if (endpoint === fresh.endpoint) return true;
  const { hosts, port } = fresh.gateway;
  const isAnnounced = fresh.isEndpointAnnounced && hosts.some((host) => hostPortText({ host, port }) === endpoint);
  return isAnnounced && isPrivateHost(hostOf(endpoint)) === isPrivateHost(hostOf(fresh.endpoint));
}

function routeReasons(issued: IssuedFile, fresh: FreshFile): FileFinding[] {
  const routes = cidrsFrom(issued.routes);
  const isFullTunnel = routes.some(({ prefix }) => prefix === 0);
  if (fresh.isFullTunnel && !isFullTunnel)
    return [reason("routes_missing", { routes: "0.0.0.0/0" }, "it is not a full tunnel")];
  if (isFullTunnel && !fresh.isFullTunnel)
    return [reason("routes_surplus", { routes: "0.0.0.0/0" }, "it is still a full tunnel")];

  const reasons: FileFinding[] = [];
  const missing = cidrsText(intersect(subtract(fresh.routes, routes), fresh.connected));
  if (missing !== "")
    reasons.push(reason("routes_missing", { routes: missing }, `it has no route to ${firstOf(missing)}`));
  // A surplus private summary route is harmless, unless an operator has chosen the routes.
  const spare = subtract(routes, fresh.routes);
  const surplus = cidrsText(fresh.areRoutesDerived ? publicPartOf(spare) : spare);
  if (surplus !== "")
    reasons.push(reason("routes_surplus", { routes: surplus }, `it still sends ${firstOf(surplus)} into the tunnel`));
  const hidden = cidrsText(
    fresh.networks.filter((network) => yieldsTo(fresh.routes, network) && !yieldsTo(routes, network)),
  );
  if (hidden !== "")
    reasons.push(
      reason(
        "routes_too_narrow",
        { networks: hidden },
        `it cuts a device inside ${firstOf(hidden)} off from its neighbours`,
      ),
    );
  return reasons;
}
