/** Serves agents of 0.2 to 0.5: explains what they lack, and omits the fields that they refuse. */
import {
  type AccessStatus,
  ApiError,
  type Device,
  type DeviceWithTunnel,
  type Peer,
  type RuleInput,
  type Service,
} from "@arctic/client";
import { isUnknownRoute } from "@arctic/client/portable";
import { isUnknownField } from "@arctic/controlplane";
import { EXIT, Failure } from "../host/failure.ts";

/** Throws a Failure for an agent before 0.6. Throws all other errors unchanged. */
export function explainNoSharedTickets(error: unknown): never {
  throw error instanceof ApiError && isUnknownRoute(error) ? outdatedPeer(error, "--uses and --expires") : error;
}

/** The warning if the agent does not list tickets. */
export const NO_TICKET_LIST = "Open tickets are missing: the answering peer is older than 0.4.";

/** Throws a Failure for an agent before 0.3. Throws all other errors unchanged. */
export function explainNoHistory(error: unknown): never {
  if (!isUnknownRoute(error)) throw error;
  throw new Failure(EXIT.general, "NO_HISTORY", "the answering peer is older than 0.3, and keeps no history.", {
    next: "Upgrade it, or ask another peer with --peer.",
  });
}

/**
 * Throws a Failure if an agent before 0.4 refused a rule that bypasses the proxy. Throws all other errors unchanged.
 */
export function explainNoBypass(error: unknown, rule: RuleInput): never {
  if (!(error instanceof ApiError && rule.proxy === false && isUnknownField(error.details))) throw error;
  throw outdatedPeer(error, "a rule without the proxy");
}

/** Throws a Failure for an agent before 0.5. Throws all other errors unchanged. */
export function explainNoDeviceDefaults(error: unknown): never {
  if (!(error instanceof ApiError && isUnknownRoute(error))) throw error;
  throw outdatedPeer(error, "device defaults");
}

/** Throws a Failure for an agent before 0.5. Throws all other errors unchanged. */
export function explainNoFailover(error: unknown): never {
  if (!isUnknownRoute(error)) throw error;
  throw new Failure(EXIT.general, "NOT_FOUND", "the answering peer is older than 0.5, and does not support failover.", {
    next: "Upgrade it and the gateways first.",
  });
}

/** Throws a Failure for an agent before 0.6. Throws all other errors unchanged. */
export function explainNoNames(error: unknown): never {
  throw error instanceof ApiError && isUnknownRoute(error) ? outdatedPeer(error, "names") : error;
}

/** Throws a Failure for an agent before 0.6. Throws all other errors unchanged. */
export function explainNoSignIn(error: unknown): never {
  throw error instanceof ApiError && isUnknownRoute(error) ? outdatedPeer(error, "people who sign in") : error;
}

/** Returns a warning if the answering agent is older than 0.6 and another member is not, so the cluster may have names. */
export function hiddenNamesWarnings(peers: readonly Pick<Peer, "name" | "is_local" | "agent_version">[]): string[] {
  const isOld = ({ agent_version = "" }: (typeof peers)[number]) => /^0\.[0-5]\./.test(agent_version);
  const upgraded = peers.find((peer) => peer.agent_version && !isOld(peer));
  if (upgraded === undefined || !peers.some((peer) => peer.is_local && isOld(peer))) return [];
  return [
    `the answering peer is too old for named servers and forwarded domains, so they are left out. To include them, add --peer ${upgraded.name}`,
  ];
}

/** Returns a warning for each peer that does not follow failovers. */
export function failoverWarnings({ peers_without_revocations = [] }: AccessStatus): string[] {
  return peers_without_revocations.map(
    ({ name }) => `Warning: ${name} runs 0.4 or older, so its site does not follow a device to another gateway.`,
  );
}

/**
 * Returns a warning if some peers do not enforce revocations. A 0.4 agent sends no list of such peers, but is one
 * itself.
 */
export function revocationWarnings(
  access: Pick<AccessStatus, "peers_without_revocations">,
  peers: readonly Pick<Peer, "name" | "is_local">[],
): string[] {
  const old = access.peers_without_revocations ?? [
    peers.find(({ is_local }) => is_local) ?? { name: "the answering peer" },
  ];
  if (old.length === 0) return [];
  const names = old.map(({ name }) => name).join(", ");
  return [
    `Arctic on ${names} is too old to enforce this in every case: a concurrent edit or an old compose file can bring the key back there. Upgrade it.`,
  ];
}

/** Whether the agent records and checks this device's file. A 0.4 agent does neither, and sends no MTU. */
export function checksFileOf({ tunnel }: DeviceWithTunnel): boolean {
  return tunnel?.mtu !== undefined;
}

/**
 * Returns the credentials that added a device and set its key. A 0.4 agent knows only which credential last changed it.
 */
export function keyAuthorsOf({ changed_by, added_by = changed_by, key_set_by = changed_by }: Device): string[] {
  return [added_by, key_set_by];
}

/** Omits the default value of a rule's `proxy`, because a 0.3 agent rejects the field. */
export function proxyUnlessDefault(proxy: boolean | undefined): false | undefined {
  return proxy === false ? proxy : undefined;
}

/**
 * Returns the `interface_parent` that leaves a service without a parent. A 0.2 source rejects the field, even if it is
 * null.
 */
export function noInterfaceParent(current: Pick<Service, "interface_parent"> | undefined): null | undefined {
  return current?.interface_parent === undefined ? undefined : null;
}

export function outdatedPeer({ endpoint }: ApiError, what: string): Failure {
  return new Failure(EXIT.general, "PEER_OUTDATED", `the peer at ${endpoint} is too old for ${what}.`, {
    next: "Upgrade Arctic there, or send the command to an upgraded peer with --url.",
  });
}
