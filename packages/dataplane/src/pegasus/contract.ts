import type { PacketLog } from "../base/linux/netlink/packet-log.ts";
import type { KnownRate, LinkTraffic } from "../base/path-reports.ts";
import type { Connects } from "../plan/contract/connect-outcomes.ts";
import type { ExcessClient } from "../plan/contract/excess.ts";
import type { ExitReport } from "../plan/contract/exit-report.ts";
import type { SiteReport } from "../plan/contract/gateway-report.ts";
import type { Leg } from "../plan/contract/legs.ts";
import type { LinkSample } from "../plan/contract/loss-repair.ts";
import type { ExitPolicy } from "../plan/contract/plan.ts";
import type { RouteTableInput } from "../plan/contract/route-table.ts";
import type { OpenRequest, ResetCode } from "./frames/frame.ts";

/**
 * The interface of Pegasus to the rest of the data plane. Pegasus accepts captured TCP connections on loopback ports
 * and carries them over links to other hosts. It does not program routes or firewall rules.
 */

export interface PegasusPeer {
  readonly peerId: string;
  /** Addresses of the peer's host, in the order to try. */
  readonly addresses: readonly string[];
  readonly port: number;
  /**
   * The endpoints of the peer's agent, which forwards links to Pegasus. They are dialled if the link port does not
   * answer.
   */
  readonly sharedPorts?: readonly { readonly address: string; readonly port: number }[];
  /** SHA-256 of the peer's DER certificate, in lower-case hex. */
  readonly tlsFingerprint: string;
  /** Whether the peer relays for hosts that cannot reach each other. */
  readonly isRelay?: boolean;
  /** Whether either end pays for the bytes between the two hosts. */
  readonly isMetered?: boolean;
  /** Whether the path is metered, and has little or no traffic. */
  readonly isResting?: boolean;
  /** Whether the path is not metered, and has no traffic. */
  readonly isIdle?: boolean;
  /** The loopback port to which the tunnel sends this peer's packets if UDP does not reach it. */
  readonly packetPort?: number;
  /** The UDP port of the peer's tunnel. */
  readonly tunnelPort?: number;
}

/**
 * An event on the links to a peer, which one worker passes to the other workers of its host, retired or not. Workers of
 * different releases exchange alerts as JSON, so the format may only be extended.
 */
export type LinkAlert = { readonly fingerprint: string } & (
  | {
      /**
       * - `link_wanted`: the peer has used a reverse link for a session that another worker serves, or has new workers.
       * - `path_doubted`: a client waits in vain, or the parent asks for a check.
       * - `worker_died`: a retired worker has died with open connections to the peer.
       * - `reverse_only`: a retiring worker has only reverse links to the peer, because its dials did not reach it.
       * - `peer_dials`: the peer has dialled a retiring worker directly, so it will dial the successors, too.
       */
      readonly cause: "link_failed" | "link_wanted" | "path_doubted" | "worker_died" | "reverse_only" | "peer_dials";
    }
  /** This worker of the peer has opened a session, so its earlier sessions may be dead. */
  | { readonly cause: "session_opened"; readonly worker: number }
  /**
   * A retired worker has lost these connections, and gets no further session in which to report them. Each request is
   * encoded as in an ABORT frame, in base64.
   */
  | { readonly cause: "connections_lost"; readonly role: ServiceEnd["role"]; readonly requests: readonly string[] }
);

/** At an exit, `isOut` says that this host cannot reach the leg's networks. */
export type PegasusService = Leg;

/** One end of a service. Counters and rate limits are kept per end. */
export type ServiceEnd = Pick<PegasusService, "serviceId" | "role">;

/** A service's end as the key of a map. */
export const serviceKey = ({ role, serviceId }: ServiceEnd): string => `${role} ${serviceId}`;

export function parseServiceKey(key: string): ServiceEnd {
  const [role, serviceId = ""] = key.split(" ");
  return { serviceId, role: role === "exit" ? "exit" : "entry" };
}

