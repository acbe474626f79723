import { admitPeer, type ClientId, type PeerId, revoke, rfc3339FromMs, type Scope } from "@arctic/core";
import { Policy, signPolicy } from "@arctic/core/access";
import { serviceBody } from "@arctic/testkit/core/fixtures.ts";
import type { SimPeer } from "../sim-peer.ts";
import type { World } from "../world.ts";
import { attack } from "./attacks.ts";
import type { Operator, Operators } from "./operators.ts";

/** The state of a run that events read and change. */
export interface RunState {
  readonly world: World;
  readonly operators: Operators;
  /** Hosts that were told to leave. */
  readonly left: Set<SimPeer>;
}

export type Numbers = readonly [number, number, number, number];

/**
 * A kind of event. `run` performs the event and returns a description, or undefined if the event is not possible now.
 */
interface EventKind {
  readonly weight: number;
  run(state: RunState, numbers: Numbers): string | undefined;
}

export const EVENT_KINDS = {
  add: { weight: 10, run: (state, [a, b, c]) => add(state, operatorAt(state, a, b), pick(others(state, b), c)) },
  addAll: {
    weight: 0,
    run: (state) => {
      const at = operatorAt(state, 0, 0);
      const [, ...newcomers] = state.world.peers;
      return newcomers.map((newcomer) => add(state, at, newcomer)).join("; at once ");
    },
  },
  addAtTwo: {
    weight: 2,
    run: (state, [a, b, c, d]) => {
      const newcomer = pick(state.world.peers, c);
      const first = add(state, operatorAt(state, a, b), newcomer);
      return both(first, add(state, operatorAt(state, b, d), newcomer));
    },
  },
  addEachOther: {
    weight: 2,
    run: (state, [a, b, c, d]) => {
      const one = operatorAt(state, a, b);
      const other = operatorAt(state, c, d);
      return both(add(state, one, other?.peer), add(state, other, one?.peer));
    },
  },
  revokePeer: {
    weight: 3,
    run: (state, [a, b, c]) => {
      const at = operatorAt(state, a, b);
      const victim = pick(at === undefined ? [] : membersAt(state, at.peer), c);
      if (at === undefined || victim === undefined) return undefined;
      const record = revoke(state.world.decider(at.key), victim.identity.peerId, "search");
      return `${actorName(state, at)} revokes ${nameOf(victim)}${outcome(state.operators.decide(at.peer, record))}`;
    },
  },
  revokeClient: {
    weight: 2,
    run: (state, [a, b, c, d]) => {
      const at = operatorAt(state, a, b);
      const victim = pick(at === undefined ? [] : [...at.peer.node.cluster.clients.all()], c)?.clientId;
      if (at === undefined || victim === undefined) return undefined;
      const until = d % 4 === 0 && !isFounder(state, victim) ? state.world.now - (d % 60_000) : undefined;
      const record = revoke(state.world.decider(at.key), victim, "search", until);
      const since = until === undefined ? "" : ` and its decisions of the last ${state.world.now - until} ms`;
      const isAccepted = state.operators.decide(at.peer, record);
      return `${actorName(state, at)} revokes ${clientName(state, victim)}${since}${outcome(isAccepted)}`;
    },
  },
  changeRule: {
    weight: 6,
    run: (state, [a, b, c, d]) => {
      const at = operatorAt(state, a, b);
      if (at === undefined) return undefined;
      const subject = `rule:r${c % 2}` as const;
      const by = { ...state.world.decider(at.key), after: new Policy(at.peer.node).changedAt(subject) };
      const value = d % 3 === 0 ? undefined : { from: ["all"], to: ["all"], ports: [`tcp/${1 + (d % 1000)}`] };
      const isAccepted = state.operators.decide(at.peer, signPolicy(by, subject, value));
      return `${actorName(state, at)} ${value === undefined ? "deletes" : "writes"} ${subject}${outcome(isAccepted)}`;
    },
  },
  leave: {
    weight: 1,
    run: (state, [a]) => {
      const peer = pick(upOf(state), a);
      if (peer === undefined || state.world.hostile.has(peer)) return undefined;
      state.world.feed(peer, { type: "leave" });
      if (peer.node.cluster.standing === "left") state.left.add(peer);
      return `${nameOf(peer)} leaves`;
    },
  },
  createClient: {
    weight: 4,
    run: (state, [a, b, c]) => {
      const at = operatorAt(state, a, b);
      if (at === undefined) return undefined;
      const scopes = SCOPES[c % SCOPES.length] ?? [];
      const made = state.operators.createClient(at.peer, at.key, scopes);
      const name = made === undefined ? "a client" : clientName(state, made.clientId);
      return `${actorName(state, at)} makes ${name} with ${scopes.join()}${outcome(made !== undefined)}`;
    },
  },
  rotate: {
    weight: 4,
    run: (state, [a, b, _, d]) => {
      const at = operatorAt(state, a, b);
      return at && rotate(state, at, at.operator, d);
    },
  },
  rotateAtTwo: {
    weight: 1,
    run: (state, [a, b, c, d]) => {
      const at = operatorAt(state, a, b);
      if (at === undefined) return undefined;
      const peers = upOf(state).filter((peer) => state.operators.keyAt(at.operator, peer) !== undefined);
      const peer = pick(peers, c);
      const key = peer && state.operators.keyAt(at.operator, peer);
      const first = rotate(state, at, at.operator, d);
      return both(first, peer && key && rotate(state, { ...at, peer, key }, at.operator, d));
    },
  },
  rotateOther: {
    weight: 2,
    run: (state, [a, b, c, d]) => {
      const at = operatorAt(state, a, b);
      const other = pick(state.operators.all, c);
      return at && other && rotate(state, at, other, d);
    },
  },
  renewLicense: {
    weight: 2,
    run: (state, [a, b, c, d]) => renewLicense(state, [a, b, c, d]),
  },
  writeService: {
    weight: 4,
    run: ({ world }, [a]) => {
      const peer = pick(world.members(), a);
      if (peer === undefined) return undefined;
      const id = peer.newServiceId(world.now);
      world.feed(peer, { type: "write", kind: "service", id, body: serviceBody(peer.identity.peerId) });
      return `${nameOf(peer)} writes a service`;
    },
  },
  deleteService: {
    weight: 2,
    run: ({ world }, [a, b]) => {
      const peer = pick(world.members(), a);
      const own = peer?.node.registry.live("service").filter(({ owner }) => owner === peer.identity.peerId) ?? [];
      const service = pick(own, b);
      if (peer === undefined || service === undefined) return undefined;
      world.feed(peer, { type: "delete", kind: "service", id: service.id });
      return `${nameOf(peer)} deletes a service`;
    },
  },
  part: {
    weight: 3,
    run: ({ world }, [a]) => {
      world.cuts.clear();
      const sideOf = ({ index }: SimPeer) => (a >> index) & 1;
      for (const one of world.peers)
        for (const other of world.peers)
          if (one.index < other.index && sideOf(one) !== sideOf(other)) world.cuts.add(`${one.index}-${other.index}`);
      const names = (side: number) => world.peers.filter((peer) => sideOf(peer) === side).map(nameOf);
      return `partition: ${names(0)} | ${names(1)}`;
    },
  },
  heal: {
    weight: 3,
    run: ({ world }) => {
      world.cuts.clear();
      return "all partitions heal";
    },
  },
  restart: {
    weight: 3,
    run: ({ world }, [a, b, c]) => {
      const peer = pick(world.peers, a);
      if (!peer?.isUp) return undefined;
      const downMs = 50 + (b % 5000);
      world.restart(peer, downMs, c % 3 === 0);
      return `${nameOf(peer)} ${c % 3 === 0 ? "loses power" : "restarts"} for ${downMs} ms`;
    },
  },
  slow: {
    weight: 2,
    run: ({ world }, [a, b]) => {
      const peer = pick(world.peers, a);
      if (peer === undefined) return undefined;
      world.slowDown(peer, b % 20_000);
      return `open connections of ${nameOf(peer)} are ${b % 20_000} ms slower`;
    },
  },
  attack: { weight: 30, run: attack },
} satisfies Record<string, EventKind>;
export type EventName = keyof typeof EVENT_KINDS;

