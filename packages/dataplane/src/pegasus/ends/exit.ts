import { takeInnerSocket } from "../../base/linux/inner-sockets.ts";
import type { Carried } from "../../plan/contract/decide.ts";
import { HANDSHAKE_ONLY_MARK, MASQUERADE_MARK } from "../../plan/desired/mark.ts";
import { NO_PLAN, type PegasusPlan, type ServiceEnd } from "../contract.ts";
import type { Flow } from "../flows/flow.ts";
import { MAX_FLOWS } from "../flows/mux.ts";
import * as TIMERS from "../flows/timers.ts";
import type { OpenRequest, ResetCode } from "../frames/frame.ts";
import { bindTransparent, describeEndpoint, setMark } from "../link/socket.ts";
import { systemClock } from "../link/system-network.ts";
import type { EndpointWatch } from "../liveness/endpoint-watch.ts";
import type { HalfOpenResets } from "../liveness/half-open-resets.ts";
import type { FlowMetrics } from "../metrics/flow-metrics.ts";
import type { FairShares } from "../shares/fair-shares.ts";
import { ConnectionOrder } from "../splice/connection-order.ts";
import type { DialSource } from "../splice/dial.ts";
import { setIpHeader } from "../splice/lan-socket.ts";
import type { Limiter } from "../splice/limiter.ts";
import type { Splice, SpliceEnd, SpliceJob, SpliceWatcher } from "../splice/splice.ts";
import { createFlowFilter, type FlowFilter } from "./flow-filter.ts";
import { FTP_PORT, mappingFtp } from "./ftp.ts";
import type { HostAddresses } from "./host-addresses.ts";

/** Connects the flows that arrive from other hosts to their destinations. */

export interface ExitOptions {
  /** Whether the exit's connections originate in the inner namespace, so that the host forwards them. */
  readonly hasInnerNamespace: boolean;
  readonly metrics: FlowMetrics;
  readonly shares: FairShares;
  readonly host: HostAddresses;
  readonly endpoints: EndpointWatch<number>;
  readonly halfOpen: HalfOpenResets;
  limitOf(service: ServiceEnd): Limiter;
  startSplice(job: SpliceJob): Pick<Splice, "resetBoth">;
}

interface ExitFlow {
  readonly request: OpenRequest;
  readonly linkFingerprint: string;
  /** The state of the host when the flow was admitted. */
  readonly site: PegasusPlan["site"];
  readonly splice: Pick<Splice, "resetBoth">;
}

export class Exit {
  readonly #options: ExitOptions;
  readonly #flows = new Set<ExitFlow>();
  /** The number of open flows, by the fingerprint of the peer that opened them. */
  readonly #countByPeer = new Map<string, number>();
  readonly #order = new ConnectionOrder(systemClock.after);
  #filter: FlowFilter;
  #site: PegasusPlan["site"];
  #isStopping = false;

  constructor(options: ExitOptions) {
    this.#options = options;
    this.#filter = createFlowFilter(NO_PLAN, options.host);
  }

  get flowCount(): number {
    return this.#flows.size;
  }

