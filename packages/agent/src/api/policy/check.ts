import { isInCidr, parseAddress, parseCidr } from "@arctic/core";
import { hasPorts, isCarried, parsePorts, type Traffic, type Verdict } from "@arctic/core/access";
import { forbiddenKindOf } from "@arctic/dataplane";
import { carriedRoutes } from "../../network/plan-from-registry.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { Problem } from "../http/problem.ts";
import { type Call, type Handlers, reply } from "../resources/context.ts";
import { bodyOf, liveServices } from "../resources/service-records.ts";

export const checkHandlers: Pick<Handlers, "checkAccess"> = {
  checkAccess: ({ peer, query }) => {
    const traffic = trafficFrom(query);
    const verdict = peer().policy.access.check(traffic);
    const { from, to } = verdict;
    const kind = forbiddenKindOf(traffic.destination);
    const isLocal = from !== undefined && to !== undefined && !isCarried(from, to);
    const rules = kind === undefined && !isLocal ? [...verdict.rules] : [];
    const services = kind === undefined ? servicesFor(peer(), traffic) : [];
    const by = [...rules.map((name) => `the rule ${name}`), ...services.map((name) => `the service ${name}`)];
    const refusal = kind === undefined ? refusalOf(verdict, query) : `${query.destination} is ${kind}`;
    const reason = by.length > 0 ? `allowed by ${by.join(", ")}` : `not allowed: ${refusal}`;
    return reply({ is_allowed: by.length > 0, from: from?.name, to: to?.name, rules, services, reason });
  },
};

type Query = Call<"checkAccess">["query"];

function trafficFrom(query: Query): Traffic {
  const [source, destination] = [parseAddress(query.source), parseAddress(query.destination)];
  if (source === undefined || source.family !== destination?.family)
    throw new Problem("INVALID_REQUEST", `${query.source} and ${query.destination} are not addresses of one family`);
  const range = parsePorts(query.port);
  if (range === undefined || (hasPorts(range.protocol) && range.first !== range.last))
    throw new Problem("INVALID_REQUEST", `${query.port} is more than one port: name one, such as tcp/443`);
  return { source, destination, protocol: range.protocol, port: range.first };
}

function refusalOf({ from, to }: Verdict, { source, destination, port }: Query): string {
  if (from === undefined || from.isInternet) return `${source} is in no network of the cluster`;
  if (to === undefined) return `${destination} is in no network of the cluster`;
  if (!isCarried(from, to))
    return "both addresses are at one site, whose gateway routes and filters this traffic by itself";
  return `no rule lets ${source} in ${from.name} reach ${port} of ${destination} in ${to.name}`;
}

/** The names of the services whose approved routes take the connection. The client must be behind their source peer. */
function servicesFor(peer: LocalPeer, { source, destination }: Traffic): string[] {
  const covers = (text: string | undefined, address: Traffic["source"]): boolean => {
    const cidr = parseCidr(text ?? "");
    return cidr === undefined || isInCidr(cidr, address);
  };
  const home = peer.policy.access.networks.find(
    ({ addresses, isInternet }) => !isInternet && isInCidr(addresses, source),
  );
  return liveServices(peer)
    .filter(({ owner }) => home?.peer_ids.includes(owner) !== false)
    .filter((record) =>
      carriedRoutes(peer.policy, record)?.some(
        (route) => covers(route.source_cidr, source) && covers(route.dest_cidr, destination),
      ),
    )
    .map((record) => bodyOf(record).name);
}