const SCOPES: readonly (readonly Scope[])[] = [
  ["admin"],
  ["admin"],
  ["credentials.write", "peers.write"],
  ["credentials.write"],
  ["peers.write"],
  ["services.read"],
];

/** An operator, and a peer whose API accepts one of the operator's keys. */
export interface OperatorAtPeer {
  readonly operator: Operator;
  readonly peer: SimPeer;
  readonly key: Operator["keys"][number];
}

function operatorAt({ world, operators }: RunState, a: number, b: number): OperatorAtPeer | undefined {
  const honest = world.peers.filter((peer) => peer.isUp && !world.hostile.has(peer));
  const peer = pick(honest, a);
  const operator = peer && pick(operators.at(peer), b);
  const key = peer && operator && operators.keyAt(operator, peer);
  return peer && operator && key && { operator, peer, key };
}

export function add(
  state: RunState,
  at: OperatorAtPeer | undefined,
  newcomer: SimPeer | undefined,
): string | undefined {
  if (at === undefined || newcomer === undefined || at.peer === newcomer) return undefined;
  const admission = admitPeer(state.world.decider(at.key), newcomer.identity.peerId);
  state.operators.signed.push(admission);
  state.world.feed(at.peer, { type: "join", address: newcomer.address, admission });
  return `${actorName(state, at)} adds ${nameOf(newcomer)}`;
}