/** An uplink of this host. Packets with one of its addresses as their source leave through it. */
export interface PegasusUplink {
  readonly name: string;
  readonly addresses: readonly string[];
}

export interface PegasusPlan extends RouteTableInput {
  /** The uplinks that TCP may use now, best first. If there are none, links follow the host's routes. */
  readonly uplinks?: readonly PegasusUplink[];
  readonly peers: readonly PegasusPeer[];
  /** The cluster's ports on this host. Used only to give a more specific reason for a refusal. */
  readonly clusterPorts: readonly number[];
  /** Whether this host relays for the peers in the plan. */
  readonly isRelay?: boolean;
  /** The UDP port of this host's tunnel. */
  readonly tunnelPort?: number;
  /** The port on which Pegasus exchanges STUN. Other hosts see the tunnel's port instead. */
  readonly stunPort?: number;
  /** The destinations that the host's owner lets this exit reach. Absent if the owner set no restrictions. */
  readonly exitPolicy?: ExitPolicy;
  readonly site?: SiteReport;
  /** What any worker has measured, before a restart too. */
  readonly knownRates?: readonly KnownRate[];
}

export const NO_PLAN: PegasusPlan = { peers: [], services: [], clusterPorts: [] };

/** The fields of the log event `flow` that identify a connection. Each is an address with a port. */
export interface EndedConnection {
  readonly source: string;
  readonly destination: string;
}

export interface PegasusOptions {
  /** Folder (mode 0700) for the link key and certificate. The first start creates them. */
  readonly stateDir: string;
  /** TCP port for links, on all IPv4 and IPv6 addresses. */
  readonly linkPort: number;
  /** Port on 127.0.0.1 and ::1 to which TPROXY delivers the connections that match a route. */
  readonly capturePort: number;
  readonly workers: number;
  /** How long open flows may continue after the next data plane has started. If 0, they end with this data plane. */
  readonly drainLimitMs: number;
  /** Log each TCP connection of an entry when it ends. */
  readonly flowLog?: boolean;
  /** Receives each logged connection. By default, the connection is written to `log`. */
  readonly onFlow?: ((flow: EndedConnection) => void) | undefined;
  /** The packet log that delivers SYNs. Without it, clients are accepted before the exit has connected. */
  readonly packetLog?: PacketLog;
  /** A file that names the namespace for the connections of clients and servers. Default: the host's, where the links are. */
  readonly namespacePath?: string | undefined;
  readonly log: PegasusLog;
  /** Called a few times per second with samples of the direct links that have sent, and with the traffic of all links. */
  readonly onLinks?: (samples: readonly LinkSample[], traffic: readonly LinkTraffic[]) => void;
  /** Called when a link to the peer with this certificate has failed, or when a client waits for that peer in vain. */
  readonly onDoubt?: (fingerprint: string) => void;
  readonly onFormerWorkerEnded?: () => void;
  /** Called when the state of exits has changed, with all exits that share networks with other exits. */
  readonly onExits?: (reports: readonly ExitReport[]) => void;
}

/** The part of a pino logger that Pegasus uses. `event` is the event's name. */
export interface PegasusLog {
  info(fields: Readonly<Record<string, unknown>>, event: string): void;
  warn(fields: Readonly<Record<string, unknown>>, event: string): void;
  error(fields: Readonly<Record<string, unknown>>, event: string): void;
}

export interface PegasusServiceCounters extends ServiceEnd {
  readonly flowsOpen: number;
  readonly flowsTotal: number;
  /** From the client to the server. */
  readonly bytesIn: number;
  /** From the server to the client. */
  readonly bytesOut: number;
  /** Flows that were refused or that failed. Flows that were cancelled do not count. */
  readonly flowsRefused?: number;
  /** Connection attempts by outcome. Each attempt counts once, when its outcome is known. */
  readonly connects?: Connects;
  /** The reason for the last refusal, as text for people. */
  readonly lastRefusal?: string;
  /** The last connection that hit a routing loop: the time since the epoch, and its destination. */
  readonly lastLoop?: { readonly at: number; readonly text: string };
}

