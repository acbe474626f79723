/** Finds the problems of a cluster. The input is gossiped, so every peer arrives at the same list. Pure. */
import type {
  AccessStatus,
  Device,
  Domain,
  Failover,
  Network,
  Peer,
  Report,
  Rule,
  Server,
  Service,
} from "@arctic/client/schema";
import { type Fault, fault, faultKey } from "@arctic/core/faults";
import { entryOf } from "./catalog.ts";
import {
  CLUSTER,
  type ClusterProblem,
  CUT_OFF,
  EVERYTHING,
  firewallKey,
  hostKey,
  networkKey,
  type ProblemWithCauses,
  pathKey,
  problemOf,
  rootCauses,
} from "./problem.ts";
import { onlyPublicPeer } from "./public-peers.ts";

/** The API's answers. A list is empty if the caller may not read it. */
export interface ClusterView {
  readonly peers: readonly Peer[];
  readonly networks: readonly Network[];
  readonly rules: readonly Rule[];
  readonly devices?: readonly Device[] | undefined;
  readonly failovers?: readonly Failover[] | undefined;
  /** The servers without a fault may be left out, if the view only serves to find problems. */
  readonly servers?: readonly Server[] | undefined;
  readonly domains?: readonly Domain[] | undefined;
  readonly services: readonly Service[];
  readonly access?: AccessStatus | undefined;
  /** Reports from the peers that were queried directly. They are newer than gossip, and also include notes. */
  readonly reports?: readonly Report[];
  /** The peers that were asked and did not answer. */
  readonly silent?: readonly { readonly peer: Peer; readonly reason: string; readonly needsOperator?: boolean }[];
}

export function problemsOf(given: ClusterView): ClusterProblem[] {
  const members = given.peers.filter(({ state, is_local }) => is_local || (state !== "left" && state !== "revoked"));
  const view = { ...given, peers: members.filter(({ is_follower }) => is_follower !== true) };
  const finders = [
    peersDown,
    hostFaults,
    silentPeers,
    versions,
    editConflicts,
    networkFaults,
    deviceFaults,
    ruleFaults,
    nameFaults,
    serviceFaults,
    namesakes,
  ];
  const unknown = view.peers.filter(({ is_unknown }) => is_unknown === true).map(({ id }) => hostKey(id));
  return rootCauses(
    finders.flatMap((find) => find(view)),
    unknown,
  );
}

const ofPeer = ({ id, name }: Peer) => ({ type: "peer", id, name: name || id }) as const;
const named = (type: "network" | "device" | "rule", name: string) => ({ type, id: name, name });
const ofService = ({ id, name }: Service) => ({ type: "service", id, name }) as const;
const withFacts = (found: Fault, more: Fault["facts"]): Fault => ({ ...found, facts: { ...found.facts, ...more } });
const counted = (count: number, noun: string) => (count === 0 ? [] : `${count} ${noun}${count === 1 ? "" : "s"}`);

/** A host is admitted when it redeems its ticket. The record with its name arrives only over its first link. */
export const isNeverSeen = ({ is_local, name, last_seen_at, state }: Peer): boolean =>
  !is_local && name === "" && last_seen_at === undefined && state !== "connected";

function peersDown({ peers, networks, services }: ClusterView): ProblemWithCauses[] {
  const self = peers.find(({ is_local }) => is_local);
  const down = peers.filter((peer) => (peer.is_down === true && peer.is_unknown !== true) || isNeverSeen(peer));
  const ids = new Set<string>(down.map(({ id }) => id));
  if (self?.is_cut_off) {
    const [hub, ...others] = peers.filter(({ is_unknown, last_seen_at }) => is_unknown && last_seen_at !== undefined);
    const facts: Fault["facts"] = hub !== undefined && others.length === 0 ? { hub: ofPeer(hub).name } : {};
    const dialled = onlyPublicPeer(peers) === self ? ([...self.fixed_addresses, ...self.addresses][0] ?? "") : "";
    return [
      problemOf(CLUSTER, withFacts(fault("site_cut_off", { dialled }), facts), {
        explains: [CUT_OFF, ...[...ids].map(hostKey)],
      }),
    ];
  }
  const observer: Fault["facts"] = self !== undefined && peers.length === 2 ? { observer: ofPeer(self).name } : {};
  const cutOff = networks.filter(({ peer_ids }) => peer_ids.every((id) => ids.has(id)));
  return down.map((peer) => {
    const affects = [
      counted(cutOff.filter(({ peer_ids }) => peer_ids.includes(peer.id)).length, "network"),
      counted(services.filter((service) => endsOf(service).includes(peer.id)).length, "service"),
    ].flat();
    const subject = ofPeer(peer);
    if (isNeverSeen(peer))
      return problemOf(subject, fault("peer_never_seen", { id: peer.id }), { explains: [hostKey(peer.id)] });
    const { name } = subject;
    const facts = { name, seen: peer.last_seen_at?.replace(/\.\d+Z$/, "Z") ?? "", affects: affects.join(" and ") };
    const found = peer.is_agent_down ? fault("agent_down", { name }) : withFacts(fault("peer_down", facts), observer);
    return problemOf(subject, found, { explains: [hostKey(peer.id)] });
  });
}

