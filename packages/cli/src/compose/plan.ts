import type { CreateService, Peer, RouteInput, Service, UndoneChange, UpdatePeer, UpdateService } from "@arctic/client";
import {
  type Step as PlannerStep,
  peerGrants,
  peersIn,
  type ServiceTerms,
  serviceGrants,
  stepsBeforePolicy,
  subjectOf,
} from "@arctic/controlplane";
import { hostPortReader } from "@arctic/core/readers";
import type { ObservedAccess } from "../access/observe.ts";
import { type AccessPlan, type AccessStep, isAccessStep, planAccess } from "./policy/plan.ts";
import { type Compose, type ComposePeer, type ComposeService, serviceFields } from "./schema.ts";

/** The state of a peer in the file before the first change. */
export type ObservedPeer =
  /** The host is not bootstrapped. */
  | { readonly type: "not_bootstrapped" }
  /** The host is a peer of another cluster. */
  | { readonly type: "stranger"; readonly peerId: string }
  /** The host is a member of the cluster. `isDown` is true if neither this machine nor the cluster can reach it. */
  | { readonly type: "member"; readonly peer: Peer; readonly isDown?: boolean }
  /** The host cannot take part, and the plan skips everything that names it. */
  | { readonly type: "unreachable"; readonly reason: string };

export interface Observed {
  readonly peerByName: ReadonlyMap<string, ObservedPeer>;
  /** All services of the cluster. */
  readonly services: readonly Service[];
  readonly access?: ObservedAccess | undefined;
}

export type Step =
  | AccessStep
  | { readonly type: "approve_service"; readonly current: Service }
  | { readonly type: "bootstrap"; readonly peer: string; readonly address: string; readonly role: "founder" | "joiner" }
  | { readonly type: "add"; readonly peer: string; readonly address: string }
  | {
      readonly type: "update_peer";
      readonly peer: string;
      readonly change: UpdatePeer;
      readonly differs: readonly string[];
      readonly isGranting: boolean;
    }
  | { readonly type: "create_service"; readonly service: ComposeService }
  | {
      readonly type: "update_service";
      readonly service: ComposeService;
      readonly id: Service["id"];
      /** The service's state at planning time. */
      readonly current: Service;
      readonly differs: readonly string[];
      readonly isGranting: boolean;
    }
  | {
      readonly type: "delete_service";
      readonly name: string;
      readonly id: Service["id"];
      /**
       * `moved`: the service is recreated on another source peer. `repeated`: its source peer has another service with
       * the same name.
       */
      readonly why: "moved" | "pruned" | "repeated";
    };

export interface Plan {
  readonly steps: readonly Step[];
  /** Peers that cannot be reached. The plan skips them. */
  readonly unreachable: readonly { readonly peer: string; readonly reason: string }[];
  /** The names of the members that are down. */
  readonly down: readonly string[];
  /** The steps that need a member that is down, each with that member's name. */
  readonly blocked: ReadonlyMap<Step, string>;
  /** Services that are not in the file. They stay unless pruned. */
  readonly unlisted: readonly { readonly name: string; readonly id: Service["id"] }[];
  /** How the steps change the access between networks. */
  readonly access: Omit<AccessPlan, "steps">;
  /** The deletions and restrictions of others that the steps undo. */
  readonly undoes?: readonly UndoneChange[];
}

