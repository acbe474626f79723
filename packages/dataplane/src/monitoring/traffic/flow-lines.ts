import { hasPorts, PROTOCOLS } from "@arctic/core/match";
import { formatAddress, type IpAddress } from "../../base/addresses/cidr.ts";
import { unpackAddress } from "../../base/linux/netlink/conntrack-accounting.ts";
import { FLOW_LINES_TIMING } from "../../base/timing/traffic.ts";
import type { EndedConnection } from "../../pegasus/contract.ts";
import { formatEndpoint } from "../../pegasus/frames/request.ts";
import { decide } from "../../plan/contract/decide.ts";
import { hostFactsOf } from "../../plan/contract/host-facts.ts";
import { atOtherSites, type RouteTable } from "../../plan/contract/route-table.ts";
import type { StoredFlow } from "./flow-tracker.ts";

/**
 * Writes the log event `flow` once for each flow that enters at this gateway. Pegasus reports the connections that it
 * carries, with their payload and the reason of a reset. Conntrack reports all flows, and cannot tell which flows
 * Pegasus carries. So the first report of a TCP connection is logged, and the second report is suppressed.
 */

const ANY_HOST = hostFactsOf();

export class FlowLines {
  readonly #write: (fields: object) => void;
  readonly #fromProxy = new Reports();
  readonly #fromConntrack = new Reports();
  #agedAt = 0;

  constructor(write: (fields: object) => void) {
    this.#write = write;
  }

  addProxied(flow: EndedConnection): void {
    const key = `${flow.source} ${flow.destination}`;
    if (this.#fromConntrack.take(key)) return;
    this.#fromProxy.add(key);
    this.#write({ ...flow, protocol: PROTOCOLS.tcp });
  }

  addTracked(flow: StoredFlow, table: RouteTable | undefined): void {
    if (flow.side === "exit") return;
    const { protocol, port, translated = { source: flow.source, port: flow.sourcePort } } = flow;
    const client = unpackAddress(translated.source);
    const server = unpackAddress(flow.destination);
    const destination = endpointText(protocol, server, port);
    const keyOf = (source: IpAddress): string => `${endpointText(protocol, source, translated.port)} ${destination}`;
    const mayBeProxied = protocol === PROTOCOLS.tcp && flow.side !== "both";
    if (mayBeProxied && this.#fromProxy.take(keyOf(client))) return;
    // Pegasus names a client of a mapped network by its mapped address.
    if (mayBeProxied && table !== undefined && this.#fromProxy.take(keyOf(atOtherSites(table, client)))) return;
    const traffic = { source: client, destination: server, protocol, port };
    const verdict = table && flow.side !== "both" ? decide(table, traffic, ANY_HOST) : undefined;
    const carried = verdict?.type === "carried" ? verdict : undefined;
    if (mayBeProxied && carried?.isProxied) this.#fromConntrack.add(keyOf(carried.source));
    this.#write({
      service_id: carried?.legs[0].serviceId,
      source: carried
        ? endpointText(protocol, carried.source, translated.port)
        : endpointText(protocol, unpackAddress(flow.source), flow.sourcePort),
      destination,
      bytes_in: flow.bytesSent,
      bytes_out: flow.bytesReceived,
      duration_ms: (flow.endedAt ?? flow.startedAt) - flow.startedAt,
      protocol,
    });
  }

  /** Forgets the reports that no second report has matched. Call it regularly, with a monotonic clock. */
  forgetOld(nowMs: number): void {
    if (nowMs - this.#agedAt < FLOW_LINES_TIMING.rememberMs) return;
    this.#agedAt = nowMs;
    this.#fromProxy.age();
    this.#fromConntrack.age();
  }
}

const endpointText = (protocol: number, address: IpAddress, port: number): string =>
  hasPorts(protocol) ? formatEndpoint({ address, port }) : formatAddress(address);

/** Counts reports by connection, because a client may use its port again. A report survives one call of `age`. */
class Reports {
  #young = new Map<string, number>();
  #old = new Map<string, number>();

  add(key: string): void {
    this.#young.set(key, (this.#young.get(key) ?? 0) + 1);
  }

  /** Removes one report. Returns false if there is none. */
  take(key: string): boolean {
    const counts = this.#old.has(key) ? this.#old : this.#young;
    const count = counts.get(key) ?? 0;
    if (count > 1) counts.set(key, count - 1);
    else counts.delete(key);
    return count > 0;
  }

  age(): void {
    this.#old = this.#young;
    this.#young = new Map();
  }
}