function editConflicts({ access }: ClusterView): ProblemWithCauses[] {
  return (access?.faults ?? []).map((conflict) => problemOf(CLUSTER, conflict));
}

function hostFaults({ peers, reports = [], domains = [] }: ClusterView): ProblemWithCauses[] {
  const nameById = new Map<string, string>(peers.map(({ id, name }) => [id, name]));
  const reportById = new Map(reports.map((report) => [report.peer_id, report]));
  const seenPaths = new Set<string>();
  const seenServers = new Set<string>();
  const unableToAsk = new Set(
    domains.flatMap(({ name, faults }) => faults.map(({ facts }) => `${facts.gateway} ${name}`)),
  );
  const up = peers.filter(({ is_down, is_unknown }) => is_down !== true && is_unknown !== true);
  return up.flatMap((peer) =>
    faultsOf(peer, reportById.get(peer.id)).flatMap((one): ProblemWithCauses | [] => {
      const { stopsHost, isOfCluster, isOneWay } = entryOf(one.code);
      const other = one.facts.peer_id;
      if (isOfCluster) {
        const explains = one.code === "license_suspended" ? [EVERYTHING] : [];
        return peer.is_local ? problemOf(CLUSTER, one, { explains }) : [];
      }
      const { domain, server, via } = one.facts;
      if (domain !== undefined && server !== undefined) {
        // Every gateway probes the servers of forwarded domains, so keep only the first report.
        if (seenServers.has(`${one.code} ${server}`) || unableToAsk.has(`${peer.name} ${domain}`)) return [];
        seenServers.add(`${one.code} ${server}`);
        const explainedBy = [hostKey(peer.id), ...(via ? [hostKey(via), pathKey(peer.id, via)] : [])];
        return problemOf(ofPeer(peer), one, { explainedBy });
      }
      if (other === undefined) {
        const explains = stopsHost ? [hostKey(peer.id)] : one.code === "firewall_drops" ? [firewallKey(peer.id)] : [];
        return problemOf(ofPeer(peer), one, { explains, explainedBy: one.code === "webhook_failed" ? [CUT_OFF] : [] });
      }
      // Both ends report a path's fault, so keep only the first report.
      const path = pathKey(peer.id, other);
      if (!isOneWay && seenPaths.has(`${one.code} ${path}`)) return [];
      seenPaths.add(`${one.code} ${path}`);
      const facts = { ...one.facts, peer: nameById.get(other) || other };
      const isBroken = entryOf(one.code).severity === "failing";
      const explainedBy = [hostKey(peer.id), hostKey(other), ...(isBroken ? [] : [path])];
      return problemOf(ofPeer(peer), { ...one, facts }, { explains: isBroken ? [path] : [], explainedBy });
    }),
  );
}

/** Returns a peer's faults. */
function faultsOf(peer: Peer, report: Report | undefined): readonly Fault[] {
  const idle = peer.has_dataplane || peer.name === "" ? [] : [fault("no_dataplane")];
  return [...idle, ...(report?.problems ?? peer.faults)];
}

function silentPeers({ silent = [] }: ClusterView): ProblemWithCauses[] {
  return silent.flatMap(({ peer, reason, needsOperator }) => {
    if (peer.is_down === true || peer.is_unknown === true) return [];
    const found = needsOperator ? fault("peer_not_asked") : fault("peer_silent", { error: reason });
    return problemOf(ofPeer(peer), found, { explainedBy: [hostKey(peer.id)] });
  });
}

function versions({ peers, access }: ClusterView): ProblemWithCauses[] {
  const known = peers.filter(({ agent_version }) => agent_version !== undefined);
  const byVersion = Map.groupBy(known, ({ agent_version = "" }) => agent_version.split(".").slice(0, 2).join("."));
  const namesOf = (all: readonly { name: string }[]) => all.map(({ name }) => name).join(", ");
  const list = [...byVersion].map(([version, group]) => `${version} on ${namesOf(group)}`).join("; ");
  const outdated = access?.outdated_peers ?? [];
  const explains = outdated.map(({ peer_id }) => hostKey(peer_id));
  return [
    ...(outdated.length > 0
      ? [problemOf(CLUSTER, fault("peers_outdated", { peers: namesOf(outdated) }), { explains })]
      : []),
    ...(outdated.length === 0 && byVersion.size > 1
      ? [problemOf(CLUSTER, fault("versions_differ", { versions: list }))]
      : []),
    ...(access?.requires_approval === false ? [problemOf(CLUSTER, fault("approvals_off"))] : []),
  ];
}

/** Returns the networks' faults. */
function networkFaults({ networks }: ClusterView): ProblemWithCauses[] {
  return networks.flatMap(({ name, faults }) =>
    faults.map((one) => {
      const { peer_id } = one.facts;
      return problemOf(named("network", name), one, {
        explains: [networkKey(name)],
        explainedBy: peer_id === undefined ? [] : [hostKey(peer_id)],
      });
    }),
  );
}

