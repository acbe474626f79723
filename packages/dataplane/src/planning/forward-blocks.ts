import { formatCidr, networkOf, parseCidr } from "../addresses/cidr.ts";
import type { PlanService } from "../contract/plan.ts";
import { familiesOf, type HostInfo } from "./host-info.ts";

/**
 * A second safeguard besides nftables: XFRM policies (ip-xfrm(8)) with the action `block`. The nftables table marks every
 * packet that it leaves to the host's own routes (`CHECKED_MARK`). These policies block forwarded packets without a mark. So
 * a flushed ruleset stops the services' traffic and does not leak it.
 *
 * Routing rules cannot do this, because the reverse path filter evaluates them too and then drops unrelated packets.
 */
export interface ForwardBlock {
  readonly source: string;
  readonly destination: string;
}

/** Distinguishes our policies from those of IPsec, which have larger numbers and apply later. */
const PRIORITY = 97;
const ours = (priority: number): string => `dir fwd action block priority ${priority}`;
/** Selects all our policies for `ip xfrm policy`. */
export const OUR_BLOCKS = ours(PRIORITY);
const ANY = { 4: "0.0.0.0/0", 6: "::/0" } as const;

/**
 * A gateway blocks the networks of its services, in both directions. Any other host blocks all forwarding, because only
 * the data plane has enabled it.
 */
export function forwardBlocksFrom(services: readonly PlanService[], hostInfo: HostInfo): ForwardBlock[] {
  if (services.length === 0) return [];
  const blocks = familiesOf(hostInfo).flatMap((family) => {
    if (!isGateway(family, hostInfo)) return [{ source: ANY[family], destination: ANY[family] }];
    const oneWay = services.flatMap((service) => blocksOf(service, family, hostInfo));
    return oneWay.flatMap(({ source, destination }) => [
      { source, destination },
      { source: destination, destination: source },
    ]);
  });
  return [...new Map(blocks.map((block) => [blockKey(block), block])).values()];
}

/** Whether the host forwards this family between all its links, independently of the data plane. */
export const isGateway = (family: 4 | 6, { baseSysctl }: Pick<HostInfo, "baseSysctl">): boolean =>
  baseSysctl(`net/ipv${family}/conf/all/forwarding`) === "1";

function blocksOf(service: PlanService, family: 4 | 6, { leasedCidrs }: HostInfo): ForwardBlock[] {
  const { ipv4_cidr, ipv6_cidr } = service.interface ?? {};
  const interfaces = [ipv4_cidr, ipv6_cidr, leasedCidrs.get(service.service_id)].flatMap((text) => {
    const network = text === undefined ? undefined : networkOf(text);
    return network?.family === family ? [{ source: formatCidr(network), destination: ANY[family] }] : [];
  });
  const routes = service.routes.flatMap(({ source_cidr, dest_cidr }) => {
    const [source, destination] = [source_cidr, dest_cidr].map((text) => parseCidr(text ?? ""));
    if ((source ?? destination)?.family !== family) return [];
    const textOf = (cidr: typeof source) => (cidr === undefined ? ANY[family] : formatCidr(cidr));
    return [{ source: textOf(source), destination: textOf(destination) }];
  });
  return [...interfaces, ...routes];
}

export const blockKey = ({ source, destination }: ForwardBlock): string => `${source} ${destination}`;

/** A line for `ip -batch`. Also succeeds if the policy exists. */
export const addBlock = ({ source, destination }: ForwardBlock): string =>
  `xfrm policy update src ${source} dst ${destination} ${OUR_BLOCKS} mark 0 mask 0xffffffff`;

/**
 * Deletes all other policies of ours. `ip` cannot select a single one with mark 0, but all of one priority. So those that stay
 * change their priority for a moment, and block all the time. `ip` exits after `deleteall`, so it ends each batch.
 */
export function keepOnly(blocks: readonly ForwardBlock[]): readonly (readonly string[])[] {
  return [PRIORITY + 1, PRIORITY].map((priority) => [
    ...blocks.map((block) => addBlock(block).replace(OUR_BLOCKS, ours(priority))),
    `xfrm policy deleteall ${ours(priority === PRIORITY ? PRIORITY + 1 : PRIORITY)}`,
  ]);
}