/** Plans the ordered steps that make the cluster match the file. */
export function composePlan(compose: Compose, observed: Observed, { isPruning = false } = {}): Plan {
  const stateOf = (peer: string): ObservedPeer => observed.peerByName.get(peer) ?? { type: "not_bootstrapped" };
  const hasCluster = compose.peers.some(({ name }) => stateOf(name).type === "member");
  const founder = hasCluster
    ? undefined
    : hubCandidates(compose).find((name) => stateOf(name).type === "not_bootstrapped");
  const joining = compose.peers.filter(
    ({ name }) => name !== founder && (stateOf(name).type === "not_bootstrapped" || stateOf(name).type === "stranger"),
  );
  const unreachable = compose.peers.flatMap(({ name }) => {
    const peer = stateOf(name);
    return peer.type === "unreachable" ? [{ peer: name, reason: peer.reason }] : [];
  });
  const skipped = new Set(unreachable.map(({ peer }) => peer));
  const peerUpdates = compose.peers.flatMap((peer) => peerUpdate(compose, peer, stateOf(peer.name)));
  const possible = compose.services.filter(
    ({ source_peer, target_peer }) => !skipped.has(source_peer) && !skipped.has(target_peer),
  );
  const services = possible.flatMap((service) => serviceSteps(service, observed));
  const unlisted = unlistedServices(compose, observed);
  const pruned: Step[] = unlisted.map(({ name, id }) => ({ type: "delete_service", name, id, why: "pruned" }));
  const wanted = possible.map((service) => termsOf(service, observed));
  const kept = observed.services.filter(
    ({ id, name, source_peer_id }) =>
      !wanted.some((one) => one.name === name && one.source_peer_id === source_peer_id) &&
      !(isPruning && unlisted.some((one) => one.id === id)),
  );
  const { steps: accessSteps, ...access } = planAccess(
    compose,
    observed.access,
    (peer) => idOf(stateOf(peer)),
    isPruning,
    { before: observed.services, after: [...kept, ...wanted] },
  );
  const isPossible = ({ step }: AccessStep) => !peersIn(step.wanted ?? {}).some((peer) => skipped.has(peer));

  const bootstraps = compose.peers
    .filter(({ name }) => stateOf(name).type === "not_bootstrapped")
    .sort((a, b) => Number(b.name === founder) - Number(a.name === founder));
  const policySteps = accessSteps.filter(isPossible);
  const ofServices = [...services, ...(isPruning && !compose.omitsServices ? pruned : [])];
  const early = stepsBeforePolicy(
    [...policySteps, ...ofServices].flatMap((step) => plannerStepOf(step, observed) ?? []),
  );
  const isEarly = (step: Step) => "id" in step && early.some(({ present }) => present?.id === step.id);
  const steps: Step[] = [
    ...bootstraps.map(
      (peer): Step => ({
        type: "bootstrap",
        peer: peer.name,
        address: peer.address,
        role: peer.name === founder ? "founder" : "joiner",
      }),
    ),
    ...joining.map((peer): Step => ({ type: "add", peer: peer.name, address: peer.address })),
    ...peerUpdates.filter((step) => !closesApi(step)),
    ...ofServices.filter(isEarly),
    ...policySteps,
    ...ofServices.filter((step) => !isEarly(step)),
    // These steps come last, because a peer whose `api_access` is `internal` refuses further requests from the CLI.
    ...peerUpdates.filter(closesApi),
  ];
  const down = [...observed.peerByName].flatMap(([name, peer]) => (peer.type === "member" && peer.isDown ? name : []));
  return {
    steps,
    down,
    blocked: blockedSteps(steps, down, observed),
    unreachable,
    access,
    unlisted: unlisted.map(({ name, id }) => ({ name, id })),
  };
}

/** Finds the steps that change the settings or the services of a member that is down. */
function blockedSteps(steps: readonly Step[], down: readonly string[], observed: Observed): Map<Step, string> {
  const sourceOf = (id: string) =>
    nameOf(observed.services.find((one) => one.id === id)?.source_peer_id ?? "", observed);
  // A service moves only if both source peers are up. Otherwise it would be lost, or exist twice.
  const sourcesOf = (name: string) =>
    steps.flatMap((step) => {
      if (step.type === "create_service" && step.service.name === name) return step.service.source_peer;
      return step.type === "delete_service" && step.why === "moved" && step.name === name ? sourceOf(step.id) : [];
    });
  const neededBy = (step: Step): string[] => {
    if (step.type === "update_peer") return [step.peer];
    if (step.type === "update_service") return [step.service.source_peer];
    if (step.type === "create_service") return sourcesOf(step.service.name);
    if (step.type === "delete_service") return step.why === "moved" ? sourcesOf(step.name) : [sourceOf(step.id)];
    return [];
  };
  return new Map(
    down.flatMap((peer) => steps.filter((step) => neededBy(step).includes(peer)).map((step) => [step, peer])),
  );
}