/** Returns the devices' faults. Devices of one gateway with the same fault are merged into one problem. */
function deviceFaults({ devices = [] }: ClusterView): ProblemWithCauses[] {
  const all = devices.flatMap((device) => device.faults.map((one) => ({ device, one })));
  return [...Map.groupBy(all, ({ one }) => faultKey(one)).values()].flatMap(([first, ...rest]) => {
    if (first === undefined) return [];
    const { device, one } = first;
    const facts = { ...one.facts, ...(rest.length > 0 && { others: String(rest.length) }) };
    const explains = [first, ...rest].map((each) => networkKey(each.device.name));
    return problemOf(
      named("device", device.name),
      { ...one, facts },
      { explains, explainedBy: [hostKey(device.peer_id)] },
    );
  });
}

function ruleFaults({ rules }: ClusterView): ProblemWithCauses[] {
  return rules.flatMap(({ name, faults }) =>
    faults.map((one) => {
      const { network } = one.facts;
      return problemOf(named("rule", name), one, { explainedBy: network === undefined ? [] : [networkKey(network)] });
    }),
  );
}

/**
 * Returns the faults of servers and domains. Items with the same cause are merged into one problem. The subject has the
 * type `cluster`, because clients refuse a type that they do not know.
 */
function nameFaults({ servers = [], domains = [] }: ClusterView): ProblemWithCauses[] {
  const all = Object.entries({ server: servers, domain: domains }).flatMap(([type, items]) =>
    items.flatMap(({ name, faults }) =>
      faults.map((one) => ({ subject: { ...CLUSTER, id: `${type}:${name}`, name }, one })),
    ),
  );
  const groups = Map.groupBy(all, ({ one: { code, facts } }) => `${code} ${facts.cause} ${facts.gateway}`);
  return [...groups.values()].flatMap(([first, ...rest]) => {
    if (first === undefined) return [];
    return problemOf(first.subject, withFacts(first.one, rest.length > 0 ? { others: String(rest.length) } : {}));
  });
}

const endsOf = ({ source_peer_id, target_peer_id }: Service): [string, string] => [source_peer_id, target_peer_id];

const CODE_BY_STATE: Partial<Record<Service["state"], "service_inactive" | "service_degraded">> = {
  inactive: "service_inactive",
  degraded: "service_degraded",
};

/** Returns the services' faults. Services between the same peers with the same fault are merged into one problem. */
function serviceFaults({ services, access }: ClusterView): ProblemWithCauses[] {
  const isWaiting = ({ approval }: Service) => approval === "missing" && access?.requires_approval === true;
  const others = services.filter((service) => !isWaiting(service));
  const groups = Map.groupBy(others, (one) => `${endsOf(one)} ${one.state} ${one.reason}`);
  return [
    ...services
      .filter(isWaiting)
      .map((service) =>
        problemOf(ofService(service), fault("service_unapproved", { name: service.name, id: service.id })),
      ),
    ...[...groups.values()].flatMap(([service, ...rest]) => {
      const code = service && CODE_BY_STATE[service.state];
      if (service === undefined || code === undefined) return [];
      const facts = { detail: service.reason ?? "", ...(rest.length > 0 && { others: String(rest.length) }) };
      const ends = endsOf(service);
      const explainedBy = [...ends.map(hostKey), ...ends.map(firewallKey), pathKey(...ends)];
      return problemOf(ofService(service), fault(code, facts), { explainedBy });
    }),
    ...shadowedRoutes(services),
  ];
}

/**
 * Finds routes that get no traffic because an older service has the same route to the same peer. Equal routes to other
 * peers are fine: they take over on failure.
 */
function shadowedRoutes(services: readonly Service[]): ProblemWithCauses[] {
  const firstByRoute = new Map<string, Service>();
  return services
    .toSorted((a, b) => (a.id < b.id ? -1 : 1))
    .flatMap((service) =>
      service.routes.flatMap(({ source_cidr = "any", dest_cidr = "any" }) => {
        const route = `${source_cidr} → ${dest_cidr}`;
        const first = firstByRoute.get(`${endsOf(service)} ${route}`) ?? service;
        firstByRoute.set(`${endsOf(service)} ${route}`, first);
        const facts = { name: service.name, route, other: first.name };
        return first === service ? [] : problemOf(ofService(service), fault("service_shadowed", facts));
      }),
    );
}

function namesakes({ peers, services }: ClusterView): ProblemWithCauses[] {
  const repeated = (what: string, all: readonly { readonly name: string }[]) =>
    [...Map.groupBy(all, ({ name }) => name)]
      .filter(([name, group]) => name !== "" && group.length > 1)
      .map(([shared, { length }]) => problemOf(CLUSTER, fault("same_name", { what, shared, count: String(length) })));
  return [...repeated("peers", peers), ...repeated("services", services)];
}
