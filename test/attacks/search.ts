import { type Message, type Name, nameOf, type Protocol, type Session } from "./protocol.ts";

/** The security goal that was violated, and the messages that led to the violation. */
export interface Attack {
  readonly goal: "replay" | "relay" | "misdirection" | "reflection" | "impersonation";
  readonly trace: readonly string[];
}

export interface SearchResult {
  readonly states: number;
  readonly deliveries: number;
  readonly attacks: readonly Attack[];
  /**
   * The number of sessions, over all traces, that completed with the correct peer. If this is zero, the absence of
   * attacks proves nothing.
   */
  readonly honestCompletions: number;
}

interface State {
  readonly sessions: readonly Session[];
  readonly known: readonly Message[];
  readonly trace: readonly string[];
}

/**
 * Alice dials bob and mallory. Bob answers twice, and alice answers once. Each session has its own connection, except
 * that alice's call to bob shares a connection with one of his sessions.
 */
const SESSIONS: readonly Pick<Session, "id" | "who" | "role" | "intends" | "channel">[] = [
  { id: "alice calls bob", who: "alice", role: "initiator", intends: "bob", channel: "one" },
  { id: "alice calls mallory", who: "alice", role: "initiator", intends: "mallory", channel: "two" },
  { id: "bob answers", who: "bob", role: "responder", intends: undefined, channel: "one" },
  { id: "bob answers again", who: "bob", role: "responder", intends: undefined, channel: "three" },
  { id: "alice answers", who: "alice", role: "responder", intends: undefined, channel: "four" },
];

/**
 * Searches breadth-first for attacks by a Dolev-Yao attacker (1983). The attacker can deliver every known message on
 * every connection, change one of its fields, or create messages with its own key. Stops at `maxStates` states.
 */
export function search(protocol: Protocol, maxStates: number): SearchResult {
  const opened = SESSIONS.map((start) =>
    protocol.open({ ...start, expects: undefined, memory: {}, belief: undefined }),
  );
  const first: State = {
    sessions: opened.map(({ session }) => session),
    known: opened.flatMap(({ send }) => send ?? []),
    trace: [],
  };
  const seen = new Set([keyOf(first)]);
  const queue = [first];
  const attacks = new Map<string, Attack>();
  let deliveries = 0;
  let honestCompletions = 0;
  for (let state = queue.shift(); state !== undefined && seen.size < maxStates; state = queue.shift()) {
    for (const [index, session] of state.sessions.entries()) {
      if (session.expects === undefined) continue;
      for (const message of candidates(protocol, session, state.known)) {
        deliveries += 1;
        const step = protocol.receive(session, message);
        if (step === undefined) continue;
        const sessions = state.sessions.with(index, step.session);
        const isNew = step.send !== undefined && !state.known.some((known) => isEqual(known, step.send as Message));
        const known = isNew && step.send !== undefined ? [...state.known, step.send] : state.known;
        const next = { sessions, known, trace: [...state.trace, `${message.type} → ${session.id}`] };
        const goal = step.session.belief === undefined ? undefined : evaluate(step.session, sessions);
        if (goal === "right") honestCompletions += 1;
        else if (goal !== undefined) {
          if (!attacks.has(goal)) attacks.set(goal, { goal, trace: next.trace });
          continue;
        }
        const key = keyOf(next);
        if (seen.has(key)) continue;
        seen.add(key);
        queue.push(next);
      }
    }
  }
  return { states: seen.size, deliveries, attacks: [...attacks.values()], honestCompletions };
}

function candidates(protocol: Protocol, session: Session, known: readonly Message[]): Message[] {
  const fitting = known.filter(({ type }) => type === session.expects);
  const changed = fitting.flatMap((message) =>
    Object.keys(message.fields).flatMap((field) => {
      const values = new Set(known.flatMap(({ fields }) => fields[field] ?? []));
      return [...values].map((value) => ({ ...message, fields: { ...message.fields, [field]: value } }));
    }),
  );
  // Reuse signatures from other messages.
  const signatures = known.flatMap(({ fields }) => fields.signature ?? []);
  const loose =
    session.expects === "proof" ? signatures.map((signature) => ({ type: "proof", fields: { signature } })) : [];
  const all = [...fitting, ...changed, ...loose, ...protocol.craft(session, known)];
  return [...new Map(all.map((message) => [JSON.stringify(message), message])).values()];
}

/**
 * Evaluates a session that has just completed. Returns `right` or the violated goal, or undefined if the session's
 * peer is mallory.
 */
function evaluate(done: Session, sessions: readonly Session[]): Attack["goal"] | "right" | undefined {
  const { belief } = done;
  const peer = nameOf(belief?.peer ?? "");
  if (belief === undefined) return undefined;
  if (peer === done.who) return "reflection";
  if (peer === "mallory" || peer === undefined) return undefined;
  const twins = sessions.filter((other) => other !== done && other.who === done.who && isSameBelief(other, done));
  if (twins.length > 0) return "replay";
  const partners = sessions.filter(
    (other) => other.who === peer && other.role !== done.role && isPartOf(other, belief.challenges),
  );
  if (partners.some((other) => other.channel === done.channel && isMeant(other, done.who))) return "right";
  if (partners.some((other) => !isMeant(other, done.who))) return "misdirection";
  return partners.length > 0 ? "relay" : "impersonation";
}

function isSameBelief(a: Session, b: Session): boolean {
  return a.role === b.role && a.belief !== undefined && JSON.stringify(a.belief) === JSON.stringify(b.belief);
}

/** Whether a session took part in a handshake, meaning that it created or received the handshake's first challenge. */
function isPartOf(session: Session, challenges: readonly string[]): boolean {
  const texts = JSON.stringify([session.belief, session.memory, session.role === "initiator" ? challenges[0] : ""]);
  return challenges.slice(0, 1).every((challenge) => texts.includes(challenge));
}

function isMeant(session: Session, who: Name): boolean {
  return session.role === "responder" || session.intends === who;
}

function isEqual(a: Message, b: Message): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

function keyOf({ sessions, known }: State): string {
  const what = sessions.map(({ expects, memory, belief }) => ({ expects, memory, belief }));
  return JSON.stringify([what, known.map((message) => JSON.stringify(message)).sort()]);
}