function rotate(state: RunState, at: OperatorAtPeer, operator: Operator, number: number): string {
  const graceMs = [0, 1000, 60_000, 86_400_000][number % 4] ?? 0;
  const isAccepted = state.operators.rotate(at.peer, at.key, operator, graceMs);
  const name = clientName(state, operator.clientId);
  return `${actorName(state, at)} gives ${name} a new secret, the old one ends in ${graceMs} ms${outcome(isAccepted)}`;
}

function renewLicense(state: RunState, [a, b, c, d]: Numbers): string | undefined {
  const { world, operators } = state;
  const peer = pick(upOf(state), a);
  if (peer === undefined) return undefined;
  const { ends = [] } = world.license;
  // Exclude the license's own operator. If the license ended that client, no operator could add hosts any more.
  const below = [...peer.node.cluster.clients.all()].filter(
    ({ clientId }) => clientId !== world.license.operator?.client_id,
  );
  const victim = d % 4 === 0 ? pick(below, b)?.clientId : undefined;
  const outcast = d % 4 === 1 ? pick(membersAt(state, peer), b)?.identity.peerId : undefined;
  const ended: PeerId | ClientId | undefined = victim ?? outcast;
  const namesOperator = d % 4 === 0 || c % 3 === 0;
  const first = namesOperator ? operators.licensed(world.license).keys[0] : undefined;
  const until = isFounder(state, ended) ? { decisions_until: rfc3339FromMs(world.now) } : {};
  const document = world.renewLicense({
    ...(ended === undefined || ends.some(({ id }) => id === ended) ? {} : { ends: [...ends, { id: ended, ...until }] }),
    ...(first === undefined
      ? {}
      : { operator: { client_id: first.clientId, public_key: Buffer.from(first.publicKey).toString("base64url") } }),
  });
  world.feed(peer, { type: "license", document });
  const whom = victim === undefined ? outcast && nameOf(world.peerNamed(outcast)) : clientName(state, victim);
  const operator = first === undefined ? "" : `, with ${clientName(state, first.clientId)} as its operator`;
  return `${nameOf(peer)} gets a new license${whom === undefined ? "" : ` that ends ${whom}`}${operator}`;
}

/**
 * Whether the client founded a cluster. A founder's earlier decisions must stay valid, because without them the
 * cluster has no members.
 */
function isFounder({ world }: RunState, id: string | undefined): boolean {
  return world.peers.some(({ founder }) => founder.clientId === id);
}

function membersAt({ world }: RunState, { node, identity }: SimPeer): SimPeer[] {
  return world.peers.filter(
    (peer) => peer.identity.peerId === identity.peerId || node.peers.isMember(peer.identity.peerId),
  );
}

function upOf({ world }: RunState): SimPeer[] {
  return world.peers.filter(({ isUp }) => isUp);
}

/** Hosts to add: usually standalone hosts, sometimes any host. */
function others(state: RunState, number: number): SimPeer[] {
  const { peers } = state.world;
  const lone = peers.filter(({ node }) => node.cluster.openUntil !== undefined);
  return number % 8 === 0 || lone.length === 0 ? peers : lone;
}

function actorName(state: RunState, { operator, peer }: OperatorAtPeer): string {
  return `${clientName(state, operator.clientId)} at ${nameOf(peer)}`;
}

function clientName({ operators }: RunState, id: ClientId): string {
  return `client ${operators.all.findIndex(({ clientId }) => clientId === id)}`;
}

export function nameOf(peer: SimPeer | undefined): string {
  return `P${peer?.index}`;
}

function outcome(isAccepted: boolean): string {
  return isAccepted ? "" : " (refused)";
}

function both(first: string | undefined, second: string | undefined): string | undefined {
  return first === undefined && second === undefined ? undefined : `${first}; at once ${second}`;
}

export function pick<T>(items: readonly T[], number: number): T | undefined {
  return items[number % Math.max(1, items.length)];
}