  /**
   * Applies a plan. Resets the open flows that its policy does not allow. Each flow is judged with the host's state at
   * its admission, so a lost address or route only pauses the flow.
   */
  apply(plan: PegasusPlan): void {
    this.#filter = createFlowFilter(plan, this.#options.host);
    this.#site = plan.site;
    for (const { request, linkFingerprint, site, splice } of [...this.#flows]) {
      if (this.#filter(request, linkFingerprint, site).type !== "carried") splice.resetBoth("not_admitted");
    }
  }

  stopAccepting(): void {
    this.#isStopping = true;
  }

  resetAll(): void {
    for (const flow of [...this.#flows]) flow.splice.resetBoth("stopping");
  }

  /**
   * Connects a flow to its destination, or resets it if the plan does not allow it.
   * @param linkFingerprint the fingerprint of the peer's authenticated certificate.
   */
  open(flow: Flow, request: OpenRequest, linkFingerprint: string): void {
    if (this.#isStopping) {
      flow.reset("stopping");
      return;
    }
    const verdict = this.#filter(request, linkFingerprint);
    if (verdict.type === "carried") {
      // A peer with several sessions must not use up this process's descriptors.
      const roomAtPeer = () => MAX_FLOWS - (this.#countByPeer.get(linkFingerprint) ?? 0);
      if (this.#options.shares.admitsAtExit(request.source.address, roomAtPeer))
        this.#splice(flow, request, linkFingerprint, verdict);
      else flow.reset("overloaded");
      return;
    }
    const { metrics } = this.#options;
    if (verdict.leg === undefined) metrics.refuseUnmatched(verdict.reason);
    else {
      metrics.refuse(verdict.leg, verdict.reason);
      metrics.countConnect(verdict.leg, "not_admitted");
    }
    flow.reset("not_admitted");
  }

  /** Resets the server of a connection that an entry has lost, if this host no longer has the connection either. */
  abort(request: OpenRequest, linkFingerprint: string): void {
    const verdict = this.#filter(request, linkFingerprint);
    // A connection from the host's own address used a source port that the entry does not know.
    const isFromHost = !request.transparent && !this.#options.hasInnerNamespace;
    if (verdict.type !== "carried" || isFromHost) return;
    const destination = { ...request.destination, address: verdict.destination };
    this.#options.halfOpen.add({ source: request.source, destination, mark: markOf(request) });
  }

  #splice(flow: Flow, request: OpenRequest, linkFingerprint: string, verdict: Carried): void {
    const [service] = verdict.legs;
    const server = { ...request.destination, address: verdict.destination };
    if (request.hopLimit !== undefined && request.hopLimit <= 1) {
      this.#options.metrics.refuse(service, `the hop limit to ${describeEndpoint(request.destination)} has run out`);
      this.#options.metrics.countConnect(service, "unreachable");
      flow.reset("connect_unreachable");
      return;
    }
    let open: ExitFlow | undefined;
    const events: Pick<SpliceWatcher, "connected" | "finished"> = {
      connected: () => {},
      finished: (reason) => {
        const failure = reason === undefined ? undefined : CONNECT_FAILURES.get(reason);
        if (failure !== undefined)
          this.#options.metrics.refuse(service, `${describeEndpoint(request.destination)} ${failure}`);
        if (open !== undefined && this.#flows.delete(open)) this.#count(open, -1);
      },
    };
    const { metrics } = this.#options;
    const splice = this.#options.startSplice({
      end: dialFor({ ...request, destination: server }, this.#options.hasInnerNamespace),
      flow: server.port === FTP_PORT ? mappingFtp(flow, server.address, request.destination.address) : flow,
      limit: this.#options.limitOf(service),
      endpoint: { watch: this.#options.endpoints, host: server.address.value },
      order: this.#order,
      watcher: request.isHandshakeOnly ? metrics.countHandshake(service, events) : metrics.countFlow(service, events),
    });
    open = { request, linkFingerprint, site: this.#site, splice };
    this.#flows.add(open);
    this.#count(open, 1);
  }

  #count({ request, linkFingerprint: peer }: ExitFlow, change: 1 | -1): void {
    this.#options.shares.count(request.source.address, "descriptors", change);
    const count = (this.#countByPeer.get(peer) ?? 0) + change;
    if (count === 0) this.#countByPeer.delete(peer);
    else this.#countByPeer.set(peer, count);
  }
}

const CONNECT_FAILURES: ReadonlyMap<ResetCode, string> = new Map([
  ["connect_refused", "refused the connection"],
  ["connect_unreachable", "cannot be reached: this host has no route to it"],
  ["connect_timeout", `did not answer within ${TIMERS.serverConnectMs / 1000} s`],
  ["connect_failed", "could not be connected to"],
]);

const markOf = ({ transparent }: OpenRequest): number => (transparent ? 0 : MASQUERADE_MARK);

/**
 * Connects from the client's own address, and from the client's port unless that port is in use, so that the host's
 * firewall sees the client. The host then masquerades the connection, unless the service is transparent.
 */
function dialFor(request: OpenRequest, hasInnerNamespace: boolean): SpliceEnd {
  const { source, destination, transparent, dscp, hopLimit } = request;
  const { family } = destination.address;
  const mark = markOf(request);
  const isFromClient = transparent || hasInnerNamespace;
  const sources: readonly DialSource[] = isFromClient
    ? [source, { ...source, port: 0 }].map((from) => (take) => bindTransparent(from, mark, take))
    : [(take) => takeInnerSocket(family, take)];
  // The host counts a hop when it forwards the packets of the inner namespace.
  const header = { dscp, hopLimit: hopLimit === undefined || hasInnerNamespace ? hopLimit : hopLimit - 1 };
  return {
    type: "dial",
    server: destination,
    timeoutMs: TIMERS.serverConnectMs,
    sources,
    prepare: (fd) => {
      setIpHeader(fd, family, header);
      if (request.isHandshakeOnly) setMark(fd, HANDSHAKE_ONLY_MARK + (isFromClient ? mark : 0));
    },
  };
}
