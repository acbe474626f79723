/** Sequences of socket calls: their text, and which sequences a player can play. README.md describes each call. */

export type End = "client" | "server";

export const OPENING_CALLS = ["connect", "connect-same-port", "connect-closed-port", "abandon"] as const;
/** From the smallest to the largest. */
export const WRITES = ["write-tiny", "write-medium", "write-large", "write-huge"] as const;
const CLOSING_CALLS = ["close", "reset", "vanish", "freeze"] as const;
export const CALLS = [
  ...OPENING_CALLS,
  ...WRITES,
  ...CLOSING_CALLS,
  ...(["greet", "pause", "read", "wait", "shutdown"] as const),
];
export type Call = (typeof CALLS)[number];

export interface Step {
  readonly end: End;
  readonly call: Call;
  /** Whether the call follows the previous call of the same end at once. Otherwise the network settles first. */
  readonly isAtOnce: boolean;
}

export type Sequence = readonly Step[];

/** The calls of one end between two moments at which the network has settled. */
export interface Burst {
  readonly end: End;
  readonly calls: Call[];
}

/** What an end's program has done with its latest socket. */
export interface SocketState {
  readonly isOpen: boolean;
  readonly isPaused: boolean;
  readonly isShut: boolean;
}

export interface State extends Readonly<Record<End, SocketState>> {
  readonly last?: Step;
}

const CLOSED: SocketState = { isOpen: false, isPaused: false, isShut: false };
const OPEN: SocketState = { ...CLOSED, isOpen: true };
export const START: State = { client: CLOSED, server: CLOSED };

export const peerOf = (end: End): End => (end === "client" ? "server" : "client");
export const isAmong = (calls: readonly Call[], call: Call): boolean => calls.includes(call);

/** Returns the state after the step, or undefined if the step is impossible or its outcome would depend on a race. */
export function stateAfter(state: State, step: Step): State | undefined {
  const { end, call } = step;
  if (step.isAtOnce && !canFollowAtOnce(state.last, step)) return undefined;
  if (call === "greet") return end === "server" && state.last === undefined ? { ...state, last: step } : undefined;
  if (isAmong(OPENING_CALLS, call)) {
    if (end !== "client" || state.client.isOpen) return undefined;
    const socket = call === "connect" || call === "connect-same-port" ? OPEN : CLOSED;
    return { client: socket, server: socket, last: step };
  }
  const socket = socketAfter(state[end], state[peerOf(end)], call);
  return socket && { ...state, [end]: socket, last: step };
}

export function isPlayable(sequence: Sequence): boolean {
  const end = sequence.reduce<State | undefined>((state, step) => state && stateAfter(state, step), START);
  return sequence.length > 0 && end !== undefined;
}

export function burstsOf(sequence: Sequence): Burst[] {
  const bursts: Burst[] = [];
  for (const { end, call, isAtOnce } of sequence) {
    if (isAtOnce) bursts.at(-1)?.calls.push(call);
    else bursts.push({ end, calls: [call] });
  }
  return bursts;
}

export const stepsOf = (bursts: readonly Burst[]): Sequence =>
  bursts.flatMap(({ end, calls }) => calls.map((call, at) => ({ end, call, isAtOnce: at > 0 })));

/** For example `client connect write-tiny; server close`. */
export const sequenceText = (sequence: Sequence): string =>
  burstsOf(sequence)
    .map(({ end, calls }) => [end, ...calls].join(" "))
    .join("; ");

/** The inverse of {@link sequenceText}. Throws if the text is not a playable sequence. */
export function parseSequence(text: string): Sequence {
  const bursts = text.split(";").map((part): Burst => {
    const [end, ...calls] = part.trim().split(/\s+/);
    if ((end !== "client" && end !== "server") || calls.length === 0)
      throw new Error(`"${part.trim()}" must be "client" or "server", followed by calls.`);
    const unknown = calls.find((call) => !isAmong(CALLS, call as Call));
    if (unknown !== undefined) throw new Error(`Unknown call "${unknown}". Valid calls: ${CALLS.join(", ")}.`);
    return { end, calls: calls as Call[] };
  });
  const sequence = stepsOf(bursts);
  const wrong = sequence.find((_, at) => !isPlayable(sequence.slice(0, at + 1)));
  if (wrong !== undefined) throw new Error(`The ${wrong.end} cannot ${wrong.call} at that point.`);
  return sequence;
}

/** How much `read` gets at once depends on timing, and a frozen socket would retransmit what it has just written. */
function canFollowAtOnce(last: Step | undefined, { end, call }: Step): boolean {
  return last?.end === end && last.call !== "read" && !isAmong(["wait", "freeze"], call);
}

function socketAfter(own: SocketState, peer: SocketState, call: Call): SocketState | undefined {
  if (!own.isOpen) return undefined;
  switch (call) {
    case "pause":
      return own.isPaused ? undefined : { ...own, isPaused: true };
    case "read":
      return own.isPaused ? { ...own, isPaused: false } : undefined;
    case "wait":
      return own;
    case "shutdown":
      return own.isShut ? undefined : { ...own, isShut: true };
    case "close":
    case "reset":
      return CLOSED;
    // A socket with unsent data sends no keepalives, so the buffers would decide when the survivor notices.
    case "vanish":
      return own.isPaused ? undefined : CLOSED;
    case "freeze":
      return own.isPaused || peer.isPaused ? undefined : CLOSED;
    default:
      return own.isShut ? undefined : own;
  }
}
