/** Says what a gateway answers at its own addresses. Pure. */

import { atItsSite, contains, type Gateways, parsePorts } from "@arctic/core/access";
import { parseCidr } from "@arctic/core/cidr";
import type { HostPorts } from "@arctic/core/internal";
import { joinPorts } from "@arctic/core/match";

/**
 * A gateway answers whatever its `exit_allow_host` lists. Unless its owner has turned host rules off, it also answers
 * the rules that open it, and ping if the cluster allows that.
 */
export function hostPortsOf(gateways: Gateways | undefined, pingsGateways: boolean): HostPorts {
  return ({ host, network, cidr }, isOpened) => {
    const { allowHost = [], hostRules = true } = gateways?.(host.peer_id).exit_policy ?? {};
    if (isOpened && hostRules) return undefined;
    const forms = [cidr, atItsSite(cidr, network)];
    const byOwner = allowHost
      .filter((one) => [parseCidr(one.cidr) ?? []].flat().some((open) => forms.some((form) => contains(open, form))))
      .map(({ protocol, port }) => {
        if (protocol === undefined) return undefined;
        const name = protocol === "ipv6-icmp" ? "icmp" : protocol;
        return [parsePorts(port === undefined ? name : `${name}/${port}`) ?? []].flat();
      });
    return joinPorts([...byOwner, pingsGateways && hostRules ? [parsePorts("icmp") ?? []].flat() : []]);
  };
}
