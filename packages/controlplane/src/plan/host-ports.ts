/** Says what a gateway answers without a rule that opens it. Pure. */

import { atItsSite, contains, type Gateways, parsePorts } from "@arctic/core/access";
import { parseCidr } from "@arctic/core/cidr";
import type { HostPorts } from "@arctic/core/internal";
import { joinPorts } from "@arctic/core/match";

/** A gateway answers ping unless its cluster or its owner forbids that, and whatever its `exit_allow_host` lists. */
export function hostPortsOf(gateways: Gateways | undefined, pingsGateways: boolean): HostPorts {
  return ({ host, network, cidr }) => {
    const { allowHost = [], hostRules = true } = gateways?.(host.peer_id).exit_policy ?? {};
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