/** The order in which peers are tried as the hub: the server, the fallback, then the order in the file. */
export function hubCandidates(compose: Compose): string[] {
  const { peer, fallback_peer } = compose.server ?? {};
  return [...new Set([peer, fallback_peer, ...compose.peers.map(({ name }) => name)])].filter(
    (name) => name !== undefined,
  );
}

/** Whether the peer announces this canonical address, in any spelling. */
export function hasAddress({ addresses }: Peer, address: string): boolean {
  return addresses.map(hostPortReader()).some((read) => read.ok && read.value === address);
}

/** The request that creates the service. */
export function serviceBody(
  service: ComposeService,
  ids: { readonly source: Service["source_peer_id"]; readonly target: Service["target_peer_id"] },
): CreateService {
  return { ...serviceFields(service), source_peer_id: ids.source, target_peer_id: ids.target };
}

/** The request that makes an existing service match the file. */
export function serviceChange(service: ComposeService, target: Service["target_peer_id"]): UpdateService {
  return {
    ...serviceFields(service),
    target_peer_id: target,
    desired_ipv4_cidr: service.interface?.ipv4 ?? null,
    desired_ipv6_cidr: service.interface?.ipv6 ?? null,
    interface_parent: service.interface?.parent ?? null,
  };
}

function peerUpdate(compose: Compose, wanted: ComposePeer, observed: ObservedPeer): Step[] {
  if (observed.type === "unreachable") return [];
  const current = observed.type === "member" ? observed.peer : undefined;
  // A new peer gets its name when it is bootstrapped or added.
  const name = current === undefined ? wanted.name : current.name;
  const role = primaryRole(compose, wanted.name);
  const currentRole = current?.entry?.role ?? "none";
  const currentAccess = current?.api_access ?? "full";
  const webui = wanted.dashboard ?? compose.server?.features?.webui;
  const currentWebui = current?.dashboard ?? true;
  const isRelay = wanted.relay ?? relayRole(compose, wanted.name);
  const { address } = wanted;
  const isMoved = current !== undefined && !hasAddress(current, address);
  const announced = current === undefined ? [address] : current.addresses;
  // A peer also announces the addresses that others observe, which the file does not need to list.
  const listed = wanted.addresses ?? (isMoved ? [address] : announced);
  const addresses = listed === "auto" || listed.join() === current?.fixed_addresses?.join() ? announced : listed;
  const { description = current?.description ?? "" } = wanted;
  const change: UpdatePeer = {
    ...(name === wanted.name ? {} : { name: wanted.name }),
    ...(wanted.api_access === undefined || wanted.api_access === currentAccess
      ? {}
      : { api_access: wanted.api_access }),
    ...(role === undefined || role === currentRole ? {} : { entry: { role } }),
    ...(webui === undefined || webui === currentWebui ? {} : { dashboard: webui }),
    ...(addresses.join() === announced.join() ? {} : { addresses }),
    ...(description === (current?.description ?? "") ? {} : { description }),
    ...(isRelay === undefined || isRelay === (current?.is_relay ?? false) ? {} : { is_relay: isRelay }),
  };
  const differs = [
    ...(change.name === undefined ? [] : [`name: ${name} → ${wanted.name}`]),
    ...(change.api_access === undefined ? [] : [`api_access: ${currentAccess} → ${change.api_access}`]),
    ...(change.entry === undefined ? [] : [`primary role: ${currentRole} → ${change.entry.role}`]),
    ...(change.dashboard === undefined ? [] : [`dashboard: ${currentWebui} → ${webui}`]),
  ];
  if (change.is_relay !== undefined) differs.push(`relay: ${!change.is_relay} → ${change.is_relay}`);
  if (change.addresses !== undefined)
    differs.push(`address: ${announced.join(" ") || "none"} → ${addresses.join(" ")}`);
  if (change.description !== undefined) differs.push(`description: "${current?.description ?? ""}" → "${description}"`);
  const isGranting = peerGrants({ api_access: currentAccess, dashboard: currentWebui }, change);
  return differs.length === 0 ? [] : [{ type: "update_peer", peer: wanted.name, change, differs, isGranting }];
}