export interface PegasusCounters {
  readonly services: readonly PegasusServiceCounters[];
  readonly links: readonly {
    readonly peerId: string;
    readonly open: number;
    readonly lastError?: string;
    /** The peer that relays the links. */
    readonly relayId?: string;
    /** The number of segments that the open links have sent, and how many of them were retransmissions. */
    readonly path?: { readonly roundTripMs: number; readonly sent: number; readonly resent: number };
  }[];
  /** The links on which other peers open flows to this host. Each worker has its own entry for a peer. */
  readonly servedLinks?: readonly { readonly peerId: string; readonly open: number; readonly relayId?: string }[];
  /** The maximum number of flows that all workers together can hold. Each flow needs a file descriptor. */
  readonly flowsAtMost?: number;
  /** The clients that have most recently exceeded their share of a worker. */
  readonly excessClients?: readonly ExcessClient[];
  /** Captured connections that match no service, and flows from peers for services that do not end here. */
  readonly unmatched?: { readonly flows: number; readonly last?: string };
}

/** The TCP traffic of a service with a rate limit, summed over all workers. */
export interface LimitedUse extends ServiceEnd {
  /** Bytes that entered the links. */
  readonly bytes: number;
}

/** The outcome of a probe flow. */
export type ProbeOutcome =
  | { readonly type: "connected"; readonly afterMs: number }
  /** The exit refused the flow, or could not connect to the destination. */
  | { readonly type: "reset"; readonly code: ResetCode }
  /** The exit did not answer in time. It may still be waiting for the destination. */
  | { readonly type: "silent"; readonly afterMs: number }
  | { readonly type: "no_link"; readonly reason: string };

/** How Pegasus copies bytes. The log and the API report it as `relay_engine`. */
export const RELAY_ENGINE = "node-onread";

export interface Pegasus {
  /** SHA-256 of the link certificate, in lower-case hex. */
  readonly tlsFingerprint: string;
  readonly relayEngine: string;
  /**
   * Applies a plan. Flows of unchanged services and peers continue. Flows of removed services and peers are reset.
   * @param sparesFormerWorkers true while the kernel still hands new connections to the workers of a former data plane.
   */
  apply(plan: PegasusPlan, sparesFormerWorkers?: boolean): Promise<void>;
  /** Gives the workers of a former data plane the current plan, if {@link apply} has spared them. */
  retireFormerWorkers?(): void;
  counters(): Promise<PegasusCounters>;
  /** The number of implausible values that were dropped from the workers' reports. */
  droppedValues?(): number;
  /** Returns the use of each service with a rate limit since the last call. */
  takeUse(): readonly LimitedUse[];
  /** Changes the rate limit of a service, in bits per second, until the next plan. */
  setRate(service: ServiceEnd, bitsPerSecond: number): void;
  /** Probes all links to the peer with this certificate now, and dials the links that are missing. */
  checkLinks?(fingerprint: string): void;
  /** For the next few seconds, bulk data toward the peers with these certificates keeps the path's queue short. */
  yieldToward?(fingerprints: readonly string[]): void;
  /**
   * Detaches from the workers, which keep running for half a minute. If the next data plane starts within that time, it
   * takes the new flows, and the open flows run to completion. If open flows may not outlive this data plane, this is
   * the same as {@link stop}.
   */
  leave(drainMs: number): Promise<void>;
  /** Opens a flow to a peer, as if a client had connected, and ends it when its outcome is known or after `limitMs`. */
  probe(peerId: string, request: OpenRequest, limitMs: number): Promise<ProbeOutcome>;
  /** Stops accepting flows, waits up to `drainMs` for open flows to end, and resets the rest. */
  stop(drainMs: number): Promise<void>;
}

/** Starts the workers. Resolves when all of them listen. */
export type StartPegasus = (options: PegasusOptions) => Promise<Pegasus>;
