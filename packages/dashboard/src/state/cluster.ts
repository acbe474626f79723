/** The lists that most pages need. */
import type {
  AccessStatus,
  ClusterDomain,
  Device,
  DeviceDefaults,
  Domain,
  Network,
  Overview,
  Peer,
  Rule,
  Server,
  Service,
} from "@arctic/client";
import { OFTEN_MS, type Reading, useReading } from "../api/readings.ts";
import { readPages, request } from "../api/request.ts";
import { hasScope } from "./rights.ts";
import type { OperatorSession } from "./session.ts";

/** Empty without the scope `access.read`. */
interface Policy {
  readonly networks: readonly Network[];
  readonly rules: readonly Rule[];
  readonly devices: readonly Device[];
  readonly servers: readonly Server[];
  readonly domains: readonly Domain[];
  readonly deviceDefaults?: DeviceDefaults;
  readonly clusterDomain?: ClusterDomain;
  readonly access?: AccessStatus;
}

interface Members {
  /** The problems and states that the agent has computed. */
  readonly overview: Overview;
  readonly peers: readonly Peer[];
  readonly services: readonly Service[];
}

export interface State extends Policy, Members {
  readonly session: OperatorSession;
}

const NO_POLICY: Policy = { networks: [], rules: [], devices: [], servers: [], domains: [] };

/** Keeps the last lists while the agent fails to answer, so that an open form keeps its input. */
export function useCluster(session: OperatorSession): Pick<Reading<State>, "last" | "refusal"> {
  const mayRead = hasScope({ session }, "access.read");
  const members = useReading(["members"], readMembers, { source: "states", everyMs: OFTEN_MS });
  const policy = useReading(["policy", mayRead], async () => (mayRead ? readPolicy() : NO_POLICY));
  return {
    last: members.last && policy.last && { session, ...members.last, ...policy.last },
    refusal: members.refusal ?? policy.refusal,
  };
}

async function readMembers(): Promise<Members> {
  const [overview, peers, services] = await Promise.all([
    request("GET", "/v1/overview"),
    readPages("/v1/peers", "peers").then(sorted),
    readPages("/v1/services", "services").then(sorted),
  ]);
  return { overview, peers: peers.filter(({ state }) => state !== "left" && state !== "revoked"), services };
}

export async function readPolicy(): Promise<Required<Policy>> {
  const [networks, rules, devices, servers, domains, deviceDefaults, clusterDomain, access] = await Promise.all([
    readPages("/v1/networks", "networks").then(sorted),
    readPages("/v1/access/rules", "rules").then(sorted),
    readPages("/v1/devices?enrolled=true", "devices").then(sorted),
    readPages("/v1/names/servers", "servers").then(sorted),
    readPages("/v1/names/domains", "domains").then(sorted),
    request("GET", "/v1/access/device-defaults"),
    request("GET", "/v1/names/cluster-domain"),
    request("GET", "/v1/access"),
  ]);
  return { networks, rules, devices, servers, domains, deviceDefaults, clusterDomain, access };
}

const COLLATOR = new Intl.Collator(undefined, { numeric: true });

function sorted<T extends { readonly name: string }>(items: readonly T[]): T[] {
  return items.toSorted((a, b) => COLLATOR.compare(a.name, b.name));
}