/**
 * Returns the peer's primary role, or `undefined` if the file names no server or fallback. The roles then stay
 * unchanged.
 */
function primaryRole(compose: Compose, peer: string): "server" | "fallback" | "none" | undefined {
  const { server } = compose;
  if (server?.peer === undefined && server?.fallback_peer === undefined) return undefined;
  if (server.peer === peer) return "server";
  return server.fallback_peer === peer ? "fallback" : "none";
}

/**
 * Returns whether the peer should be a relay, or `undefined` to leave it unchanged. With `features.stun`, the server
 * and its fallback relay for peers behind NAT.
 */
function relayRole({ server }: Compose, peer: string): boolean | undefined {
  return server?.peer === peer || server?.fallback_peer === peer ? server.features?.stun : undefined;
}

export function isServiceStep(step: Step): boolean {
  return step.type === "create_service" || step.type === "update_service" || step.type === "delete_service";
}

/** Whether a single peer stores the step, instead of the whole cluster. */
export function isPeerStep(step: Step): boolean {
  return step.type === "update_peer" || isServiceStep(step);
}

export function closesApi(step: Step): boolean {
  return step.type === "update_peer" && step.change.api_access === "internal";
}

function serviceSteps(service: ComposeService, observed: Observed): Step[] {
  const sourceId = idOf(observed.peerByName.get(service.source_peer));
  const targetId = idOf(observed.peerByName.get(service.target_peer));
  const current = existingService(service, observed, sourceId);
  if (current === undefined) {
    const elsewhere = observed.services.filter((candidate) => candidate.name === service.name);
    const moved = elsewhere.map(({ name, id }): Step => ({ type: "delete_service", name, id, why: "moved" }));
    return [...moved, { type: "create_service", service }];
  }
  const differs = serviceDifferences(service, current, targetId, observed);
  // Delete duplicates, which would keep carrying networks that the file no longer lists.
  const steps = observed.services
    .filter((other) => other !== current && other.name === current.name && other.source_peer_id === sourceId)
    .map(({ name, id }): Step => ({ type: "delete_service", name, id, why: "repeated" }));
  const isBlocked = current.approval === "missing" && observed.access?.requiresApproval === true;
  const wanted = termsOf(service, observed);
  // An update also approves the service.
  const isGranting = isBlocked || serviceGrants(current, { ...serviceFields(service), ...wanted });
  if (differs.length > 0) steps.push({ type: "update_service", service, id: current.id, current, differs, isGranting });
  else if (isBlocked) steps.push({ type: "approve_service", current });
  return steps;
}

/** What decides about the traffic of a service in the file. A peer that has no id yet appears under its name. */
export function termsOf(service: ComposeService, observed: Observed): ServiceTerms {
  const idOrName = (name: string) => idOf(observed.peerByName.get(name)) ?? name;
  const source_peer_id = idOrName(service.source_peer);
  const current = existingService(service, observed, source_peer_id);
  return {
    ...serviceFields(service),
    source_peer_id,
    target_peer_id: idOrName(service.target_peer),
    follows_rules: service.follows_rules ?? current?.follows_rules ?? true,
  };
}

