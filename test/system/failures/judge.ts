/** Compares what applications have observed behind routers and behind Arctic. Pure. */

/** The first thing that an application has noticed about one connection. */
export interface Observation {
  /** The state of the connection as endpoint.py names it, or what a real program is expected to do. */
  readonly state: string;
  /**
   * The observer `orders` reports whether the server executed an order that the client sent after the failure began.
   */
  readonly observer: "client" | "server" | "orders" | "program";
  readonly outcome: string;
  /** The time since the failure began. */
  readonly seconds: number;
}

/** One cell of the matrix. A side is undefined if its application has noticed nothing. */
export interface Cell extends Pick<Observation, "state" | "observer"> {
  readonly routers: Observation | undefined;
  readonly arctic: Observation | undefined;
}

/** The state whose keepalive has a long idle time, as defined in endpoint.py. */
export const SLOW_KEEPALIVE = { state: "idle with slow keepalive", idleS: 20 } as const;

export function cellsOf(routers: readonly Observation[], arctic: readonly Observation[]): Cell[] {
  const keyOf = ({ state, observer }: Observation): string => `${state}: ${observer}`;
  const oneByKey = new Map([...routers, ...arctic].map((observation) => [keyOf(observation), observation]));
  const find = (among: readonly Observation[], key: string): Observation | undefined => {
    const [first, ...repeats] = among.filter((observation) => keyOf(observation) === key);
    return first !== undefined && repeats.length > 0 ? { ...first, outcome: `${first.outcome} twice` } : first;
  };
  return [...oneByKey]
    .sort(([one], [other]) => one.localeCompare(other))
    .map(([key, { state, observer }]) => ({ state, observer, routers: find(routers, key), arctic: find(arctic, key) }));
}

/** Whether the outcomes differ, or their times are more than `toleranceS` apart. */
export function differs({ routers, arctic }: Cell, toleranceS: number): boolean {
  if (routers === undefined || arctic === undefined) return true;
  return routers.outcome !== arctic.outcome || Math.abs(arctic.seconds - routers.seconds) > toleranceS;
}

/** Whether Arctic's side of a cell is still missing, and could yet arrive in time. */
export function isPending({ state, routers, arctic }: Cell, nowS: number, toleranceS: number): boolean {
  // The longer wait distinguishes a keepalive that fails one idle period late from a keepalive that never fails.
  const patienceS = toleranceS + (state === SLOW_KEEPALIVE.state ? SLOW_KEEPALIVE.idleS : 0);
  return routers !== undefined && arctic === undefined && nowS <= routers.seconds + patienceS;
}

export function cellText({ state, observer, routers, arctic }: Cell): string {
  const side = (observation: Observation | undefined): string =>
    observation === undefined ? "nothing" : `${observation.outcome} at ${observation.seconds.toFixed(1)} s`;
  return `${state}, ${observer}: routers ${side(routers)}; Arctic ${side(arctic)}`;
}
