/**
 * The networks of the upgrade test, beside its services. Each LAN has one machine, at .10.
 *
 *     lyon  192.168.1.0/24 as 10.201.1.0/24 ── alpha ──┐
 *     hq    10.74.2.0/24 ───────────────────── beta  ──┼── backbone
 *     nice  192.168.1.0/24 as 10.202.1.0/24 ── gamma ──┘
 *     depot 10.74.3.0/24, masquerade ───────────┘
 */

export interface Lan {
  readonly name: string;
  readonly gateway: "alpha" | "beta" | "gamma";
  /** The first three bytes of the LAN's addresses. */
  readonly prefix: string;
  /** The prefix that other sites use, set with `--as`. */
  readonly as?: string;
  /** Set if the LAN's machine has no route to other sites. */
  readonly masquerade?: true;
}

const lyon: Lan = { name: "lyon", gateway: "alpha", prefix: "192.168.1", as: "10.201.1" };
const hq: Lan = { name: "hq", gateway: "beta", prefix: "10.74.2" };
const nice: Lan = { name: "nice", gateway: "gamma", prefix: "192.168.1", as: "10.202.1" };
const depot: Lan = { name: "depot", gateway: "gamma", prefix: "10.74.3", masquerade: true };

export const LANS = [lyon, hq, nice, depot];

export interface Path {
  readonly name: string;
  readonly from: Lan;
  /** The address that the client connects to. */
  readonly server: string;
  /** The client's address, as the server must see it. */
  readonly seenAs: string;
}

export const PATHS = [
  path(lyon, hq),
  path(hq, lyon),
  path(lyon, nice),
  path(nice, lyon),
  path(hq, nice),
  path(lyon, depot),
  path(hq, depot),
];

/** A rule always allows `steady`, `open` and `phone`. It sometimes allows `switched`, and never allows `closed`. */
export const PORTS = { steady: 9700, open: 9701, switched: 9702, closed: 9703, phone: 5060 };

/** What `lan-host.ts` reports. The keys are the addresses of servers. */
export interface LanReport {
  /** The source address that each server saw for a new connection. Empty if the server did not answer. */
  readonly tcp: Record<string, string>;
  readonly udp: Record<string, { answers: number; longest_gap_ms: number; seen_as: string[] }>;
  /** Everything that has ever arrived at this machine's closed port. */
  readonly intruders: readonly string[];
}

/** The address at which other sites reach the LAN's machine. */
export function machineOf({ as, prefix }: Lan): string {
  return `${as ?? prefix}.10`;
}

function path(from: Lan, to: Lan): Path {
  const seenAs = to.masquerade ? `${to.prefix}.1` : machineOf(from);
  return { name: `${from.name} to ${to.name}`, from, server: machineOf(to), seenAs };
}