/** Returns a step in the planner's form, or `undefined` if it changes no settings of an existing peer, a service or the policy. */
export function plannerStepOf(step: Step, observed: Observed): PlannerStep | undefined {
  if (isAccessStep(step)) return step.step;
  if (step.type === "create_service" || step.type === "update_service") {
    const present = step.type === "update_service" ? subjectOf("service", step.current) : undefined;
    return { type: "service", present, wanted: subjectOf("service", termsOf(step.service, observed)).settings };
  }
  if (step.type === "delete_service") return { type: "service", present: subjectOf("service", step) };
  if (step.type !== "update_peer") return undefined;
  const seen = observed.peerByName.get(step.peer);
  if (seen?.type !== "member") return undefined;
  const present = subjectOf("peer", seen.peer);
  return { type: "peer", present, wanted: { ...present.settings, ...step.change } };
}

/** The existing service with the same name and source peer. */
function existingService(
  service: ComposeService,
  observed: Observed,
  sourceId: string | undefined,
): Service | undefined {
  return observed.services.find(
    (candidate) => candidate.name === service.name && candidate.source_peer_id === sourceId,
  );
}

function idOf(peer: ObservedPeer | undefined): string | undefined {
  switch (peer?.type) {
    case "member":
      return peer.peer.id;
    case "stranger":
      return peer.peerId;
    default:
      return undefined;
  }
}

/**
 * Returns the services that are not in the file, including those that share a listed service's name but have another
 * source peer.
 */
function unlistedServices(compose: Compose, observed: Observed): Service[] {
  const listed = new Map(compose.services.map((service) => [service.name, service]));
  return observed.services.filter((candidate) => {
    const service = listed.get(candidate.name);
    if (service === undefined) return true;
    const current = existingService(service, observed, idOf(observed.peerByName.get(service.source_peer)));
    return current !== undefined && current.source_peer_id !== candidate.source_peer_id;
  });
}

/** Describes each field that differs. */
function serviceDifferences(
  service: ComposeService,
  current: Service,
  targetId: string | undefined,
  observed: Observed,
): string[] {
  const wanted = serviceFields(service);
  const pairs: [field: string, current: string, wanted: string][] = [
    ["transport_type", current.transport_type, wanted.transport_type],
    ["interface", String(current.requires_interface), String(wanted.requires_interface)],
    ["interface.ipv4", current.desired_ipv4_cidr ?? "none", service.interface?.ipv4 ?? "none"],
    ["interface.ipv6", current.desired_ipv6_cidr ?? "none", service.interface?.ipv6 ?? "none"],
    ["interface.parent", current.interface_parent ?? "none", service.interface?.parent ?? "none"],
    ["fully_transparent", String(current.fully_transparent), String(wanted.fully_transparent)],
    ["follows_rules", String(current.follows_rules), String(wanted.follows_rules ?? current.follows_rules)],
    ["bandwidth_limit_mbps", String(current.bandwidth_limit_mbps), String(wanted.bandwidth_limit_mbps)],
    ["routes", routesText(current.routes), routesText(wanted.routes)],
  ];
  if (current.target_peer_id !== targetId) {
    pairs.unshift(["target_peer", nameOf(current.target_peer_id, observed), service.target_peer]);
  }
  return pairs.filter(([, a, b]) => a !== b).map(([field, a, b]) => `${field}: ${a} → ${b}`);
}

/** Returns the peer's name in the file, or else its id. */
function nameOf(peerId: string, observed: Observed): string {
  const found = [...observed.peerByName].find(([, peer]) => idOf(peer) === peerId);
  return found?.[0] ?? peerId;
}

/** Formats routes for comparison. They are sorted, because their order has no meaning. */
function routesText(routes: readonly RouteInput[]): string {
  const texts = routes.map(({ source_cidr = "any", dest_cidr = "any", priority, weight }) =>
    [
      `${source_cidr}>${dest_cidr}`,
      priority === 0 ? "" : `@${priority}`,
      weight === undefined ? "" : `*${weight}`,
    ].join(""),
  );
  return texts.length === 0 ? "none" : texts.sort().join(" ");
}
